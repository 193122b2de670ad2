// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a plan needs from the host and from its roots, checked before anything starts.
#include <set>

#include <unistd.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/chaos/invoker.hpp>

#include "nodes_internal.hpp"
#include "plan/settings_internal.hpp"

namespace promtact::chaos {
namespace needs {
namespace {

namespace fs = std::filesystem;

struct Use {
    std::string field{};
    Command words{};
    fs::path root{};    // empty: the host
    std::string path{}; // "PATH=..." if the program's `env` has it

    friend auto operator<=>(const Use&, const Use&) = default;
};

struct Needs {
    std::set<Use> commands{};
    std::set<std::pair<fs::path, std::string>> users{}; // with their roots
    std::set<fs::path> roots{};
    std::set<fs::path> mounts{};
    std::vector<NodeSettings> commandless{};

    void add_mounts(const NodeSettings& node) {
        if (!node.container) return;
        for (const ContainerMount& mount : node.container->mounts)
            if (!mount.from.empty()) mounts.insert(mount.from);
    }

    void
    add(const std::string& field, Command words, const Command& more = {},
        const fs::path& root = {}, const NamedTexts& environment = {}) {
        if (words.empty()) return;
        words.insert(words.end(), more.begin(), more.end());
        const std::string path =
            environment.contains("PATH") ? "PATH=" + environment.at("PATH") : "";
        commands.insert({"cluster." + field, std::move(words), root, path});
    }

