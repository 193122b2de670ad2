// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a plan takes from its image, and its volumes. A disk with volumes has the two directories
// "data", which is {data}, and "volumes".
#include <cerrno>

#include <sys/stat.h>
#include <unistd.h>

#include <promtact/sandbox/rootless.hpp>

#include "commands_internal.hpp"

namespace promtact::powercut {
namespace {

Result<std::optional<sandbox::Root>> root_of(const Plan& plan) {
    std::optional<sandbox::Root> root;
    if (plan.root.empty()) return root;
    PROMTACT_TRY_ASSIGN(root, sandbox::Root::open(plan.root));
    return root;
}

} // namespace

Result<Plan> with_image(Plan plan) {
    if (plan.test && plan.checker.empty()) plan.checker = plan.command;
    if (plan.test) return plan;
    PROMTACT_TRY_ASSIGN(const std::optional<sandbox::Root> root, root_of(plan));
    sandbox::Volumes volumes;
    PROMTACT_TRY(volumes.add(plan.volumes, root));
    plan.volumes = volumes.paths();
    const Command entry = root ? root->image.command({}) : Command{};
    if (entry.empty() || !plan.writer.empty() || !plan.command.empty()) return plan;
    if (volumes.empty()) {
        return Error{
            Errc::invalid_argument, 0,
            plan.root.string() +
                " has no volume; say with --volumes where its entry point keeps its files"};
    }
    (plan.checker.empty() ? plan.command : plan.writer) = entry;
    plan.as_image = true;
    return plan;
}

Result<std::optional<sandbox::Account>>
account_of(const Plan& plan, const std::optional<sandbox::Root>& root) {
    std::optional<sandbox::Account> account;
    if (!plan.as_image || !root || root->image.user.empty()) return account;
    PROMTACT_TRY_ASSIGN(account, sandbox::Account::named(root->image.user, *root));
    if (!sandbox::is_rootless()) return account;
    if (account->user != 0 || account->group != 0) {
        return Error{
            Errc::denied, 0, "running as the image's user " + root->image.user + " needs root"};
    }
    account.reset(); // a user namespace may not set its groups
    return account;
}

Result<void> seed_disk(const Plan& plan, const std::filesystem::path& directory) {
    PROMTACT_ASSERT(!plan.volumes.empty());
    PROMTACT_TRY_ASSIGN(const std::optional<sandbox::Root> root, root_of(plan));
    PROMTACT_TRY_ASSIGN(const auto account, account_of(plan, root));
    const sandbox::Account owner = account.value_or(sandbox::Account{});
    const std::filesystem::path data = directory / "data";
    if (::chmod(directory.c_str(), 0755) != 0 || ::mkdir(data.c_str(), 0755) != 0 ||
        ::chown(data.c_str(), owner.user, owner.group) != 0) {
        return Error::from_errno(errno, "create " + data.string());
    }
    return sandbox::Volumes(plan.volumes).seed(directory / "volumes", root, owner);
}

} // namespace promtact::powercut
