// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A node's "container", and "cluster.jobs".
#include <algorithm>
#include <array>
#include <cctype>
#include <csignal>

#include <promtact/sandbox/volumes.hpp>

#include "json_tree_internal.hpp"
#include "settings_internal.hpp"

namespace promtact::chaos {
namespace container_plan {
namespace {

std::string target_of(ObjectReader& fields) {
    std::string target = fields.require_string("target");
    if (!sandbox::check_volume(target))
        fields.complain("target", "must be an absolute path outside the mounts of the sandbox");
    return target;
}

std::span<const JsonValue> items_of(ObjectReader& fields, std::string_view name) {
    const JsonValue* list = fields.optional_array(name);
    if (list == nullptr) return {};
    const auto is_object = [](const JsonValue& one) { return one.kind == JsonKind::object; };
    if (std::ranges::all_of(list->children, is_object)) return list->children;
    fields.complain(name, "must be a list of objects");
    return {};
}

ContainerMount mount_of(ObjectReader& fields, const std::filesystem::path& directory) {
    if (fields.optional_bool("tmpfs").value_or(false)) {
        const bool run = fields.optional_string("target") == "/run";
        return {.target = run ? "/run" : target_of(fields), .tmpfs = true};
    }
    ContainerMount mount{
        .target = target_of(fields), .read_only = fields.optional_bool("readOnly").value_or(false)};
    if (const auto from = fields.optional_string("from")) {
        if (from->empty()) fields.complain("from", "must name a file or a directory");
        mount.from = directory / *from;
        return mount;
    }
    mount.text = fields.require_string("text");
    const auto owner = [&fields](std::string_view name) {
        return static_cast<std::uint32_t>(fields.optional_u64(name, 0, UINT32_MAX - 1).value_or(0));
    };
    mount.user = owner("uid");
    mount.group = owner("gid");
    const std::string mode = fields.optional_string("mode").value_or("0444");
    mount.mode = 0;
    for (const char digit : mode)
        mount.mode = mount.mode * 8 + static_cast<std::uint32_t>(digit - '0');
    if (mode.empty() || mode.size() > 4 || mode.find_first_not_of("01234567") != std::string::npos)
        fields.complain("mode", R"(must be octal, such as "0440")");
    return mount;
}

// A node or job that waits for itself, or for one that does. Empty if there is none.
std::string never_started(const Plan& plan) {
    const auto node = [](std::uint32_t id) { return "node " + std::to_string(id); };
    std::map<std::string, std::vector<std::string>> waiting;
    const auto add = [&](const std::string& name, const NodeSettings& settings) {
        for (const std::uint32_t id : settings.after.value_or(std::vector<std::uint32_t>{}))
            waiting[name].push_back(node(id));
    };
    for (std::uint32_t id = 1; id <= plan.scenario.nodes; ++id)
        add(node(id), settings_of(plan.cluster, id));
    for (const StartupJob& job : plan.cluster.jobs) {
        add("job " + job.name, job.settings);
        for (const std::string& other : job.after_jobs)
            waiting["job " + job.name].push_back("job " + other);
        for (const std::uint32_t id : job.before)
            waiting[node(id)].push_back("job " + job.name);
    }
    const auto waits = [&waiting](const std::string& name) { return waiting.contains(name); };
    const auto starts = [&](const auto& one) { return std::ranges::none_of(one.second, waits); };
    for (std::size_t started = 1; started > 0;)
        started = std::erase_if(waiting, starts);
    return waiting.empty() ? "" : waiting.begin()->first;
}

} // namespace
} // namespace container_plan

Result<int> stop_signal_named(std::string_view name) {
    if (name.empty()) return SIGTERM;
    constexpr auto names = std::to_array<std::string_view>(
        {"HUP",  "INT",    "QUIT", "ILL",   "TRAP", "ABRT", "BUS",  "FPE",
         "KILL", "USR1",   "SEGV", "USR2",  "PIPE", "ALRM", "TERM", "STKFLT",
         "CHLD", "CONT",   "STOP", "TSTP",  "TTIN", "TTOU", "URG",  "XCPU",
         "XFSZ", "VTALRM", "PROF", "WINCH", "IO",   "PWR",  "SYS"}); // from 1
    std::string word(name);
    for (char& letter : word)
        letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
    if (word.starts_with("SIG")) word.erase(0, 3);
    if (const auto* known = std::ranges::find(names, word); known != names.end())
        return static_cast<int>(known - names.begin()) + 1;
    if (word == "RTMIN" || word == "RTMAX") return word == "RTMIN" ? SIGRTMIN : SIGRTMAX;
    for (int number = 1; number <= SIGRTMAX; ++number) {
        const bool real_time = word == "RTMIN+" + std::to_string(number - SIGRTMIN) ||
                               word == "RTMAX-" + std::to_string(SIGRTMAX - number);
        if (word == std::to_string(number) || (real_time && number >= SIGRTMIN)) return number;
    }
    return misuse("the StopSignal \"" + std::string(name) + "\" is no signal");
}

std::optional<Container> SettingsReader::container(ObjectReader& owner) {
    const JsonValue* value = owner.optional_object("container");
    if (value == nullptr) return std::nullopt;
    ObjectReader fields(*value, problems_);
    const auto literal = [&](std::string_view name) -> std::optional<Command> {
        const JsonValue* list = fields.optional_array(name);
        if (list == nullptr) return std::nullopt;
        return string_items(*list, problems_);
    };
    const JsonValue& check = field(*value, "healthcheck");
    const bool script = check.kind == JsonKind::text;
    Container all{
        .entry_point = literal("entrypoint"),
        .arguments = literal("cmd"),
        .user = fields.optional_string("user"),
        .working_directory = fields.optional_string("workingDir"),
        .stop_signal = fields.optional_string("stopSignal"),
        .health_check = script ? Command{fields.require_string("healthcheck")}
                               : literal("healthcheck").value_or(Command{}),
        .health_in_shell = script,
        .image_health_check = fields.optional_bool("imageHealthcheck").value_or(false),
        .retry_start = fields.optional_bool("retryStart").value_or(false)};
    const std::string restart = fields.optional_string("restart").value_or("no");
    if (restart == "always") all.restart = RestartPolicy::always;
    if (restart == "on-failure") all.restart = RestartPolicy::on_failure;
    if (restart != "no" && all.restart == RestartPolicy::no)
        fields.complain("restart", R"(must be "no", "on-failure" or "always")");
    if (const auto most = fields.optional_u64("maxRestarts", 1, UINT32_MAX)) {
        all.restarts_max = *most;
        if (restart == "no") fields.complain("maxRestarts", R"(needs a "restart" policy)");
    }
    if (!all.working_directory.value_or("/").starts_with('/'))
        fields.complain("workingDir", "must be an absolute path");
    if (!stop_signal_named(all.stop_signal.value_or("")))
        fields.complain("stopSignal", R"(must name a signal, such as "SIGINT")");
    for (const JsonValue& one : container_plan::items_of(fields, "mounts")) {
        ObjectReader mount(one, problems_);
        all.mounts.push_back(container_plan::mount_of(mount, plan_.directory));
        mount.finish();
    }
    fields.finish();
    return all;
}

StartupJob SettingsReader::read_job(const JsonValue& value, const JsonValue& all) {
    ObjectReader fields(value, problems_);
    StartupJob job{.name = value.name};
    job.settings.root = root(fields);
    if (job.settings.root.value_or("").empty()) fields.complain("root", "must name an image");
    job.settings.environment = environment(fields);
    job.settings.volumes = volumes(fields);
    job.settings.container = container(fields).value_or(Container{});
    if (!job.settings.container->health_check.empty() || job.settings.container->image_health_check)
        fields.complain("container", R"(of a job has no "healthcheck")");
    if (job.settings.container->restart != RestartPolicy::no)
        fields.complain("container", R"(of a job has no "restart"; use "retryStart")");
    job.settings.after = ids(fields, "after");
    job.before = ids(fields, "before").value_or(std::vector<std::uint32_t>{});
    if (const JsonValue* names = fields.optional_array("afterJobs"))
        job.after_jobs = string_items(*names, problems_);
    for (const std::string& name : job.after_jobs)
        if (all.find(name) == nullptr) fields.complain("afterJobs", "has an unknown job: " + name);
    for (const JsonValue& one : container_plan::items_of(fields, "nodeVolumes")) {
        ObjectReader own(one, problems_);
        JobVolume volume{
            container_plan::target_of(own),
            static_cast<std::uint32_t>(own.require_u64("node", 1, plan_.scenario.nodes)),
            own.require_string("path")};
        if (std::ranges::count(settings_of(plan_.cluster, volume.node).volumes, volume.path) == 0)
            own.complain("path", R"(is not in the "volumes" of that node)");
        if (std::ranges::count(job.volumes, volume.target, &JobVolume::target) > 0 &&
            std::ranges::count(job.before, volume.node) == 0) {
            own.complain("node", R"(gets a copy of the job's files, so it must be in "before")");
        }
        own.finish();
        job.volumes.push_back(std::move(volume));
    }
    fields.finish();
    return job;
}

void SettingsReader::read_jobs(ObjectReader& cluster) {
    const JsonValue* all = cluster.optional_object("jobs");
    if (all == nullptr) return;
    ObjectReader named(*all, problems_);
    for (const JsonValue& one : all->children) {
        if (one.name.empty() || one.name.size() > 63 || one.name.find('/') != std::string::npos)
            problems_.add(one.name_at, R"(the name of a job has 1 to 63 characters, and no "/")");
        if (named.require_object(one.name) != nullptr)
            plan_.cluster.jobs.push_back(read_job(one, *all));
    }
    if (const std::string name = container_plan::never_started(plan_); !name.empty())
        cluster.complain("jobs", "has a cycle, so " + name + " could never start");
}

} // namespace promtact::chaos
