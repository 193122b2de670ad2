// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Compares the disk with the ledger that a listener kept while the power was cut.
#include <algorithm>
#include <array>
#include <string>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/gates/disk_fingerprint.hpp>
#include <promtact/gates/format.hpp>

#include "declarations_internal.hpp"
#include "files_internal.hpp"
#include "framework/verdict/unseen_flushes_internal.hpp"
#include "support/peer/session_internal.hpp"
#include "support/storage/flush_evidence_internal.hpp"
#include "verify_internal.hpp"

namespace promtact::gates::plug_pull {
namespace {

constexpr std::array<std::string_view, 1> qualified{"gates/support/peer"};

Result<peer::Ledger> fetch_ledger(const GateOptions& options) {
    const std::filesystem::path& directory = options.plug_pull_directory;
    if (options.peers.size() != 1 || directory.empty())
        return Error{Errc::unsupported, 0, "needs a power cut: see `promtact gates plug-pull -h`"};
    PROMTACT_TRY_ASSIGN(peer::Session session, peer::Session::open(options.peers.front()));
    PROMTACT_TRY_ASSIGN(
        const peer::Values values, session.call(peer::Kind::ledger_read, {place_of(directory)}));
    const peer::Ledger ledger = peer::Ledger::from(values);
    if (ledger.run == 0) {
        return session.failure(
            "no ledger for " + directory.string() +
            " on this host; it needs the listener, host name and directory of the writer");
    }
    if (ledger.mount != mount_digest(directory)) {
        return Error{
            Errc::not_found, 0,
            "the filesystem that the writer used is not mounted at " + directory.string()};
    }
    return ledger;
}

Result<void> preflight(const GateOptions& options) {
    PROMTACT_TRY(fetch_ledger(options));
    return {};
}

// Without O_DIRECT the cached pages are dropped first. A pass needs a stale canary in any case,
// which shows that the page cache did not survive.
void compare_blocks(const UniqueFd& file, bool sabotaged, Findings& found) {
    const peer::Ledger& ledger = found.ledger;
    if (file) static_cast<void>(::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED));
    for (std::uint64_t sequence = first_checked(ledger.blocks); sequence < ledger.blocks;
         ++sequence) {
        ++found.checked;
        Block block;
        const auto offset = static_cast<off_t>(offset_of(sequence));
        if (file && ::pread(file.get(), block.bytes.data(), block_bytes, offset) < 0) {
            ++found.unreadable;
            continue;
        }
        if (sabotaged && sequence + 1 == ledger.blocks) block = {};
        if (sabotaged && sequence + 2 == ledger.blocks)
            std::fill_n(block.bytes.begin(), 512, std::byte{});
        const BlockState state = classify(block, ledger.run, sequence);
        found.lost += state == BlockState::lost ? 1 : 0;
        found.torn += state == BlockState::torn ? 1 : 0;
    }
}

bool canary_is_current(const Findings& found) {
    return found.canary && *found.canary >= found.ledger.blocks;
}

// Empty if the power was cut while the writer was running.
std::string why_vacuous(const Findings& found) {
    const peer::Ledger& ledger = found.ledger;
    if (ledger.ending == peer::Ending::stopped) return "no sign of a cut: the writer was stopped";
    if (ledger.blocks < blocks_min) {
        return "the ledger has " + grouped(ledger.blocks) + " blocks, and a pass needs " +
               grouped(blocks_min);
    }
    if (!found.canary) return std::string("no sign of a cut: ") + canary_name + " is unreadable";
    if (canary_is_current(found)) {
        return "no sign of a cut while the writer was running: data that it never synced has "
               "survived";
    }
    if (ledger.ending == peer::Ending::closed && found.rebooted)
        return "the writer's connection was closed, so it ended before the host lost power";
    return {};
}

Result<GateReport> run(const GateContext& context) {
    const std::filesystem::path& directory = context.options().plug_pull_directory;
    Result<UniqueFd> file = open_blocks(directory, O_RDONLY);
    context.step("fetch the ledger");
    Findings found;
    PROMTACT_TRY_ASSIGN(found.ledger, fetch_ledger(context.options()));
    if (!file && file.error().code == Errc::busy) {
        return GateReport{
            .verdict = Verdict::vacuous, .reason = "no sign of a cut: the writer is still running"};
    }
    found.file_missing = !file;
    if (!file && file.error().code != Errc::not_found) return std::move(file).error();
    found.rebooted = found.ledger.boot != peer::boot_id();
    found.canary = read_canary(directory, found.ledger.run);
    context.step("compare the blocks");
    compare_blocks(std::move(file).value_or({}), context.sabotaged(), found);
    GateReport report = report_of(found);
    if (const std::string disk = disk_fingerprint(collect_storage_facts(directory)); !disk.empty())
        report.parameters.push_back({std::string(disk_fingerprint_parameter), disk});
    add_anonymous_mount(report, directory);
    return report;
}

} // namespace

