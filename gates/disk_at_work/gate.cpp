// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/clock.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "declarations_internal.hpp"
#include "disk_at_work/ramp_internal.hpp"
#include "disk_at_work/report_internal.hpp"
#include "disk_at_work/rules_internal.hpp"
#include "framework/host/disk_users_internal.hpp"
#include "framework/limits/checklist_internal.hpp"
#include "framework/limits/volume_room_internal.hpp"
#include "framework/verdict/snapshot_check_internal.hpp"
#include "support/storage/direct_target_internal.hpp"
#include "support/storage/thin_pool_internal.hpp"
#include "watch/gate_trace_internal.hpp"

namespace promtact::gates {
namespace disk_at_work {
namespace {

constexpr std::string_view qualified[] = {"wal"};
constexpr std::uint64_t room_min = 128 * mebibyte;

std::uint64_t room_bytes(const std::filesystem::path& directory) {
    return volume_room(directory).bytes.value_or(UINT64_MAX);
}

// The other gates examine only the log's directory. Empty if that of the snapshots will do.
std::string snapshot_directory_defect(const Profile& profile) {
    const std::filesystem::path directory = profile.snapshot_directory;
    if (directory.empty()) return {};
    const StorageStack stack = inspect_storage(directory);
    if (!stack.not_durable.empty()) return stack.not_durable;
    if (!stack.lost_below.empty()) return stack.lost_below;
    if (const auto file = ScratchFile::create(directory); !file) return describe(file.error());
    const std::uint64_t needed = std::max(room_min, profile.snapshot_bytes);
    if (PoolShare(directory).left().value_or(UINT64_MAX) < room_min)
        return "its thin pool has less than " + size_text(2 * room_min) + " free";
    return room_bytes(directory) < needed ? "it has less than " + size_text(needed) + " free" : "";
}

Result<void> preflight(const GateOptions& options) {
    const GateContext context(options, false, {});
    const StorageStack stack = inspect_storage(target_directory(context));
    if (!stack.device && !stack.not_durable.empty())
        return Error{Errc::unsupported, 0, stack.not_durable};
    PROMTACT_TRY(require_space(context, room_min, options.profile.snapshot_bytes));
    if (room_bytes(target_directory(context)) < room_min)
        return Error{Errc::unsupported, 0, "needs " + size_text(room_min) + " of disk quota"};
    PROMTACT_TRY(ScratchFile::create(target_directory(context)));
    return {};
}

// Nobody chose to do without the check, so the host is undecided.
GateReport skipped_for(const GateContext& context) {
    const auto device = inspect_storage(snapshot_directory(context)).device;
    const bool resyncing = device && !disk_users::syncing_array(device->name).empty();
    GateReport report = skipped(
        context.options().profile, "the disk is in use, and a snapshot could stall a live database",
        "wait until the disk is idle; or add --bulk-io force to accept stalls of seconds, or "
        "--bulk-io skip to do without this check",
        CheckResult::unknown);
    add_check(
        report,
        {.id = "disk_in_use",
         .title = "Other use of the disk",
         .value = "in use",
         .limit = "idle",
         .result = CheckResult::warning,
         .remedy = resyncing ? "wait for the end of the resync, which /proc/mdstat shows"
                             : "unless this is the database itself, give the log its own disk",
         .detail = context.options().disk_user});
    return report;
}

bool loads_disk(const GateOptions& options) {
    return options.bulk_io != BulkIo::skip && !is_trial(options);
}

// The space for the snapshots. A file takes half of it at most.
class Space {
  public:
    explicit Space(const GateContext& context)
        : directory_(snapshot_directory(context)), pool_(directory_),
          stream_bytes_(round_bytes(snapshot_sizes(context.options()).back(), free_bytes(), {})) {}

    // A stream gets no room once another program has taken it.
    [[nodiscard]] Room room() const {
        return {free_bytes(), room_bytes(directory_) < room_min / 4 ? 0 : stream_bytes_};
    }

  private:
    [[nodiscard]] std::uint64_t free_bytes() const {
        std::uint64_t room = room_bytes(directory_);
        if (const auto share = pool_.left()) room = std::min(room, 2 * *share);
        return room < room_min ? 0 : room;
    }

