// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of Node that only a node with a `container` uses.
#include "node_internal.hpp"
#include "plan/settings_internal.hpp"
#include "records/output_internal.hpp"

namespace promtact::chaos {

Result<void> Node::open_mounts() {
    if (!is_container()) return {};
    // overlayfs accepts no upper directory on the posix model.
    if (disk_ && plan_.cluster.disk->file_system != posix_file_system)
        layer_.emplace(disk_->data());
    const ContainerMounts::Stores stores{config().concat("-mounts"), data(), volume_store()};
    PROMTACT_TRY_ASSIGN(
        mounts_, ContainerMounts::open(*settings_.container, *root_, volumes_, stores));
    return {};
}

Result<void> Node::mount_layer() {
    return layer_ && root_ && !layer_->mounted() ? mount_files() : Result<void>{};
}

Result<void> Node::unmount_layer() {
    return layer_ && machine_ ? layer_->unmount(*machine_, site_.fabric.host(id_)) : Result<void>{};
}

Result<void> Node::fill_directories() {
    return mounts_ ? mounts_->fill([this] { return seed_volumes(); }) : seed_volumes();
}

bool Node::restart_by_policy(Service& service, int code, std::string_view logged) {
    if (!is_container() || !service.is(main_process) || !site_.started || ordered_down())
        return false;
    const Container& container = *settings_.container;
    const bool wanted = container.restart == RestartPolicy::always ||
                        (container.restart == RestartPolicy::on_failure && code != 0);
    if (!wanted || is_crash_code(code) || reports_bug(logged)) return false;
    std::uint64_t& count = site_.restarts[id_];
    if (count == container.restarts_max) return false;
    // The delay doubles as under Docker, but only to 1.6 s, so that a recovery does not look stuck.
    const std::chrono::milliseconds delay(100 << std::min<std::uint64_t>(count++, 4));
    service.enter(Stage::down);
    service.next_start = std::chrono::steady_clock::now() + delay;
    return true;
}

process::Options Node::job_program(const StartupJob& job) const {
    return program({}, job.settings.environment, placeholders(View::clients), "job-" + job.name);
}

Result<std::string> Node::check_health(Service& service) {
    if (!is_container() || !service.is(main_process)) return std::string();
    const Container& container = *settings_.container;
    if (container.health_check.empty() && !container.image_health_check) return std::string();
    const Command& words =
        container.health_check.empty() ? root_->image.health_check : container.health_check;
    if (words.empty()) {
        return misuse(
            "the image of " + service.title + " has no HEALTHCHECK; give it a healthcheck");
    }
    ReadyCommand& attempts = service.probe.command;
    const std::string log_name = "ready-" + service.label;
    // Health checks are written to run every few seconds, and some start a JVM.
    const bool due = !attempts.started_within(std::chrono::milliseconds(250));
    if (due && !start_may_block()) {
        process::Options check =
            program({}, service.settings.environment, placeholders(View::node), log_name);
        check.argv = words;
        if (container.health_in_shell)
            check.argv.insert_range(check.argv.begin(), root_->image.shell);
        place(check);
        const auto inside = in_container(*root_, service.account, shares(), check);
        const Result<bool> passed =
            attempts.poll(site_.fabric.host(id_), check, plan_.cluster.ready_timeout, inside);
        if (passed && *passed) return std::string();
        // A disk fault can keep it from starting.
        if (!passed && !site_.started) {
            const std::string what = "health check of " + service.title + ": run " + check.argv[0];
            return Error{passed.error().code, passed.error().sys_errno, what};
        }
    }
    return "its health check " + attempts.outcome() + point_to_log(site_.log(log_name));
}

} // namespace promtact::chaos
