// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <iterator>
#include <sstream>
#include <thread>

#include <sched.h>
#include <strings.h>
#include <sys/mount.h>
#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/sandbox/cover.hpp>

#include "own_name_internal.hpp"

namespace promtact::chaos::live {

std::string with_name_on_loopback(const std::string& hosts, const std::string& name) {
    const auto is_name = [&name](const std::string& word) {
        return ::strcasecmp(word.c_str(), name.c_str()) == 0;
    };
    std::string text;
    bool named = false;
    std::istringstream lines(hosts);
    for (std::string line; std::getline(lines, line); text += line + '\n') {
        std::istringstream words(line.substr(0, line.find('#')));
        std::string address;
        words >> address;
        if (std::none_of(std::istream_iterator<std::string>(words), {}, is_name)) continue;
        const bool v6 = address.find(':') != std::string::npos;
        named = named || !v6;
        if (!address.starts_with("127.") && address != "::1")
            line.replace(line.find(address), address.size(), v6 ? "::1" : "127.0.0.1");
    }
    return named ? text : text + "127.0.0.1 " + name + '\n';
}

Result<sandbox::Sandbox> with_own_name(
    const std::function<Result<sandbox::Sandbox>()>& start,
    const std::function<void(const std::string&)>& warn) {
    std::array<char, 256> name{};
    ::gethostname(name.data(), name.size() - 1);
    const Result<std::string> hosts = read_text_file("/etc/hosts", Bytes{16U << 20});
    const std::string wanted = hosts ? with_name_on_loopback(*hosts, name.data()) : "";
    if (!hosts || wanted == *hosts) return start();
    const auto cover = [&wanted]() -> Result<void> {
        if (::unshare(CLONE_NEWNS) != 0 ||
            ::mount("none", "/", "none", MS_REC | MS_SLAVE, nullptr) != 0)
            return Error::from_errno(errno, "make the mounts private");
        return sandbox::cover_files({{"/etc/hosts", wanted}});
    };
    Result<void> covered;
    std::optional<Result<sandbox::Sandbox>> started;
    std::thread([&] {
        covered = cover();
        if (covered) started.emplace(start());
    }).join();
    if (started) return *std::move(started);
    warn("the host's name may not lead to localhost: " + describe(covered.error()));
    return start();
}

} // namespace promtact::chaos::live
