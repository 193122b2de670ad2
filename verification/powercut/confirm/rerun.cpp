// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Confirms an I/O error with the program itself. A replay would repeat whatever the recorder omits.
#include <algorithm>
#include <utility>

#include <promtact/crash_model/image.hpp>
#include <promtact/crash_model/real_error.hpp>

#include "confirm_internal.hpp"
#include "explore/io_errors_internal.hpp"

namespace promtact::powercut {
namespace {

// The first point from `point` on that a running program shows: after a line, or at its end.
crash_model::Index next_visible_point(const crash_model::Model& model, crash_model::Index point) {
    while (point < model.size() && model.op(point - 1).call != crash_model::Call::acknowledge &&
           model.op(point).call != crash_model::Call::kill) {
        ++point;
    }
    return point;
}

Result<void> apply_durably(block::Volume& volume, const std::vector<crash_model::Op>& ops) {
    PROMTACT_TRY_ASSIGN(auto replayer, crash_model::Replayer::open(volume.data().parent_path()));
    for (const crash_model::Op& op : ops)
        PROMTACT_TRY(replayer.apply(op));
    return replayer.apply({.call = crash_model::Call::sync_all});
}

// Follows a scenario on a real file system up to the point `stop`, and then reboots without loss.
class Rerun {
  public:
    Rerun(
        const Subject& subject, const RunOptions& options, const Scenario& scenario,
        crash_model::Index stop, Rig& rig)
        : subject_(subject), options_(options), scenario_(scenario), stop_(stop), rig_(rig) {}

    Result<crash_model::RealError::Answer> run(bool with_error) {
        block::Volume& volume = rig_.volume();
        const Scenario* parent = scenario_.parent;
        rig_.restore_outside(
            parent != nullptr ? parent->outside.layers.at(scenario_.origin.point)
                              : subject_.after_setup);
        rig_.acknowledged = scenario_.earlier_lines;
        volume.set({.flush_time = {}});
        PROMTACT_TRY(
            apply_durably(volume, crash_model::operations_of(model_.recording().start.tree)));
        auto answer = crash_model::RealError::Answer::missed;
        if (with_error) {
            PROMTACT_TRY_ASSIGN(answer, meet_error());
            if (stop_ > restart_) PROMTACT_TRY(start(scenario_.run, restart_, stop_, nullptr));
        } else {
            PROMTACT_TRY(start(first_run_, 0, std::min(stop_, restart_), nullptr));
        }
        if (options_.interrupted()) return Error{Errc::cancelled, 0, "interrupted"};
        PROMTACT_TRY(apply_durably(volume, {}));
        PROMTACT_TRY(volume.power_on(block::Keep::everything, 0));
        PROMTACT_TRY(rig_.reboot_after_cut());
        return answer;
    }

    bool timed_out = false;

  private:
    Result<crash_model::RealError::Answer> meet_error() {
        block::Volume& volume = rig_.volume();
        const bool read = model_.op(model_.first_error()).attempt == crash_model::Call::read;
        const auto fault = [&](bool on) -> Result<void> {
            volume.set({.flush_time = {}, .unreadable = on && read});
            // Otherwise a commit or a write-back would free blocks again.
            if (on && !read) PROMTACT_TRY(apply_durably(volume, {}));
            if (!read) PROMTACT_TRY(volume.fill(on));
            return {};
        };
        PROMTACT_TRY_ASSIGN(
            auto error, crash_model::RealError::create(model_, volume.data(), fault));
        rig_.before_exec = [&] { return error->watch(); };
        const Result<void> ended =
            start(first_run_, model_.first_error(), std::min(stop_, restart_), error.get());
        rig_.before_exec = {};
        if (!ended) return ended.error();
        return error->finish();
    }

