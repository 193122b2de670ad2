// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Free ports, polling and HTTP probes for clusters on this host.
#include <random>
#include <thread>

#include <netinet/in.h>
#include <sys/socket.h>

#include <promtact/base/bytes.hpp>
#include <promtact/cluster/local_cluster.hpp>

namespace promtact::cluster {

Result<std::vector<std::string>> free_addresses(std::size_t count) {
    std::random_device random;
    std::uniform_int_distribution<std::uint16_t> ports(10'000, 32'767);
    std::vector<UniqueFd> held; // so that no port is chosen twice
    std::vector<std::string> addresses;
    for (int tries = 0; addresses.size() < count; ++tries) {
        UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
        const std::uint16_t port = ports(random);
        const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
        if (socket &&
            ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) ==
                0) {
            held.push_back(std::move(socket));
            addresses.push_back("127.0.0.1:" + std::to_string(port));
        } else if (errno != EADDRINUSE || tries > 10'000) {
            return Error::from_errno(errno, "find a free loopback port");
        }
    }
    return addresses;
}

bool eventually(const std::function<bool()>& condition, std::chrono::nanoseconds timeout) {
    const client::Deadline deadline = client::after(timeout);
    while (!condition()) {
        if (client::expired(deadline)) return false;
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return true;
}

Result<http::Response> http_get(const std::string& address, const std::string& path) {
    constexpr std::size_t bytes_max = 4 << 20; // etcd's page of metrics must fit
    const client::Deadline deadline = client::after(std::chrono::seconds(10));
    PROMTACT_TRY_ASSIGN(auto connection, client::Connection::open(address, deadline));
    const std::string request = http::get_request(address, path);
    const auto bytes = bytes_of(request);
    connection.output().assign(bytes.begin(), bytes.end());
    for (;;) {
        const Result<void> open = connection.pump(deadline);
        if (!open && open.error().sys_errno != ECONNRESET) return open.error();
        auto response = http::parse_response(text_of(connection.input()), !open, bytes_max);
        if (!response) continue;
        if (response->status != 0 && !response->truncated) return std::move(*response);
        return Error{Errc::format, 0, "GET " + address + path + ": no whole HTTP response"};
    }
}

} // namespace promtact::cluster
