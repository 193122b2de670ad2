// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <sstream>

#include <arpa/inet.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/sandbox/cover.hpp>

#include "names_internal.hpp"
#include "plan/roles_internal.hpp"

namespace promtact::chaos {
namespace {

// Docker's, which configurations of HAProxy and nginx name.
constexpr const char* name_server_address = "127.0.0.11";
constexpr std::uint32_t stop_serving = UINT32_MAX;

Result<UniqueFd> open_dns_socket() {
    UniqueFd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const sockaddr_in address{AF_INET, htons(53), {::inet_addr(name_server_address)}, {}};
    const int on = 1; // a node may serve DNS itself, on all of its addresses
    if (!fd || ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        ::bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
        return Error::from_errno(errno, "open the socket of the name server");
    }
    return fd;
}

Result<void> wake_on_input(const UniqueFd& epoll, const UniqueFd& fd, std::uint32_t tag) {
    epoll_event event{.events = EPOLLIN, .data = {.u32 = tag}};
    if (::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, fd.get(), &event) == 0) return {};
    return Error::from_errno(errno, "start the name server");
}

// The host's entries, without those that would hide a name of the run.
std::string foreign_hosts(const Zone& zone) {
    std::istringstream lines(read_text_file("/etc/hosts", Bytes{16U << 20}).value_or(""));
    std::string text;
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line.substr(0, line.find('#')));
        std::vector<std::string> kept;
        for (std::string word; words >> word;)
            if (!zone.has(folded_name(word))) kept.push_back(word);
        if (kept.size() > 1) text += strings::joined(kept, " ") + "\n";
    }
    return text;
}

std::string name_switch_with_dns() {
    std::istringstream lines(read_text_file("/etc/nsswitch.conf", Bytes{1U << 20}).value_or(""));
    std::string text = "hosts: files dns\n";
    for (std::string line; std::getline(lines, line);)
        if (!strings::trimmed(line).starts_with("hosts")) text += line + "\n";
    return text;
}

} // namespace

bool serves_names(const Plan& plan) {
    const auto names = [](const NodeSettings& one) {
        return one.host_name || !one.aliases.empty();
    };
    const auto is_dns = [](const auto& one) {
        return std::holds_alternative<DnsFault>(one.second);
    };
    return !plan.cluster.roles.empty() || std::ranges::any_of(plan.cluster.settings, names) ||
           std::ranges::any_of(plan.details, is_dns) || !plan.cluster.addresses.empty();
}

NameServer::~NameServer() {
    if (!thread_.joinable()) return;
    ::eventfd_write(stop_.get(), 1);
    thread_.join();
}

Result<void> NameServer::open() {
    if (struct stat status{}; ::lstat(resolver_file, &status) != 0) {
        return Error{
            Errc::unsupported, 0,
            "host names and dns faults need a file /etc/resolv.conf, which may be empty"};
    }
    epoll_ = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
    stop_ = UniqueFd(::eventfd(0, EFD_CLOEXEC));
    PROMTACT_TRY(wake_on_input(epoll_, stop_, stop_serving));
    for (std::uint32_t host = 0; host <= fabric_.nodes(); ++host)
        PROMTACT_TRY(listen(host));
    thread_ = std::thread(&NameServer::serve, this);
    return {};
}

Result<void> NameServer::configure(const sandbox::Machine& machine, std::uint32_t host) const {
    const bool clients = host == netns::Fabric::clients;
    const std::string name =
        clients ? sandbox::host_name(host) : host_names_of(plan_.cluster, host)[0];
    const std::string own = fabric_.address_of(host).text() + " " + name + "\n";
    std::vector<sandbox::Cover> covers{
        {"/etc/hosts", own + foreign_hosts(zone_)}, {"/etc/hostname", name + "\n"}};
    if (clients) { // the nodes inherit its mounts
        covers.push_back(
            {resolver_file,
             std::string("options ndots:0\nnameserver ") + name_server_address + "\n"});
        covers.push_back({"/etc/nsswitch.conf", name_switch_with_dns()});
    }
    return machine.run(fabric_.host(host), [&]() -> Result<void> {
        if (::sethostname(name.data(), name.size()) != 0)
            return Error::from_errno(errno, "set the host name " + name);
        return sandbox::cover_files(covers);
    });
}

