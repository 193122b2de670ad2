// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <sstream>

#include <grp.h>
#include <pwd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <promtact/base/numbers.hpp>
#include <promtact/sandbox/account.hpp>

namespace promtact::sandbox {
namespace {

std::vector<std::string> fields_between(const std::string& text, char separator) {
    std::vector<std::string> all;
    std::istringstream stream(text);
    for (std::string field; std::getline(stream, field, separator);)
        all.push_back(field);
    return all;
}

std::optional<std::uint32_t> account_number(std::string_view text) {
    const std::uint64_t number = parse_u64(text).value_or(UINT32_MAX);
    if (number >= UINT32_MAX) return std::nullopt;
    return static_cast<std::uint32_t>(number);
}

} // namespace

Result<Account> Account::named(const std::string& name) {
    std::vector<char> buffer(65'536);
    passwd entry{};
    passwd* found = nullptr;
    ::getpwnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
    if (found == nullptr) return Error{Errc::not_found, 0, "user \"" + name + "\""};
    Account account{name, entry.pw_dir, entry.pw_uid, entry.pw_gid, {entry.pw_gid}};
    int count = 1;
    while (::getgrouplist(name.c_str(), entry.pw_gid, account.groups.data(), &count) < 0)
        account.groups.resize(static_cast<std::size_t>(count));
    account.groups.resize(static_cast<std::size_t>(count));
    return account;
}

Result<Account> Account::named(const std::string& name, const Root& root) {
    const Error unknown{
        Errc::not_found, 0, "user \"" + name + "\" in the root " + root.source.string()};
    const std::size_t colon = name.find(':');
    const std::string user = name.substr(0, colon);
    std::optional<Account> found;
    for (const std::string& line : fields_between(root.read("/etc/passwd").value_or(""), '\n')) {
        const std::vector<std::string> entry = fields_between(line, ':');
        if (found || entry.size() < 6 || (entry[0] != user && entry[2] != user)) continue;
        const auto uid = account_number(entry[2]);
        const auto gid = account_number(entry[3]);
        if (uid && gid) found = Account{entry[0], entry[5], *uid, *gid};
    }
    if (user == "root" && !found) found = Account{user, "/root"};
    if (const auto uid = account_number(user); uid && !found) found = Account{user, "/", *uid, 0};
    const auto groups = fields_between(root.read("/etc/group").value_or(""), '\n');
    auto gid = account_number(name.substr(colon + 1));
    for (const std::string& line : groups) {
        const std::vector<std::string> entry = fields_between(line, ':');
        if (!gid && entry.size() >= 3 && entry[0] == name.substr(colon + 1))
            gid = account_number(entry[2]);
    }
    if (!found || (colon != std::string::npos && !gid)) return unknown;
    if (colon != std::string::npos) found->group = *gid;
    found->groups = {found->group};
    // An image's User that names a group has no other.
    if (colon != std::string::npos && name == root.image.user) return *std::move(found);
    for (const std::string& line : groups) {
        const std::vector<std::string> entry = fields_between(line, ':');
        if (entry.size() < 4 || std::ranges::count(fields_between(entry[3], ','), found->name) == 0)
            continue;
        if (const auto group = account_number(entry[2])) found->groups.push_back(*group);
    }
    return *std::move(found);
}

// Raw calls, since libc's would reach all our threads from a child that shares our memory.
int Account::become() const noexcept {
    const bool done = ::syscall(SYS_setgroups, groups.size(), groups.data()) == 0 &&
                      ::syscall(SYS_setresgid, group, group, group) == 0 &&
                      ::syscall(SYS_setresuid, user, user, user) == 0;
    return done ? 0 : errno;
}

} // namespace promtact::sandbox
