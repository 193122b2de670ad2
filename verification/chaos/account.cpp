// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include "account_internal.hpp"

namespace promtact::chaos {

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

int Account::become() const noexcept {
    const bool done = ::setgroups(groups.size(), groups.data()) == 0 &&
                      ::setresgid(group, group, group) == 0 && ::setresuid(user, user, user) == 0;
    return done ? 0 : errno;
}

} // namespace promtact::chaos
