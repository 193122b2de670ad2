// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact wal repair: says what would mend a log, and does it with the flag of its case.
#include <promtact/base/text/json_writer.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/wal/repair.hpp>

#include "wal_directory.hpp"
#include "wal_verbs.hpp"

namespace promtact::harness {
namespace {

constexpr std::string_view repair_footer =
    R"(Without a flag nothing is changed. Data that a repair removes is first saved in files named
*.quarantine; delete them when you no longer need them. To resume an interrupted repair, run it
again with the same flag. If other damage remains, the next plan is printed and the exit code is 7.
)";

wal::Explanation explain_for_repair(const wal::RepairPlan& plan, const std::string& directory) {
    wal::Explanation words = wal::explain_plan(plan);
    const std::string place = wal::place_of(plan.report);
    if (plan.report.refusal == wal::Refusal::denied)
        words.helps = wal_denied_words({.directory = directory, .file = place});
    return words;
}

std::string as_json(const wal::RepairPlan& plan, const wal::Explanation& words, bool done) {
    JsonWriter out;
    out.field("schema", "promtact.wal-repair/1");
    out.field("verdict", to_string(plan.report.verdict));
    out.field("refusal", to_string(plan.report.refusal));
    out.field("where", words.where);
    out.field("found", words.why);
    out.field("case", to_string(plan.which));
    out.field("impossible", plan.refusal);
    out.field("lost_first", plan.lost_first);
    out.field("lost_last", plan.lost_last);
    out.strings("steps", plan.steps());
    out.field_bool("done", done);
    return out.finish();
}

std::string as_text(const wal::RepairPlan& plan, const wal::Explanation& words, bool done) {
    const bool refused = plan.report.verdict == wal::Verdict::refuse;
    const std::vector<std::string> steps = plan.steps();
    std::string text = "verdict   " + words.verdict + "\n";
    if (refused) text += "where     " + words.where + "\nfound     " + words.why + "\n";
    if (refused && plan.report.refusal == wal::Refusal::denied) {
        text += "remedy    " + words.helps + "\n";
    } else if (!plan.refusal.empty()) {
        text += "remedy    " + plan.refusal + "\n";
    }
    for (const std::string& step : steps)
        text += (done ? "done      " : "would     ") + step + "\n";
    if (!refused && steps.empty()) text += "nothing to do\n";
    if (!refused && plan.report.ambiguous_tail)
        text += "note      the tail may be torn or corrupt; add --strict to quarantine it\n";
    if (done || !refused || !plan.refusal.empty()) return text;
    return text + "flag      " + wal::repair_flags(plan.report, plan.which, plan.lost_first) + "\n";
}

int show(const wal::RepairPlan& plan, const std::string& directory, bool json, bool done) {
    const wal::Explanation words = explain_for_repair(plan, directory);
    const std::string text = json ? as_json(plan, words, done) : as_text(plan, words, done);
    std::fputs(text.c_str(), stdout);
    const bool refused = plan.report.verdict == wal::Verdict::refuse;
    if (!done && refused) return wal_exit(words.code);
    return plan.report.verdict == wal::Verdict::fresh ? 1 : 0;
}

Result<int> run(const std::string& path, const wal::RepairConsent& consent, bool json) {
    PROMTACT_TRY_ASSIGN(const WalContent content, wal_content(path));
    if (content == WalContent::other) return no_wal(path, content);
    if (!consent.any() || content == WalContent::nothing) {
        PROMTACT_TRY_ASSIGN(const WalDirectory log, open_wal_to_look(path));
        PROMTACT_TRY_ASSIGN(
            const wal::RepairPlan plan, wal::plan_repair(*log.storage, consent.strict));
        return show(plan, path, json, /*done=*/false);
    }
    PROMTACT_TRY_ASSIGN(const WalDirectory log, open_wal_to_change(path));
    PROMTACT_TRY_ASSIGN(const wal::RepairPlan plan, wal::plan_repair(*log.storage, consent.strict));
    PROMTACT_TRY(wal::repair(*log.storage, plan, consent));
    const int exit = show(plan, path, json, /*done=*/true);
    if (plan.which == wal::RepairCase::none) return exit;
    // A scan stops at the first fault, which may have hidden another.
    PROMTACT_TRY_ASSIGN(const wal::RepairPlan next, wal::plan_repair(*log.storage, consent.strict));
    if (next.report.verdict != wal::Verdict::refuse) return exit;
    const wal::Explanation words = explain_for_repair(next, path);
    std::fflush(stdout);
    std::fprintf(
        stderr, "promtact wal repair: the repair was applied, but the log is still refused:\n%s",
        as_text(next, words, false).c_str());
    return wal_exit(words.code);
}

} // namespace

int wal_repair(std::span<const std::string> words) {
    std::vector<std::string> paths;
    wal::RepairConsent consent;
    std::uint64_t lsn = 0;
    bool json = false;
    FlagSet flags(
        "promtact wal repair", "Shows a repair plan, and applies it if its flag is given.");
    flags.positionals("directory", paths, 1, 1, "log directory");
    flags.flag("drop-tail", consent.drop_tail, "truncate the damaged tail of the newest segment");
    flags.number(
        "truncate-at", lsn, 1, wal::lsn_last,
        "discard all records from this LSN on; must be the LSN that verify reports");
    flags.flag("rebuild-super", consent.rebuild_super, "rebuild SUPER from the segments");
    flags.flag("rewrite", consent.rewrite, "repair damaged metadata or spares; keeps every record");
    flags.flag("strict", consent.strict, "check as verify --strict");
    flags.flag("json", json, "print JSON");
    flags.footer(std::string(repair_footer) + "\n" + wal_footer("repair /data/log --drop-tail"));
    if (const auto exit = flags.parse(words)) return *exit;
    if (lsn != 0) consent.truncate_at = lsn;
    const Result<int> done = run(paths.front(), consent, json);
    if (done) return *done;
    return wal_fail("repair", done.error(), {.directory = paths.front(), .changes = consent.any()});
}

} // namespace promtact::harness
