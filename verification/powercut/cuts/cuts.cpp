// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Decides where the cuts land, makes them, and has them checked.
#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include <promtact/base/choice.hpp>

#include "sampler_internal.hpp"

namespace promtact::powercut {
namespace {

using block::Keep;
using block::Trigger;
using std::chrono::nanoseconds;
using std::chrono::steady_clock;

constexpr std::size_t acknowledged_bytes_max = std::size_t{64} << 20; // then the disk is replaced
// A new disk's first start is cut, but no more often than this.
constexpr std::uint64_t first_start_interval = 4;

// Where the next cut should land. A cut that misses is counted where it did land. The last three
// are recovery from a cut under load, by the file system, the checker and the writer.
enum class Aim : std::uint8_t { load, flush, write_back, commit, sigkill, mount, check, restart };

class Cutter {
  public:
    Cutter(Sampler& sampler, const StartCost& first_start)
        : sampler_(sampler), plan_(sampler.plan), report_(sampler.report),
          first_start_(first_start) {
        if (std::min(plan_.cuts, plan_.cuts_per_disk) < first_start_interval)
            next_first_start_ = first_start_interval - 1;
    }

    Step run() {
        const std::uint64_t kinds = plan_.file_systems.size();
        for (std::uint64_t i = 0; i < kinds; ++i) {
            const std::uint64_t goal = plan_.cuts * (i + 1) / kinds;
            while (report_.cuts < goal) {
                PROMTACT_TRY(sampler_.new_disk(plan_.file_systems[i]));
                PROMTACT_TRY(use_disk(std::min(goal, report_.cuts + plan_.cuts_per_disk), goal));
            }
        }
        return {};
    }

    std::uint64_t median_cost_ns() {
        std::ranges::sort(costs_);
        return costs_.empty() ? 0 : costs_[costs_.size() / 2];
    }

  private:
    block::Volume& volume() { return sampler_.volume(); }
    std::uint64_t draw(std::uint64_t low, std::uint64_t high) {
        return ChoiceStream(plan_.seed, Purpose::fault, 0).between({++draws_}, low, high);
    }
    void let_write(nanoseconds time) {
        sampler_.writer().collect(time, [this] { return sampler_.over(); });
    }
    void let_write_up_to(nanoseconds time) {
        let_write(nanoseconds(draw(0, static_cast<std::uint64_t>(time.count()))));
    }

    // `last` and `goal` are the numbers of the last cuts on this disk and on this file system.
    Step use_disk(std::uint64_t last, std::uint64_t goal) {
        note_durable_tree();
        const bool checkable = sampler_.accepts_unused_disk || plan_.cuts_per_disk > 1;
        if (checkable && report_.cuts >= next_first_start_ && report_.cuts + 1 < goal) {
            next_first_start_ = report_.cuts + first_start_interval;
            PROMTACT_TRY(first_start_round());
        }
        while (report_.cuts < last && sampler_.rig().acknowledged.size() < acknowledged_bytes_max)
            PROMTACT_TRY(round(next_aim(last)));
        PROMTACT_ASSERT(sampler_.last_cut->facts.checked);
        return {};
    }

    // Each aim comes up once before any repeats, so that a short run has them all.
    Aim next_aim(std::uint64_t last) {
        if (aims_.empty()) {
            aims_ = {Aim::load, Aim::flush, Aim::write_back, Aim::commit};
            if (plan_.cuts_per_disk > 1)
                aims_.insert(aims_.end(), {Aim::sigkill, Aim::mount, Aim::check, Aim::restart});
        }
        std::swap(aims_.back(), aims_[draw(0, aims_.size() - 1)]);
        const Aim aim = aims_.back();
        if (aim >= Aim::mount && report_.cuts + 2 > last) return Aim::load; // it waits for room
        aims_.pop_back();
        return aim;
    }

    // Aims at one of the requests that the same phase made last time.
    void arm_within(const block::Counters& phase, bool hold) {
        const bool flush = phase.flushes > 0 && draw(0, 1) == 0;
        const std::uint64_t count =
            std::max<std::uint64_t>(flush ? phase.flushes : phase.writes, 1);
        volume().arm({flush ? Trigger::At::flush : Trigger::At::write, draw(1, count), hold});
    }

    // A running writer could sync its data, or change metadata while that is written in place.
    Step commit_journal() {
        sampler_.writer().pause();
        return volume().commit_journal();
    }

