// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <memory>
#include <system_error>
#include <thread>

#include <netdb.h>
#include <sys/socket.h>

#include <promtact/wire/lookup.hpp>

namespace promtact::wire {
namespace {

Addresses resolve(const std::string& host, int flags) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = flags;
    addrinfo* found = nullptr;
    if (const int code = ::getaddrinfo(host.c_str(), nullptr, &hints, &found))
        return Error{Errc::not_found, 0, ::gai_strerror(code)};
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, ::freeaddrinfo);
    std::vector<std::string> addresses;
    for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
        std::array<char, NI_MAXHOST> text{};
        if (::getnameinfo(
                one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                NI_NUMERICHOST) == 0) {
            addresses.emplace_back(text.data());
        }
    }
    if (addresses.empty()) return Error{Errc::not_found, 0, "the name has no address"};
    return addresses;
}

} // namespace

std::future<Addresses> look_up(const std::string& host) {
    Addresses known = resolve(host, AI_NUMERICHOST);
    if (!known) {
        try {
            std::packaged_task<Addresses()> task([host] { return resolve(host, 0); });
            std::future<Addresses> answer = task.get_future();
            std::thread(std::move(task)).detach();
            return answer;
        } catch (const std::system_error& error) {
            known = Error{Errc::not_found, 0, std::string("start a thread: ") + error.what()};
        }
    }
    std::promise<Addresses> ready;
    ready.set_value(std::move(known));
    return ready.get_future();
}

} // namespace promtact::wire