Result<void> NameServer::listen(std::uint32_t host) {
    PROMTACT_TRY_ASSIGN(UniqueFd fresh, netns::run_inside(fabric_.host(host), open_dns_socket));
    const std::lock_guard lock(mutex_);
    UniqueFd& socket = sockets_[host];
    if (socket) ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, socket.get(), nullptr);
    socket = std::move(fresh);
    for (auto& entry : active_)
        std::erase_if(entry.second.held, [host](const Request& one) { return one.host == host; });
    return wake_on_input(epoll_, socket, host);
}

void NameServer::set_up(std::uint32_t node, bool up) {
    if (plan_.cluster.addresses.empty()) return;
    const std::lock_guard lock(mutex_);
    if (up) {
        absent_.erase(node);
    } else {
        absent_.insert(node);
    }
}

void NameServer::serve() {
    for (epoll_event event{};;) {
        if (::epoll_wait(epoll_.get(), &event, 1, -1) != 1) {
            PROMTACT_ASSERT(errno == EINTR);
            continue;
        }
        Request request{.host = event.data.u32};
        if (request.host == stop_serving) return;
        std::array<char, dns_bytes_max> bytes{};
        socklen_t length = sizeof request.from;
        const std::lock_guard lock(mutex_);
        const ssize_t size = ::recvfrom(
            sockets_.at(request.host).get(), bytes.data(), bytes.size(), 0,
            reinterpret_cast<sockaddr*>(&request.from), &length);
        if (size < 0) continue;
        auto query = parse_dns_query({bytes.data(), static_cast<std::size_t>(size)});
        if (!query) continue;
        request.query = *std::move(query);
        respond(request);
    }
}

// Requires: the mutex is held
void NameServer::respond(const Request& request) {
    constexpr std::size_t held_max = 1024;
    const DnsQuery& query = request.query;
    Active* worst = nullptr;
    for (auto& [id, one] : active_) {
        const DnsFault& fault = one.fault;
        if (std::ranges::count(one.nodes, NodeId(request.host)) == 0) continue;
        if (!fault.names.empty() && std::ranges::count(fault.names, query.name) == 0) continue;
        if (fault.mode == DnsMode::missing && !zone_.has(query.name)) continue;
        ++fired_[id];
        for (const std::uint32_t host : zone_.hosts_of(query.name))
            cut_[id].emplace(request.host, host);
        if (worst == nullptr || fault.mode > worst->fault.mode) worst = &one;
    }
    if (worst != nullptr && worst->fault.mode == DnsMode::hang) {
        if (worst->held.size() == held_max) worst->held.erase(worst->held.begin());
        return worst->held.push_back(request);
    }
    std::string response = zone_.answer(query, absent_);
    if (worst != nullptr) {
        const bool fails = worst->fault.mode == DnsMode::fail;
        response = dns_response(query, fails ? DnsCode::server_failure : DnsCode::no_such_name);
    }
    ::sendto(
        sockets_.at(request.host).get(), response.data(), response.size(), 0,
        reinterpret_cast<const sockaddr*>(&request.from), sizeof request.from);
}

void NameServer::start(std::uint32_t id, const std::vector<NodeId>& nodes, const DnsFault& fault) {
    const std::lock_guard lock(mutex_);
    PROMTACT_ASSERT(!active_.contains(id));
    active_[id] = {nodes, fault};
}

void NameServer::stop(std::uint32_t id) {
    const std::lock_guard lock(mutex_);
    const auto ended = active_.extract(id);
    PROMTACT_ASSERT(!ended.empty());
    for (const Request& request : ended.mapped().held)
        respond(request);
}

HostLinks NameServer::cut_links(std::uint32_t id) const {
    const std::lock_guard lock(mutex_);
    return cut_.contains(id) ? cut_.at(id) : HostLinks{};
}

std::uint64_t NameServer::fired(std::uint32_t id) const {
    const std::lock_guard lock(mutex_);
    return fired_.contains(id) ? fired_.at(id) : 0;
}

} // namespace promtact::chaos