    // A restart may fail only because of what the killed writer left in /run. A reboot tells that
    // from damaged data.
    Step kill_and_restart() {
        let_write_up_to(plan_.load);
        PROMTACT_TRY(sampler_.take_lines_and_kill());
        sampler_.suspect = Suspect::sigkill;
        if (restart_needs_reboot_) sampler_.rig().reboot();
        Step started = sampler_.start_writer();
        const Observation* failed = started.observation();
        if (failed == nullptr || restart_needs_reboot_ || sampler_.options.interrupted())
            return started;
        report_.failure.reset();
        PROMTACT_TRY(sampler_.restart_cleanly());
        PROMTACT_TRY(sampler_.start_writer());
        restart_needs_reboot_ = true;
        report_.warnings.push_back(
            "after SIGKILL, the writer started again only after a reboot: " + failed->text);
        return {};
    }

    Step cut_writer(Moment moment, Situation situation) {
        cut_began_ = steady_clock::now();
        if (sampler_.writer().exit_code() && volume().powered()) moment = Moment::idle;
        volume().power_off();
        PROMTACT_TRY(sampler_.take_lines_and_kill());
        return settle(moment, situation, capture());
    }

    Step cut_write_back() {
        PROMTACT_TRY(sampler_.take_lines_and_kill());
        cut_began_ = steady_clock::now();
        Result<block::FileTree> view = capture();
        volume().arm({Trigger::At::write, draw(1, std::uint64_t{2} << draw(0, 3)), false});
        PROMTACT_TRY(volume().unmount());
        const Moment moment = volume().powered() ? Moment::idle : Moment::write_back;
        return settle(moment, Situation::ordinary, std::move(view));
    }

    Step write_and_cut(Aim aim) {
        PROMTACT_TRY(sampler_.start_writer());
        if (sampler_.last_cut) restart_ = sampler_.last_start.requests;
        if (aim == Aim::sigkill) {
            PROMTACT_TRY(kill_and_restart());
            // The restarted writer's later syncs may cover what its predecessor left unsynced.
            if (draw(0, 1) == 0) let_write_up_to(plan_.load / 4);
            return cut_writer(Moment::load, Situation::after_sigkill);
        }
        let_write_up_to(plan_.load);
        if (aim == Aim::write_back) return cut_write_back();
        if (aim == Aim::commit) {
            PROMTACT_TRY(commit_journal());
            return cut_writer(Moment::load, Situation::journal_commit);
        }
        if (aim == Aim::flush) {
            volume().arm({Trigger::At::flush, draw(1, 4)});
            let_write(plan_.load);
        }
        return cut_writer(Moment::load, Situation::ordinary);
    }

    Step cut_restart() {
        arm_within(restart_.writes > 0 ? restart_ : first_start_.requests, true);
        PROMTACT_TRY(sampler_.start_writer());
        if (!volume().powered()) return cut_writer(Moment::recovery, Situation::ordinary);
        restart_ = sampler_.last_start.requests;
        let_write_up_to(plan_.load);
        return cut_writer(Moment::load, Situation::ordinary);
    }

    // By request, for narrow windows between syncs; or by time, for a store that makes none.
    Step first_start_round() {
        if (draw(0, 1) == 0 && first_start_.requests.writes > 0) {
            arm_within(first_start_.requests, true);
            PROMTACT_TRY(sampler_.start_writer());
        } else {
            PROMTACT_TRY(sampler_.launch_writer());
            let_write_up_to(first_start_.time);
            if (draw(0, 1) == 0) PROMTACT_TRY(commit_journal());
        }
        PROMTACT_TRY(cut_writer(Moment::load, Situation::first_start));
        PROMTACT_TRY(mount(false));
        if (sampler_.accepts_unused_disk || !sampler_.rig().acknowledged.empty())
            return check(false);
        // This checker needs a store, so the writer must first finish creating one.
        PROMTACT_TRY(sampler_.write_for({}));
        sampler_.rig().reboot();
        Step checked = check(false);
        if (!checked && report_.failure) { // the saved lines must be those of the saved image
            sampler_.rig().acknowledged.clear();
            report_.failure->acknowledged = 0;
            report_.failure->checked = false;
        }
        return checked;
    }

