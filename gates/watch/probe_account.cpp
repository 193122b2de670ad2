// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>

#include <grp.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/cli/word.hpp>

#include "probe_account_internal.hpp"

namespace promtact::gates::stalls {
namespace {

constexpr gid_t no_group = 65534;

std::optional<std::uint64_t> effective_user_of(std::uint32_t pid) {
    const std::string status = read_kernel_file(proc_folder(pid) + "/status").value_or("");
    return number_in_column(line_value(status, "Uid", ':').value_or(""), 1);
}

} // namespace

int ProbeAccount::assume() const {
    if (uid == ::geteuid()) return 0;
    const bool changed = ::setgroups(groups.size(), groups.data()) == 0 &&
                         ::setresgid(gid, gid, gid) == 0 && ::seteuid(uid) == 0;
    return changed ? 0 : errno;
}

int ProbeAccount::confine() const {
    const bool confined = ::setresuid(uid, uid, uid) == 0 &&
                          ::prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0L, 0L, 0L) == 0 &&
                          ::prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0;
    return confined ? 0 : errno;
}

std::vector<std::string> ProbeAccount::environment() const {
    constexpr std::array<std::string_view, 10> dropped{
        "HOME",       "USER",        "LOGNAME",     "PROMTACT_PROBE", "http_proxy",
        "HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy",      "ALL_PROXY"};
    std::vector<std::string> all{"HOME=" + home, "USER=" + name, "LOGNAME=" + name};
    for (char** entry = ::environ; *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        if (std::ranges::count(dropped, text.substr(0, text.find('='))) == 0)
            all.emplace_back(text);
    }
    return all;
}

Result<ProbeAccount> find_probe_account(const std::string& user, std::uint32_t server) {
    std::optional<std::uint64_t> number = parse_number(user);
    if (user.empty()) number = ::geteuid() == 0 ? effective_user_of(server) : ::geteuid();
    if (user.empty() && !number) return Error{Errc::not_found, 0, "the user of the server"};
    passwd entry{};
    passwd* found = nullptr;
    std::vector<char> buffer(16 << 10);
    if (number && *number < UINT32_MAX) {
        const auto uid = static_cast<uid_t>(*number);
        ::getpwuid_r(uid, &entry, buffer.data(), buffer.size(), &found);
        // The user of a container need not exist on the host.
        if (found == nullptr) return ProbeAccount{uid, no_group, {}, std::to_string(uid), "/"};
    } else {
        ::getpwnam_r(user.c_str(), &entry, buffer.data(), buffer.size(), &found);
    }
    if (found == nullptr) {
        return Error{
            Errc::invalid_argument, 0,
            "--probe-user: there is no user " + harness::printable(user)};
    }
    ProbeAccount account{entry.pw_uid, entry.pw_gid, {entry.pw_gid}, entry.pw_name, entry.pw_dir};
    int count = 1;
    while (::getgrouplist(entry.pw_name, entry.pw_gid, account.groups.data(), &count) < 0)
        account.groups.resize(static_cast<std::size_t>(count));
    account.groups.resize(static_cast<std::size_t>(count));
    return account;
}

} // namespace promtact::gates::stalls