GateReport report_of(const Findings& found) {
    GateReport report{.verdict = Verdict::pass};
    const std::string vacuous = why_vacuous(found);
    const bool uncut = found.ledger.ending == peer::Ending::stopped || canary_is_current(found);
    report.summary = grouped(found.lost) + " lost and " + grouped(found.torn) + " torn of " +
                     grouped(found.checked) + " acknowledged blocks";
    if (found.unreadable > 0) report.summary += ", " + grouped(found.unreadable) + " unreadable";
    if (found.file_missing && uncut) {
        return {.verdict = Verdict::vacuous, .reason = "no sign of a cut: the file was removed"};
    }
    if (found.lost + found.torn > 0 || (found.unreadable > 0 && !uncut)) {
        report.verdict = Verdict::fail;
        report.reason = report.summary + (found.file_missing ? "; the whole file is gone" : "");
    } else if (found.unreadable > 0) {
        report.verdict = Verdict::error;
        report.reason = "the disk returns errors";
        report.remedy = "if only the disk lost power, unmount and mount it, then verify again";
    } else if (!vacuous.empty()) {
        report.verdict = Verdict::vacuous;
        report.reason = vacuous;
        report.remedy = "run `promtact gates plug-pull write` and cut the power while it runs";
    }
    report.parameters = {{"block_bytes", block_bytes}, {"rebooted", found.rebooted}};
    if (found.ledger.flushes_withheld)
        report.parameters.push_back({withheld_flushes_parameter, true});
    const auto count = [&](const char* name, const char* method, std::uint64_t value) {
        report.measurements.push_back({name, "count", method, Scalar{value}});
    };
    count("acknowledged_blocks", "in the listener's ledger", found.ledger.blocks);
    count("checked_blocks", "the newest of them, whose slots were not reused", found.checked);
    count("lost_blocks", "zeros or an older block in their place", found.lost);
    count("torn_blocks", "neither the block nor an older one", found.torn);
    count("unreadable_blocks", "the read returned an error", found.unreadable);
    return report;
}

} // namespace promtact::gates::plug_pull

namespace promtact::gates {

const GateInfo plug_pull_info{
    .id = "plug_pull",
    .tier = Tier::storage,
    .title = "acknowledged writes survive a power cut",
    .qualifies = plug_pull::qualified,
    .budget = std::chrono::minutes{5},
    .establishes = "unsynced data was lost while the writer ran, and the newest blocks that "
                   "fdatasync had acknowledged, as recorded on another host, read back exactly",
    .does_not_establish = "that the disk itself lost power (a reset leaves its cache powered), or "
                          "that every later cut ends as well",
    .control = "damage_last_blocks",
    .control_breaks =
        "the last acknowledged block reads as zeros, and one sector of the one before",
    .remedy = "do not keep a log on this disk; turn off the volatile write cache of the disk, "
              "controller or hypervisor, or replace it, and repeat the test",
    .preflight = &plug_pull::preflight,
    .on_request = true};

Result<GateReport> run_plug_pull(const GateContext& context) {
    return plug_pull::run(context);
}

} // namespace promtact::gates