    // One run of the writer, one cut, perhaps a second during recovery, and a check.
    Step round(Aim aim) {
        PROMTACT_TRY(write_and_cut(aim));
        PROMTACT_TRY(mount(aim == Aim::mount));
        if (!volume().powered()) {
            // No program has run since the last cut.
            cut_began_ = steady_clock::now();
            PROMTACT_TRY(settle(Moment::recovery, Situation::ordinary, sampler_.last_cut->view));
        } else if (aim == Aim::restart) {
            // No check comes first, because the checker would do the writer's recovery for it.
            PROMTACT_TRY(cut_restart());
        } else {
            PROMTACT_TRY(check(aim == Aim::check));
            if (volume().powered()) return {};
            cut_began_ = steady_clock::now();
            volume().release();
            PROMTACT_TRY(settle(Moment::recovery, Situation::ordinary, capture()));
        }
        PROMTACT_TRY(mount(false));
        return check(false);
    }

    Result<block::FileTree> capture() { return block::capture_tree(volume().data(), durable_); }
    void note_durable_tree() { durable_ = block::list_tree(volume().data()).value_or({}); }

    Step settle(Moment moment, Situation situation, Result<block::FileTree> view) {
        const bool unchecked = sampler_.last_cut && !sampler_.last_cut->facts.checked;
        if (unchecked || sampler_.unchecked_cut) PROMTACT_TRY(volume().pin_image(unchecked));
        const std::uint64_t seed = draw(0, UINT64_MAX);
        Keep keep = block::draw_keep(seed);
        if (keep == Keep::sectors_512 && plan_.sector_bytes > 512) keep = Keep::sectors_4096;
        keep = block::survivable(sampler_.rig().kind(), keep);
        PROMTACT_TRY_ASSIGN(const block::Cut effect, volume().settle(keep, seed));
        if (moment == Moment::load && effect.inside_flush) moment = Moment::flush;
        const std::string& lines = sampler_.rig().acknowledged;
        const Failure facts{
            .cut = ++report_.cuts,
            .run = sampler_.run,
            .file_system = sampler_.rig().kind(),
            .moment = moment,
            .keep = keep,
            .effect = effect,
            .acknowledged = count_lines(lines),
            .situation = situation};
        sampler_.suspect = Suspect::power_cut;
        sampler_.unchecked_cut = unchecked ? std::move(sampler_.last_cut) : std::nullopt;
        PROMTACT_TRY(sampler_.rig().reboot_after_cut());
        sampler_.last_cut =
            CutRecord{facts, std::move(view), lines.size(), sampler_.rig().outside_at_cut()};
        ++report_.by_moment[static_cast<std::size_t>(moment)];
        ++report_.by_situation[static_cast<std::size_t>(situation)];
        ++report_.by_file_system[static_cast<std::size_t>(facts.file_system)];
        if (effect.kept_bytes < effect.unflushed_bytes) ++report_.lossy_cuts;
        if (effect.torn_writes > 0) ++report_.torn_cuts;
        sampler_.options.progress(
            report_.cuts, "of " + std::to_string(sampler_.plan.cuts) + " cuts, on " +
                              std::string(to_string(facts.file_system)));
        return {};
    }

    Step mount(bool cut) {
        const block::Counters before = volume().counters();
        if (cut) arm_within(mount_, false);
        PROMTACT_TRY(volume().mount());
        sampler_.rig().disarm();
        if (!volume().powered()) return {};
        costs_.push_back(static_cast<std::uint64_t>((steady_clock::now() - cut_began_).count()));
        mount_ = sampler_.requests_since(before);
        if (const auto& view = sampler_.last_cut->view) {
            PROMTACT_TRY_ASSIGN(const std::uint64_t count, volume().complete_half_done(*view));
            if (count > 0) ++report_.completed_cuts;
        }
        note_durable_tree();
        return {};
    }

    Step check(bool cut) {
        const block::Counters before = volume().counters();
        if (cut) arm_within(check_, true);
        PROMTACT_TRY(sampler_.check());
        if (volume().powered()) check_ = sampler_.requests_since(before);
        return {};
    }

    Sampler& sampler_;
    const Plan& plan_;
    Report& report_;
    StartCost first_start_;
    std::uint64_t next_first_start_ = 0; // a number of cuts
    std::uint64_t draws_ = 0;
    std::vector<Aim> aims_{};
    bool restart_needs_reboot_ = false;
    block::FileTree durable_{}; // after the last mount
    // The requests that each kind of recovery made last time.
    block::Counters mount_{};
    block::Counters check_{};
    block::Counters restart_{};
    steady_clock::time_point cut_began_{};
    std::vector<std::uint64_t> costs_{};
};

} // namespace

Step run_cuts(Sampler& sampler, const StartCost& first_start) {
    Cutter cutter(sampler, first_start);
    Step ending = cutter.run();
    sampler.report.cut_p50_ns = cutter.median_cost_ns();
    return ending;
}

} // namespace promtact::powercut
