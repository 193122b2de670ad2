// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/assert.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/wal/explain.hpp>
#include <promtact/wal/repair.hpp>

namespace promtact::wal {
namespace {

std::string number(std::uint64_t value) {
    return std::to_string(value);
}

std::string records_words(Lsn first, Lsn last) {
    if (first > last) return "no record";
    if (first == last) return "record " + number(first);
    return "records " + number(first) + " to " + number(last) + " (" + number(last - first + 1) +
           ")";
}

bool is_about_super(const ScanReport& report) noexcept {
    return report.segment == 0;
}

/// Damage in front of everything that stands: cutting behind it helps nothing.
bool is_at_start(const ScanReport& report) noexcept {
    return report.segment != 0 && !report.segments.empty() &&
           report.segment < report.segments.front().segment;
}

/// What a refusal can be mended with, when a prefix stands.
RepairCase repair_of(const ScanReport& report) noexcept {
    switch (report.refusal) {
    case Refusal::super_lost:
        return report.replacing ? RepairCase::rewrite : RepairCase::rebuild_super;
    case Refusal::corrupt_tail:
        return RepairCase::drop_tail;
    case Refusal::missing_segment:
    case Refusal::corrupt:
    case Refusal::chain:
    case Refusal::sequence:
    case Refusal::misdirected:
    case Refusal::misnamed:
        return !is_at_start(report) && report.end.segment != 0 &&
                       report.end.next_lsn >= report.first_live_lsn
                   ? RepairCase::truncate_at
                   : RepairCase::salvage;
    case Refusal::io:
        return RepairCase::salvage;
    case Refusal::none:
    case Refusal::geometry:
    case Refusal::unsupported_feature:
    case Refusal::foreign:
    case Refusal::not_regular:
    case Refusal::denied:
        return RepairCase::none;
    }
    return RepairCase::none;
}

std::string stands_words(const ScanReport& report) {
    if (report.end.segment == 0) return "no record could be verified";
    const Lsn last = report.end.next_lsn - 1;
    if (last < report.first_live_lsn) return "no live record is intact";
    return records_words(report.first_live_lsn, last);
}

std::string lost_words(const ScanReport& report) {
    if (report.verdict == Verdict::ok || report.verdict == Verdict::fresh) return "nothing";
    if (report.replacing) return "nothing: the new files are complete";
    const Lsn from = std::max<Lsn>(1, report.end.next_lsn);
    if (report.verdict == Verdict::prefix) {
        const bool named = report.lost_last >= from;
        std::string words = "nothing that was acknowledged";
        if (report.ambiguous_tail) {
            return words + " if a crash tore the tail; if it is corrupt, at most " +
                   (named ? records_words(from, report.lost_last) : "what was written last");
        }
        words += named ? "; " + records_words(from, report.lost_last) + " were in flight" : "";
        return words;
    }
    switch (report.refusal) {
    case Refusal::super_lost:
        return "no record, unless segments are damaged or missing too";
    case Refusal::unsupported_feature:
    case Refusal::geometry:
        return "nothing: the log was not read";
    case Refusal::not_regular:
    case Refusal::io:
    case Refusal::denied:
        return "nothing is known to be lost: what could not be read may be intact";
    case Refusal::foreign:
        return "the records of the segment that was replaced";
    default:
        break;
    }
    std::string words = "every record from " + number(from) + " on";
    if (report.lost_last >= from)
        return words + "; the last known LSN is " + number(report.lost_last);
    const bool closed = report.super && report.super->clean && report.slots_damaged == 0;
    return words + (closed ? "; none is known to exist" : "; the end of the log is unknown");
}

std::string helps_words(const ScanReport& report, RepairCase which) {
    std::string command =
        "`promtact wal repair " + repair_flags(report, which, report.end.next_lsn) + "`";
    switch (which) {
    case RepairCase::drop_tail:
        return "restore from a replica or backup; or " + command;
    case RepairCase::truncate_at:
        return "restore from a replica or backup; or run `promtact wal export -salvage`, then "
               "discard the records with " +
               command;
    case RepairCase::rebuild_super:
    case RepairCase::rewrite:
        return command;
    case RepairCase::salvage:
        return "restore from a replica or backup; `promtact wal export -salvage` saves every "
               "record that can be read";
    case RepairCase::none:
        break;
    }
    switch (report.refusal) {
    case Refusal::none:
        break;
    case Refusal::unsupported_feature:
    case Refusal::geometry:
        return "use the version of this program that wrote the log";
    case Refusal::not_regular:
        return "put the file itself in place of the link, directory or pipe";
    case Refusal::denied:
        return "run this as the owner of the log, or let this user read " + place_of(report) +
               ": read permission (r) is missing on it, or search permission (x) on its directory";
    case Refusal::foreign:
        return "move the other log's file away and put the right one in its place";
    default:
        return "restore from a replica or backup";
    }
    if (report.read_only) return "reading is allowed; a newer version may append";
    return report.verdict == Verdict::prefix ? "none needed: opening the log truncates the tail"
                                             : "";
}

} // namespace

std::string_view to_string(RepairCase which) noexcept {
    switch (which) {
    case RepairCase::none:
        return "none";
    case RepairCase::drop_tail:
        return "drop-tail";
    case RepairCase::truncate_at:
        return "truncate-at";
    case RepairCase::rebuild_super:
        return "rebuild-super";
    case RepairCase::salvage:
        return "salvage";
    case RepairCase::rewrite:
        return "rewrite";
    }
    return "unknown";
}

std::string_view rule_words(std::string_view rule) noexcept {
    if (rule == "R0") return "SUPER and the segments must be regular files";
    if (rule == "R1") return "the superblock file SUPER must have a valid slot";
    if (rule == "R2") return "every live segment exists, is complete and belongs to this log";
    if (rule == "R3")
        return "each frame must have a valid position, size, LSN, hash chain and checksum";
    if (rule == "R4") return "a segment must end where the next segment's header says";
    if (rule == "R5") return "data after the last frame must be explainable by a crash";
    return {};
}

std::string repair_flags(const ScanReport& report, RepairCase which, Lsn lost_first) {
    // Without -strict, repair accepts an ambiguous tail and changes nothing.
    std::string flags = report.ambiguous_tail ? "-strict -" : "-";
    flags += to_string(which);
    return which == RepairCase::truncate_at ? flags + " " + number(lost_first) : flags;
}

std::string place_of(const ScanReport& report) {
    return is_about_super(report) ? std::string(super_name) : segment_name(report.segment);
}

Explanation explain(const ScanReport& report) {
    Explanation words;
    words.why = report.text;
    if (!report.rule.empty())
        words.rule = std::string(report.rule) + ": " + std::string(rule_words(report.rule));
    words.stands = stands_words(report);
    words.lost = lost_words(report);
    words.verdict = to_string(report.verdict);
    if (report.verdict == Verdict::refuse) {
        PROMTACT_ASSERT(report.refusal != Refusal::none);
        words.verdict = "refused: " + std::string(to_string(report.refusal));
        words.repair = repair_of(report);
        words.code = errc_of(report.refusal);
        words.where = place_of(report);
        if (report.sys_errno != 0) words.why += " (" + errno_name(report.sys_errno) + ")";
    }
    const bool block = !is_about_super(report) && report.block > 0 &&
                       (report.verdict == Verdict::prefix || report.verdict == Verdict::refuse);
    if (report.verdict == Verdict::prefix) words.where = place_of(report);
    if (block) {
        words.where += ", block " + number(report.block) + " (byte " +
                       number(std::uint64_t{report.block} * block_bytes) + ")";
    }
    if (report.ambiguous_tail && report.verdict != Verdict::refuse) {
        words.why +=
            "; this device tears blocks, so corruption in the newest records would look the same";
    }
    words.helps = helps_words(report, words.repair);
    return words;
}

Explanation explain_plan(const RepairPlan& plan) {
    Explanation words = explain(plan.report);
    const bool lossless = plan.which == RepairCase::rewrite && !plan.report.replacing;
    if (lossless || plan.rewrite_before != 0 || !plan.reframed.empty()) {
        ScanReport kept = plan.report;
        kept.end.next_lsn =
            plan.rewrite_before != 0 ? plan.rewrite_before : plan.super.end.next_lsn;
        kept.lost_last = plan.lost_last;
        const Lsn last = kept.end.next_lsn - 1;
        words.repair = plan.which;
        words.stands = records_words(kept.first_live_lsn, last);
        words.helps = helps_words(kept, plan.which);
        words.lost = lossless ? "no known record: all are intact through LSN " + number(last)
                              : lost_words(kept);
        if (lossless && plan.rewrite_before == 0)
            words.lost = "nothing: the damaged file is an unused spare";
    } else if (!plan.refusal.empty() && plan.which != RepairCase::none) {
        words.repair = RepairCase::salvage; // the repair that the scan suggests would be refused
        words.helps = helps_words(plan.report, words.repair);
        if (plan.which == RepairCase::rebuild_super) words.lost = "unknown: " + plan.refusal;
    }
    if (plan.stranded > 0) {
        words.helps += "; to keep the " + number(plan.stranded) +
                       " intact records after the damage, load the salvage with `promtact wal "
                       "import -accept-gaps`";
    }
    return words;
}

} // namespace promtact::wal
