// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/pipe.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/netns/fabric.hpp>
#include <promtact/node_host/host.hpp>
#include <promtact/sim/program_wire.hpp>

#include "endpoints_internal.hpp"

namespace promtact::node_host {
namespace {

using std::chrono::milliseconds;

constexpr std::uint16_t peer_port = 7001;

Setup setup_in(const JsonValue& line) {
    return {
        .node = static_cast<std::uint32_t>(field(line, "node").integer),
        .nodes = static_cast<std::uint32_t>(field(line, "nodes").integer),
        .serial = field(line, "serial").integer,
        .maelstrom = field(line, "maelstrom").truth,
        .tick_ns = field(line, "tick_ns").integer,
        .wall_clock = field(line, "wall_clock").truth,
        .origin_ns = field(line, "origin_ns").integer,
        .now = field(line, "now").integer,
        .hold_ns = field(line, "hold_ns").integer,
        .patience_ns = field(line, "patience_ns").integer};
}

} // namespace

std::string excerpt(std::string_view line) {
    constexpr std::size_t bytes_max = 200;
    return format_text(
        "`{}{}`", harness::printable(line.substr(0, bytes_max)),
        line.size() > bytes_max ? "..." : "");
}

Result<void> Endpoints::open(std::vector<std::string> command) {
    std::optional<std::string> line;
    while (!(line = hub_.take_line())) {
        if (!hub_.receive() && hub_.ended())
            return Error{Errc::system, 0, "only promtact chaos can start a node's host"};
    }
    PROMTACT_TRY_ASSIGN(const JsonValue first, read_json(*line, "setup"));
    setup_ = setup_in(first);
    setup_line_ = *line;
    command_ = std::move(command);
    PROMTACT_TRY(bind_port());
    return start_program();
}

Result<void> Endpoints::bind_port() {
    socket_ = UniqueFd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (!socket_) return Error::from_errno(errno, "open a UDP socket");
    // The messages to a paused node wait here.
    const int bytes = 64 << 20;
    if (::setsockopt(socket_.get(), SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes) != 0)
        ::setsockopt(socket_.get(), SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
    sockaddr_storage own{};
    const socklen_t size = netns::Fabric::address(setup_.node).socket_address(peer_port, own);
    if (::bind(socket_.get(), reinterpret_cast<sockaddr*>(&own), size) == 0) return {};
    return Error::from_errno(errno, "bind the node's UDP port");
}

Result<void> Endpoints::start_program() {
    PROMTACT_TRY_ASSIGN(Pipe in, open_pipe());
    PROMTACT_TRY_ASSIGN(Pipe out, open_pipe());
    ::fcntl(in.write.get(), F_SETFL, O_NONBLOCK);
    input_ = LineStream(std::move(in.write));
    output_ = LineStream(std::move(out.read));
    // Python's caches would be reported as files outside the disk.
    const process::Options options{
        .argv = command_,
        .environment = {"PYTHONDONTWRITEBYTECODE=1"},
        .out = out.write.get(),
        .before_exec = [input = in.read.get()] {
            return ::dup2(input, STDIN_FILENO) < 0 ? errno : 0;
        }};
    PROMTACT_TRY_ASSIGN(process::Process started, process::Process::start(options));
    program_.emplace(std::move(started));
    return {};
}

Result<void> Endpoints::become_program(const std::filesystem::path& data) {
    program_->kill();
    std::string peers;
    for (std::uint32_t node = 1; node <= setup_.nodes; ++node) {
        peers += format_text(
            R"({}"{}:{}")", node == 1 ? "" : ",", netns::Fabric::address(node).text(), peer_port);
    }
    const std::string launch = format_text(
        R"({{"setup":{},"hub":{},"data":{},"peers":[{}],"disk_full":{}}}{})", setup_line_,
        hub_.readable().fd, json_string(data.string()), peers,
        json_string(chaos::hosted::disk_full_line), '\n');
    PROMTACT_TRY_ASSIGN(const Pipe in, open_pipe());
    PROMTACT_TRY(write_all(in.write.get(), bytes_of(launch), "the program's input"));
    if (::dup2(in.read.get(), STDIN_FILENO) < 0) return Error::from_errno(errno, "dup2");
    std::vector<char*> words(command_.size() + 1);
    std::ranges::transform(command_, words.begin(), [](std::string& word) { return word.data(); });
    program_.reset();
    ::execvp(words.front(), words.data());
    return Error::from_errno(errno, "run " + command_.front());
}

void Endpoints::receive_datagrams() {
    constexpr int datagrams_max = 65'536;
    std::array<char, 2048> buffer{};
    for (int count = 0; count < datagrams_max; ++count) {
        sockaddr_in sender{};
        socklen_t size = sizeof sender;
        const ssize_t got = ::recvfrom(
            socket_.get(), buffer.data(), buffer.size(), MSG_DONTWAIT,
            reinterpret_cast<sockaddr*>(&sender), &size);
        if (got < 0) return;
        const std::uint32_t from = ntohl(sender.sin_addr.s_addr) & 0xFFU;
        if (from == 0 || from > setup_.nodes) continue;
        Inbox& inbox = inboxes_.try_emplace(from, setup_.hold_ns).first->second;
        inbox.add(
            {buffer.data(), static_cast<std::size_t>(got)}, ns_on<std::chrono::steady_clock>());
    }
}

Result<bool> Endpoints::wait(milliseconds time, int other) {
    if (hub_.ended()) return Error{Errc::system, 0, "the runner has ended"};
    if (output_.ended()) return Error{Errc::format, 0, "it closed its standard output"};
    if (output_.partial_bytes() > sim::program::line_bytes_max)
        return Error{Errc::format, 0, "it wrote more than 16 MiB without a newline"};
    std::array<pollfd, 5> events{
        {output_.readable(),
         hub_.readable(),
         {socket_.get(), POLLIN, 0},
         input_.writable(),
         {other, POLLIN, 0}}};
    const int ready = ::poll(events.data(), events.size(), static_cast<int>(time.count()));
    if (events[0].revents != 0) output_.receive();
    if (events[1].revents != 0) hub_.receive();
    if (events[2].revents != 0) receive_datagrams();
    input_.flush();
    // What it has started may hold the pipe open.
    if (ready == 0 && time.count() > 0 && !program_->running())
        return Error{Errc::format, 0, "it has ended"};
    return ready != 0;
}

// No turn counts for more than its slice, so that a pause of the node is no timeout.
Result<std::string> Endpoints::ask_program(std::string_view line) {
    constexpr milliseconds slice{100};
    const std::chrono::nanoseconds patience(setup_.patience_ns);
    input_.send(line);
    for (std::chrono::nanoseconds waited{}; waited < patience;) {
        const auto before = std::chrono::steady_clock::now();
        PROMTACT_TRY(wait(slice));
        if (std::optional<std::string> answer = output_.take_line()) return *std::move(answer);
        waited +=
            std::min<std::chrono::nanoseconds>(std::chrono::steady_clock::now() - before, slice);
    }
    return Error{
        Errc::timeout, 0,
        format_text("it did not answer {} within {}", excerpt(line), format_duration(patience))};
}

void Endpoints::tell_hub(std::string_view what, std::string_view value, std::string_view more) {
    hub_.send(format_text(R"({{"do":"{}","value":{}{}}})", what, value, more));
}

void Endpoints::send(std::uint32_t to, std::string_view text) {
    PROMTACT_ASSERT(to - 1 < setup_.nodes);
    if (to == setup_.node) return own_.push_back({to, std::string(text)});
    if (sent_.empty()) tell_hub("sent");
    sockaddr_storage peer{};
    const socklen_t size = netns::Fabric::address(to).socket_address(peer_port, peer);
    for (const std::string& datagram : to_datagrams({setup_.serial, sent_[to]++}, text)) {
        ::sendto(
            socket_.get(), datagram.data(), datagram.size(), 0, reinterpret_cast<sockaddr*>(&peer),
            size);
    }
}

std::vector<Message> Endpoints::from_nodes() {
    // A message that arrived during a sync or a pause must not be given up as lost.
    const std::uint64_t now_ns = setup_.hold_ns > 0 ? ns_on<std::chrono::steady_clock>() : 0;
    if (setup_.hold_ns > 0) receive_datagrams();
    std::vector<Message> all = std::exchange(own_, {});
    for (auto& [from, inbox] : inboxes_) {
        for (std::string& text : inbox.take(now_ns))
            all.push_back({from, std::move(text)});
    }
    return all;
}

int Endpoints::end(const Error& error) {
    if (!program_ || hub_.ended()) {
        std::fputs(format_text("error: {}\n", describe(error)).c_str(), stderr);
        return 2;
    }
    if (error.sys_errno == ENOSPC) {
        std::fputs(format_text("{}\n", chaos::hosted::disk_full_line).c_str(), stderr);
        return 1;
    }
    if (error.sys_errno == EIO || error.sys_errno == EROFS) {
        // The page cache may now show what the disk lacks, so the node is down until its reboot.
        std::fputs(format_text("error: {}\n", describe(error)).c_str(), stderr);
        hub_ = LineStream();
    } else if (const auto exit = program_->wait(milliseconds(output_.ended() ? 10'000 : 0))) {
        return exit->code;
    } else {
        const std::string text = error.sys_errno != 0 ? describe(error) : error.context;
        tell_hub(
            error.code == Errc::timeout ? "silent" : "broken",
            json_string(harness::printable(text)));
    }
    for (;;)
        ::pause(); // until the runner kills the node; an exit would count as the program's
}

int run(std::span<const std::string> arguments) {
    const std::uint64_t hub = arguments.size() < 3 ? 0 : parse_u64(arguments[0]).value_or(0);
    Endpoints station(
        UniqueFd(hub > STDERR_FILENO && hub <= INT32_MAX ? static_cast<int>(hub) : -1));
    static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
    const auto command = arguments.subspan(std::min<std::size_t>(2, arguments.size()));
    Result<void> ended = station.open({command.begin(), command.end()});
    if (ended) {
        ended = station.setup().maelstrom ? host_maelstrom_program(station)
                                          : host_node_program(station, arguments[1]);
    }
    return station.end(ended.error());
}

} // namespace promtact::node_host
