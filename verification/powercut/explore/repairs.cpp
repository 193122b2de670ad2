// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/crash_model/candidates.hpp>
#include <promtact/crash_model/hash.hpp>

#include "io_errors_internal.hpp"
#include "repairs_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::Index;
using crash_model::mixed;

// What a repair rules out.
enum Tag : std::uint64_t {
    any_loss,
    acknowledged_loss,
    torn,
    cut_at_sector,
    cut_at_page,
    killed,
    dropped,
    dropped_before_restart,
    overtaken,
    closes_window,
    crash_after,
    crash_at_line_after
};

// A cause that needs SIGKILL, an error or an earlier loss says nothing about states without that.
std::uint64_t history_of(const Scenario& scenario, Index point) {
    const Phase phase = scenario.phase_at(point);
    return (phase >= Phase::after_kill ? static_cast<std::uint64_t>(phase) * all_hazards.size()
                                       : 0) +
           static_cast<std::uint64_t>(scenario.hazard_of({point}));
}

std::uint64_t file_key(std::string_view file) {
    return file.empty() ? 0 : crash_model::Name::of(crash_model::path_pattern(file)).hash;
}

// `witness` is the site of the operation that overtakes, or the file_key() of a window.
std::uint64_t
place_of(Tag tag, const crash_model::Facts& facts, Limits limits, std::uint64_t witness) {
    const bool window = tag == crash_after || tag == crash_at_line_after;
    return mixed({window ? facts.shape : facts.site, limits, witness});
}

std::uint64_t place_in(const Scenario& scenario, std::uint64_t place) {
    return mixed({place, reinterpret_cast<std::uintptr_t>(&scenario)});
}

// Recovery meets zeros and a missing end in different code, and ext4 cuts only at a page.
Tag tear_tag(const crash_model::Loss& loss) {
    if (loss.size_kept) return torn;
    return loss.from % crash_model::page_bytes == 0 ? cut_at_page : cut_at_sector;
}

} // namespace

// The repairs that hold at one crash point.
class Repairs::Lookup {
  public:
    Lookup(const Repairs& repairs, const Scenario& scenario, Index point, bool portability)
        : repairs_(repairs), scenario_(scenario), history_(history_of(scenario, point)),
          portability_(portability) {
        if (scenario.earlier_lines.empty() && scenario.model.acknowledged(point) == 0)
            circumstances_ |= only_first_start;
        if (scenario.phase_at(point) >= Phase::recovery) circumstances_ |= only_recovery;
    }

    bool operator()(Tag tag, const crash_model::Facts& facts, std::uint64_t witness = 0) const {
        const auto known = [&](std::uint64_t place) {
            return repairs_.repaired_.contains(mixed({tag, place, 0, portability_})) ||
                   repairs_.repaired_.contains(mixed({tag, place, history_, portability_}));
        };
        return std::ranges::any_of(repairs_.limits_, [&](Limits limits) {
            const std::uint64_t place = place_of(tag, facts, limits, witness);
            return applies(limits, circumstances_ | (facts.resizes ? only_at_end : 0)) &&
                   (known(place) || known(mixed({place, facts.caller})) ||
                    known(place_in(scenario_, place)));
        });
    }

  private:
    const Repairs& repairs_;
    const Scenario& scenario_;
    std::uint64_t history_;
    bool portability_;
    Limits circumstances_ = 0;
};

bool Repairs::in_window(const Scenario& scenario, Index point, std::string_view file) const {
    const crash_model::Model& model = scenario.model;
    Index last = point;
    while (last > 0 && !model.op(last - 1).mutates())
        --last;
    const bool at_line = model.acknowledged(last) < model.acknowledged(point);
    return last > 0 &&
           Lookup(*this, scenario, point, false)(
               at_line ? crash_at_line_after : crash_after, model.facts(last - 1), file_key(file));
}

bool Repairs::reopens_window(
    const Scenario& scenario, const crash_model::Crash& crash, std::string_view file) const {
    const crash_model::Model& model = scenario.model;
    return std::ranges::any_of(model.closed(crash).losses, [&](const crash_model::Loss& loss) {
        const Lookup known(*this, scenario, loss.op, false);
        return in_window(scenario, loss.op, file) &&
               (loss.op + 1 == crash.point ||
                known(closes_window, model.facts(loss.op), file_key(file)));
    });
}

std::optional<crash_model::Crash>
Repairs::apply(const Scenario& scenario, crash_model::Crash crash, std::string_view file) const {
    // An error that strands the program in a known window needs no crash, so it fails another row.
    const bool stranded =
        (crash.losses.empty() && scenario.is_stranded(crash.point)) ||
        (scenario.run == 0 && scenario.phase_at(crash.point) == Phase::after_io_error);
    if (!stranded && in_window(scenario, crash.point, file)) return std::nullopt;
    // No sync keeps SIGKILL from ending a write.
    if (crash_model::is_killed_write(scenario.model, crash)) {
        const Index write = crash.point - 1;
        const bool known =
            in_window(scenario, write, file) ||
            Lookup(*this, scenario, crash.point, false)(killed, scenario.model.facts(write));
        return known ? std::nullopt : std::optional(crash);
    }
    if (only_linux_ || without_losses(scenario, crash, true) != crash)
        crash = crash_model::on_linux(scenario.model, crash);
    return without_losses(scenario, std::move(crash), false);
}