    std::filesystem::path directory_;
    PoolShare pool_;
    std::uint64_t stream_bytes_;
};

Result<std::vector<Round>> run_rounds(const GateContext& context, const Profile& profile) {
    std::vector<Round> rounds;
    std::optional<ScratchFile> kept;
    if (context.sabotaged()) { // the log's first sync stalls; a small snapshot is enough to show it
        const Load load{
            .bytes = mebibyte, .injected = std::chrono::nanoseconds(stall_ns_max(profile))};
        PROMTACT_TRY_ASSIGN(rounds.emplace_back(), run_round(context, load, kept));
        return rounds;
    }
    const MonotonicClock clock;
    const auto began = clock.now();
    const Space space(context);
    while (const auto load =
               load_after(rounds, clock.now() - began, context.options(), space.room())) {
        PROMTACT_TRY_ASSIGN(rounds.emplace_back(), run_round(context, *load, kept));
        if (rounds.back().slowest.took_ns >= stall_ns_max(profile)) break;
    }
    if (kept) PROMTACT_TRY(delete_kept(context, rounds.back(), kept));
    if (rounds.empty()) return Error{Errc::unsupported, 0, "the volume has no room for a snapshot"};
    return rounds;
}

Layout layout_of(const GateContext& context) {
    const StorageStack log = inspect_storage(target_directory(context));
    const StorageStack snapshots = inspect_storage(snapshot_directory(context));
    const bool one_disk = log.device && snapshots.device &&
                          disk_users::share_a_disk(log.device->name, snapshots.device->name);
    const Profile placed = with_layout(context.options().profile, target_directory(context));
    return {
        .discards = snapshots.mount.options.find(",discard") != std::string::npos,
        .log_apart = !placed.snapshot_filesystem.empty() && !one_disk};
}

stalls::Rows traced_rows(const std::vector<Round>& rounds) {
    const LogSync& slowest = worst_round(rounds).slowest;
    stalls::Rows rows{.frequent = {"write_bandwidth"}};
    rows.add_stall(snapshot_row, slowest.paused_ns > slowest.took_ns / 2);
    return rows;
}

// A thin volume or a quota on a file server can refuse space that statvfs() offers.
GateReport refused(const Error& error) {
    const Check check{
        .id = "snapshot_stored",
        .title = "Storing a snapshot",
        .value = error.code == Errc::no_space ? "no space" : "I/O error",
        .limit = "without error",
        .result = CheckResult::fail,
        .remedy = "check quotas, the pool behind a thin volume, and the kernel log",
        .detail = describe(error)};
    return checklist_report({&check, 1});
}

} // namespace
} // namespace disk_at_work

const GateInfo disk_at_work_info{
    .id = "disk_at_work",
    .tier = Tier::storage,
    .title = "The log keeps syncing during a snapshot",
    .qualifies = disk_at_work::qualified,
    .budget = std::chrono::seconds{60},
    .establishes =
        "while a file of up to the snapshot size was written, synced, read and deleted, no sync of "
        "a log beside it took long enough to start an election; where the disk may have other "
        "users, the rate of a harmless stream of writes gives the size that is safe",
    .does_not_establish = "the same for larger snapshots, or after a volume's burst credit ends",
    .control = "stall_sync",
    .control_breaks = "one sync of the log is held for an election timeout",
    .remedy = "give the log its own disk, or use a faster volume",
    .preflight = &disk_at_work::preflight,
    .loads_disk = &disk_at_work::loads_disk};

Result<GateReport> run_disk_at_work(const GateContext& context) {
    const GateOptions& options = context.options();
    if (options.bulk_io == BulkIo::skip) {
        return disk_at_work::skipped(
            options.profile, "--bulk-io skip was given", "run it without --bulk-io skip",
            CheckResult::not_run);
    }
    PROMTACT_TRY(disk_at_work::preflight(options));
    if (const auto why = disk_at_work::snapshot_directory_defect(options.profile); !why.empty()) {
        return disk_at_work::skipped(
            options.profile, "the directory of the snapshots cannot be used: " + why,
            "correct that, or name another with --snapshot-directory", CheckResult::unknown);
    }
    if (!options.disk_user.empty() && !options.disk_rests)
        return disk_at_work::skipped_for(context);
    // The control need not wait out a long election timeout.
    const Profile profile = context.sabotaged() ? Profile{} : options.profile;
    stalls::GateTrace trace(
        context, target_directory(context), stalls::GateTrace::Timed::other_threads);
    const auto series = disk_at_work::run_rounds(context, profile);
    if (series) {
        GateReport report = disk_at_work::report_of(
            *series, options.disk_user, profile, disk_at_work::layout_of(context));
        trace.record(report, disk_at_work::traced_rows(*series));
        return report;
    }
    const Errc code = series.error().code;
    if (code == Errc::no_space || code == Errc::io) return disk_at_work::refused(series.error());
    return series.error();
}

} // namespace promtact::gates