    void add_node(const std::string& prefix, const NodeSettings& node) {
        const fs::path root = node.root.value_or("");
        const auto add_check = [&](const std::string& owner, const Readiness& ready) {
            add(owner + "ready.command", ready.command, {}, ready.in_root ? root : "");
        };
        if (!root.empty()) roots.insert(root);
        add_mounts(node);
        if (node.command.empty()) commandless.push_back(node);
        if (node.user) users.emplace(root, *node.user);
        add(prefix + "command", node.command, node.arguments, root, node.environment);
        add_check(prefix, *node.ready);
        for (const Command& words : node.init.value_or(std::vector<Command>{}))
            add(prefix + "init", words, {}, root, node.environment);
        for (auto [name, sidecar] : node.sidecars) {
            sidecar.environment.insert(node.environment.begin(), node.environment.end());
            add("sidecars." + name + ".command", sidecar.command, {}, root, sidecar.environment);
            add_check("sidecars." + name + ".", sidecar.ready);
            if (sidecar.user) users.emplace(root, *sidecar.user);
        }
    }
};

Needs of(const Plan& plan) {
    Needs all;
    const Cluster& cluster = plan.cluster;
    for (std::uint32_t id = 1; id <= plan.scenario.nodes; ++id) {
        NodeSettings node = settings_of(cluster, id);
        if (!starts_late(cluster, id)) all.add_node("", node);
        for (const OperatorAction& action : cluster.actions) {
            if (action.node != id || runs_built_in(cluster, action)) continue;
            change_settings(node, action);
            if (action.starts) all.add_node(action.changes ? "actions: " : "", node);
            const fs::path root = action.on_node ? node.root.value_or("") : "";
            all.add("actions: command", action.command, {}, root, node.environment);
        }
        // Even before a late start with other settings, the node has these.
        const NodeSettings first = settings_of(cluster, id);
        if (!first.root.value_or("").empty()) all.roots.insert(*first.root);
        all.add_mounts(first);
        if (first.user) all.users.emplace(first.root.value_or(""), *first.user);
    }
    for (const StartupJob& job : cluster.jobs) {
        all.roots.insert(*job.settings.root);
        all.commandless.push_back(job.settings);
        all.add_mounts(job.settings);
    }
    for (const Command& words : cluster.setup)
        all.add("setup", words);
    for (const HistoryCheck& one : cluster.checks)
        all.add("checks: command", one.command);
    all.add("client.command", cluster.client_command);
    for (const NodeRole& role : cluster.roles)
        all.add("roles." + role.name + ".status.command", role.status_command);
    for (const ClientGroup& group : cluster.client_groups)
        all.add("client.command", cluster.client_command, group.arguments);
    return all;
}

Result<void> check(const Plan& plan, const Use& use) {
    const std::string& name = use.words[0];
    if (!expand(name, {})) return {}; // it differs from node to node
    if (use.root.empty()) {
        if (process::find_program(locate(plan, name))) return {};
        return Error{Errc::not_found, 0, use.field + ": executable \"" + name + "\""};
    }
    if (!expand(use.path, {})) return {};
    PROMTACT_TRY_ASSIGN(const sandbox::Root root, sandbox::Root::open(use.root));
    const Result<void> found =
        root.check_program(name, {&use.path, use.path.empty() ? 0U : 1U}, plan.directory);
    if (found) return {};
    return Error{Errc::not_found, 0, use.field + ": " + found.error().context};
}

Result<void> add_entry_point(const NodeSettings& node, Needs& all) {
    PROMTACT_TRY_ASSIGN(const std::optional<sandbox::Root> root, root_of(node));
    const Command words = root ? root->image.command(node.arguments) : Command{};
    if (words.empty()) {
        return misuse(
            "cluster.command is missing, and " + (root ? root->source.string() : "the host") +
            " has no entry point");
    }
    PROMTACT_TRY(stop_signal_named(root->image.stop_signal));
    const std::vector<ContainerMount> mounts = node.container.value_or(Container{}).mounts;
    for (const ContainerMount& mount : mounts) {
        const FileKind kind = mount.from.empty() ? FileKind::regular : file_kind(mount.from);
        if (kind != FileKind::regular && kind != FileKind::directory) {
            return Error{
                Errc::not_found, 0, "a file or directory to mount: " + mount.from.string()};
        }
    }
    // A mount or a job may bring the program.
    if (!node.container || (mounts.empty() && node.volumes.empty()))
        all.add("root: entry point", words, {}, *node.root, node.environment);
    if (!node.user && !root->image.user.empty()) all.users.emplace(*node.root, root->image.user);
    return {};
}

// What is missing has its own message later.
Result<void> readable(const fs::path& path) {
    if (::access(path.c_str(), R_OK) == 0 || errno == ENOENT) return {};
    return Error::from_errno(errno, "read " + path.string());
}

// A mount is copied, without the images and the outputs of runs in it.
Result<void> readable_tree(const fs::path& path, const std::set<fs::path>& images) {
    PROMTACT_TRY(readable(path));
    for (const char* marker : {".promtact-chaos", ".promtact-chaos-search"})
        if (file_kind(path / marker) == FileKind::regular) return {};
    std::error_code ignored;
    for (const std::string& name : list_directory(path / ".").value_or({})) {
        if (fs::is_symlink(path / name, ignored) || images.contains(path / name)) continue;
        PROMTACT_TRY(readable_tree(path / name, images));
    }
    return {};
}

} // namespace
} // namespace needs

Result<std::optional<sandbox::Root>> root_of(const NodeSettings& settings) {
    std::optional<sandbox::Root> root;
    if (settings.root.value_or("").empty()) return root;
    PROMTACT_TRY_ASSIGN(root, sandbox::Root::open(*settings.root));
    if (settings.container) apply_container(*settings.container, root->image);
    return root;
}

Result<sandbox::Volumes> volumes_of(const Cluster& cluster, std::uint32_t id) {
    std::vector<NodeSettings> stages{settings_of(cluster, id)};
    for (const OperatorAction& action : cluster.actions) {
        if (action.node == id && action.changes && action.changes->root)
            stages.push_back(*action.changes);
    }
    sandbox::Volumes volumes;
    for (const NodeSettings& stage : stages) {
        PROMTACT_TRY_ASSIGN(const std::optional<sandbox::Root> root, root_of(stage));
        PROMTACT_TRY(volumes.add(stages[0].volumes, root));
    }
    return volumes;
}

Result<void> check_programs(const Plan& plan, const RunOptions& options) {
    needs::Needs all = needs::of(plan);
    for (const NodeSettings& node : all.commandless)
        if (!plan.cluster.built_in()) PROMTACT_TRY(needs::add_entry_point(node, all));
    for (std::uint32_t id = 1; id <= plan.scenario.nodes; ++id)
        PROMTACT_TRY(volumes_of(plan.cluster, id));
    for (const needs::Use& use : all.commands)
        PROMTACT_TRY(needs::check(plan, use));
    for (const auto& [source, user] : all.users) {
        if (source.empty()) {
            PROMTACT_TRY(sandbox::Account::named(user));
            continue;
        }
        PROMTACT_TRY_ASSIGN(const sandbox::Root root, sandbox::Root::open(source));
        PROMTACT_TRY(sandbox::Account::named(user, root));
    }
    // An invoker has looked for the command in its own PATH.
    if (!options.command.empty() && options.invoker == nullptr)
        PROMTACT_TRY(process::find_program(options.command[0]));
    return {};
}

Result<void> check_readable(const Plan& plan) {
    const needs::Needs all = needs::of(plan);
    for (const std::filesystem::path& root : all.roots) {
        // As in Root::open(), a tag may follow the path.
        std::string path = root;
        while (::access(path.c_str(), F_OK) != 0 && errno == ENOENT && path.find(':') != path.npos)
            path.resize(path.rfind(':'));
        PROMTACT_TRY(needs::readable(path));
    }
    for (const std::filesystem::path& mount : all.mounts)
        PROMTACT_TRY(needs::readable_tree(mount, all.roots));
    return needs::readable(plan.directory);
}

Result<void> check_root_support(const Plan& plan, const netns::Fabric& fabric) {
    for (const std::filesystem::path& source : needs::of(plan).roots) {
        PROMTACT_TRY_ASSIGN(const sandbox::Root root, sandbox::Root::open(source));
        PROMTACT_TRY_ASSIGN(
            const sandbox::Machine machine,
            sandbox::Machine::for_clients(fabric, {.used = {"/tmp", root.directory}}));
        PROMTACT_TRY(root.mount(machine, fabric.host(netns::Fabric::clients), {}));
    }
    return {};
}

Result<sandbox::OverlayOptions> overlay_for(const Plan& plan, const RunOptions& options) {
    namespace fs = std::filesystem;
    std::error_code ignored;
    sandbox::OverlayOptions view{.shared = {fs::canonical(options.out, ignored)}};
    // Only two overlays stack, and in a container the host's files are the first.
    for (const fs::path& source : needs::of(plan).roots) {
        PROMTACT_TRY_ASSIGN(const sandbox::Root root, sandbox::Root::open(source));
        const std::string top = fs::canonical(root.directory, ignored);
        if (!sandbox::is_within(fs::canonical(plan.directory, ignored).native(), top))
            view.shared.push_back(top);
    }
    return view;
}

Result<sandbox::HostFiles> host_files(const Plan& plan, const RunOptions& options) {
    sandbox::HostFiles files{.used = {plan.directory, options.out}};
    const auto add = [&files](const std::string& program, const std::vector<std::string>& words) {
        if (const auto found = process::find_program(program)) files.used.push_back(*found);
        files.words.insert(files.words.end(), words.begin(), words.end());
    };
    const needs::Needs all = needs::of(plan);
    for (const needs::Use& use : all.commands)
        if (use.root.empty()) add(locate(plan, use.words[0]), use.words);
    for (const std::filesystem::path& source : all.roots) {
        PROMTACT_TRY_ASSIGN(const sandbox::Root root, sandbox::Root::open(source));
        files.used.push_back(root.directory);
    }
    if (plan.cluster.built_in() || plan.cluster.speaks != Dialect::none) add(options.server, {});
    if (!options.command.empty()) {
        std::error_code ignored;
        add(options.command[0], options.command);
        files.used.push_back(std::filesystem::current_path(ignored));
    }
    return files;
}

} // namespace promtact::chaos