    // A writer gets the lines that the recording has between the points, counted from the error.
    Result<void> start(
        std::uint64_t run, crash_model::Index from, crash_model::Index to,
        crash_model::RealError* error) {
        using namespace std::chrono_literals;
        const auto stops = [&](bool done) {
            if (error != nullptr && !done) error->proceed();
            return done || options_.interrupted() ||
                   (error != nullptr && error->reached() && !error->fired());
        };
        if (subject_.runs_once()) {
            PROMTACT_TRY_ASSIGN(
                const auto code, rig_.run_to_end(Role::command, 0, [&] { return stops(false); }));
            if (code == 0) rig_.acknowledged.append(success_line) += '\n';
            timed_out = !code;
            return {};
        }
        PROMTACT_TRY_ASSIGN(Writer writer, rig_.start_writer(run));
        const std::chrono::nanoseconds patience = subject_.plan.timeout + subject_.plan.load + 5s;
        std::uint64_t before = 0;
        writer.collect(patience, [&] {
            if (error == nullptr || error->reached()) return true;
            before = count_lines(writer.lines());
            return stops(before > 2 * std::uint64_t{model_.acknowledged(from)} + 4);
        });
        std::uint64_t wanted = before + model_.acknowledged(to) - model_.acknowledged(from);
        const auto done = [&] { return stops(count_lines(writer.lines()) >= wanted); };
        writer.collect(patience, done);
        if (model_.op(to - 1).call != crash_model::Call::acknowledge) {
            ++wanted; // the recorded writer gave up, or got no further
            writer.collect(5s, done);
        }
        timed_out = timed_out || (!writer.exit_code() && !done());
        writer.kill(rig_.volume());
        writer.collect({}, done);
        rig_.acknowledged += writer.lines();
        PROMTACT_TRY(rig_.outside()); // for the ledger
        return {};
    }

    const Subject& subject_;
    const RunOptions& options_;
    const Scenario& scenario_;
    crash_model::Index stop_;
    Rig& rig_;
    const crash_model::Model& model_ = scenario_.model;
    crash_model::Index restart_ = end_of_failed_run(model_);
    std::uint64_t first_run_ = scenario_.run - (restart_ < model_.size() ? 1 : 0);
};

} // namespace

Result<bool> Confirmer::rerun(
    const FailingState& failing, const crash_model::Cause& cause,
    std::optional<RealFailure>& failure) {
    if (subject_.plan.test) return false; // its marks are files of the recorder
    using Answer = crash_model::RealError::Answer;
    const Scenario& scenario = *failing.scenario;
    const crash_model::Model& model = scenario.model;
    const crash_model::Index error = model.first_error();
    if (error >= failing.crash.point || !crash_model::RealError::can_repeat(model.op(error)))
        return false;
    const crash_model::Index stop = next_visible_point(model, failing.crash.point);
    // Only a replay can place a crash, so for other causes this shows just that the error is real.
    bool can_show = cause.kind == crash_model::CauseKind::io_error;
    if (can_show) { // the control; it fails if files are compared that differ in each run
        PROMTACT_TRY_ASSIGN(Rig rig, Rig::create(subject_.plan, subject_.ledger, kind_));
        PROMTACT_TRY(Rerun(subject_, options_, scenario, stop, rig).run(false));
        PROMTACT_TRY_ASSIGN(const Outcome control, test(rig, failing));
        can_show = !control.failed();
    }
    PROMTACT_TRY_ASSIGN(Rig rig, Rig::create(subject_.plan, subject_.ledger, kind_));
    Rerun real(subject_, options_, scenario, stop, rig);
    PROMTACT_TRY_ASSIGN(const Answer answer, real.run(true));
    if (answer == Answer::succeeded) return true;
    if (answer == Answer::missed || !can_show) return false;
    // Without a line, the check may reject what is only unfinished.
    const bool unfinished = rig.acknowledged.empty() && !scenario.lines(stop).empty();
    PROMTACT_TRY_ASSIGN(Outcome outcome, test(rig, failing));
    if (!outcome.failed()) {
        const auto ops = model.recording().ops.begin();
        const bool may_repair =
            std::ranges::any_of(ops + failing.crash.point, ops + stop, &crash_model::Op::mutates);
        return answer == Answer::same && !may_repair && !real.timed_out;
    }
    if (unfinished) return false;
    const Failure cut{
        .cut = 1,
        .run = scenario.run,
        .file_system = kind_,
        .moment = Moment::load,
        .keep = block::Keep::everything,
        .acknowledged = count_lines(rig.acknowledged),
        .replayed = true};
    failure.emplace(RealFailure{std::move(rig), cut, std::move(outcome), failing.crash, true});
    return true;
}

} // namespace promtact::powercut
