// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <tuple>

#include "framework/record/snapshot_check_internal.hpp"
#include "framework/record/three_rules_internal.hpp"

namespace promtact::gates::three_rules {
namespace {

// Rule 3: a pass answers for every profile up to its own.
bool answers(const Run& run, const Profile& asked) {
    return run.answer == Answer::pass && !run.partial &&
           profile_covers(run.profile, asked, run.bound) && run.safe_bytes >= asked.snapshot_bytes;
}

// Rule 2: only a run that could have met a failure clears it.
bool clears(const Run& run, const Run& failure, const Profile& asked) {
    const bool measured = run.answer == Answer::pass || (run.present && run.answer == Answer::fail);
    if (!measured || (run.foreign && !failure.foreign)) return false;
    if (std::ranges::find_first_of(failure.failed, run.skipped) != failure.failed.end())
        return false;
    if (run.own_limit_ns > failure.own_limit_ns) return true; // the user gave that limit up
    const Load& now = run.load;
    const Load& then = failure.load;
    const bool named =
        safe_bytes_for(failure, asked) >= asked.snapshot_bytes && answers(run, asked);
    return now.duration_ns >= then.duration_ns && now.full_class >= then.full_class &&
           now.bytes >= then.bytes && now.revision >= then.revision &&
           (named || (now.snapshot_bytes >= then.snapshot_bytes && now.at_once >= then.at_once)) &&
           (profile_covers(run.profile, asked, run.bound) ||
            profile_covers(run.profile, failure.profile, run.bound));
}

// Rule 3: a failure or a change of the host ends a pass.
bool shows_a_change(const Run& run, const Run& pass) {
    if (run.answer == Answer::fail || run.answer == Answer::damaged) return true;
    // A stream for a shorter timeout holds back more, and gives up sooner.
    if (harmless_ns(run.profile) < harmless_ns(pass.profile)) return false;
    const std::uint64_t speed = run.bytes_per_second;
    return run.answer == Answer::stalled ||
           (pass.answer == Answer::pass && speed > 0 && speed < pass.bytes_per_second / 4 * 3 &&
            safe_bytes_at(speed, pass.profile) < pass.safe_bytes);
}

// Skipping the check must not qualify a disk that was found to be slow.
bool found_slow(const Run& run, const Profile& asked) {
    return run.answer == Answer::stalled ||
           (run.answer == Answer::pass && run.safe_bytes < run.profile.snapshot_bytes &&
            !answers(run, asked));
}

// Rule 1: nothing else takes anything away.
bool ends(const Run& run, const Run& earlier, const Profile& asked) {
    if (earlier.answer == Answer::fail) return clears(run, earlier, asked);
    if (run.foreign && run.answer != Answer::fail) return false;
    if (earlier.answer == Answer::damaged) return run.answer != Answer::other_layout;
    return shows_a_change(run, earlier) ||
           (earlier.answer == Answer::waived && found_slow(run, asked));
}

void add(std::span<const Run> runs, std::size_t index, const Profile& asked, Count& counted) {
    const Run& run = runs[index];
    const auto slow = [&](std::size_t at) { return found_slow(runs[at], asked); };
    if (run.answer == Answer::waived && std::ranges::any_of(counted.standing, slow)) return;
    const auto ended = [&](std::size_t at) { return ends(run, runs[at], asked); };
    for (const std::size_t at : counted.standing)
        if (runs[at].answer == Answer::fail && ended(at)) counted.cleared = at;
    std::erase_if(counted.standing, ended);
    if (!run.foreign || run.answer == Answer::fail) counted.standing.push_back(index);
}

} // namespace

std::uint64_t safe_bytes_for(const Run& run, const Profile& asked) {
    return run.profile.election_timeout_ns <= asked.election_timeout_ns ? run.safe_bytes : 0;
}

Count count(std::span<const Run> runs, const Profile& asked) {
    Count counted;
    for (std::size_t index = 0; index < runs.size(); ++index)
        add(runs, index, asked, counted);
    if (counted.standing.empty()) return counted;
    // A failure that has just been measured comes first, and then the hardest to clear.
    const auto weight = [&](std::size_t index) {
        const Run& run = runs[index];
        const bool failed = run.answer == Answer::fail;
        const bool lesser = run.answer == Answer::pass && !answers(run, asked);
        const Load load = failed ? run.load : Load{};
        return std::tuple(
            failed, failed && index == counted.standing.back(), answers(run, asked), run.answer,
            lesser ? safe_bytes_for(run, asked) : 0, load.duration_ns, load.at_once,
            load.snapshot_bytes, load.bytes, index);
    };
    counted.deciding = std::ranges::max(counted.standing, {}, weight);
    return counted;
}

} // namespace promtact::gates::three_rules