crash_model::Crash Repairs::without_losses(
    const Scenario& scenario, crash_model::Crash crash, bool portability) const {
    if (repaired_.empty()) return crash;
    const crash_model::Model& model = scenario.model;
    const Lookup repaired(*this, scenario, crash.point, portability);
    // What is kept also keeps the operations that it depends on.
    std::set<Index> kept;
    const bool restarted =
        scenario.phase == Phase::after_failed_sync && end_of_failed_run(model) < crash.point;
    const std::vector<crash_model::Loss> all = model.closed(crash).losses;
    std::set<std::uint64_t> on_disk; // the witnesses among the operations from `next` on
    Index next = crash.point;
    for (auto loss = all.rbegin(); loss != all.rend(); ++loss) {
        const crash_model::Facts& facts = model.facts(loss->op);
        while (!witnesses_.empty() && next > loss->op + 1) {
            const std::uint64_t site = model.facts(--next).site;
            if (model.op(next).mutates() && witnesses_.contains(site)) on_disk.insert(site);
        }
        const auto overtakes = [&](std::uint64_t site) { return repaired(overtaken, facts, site); };
        if (kept.contains(loss->op) || repaired(any_loss, facts) ||
            std::ranges::any_of(on_disk, overtakes) ||
            (facts.acknowledged < model.acknowledged(crash.point) &&
             repaired(acknowledged_loss, facts)) ||
            (!loss->whole() && repaired(tear_tag(*loss), facts)) ||
            (facts.dropped_at < crash.point &&
             (repaired(dropped, facts) ||
              (restarted && repaired(dropped_before_restart, facts))))) {
            kept.insert({loss->op, facts.after[0], facts.after[1], facts.after[2]});
        } else if (loss->whole()) {
            next = loss->op;
        }
    }
    std::erase_if(
        crash.losses, [&](const crash_model::Loss& loss) { return kept.contains(loss.op); });
    return crash;
}

void Repairs::assume(
    const Scenario& scenario, const crash_model::Cause& cause, const Reach& reach) {
    using crash_model::CauseKind;
    if (cause.culprit == crash_model::never || cause.kind == CauseKind::io_error) return;
    const crash_model::Model& model = scenario.model;
    const std::uint64_t history = history_of(scenario, cause.crash.point);
    const bool partial =
        cause.kind == CauseKind::torn_write || cause.kind == CauseKind::size_without_data;
    Tag tag = cause.kind <= CauseKind::unsynced_attributes ? acknowledged_loss : any_loss;
    if (partial) tag = tear_tag(cause.crash.losses.front());
    if (cause.kind == CauseKind::failed_sync) tag = dropped;
    if (cause.kind == CauseKind::trusted_cache) tag = dropped_before_restart;
    // Ordering two operations makes neither durable, so a crash may still lose both.
    std::uint64_t witness = cause.kind == CauseKind::not_atomic ? file_key(reach.file) : 0;
    if (reach.least && cause.kind == CauseKind::ordering && cause.witness > cause.culprit) {
        PROMTACT_ASSERT(cause.witness < model.size());
        tag = overtaken;
        witnesses_.insert(witness = model.facts(cause.witness).site);
    }
    limits_.insert(reach.limits);
    const auto repair = [&](Tag what, const crash_model::Facts& facts) {
        const std::uint64_t place = place_of(what, facts, reach.limits, witness);
        const auto add = [&](std::uint64_t where) {
            repaired_.insert(mixed({what, where, history, reach.portability}));
        };
        if (reach.scope == Reach::Scope::scenario) return add(place_in(scenario, place));
        add(reach.scope == Reach::Scope::call_stack ? mixed({place, facts.caller}) : place);
        add(mixed({place, 0})); // a check records no stacks
    };
    if (cause.kind != CauseKind::not_atomic) {
        repair(tag, model.facts(cause.culprit));
        if (crash_model::is_killed_write(model, cause.crash))
            repair(killed, model.facts(cause.culprit));
        if (tag == cut_at_page) repair(cut_at_sector, model.facts(cause.culprit));
    } else {
        const Index end = cause.witness == crash_model::never ? cause.culprit + 1 : cause.witness;
        const bool has_line = cause.witness == crash_model::never ||
                              model.acknowledged(cause.culprit) < model.acknowledged(end);
        for (Index index = cause.culprit; index < end; ++index) {
            repair(crash_after, model.facts(index));
            if (!reach.least || has_line) repair(crash_at_line_after, model.facts(index));
        }
        if (cause.witness == crash_model::never) return;
        const crash_model::Op& last = model.op(end);
        for (Index index = last.changes_data() ? cause.culprit + 1 : end; index <= end; ++index)
            if (model.op(index).inode == last.inode) repair(closes_window, model.facts(index));
    }
}

} // namespace promtact::powercut
