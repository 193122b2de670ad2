// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <promtact/base/host/control_groups.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "framework/verdict/snapshot_check_internal.hpp"
#include "gate_trace_internal.hpp"
#include "observer_internal.hpp"

namespace promtact::gates::stalls {
namespace {

// The gate must live to report such a limit.
std::string no_room_to_trace() {
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < 128)
        return "tracing needs a limit of 128 open files";
    const auto groups = ControlGroups::read();
    if (!groups) return "";
    const auto memory = groups->limit("memory.max", "memory", "memory.limit_in_bytes");
    const bool tight = parse_number(memory.value_or("")).value_or(UINT64_MAX) < 256U << 20;
    return tight ? "tracing needs a memory limit of 256 MiB" : "";
}

} // namespace

GateTrace::GateTrace(
    const GateContext& context, const std::filesystem::path& directory, Timed timed) {
    const GateOptions& given = context.options();
    if (context.sabotaged() || is_trial(given)) return;
    std::uint64_t slow_ns = given.profile.sync_p99_ns;
    if (given.max_p99.count() > 0)
        slow_ns = std::min(slow_ns, static_cast<std::uint64_t>(given.max_p99.count()));
    Observer::Options options{
        .pid = static_cast<std::uint32_t>(::getpid()),
        .tracer = {.slow_ns = slow_ns, .own_syncs = true},
        .not_traced = no_room_to_trace(),
        .on_stall = [this, timed](const Stall& stall) {
            const bool counts =
                timed == Timed::all_threads || !stall.main_thread || stall.call == Call::pause;
            if (counts && stall.took_ns > longest_.took_ns) longest_ = stall;
        }};
    if (const auto top = inspect_storage(directory).device) options.devices.push_back(*top);
    observer_ = std::make_unique<Observer>(std::move(options));
    // Does nothing, but shows the tracer the file system that waits on a ring belong to.
    const UniqueFd place{::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    static_cast<void>(::sync_file_range(place.get(), 0, 0, 0));
}

GateTrace::~GateTrace() = default;

void GateTrace::poll() {
    if (observer_) observer_->poll();
}

void GateTrace::record(GateReport& report, const Rows& rows) {
    if (!observer_) return;
    observer_->finish();
    const Circumstances& known = observer_->known();
    report.parameters.push_back(
        {"sync_tracing", known.not_traced.empty() ? "BPF" : estimate_caveat(known)});
    const bool own_load = observer_->ledger().groups[own_io].count > 0;
    for (Diagnosis& one : explain_rows(observer_->ledger(), longest_, known, rows)) {
        // Unlike the watch, the gates can test the layout that they advise.
        if (own_load && one.cause == info(own_io).cause) one.remedy = separate_log_remedy;
        add_diagnosis(report, one);
    }
    observer_.reset();
}

} // namespace promtact::gates::stalls
