// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The rules that choose among runs. They see only the runs' summaries.
#include <algorithm>
#include <set>
#include <tuple>

#include <promtact/gates/standing.hpp>

namespace promtact::gates {
namespace choice_rules {
namespace {

// Peers may be measured in several runs within a day. A retired peer then drops out.
constexpr std::uint64_t network_runs_span = std::uint64_t{24} * 60 * 60;

bool agree(const std::string& one, const std::string& other) {
    return one.empty() || other.empty() || one == other;
}

bool overlap(std::span<const std::string> one, std::span<const std::string> other) {
    return std::ranges::find_first_of(one, other) != one.end();
}

// Whether `one` asks at least as much as `other`, apart from the size of the snapshots.
bool as_strict(const Profile& one, const Profile& other) {
    return one.name == other.name && one.snapshot_filesystem == other.snapshot_filesystem &&
           one.election_timeout_ns <= other.election_timeout_ns;
}

bool counts_for(const RunSummary& failure, const Profile& asked) {
    return failure.reach != Reach::profile ||
           (as_strict(failure.profile, asked) && as_strict(asked, failure.profile) &&
            failure.profile.snapshot_bytes == asked.snapshot_bytes);
}

bool replaces(const RunSummary& pass, const RunSummary& failure) {
    const RunLoad& now = pass.load;
    const RunLoad& then = failure.load;
    return counts_for(failure, pass.profile) && std::ranges::includes(pass.gates, failure.gates) &&
           !overlap(pass.checks, failure.checks) && now.duration_ns >= then.duration_ns &&
           now.full_class >= then.full_class && now.bulk >= then.bulk && now.blocks >= then.blocks;
}

// A host that fails a lighter profile would now fail the heavier one too.
bool contradicts(const RunSummary& failure, const RunSummary& pass) {
    return counts_for(failure, pass.profile) ||
           (as_strict(pass.profile, failure.profile) &&
            pass.snapshot_bytes >= failure.profile.snapshot_bytes);
}

bool is_current(const Place& then, const Place& now) {
    return then.kernel == now.kernel && then.setup == now.setup && agree(then.below, now.below);
}

struct Standing {
    void add(const PastRun& run, const Place& now) {
        const bool here = same_volume(run.place, now);
        if (run.damaged && here) passes.clear(); // it may have been a failure
        if (run.answer == Fitness::no && (here || run.reach == Reach::drive)) {
            std::erase_if(passes, [&](const PastRun* pass) { return contradicts(run, *pass); });
            failures.push_back(&run);
        }
        if (run.answer != Fitness::yes) return;
        std::erase_if(failures, [&](const PastRun* failure) {
            return (here || !same_volume(failure->place, now)) && replaces(run, *failure);
        });
        const auto in_the_way = [&](const PastRun* one) { return counts_for(*one, run.profile); };
        if (here && std::ranges::none_of(failures, in_the_way)) passes.push_back(&run);
    }

    std::vector<const PastRun*> failures{};
    std::vector<const PastRun*> passes{};
};

// A path is chosen like a disk. Its ports stand for the gates, and only its class is a load.
PastRun
as_run(const PastRun& run, const PathAnswer& found, const Place& now, const Profile& asked) {
    const Fitness answer = found.answer;
    PastRun path{{.place = now, .profile = run.profile, .answer = answer}};
    path.reach = found.damages ? Reach::filesystem : Reach::profile;
    path.load.full_class = run.load.full_class;
    path.snapshot_bytes = run.profile.snapshot_bytes;
    path.profile.snapshot_bytes = asked.snapshot_bytes;
    path.profile.snapshot_filesystem = asked.snapshot_filesystem;
    for (const std::uint16_t port : run.profile.ports)
        path.gates.push_back(std::to_string(port));
    std::ranges::sort(path.gates);
    if (answer == Fitness::yes && !std::ranges::includes(run.profile.ports, asked.ports))
        path.snapshot_bytes = 0;
    return path;
}

ChosenPath choose_path(
    const std::string& listener, std::span<const PastRun* const> runs, const Place& now,
    const Profile& asked) {
    std::vector<PastRun> series;
    for (const PastRun* run : runs) {
        const auto path = std::ranges::find(run->paths, listener, &PathAnswer::listener);
        const PathAnswer none{.answer = Fitness::untested};
        series.push_back(as_run(*run, path == run->paths.end() ? none : *path, now, asked));
    }
    const Choice choice = choose(series, now, asked);
    const PastRun* chosen = choice.failures.empty() ? choice.pass : choice.failures.front();
    if (chosen == nullptr && series.back().answer == Fitness::unknown) chosen = &series.back();
    if (chosen == nullptr) return {};
    return {listener, runs[static_cast<std::size_t>(chosen - series.data())], chosen->answer};
}

} // namespace
} // namespace choice_rules

bool same_volume(const Place& one, const Place& other) {
    if (!choice_rules::agree(one.machine, other.machine)) return false;
    if (!one.filesystem.empty() && !other.filesystem.empty())
        return one.filesystem == other.filesystem;
    return choice_rules::agree(one.device, other.device);
}

Choice choose(std::span<const PastRun> runs, const Place& now, const Profile& asked) {
    namespace rules = choice_rules;
    rules::Standing standing;
    Choice choice;
    for (const PastRun& run : runs) {
        const bool here = same_volume(run.place, now);
        if (here || rules::overlap(run.place.drives, now.drives)) standing.add(run, now);
        if (here && run.answer != Fitness::untested) choice.newest = &run;
    }
    for (const PastRun* failure : standing.failures)
        if (rules::counts_for(*failure, asked)) choice.failures.push_back(failure);
    std::ranges::sort(choice.failures, std::greater{}, [](const PastRun* run) {
        const RunLoad& load = run->load;
        return std::tuple(run->reach, load.full_class, load.duration_ns, load.bulk, run);
    });
    if (!choice.failures.empty()) return choice;
    for (const PastRun* pass : standing.passes) {
        if (!rules::as_strict(pass->profile, asked) || !rules::is_current(pass->place, now))
            continue;
        (pass->snapshot_bytes >= asked.snapshot_bytes ? choice.pass : choice.smaller) = pass;
    }
    return choice;
}

const PastRun* choose_power_cut(std::span<const PastRun> runs, const Place& now) {
    const PastRun* newest = nullptr;
    for (const PastRun& run : runs) {
        const bool here = same_volume(run.place, now);
        const bool drive = choice_rules::overlap(run.place.drives, now.drives);
        if (run.power_cut == Fitness::no && (here || drive)) newest = &run;
        // A pass elsewhere ends the drive's failure, but says nothing about this machine's layers.
        if (run.power_cut == Fitness::yes && (here || drive)) newest = here ? &run : nullptr;
    }
    return newest;
}

std::vector<ChosenPath>
choose_paths(std::span<const PastRun> runs, const Place& now, const Profile& asked) {
    std::vector<const PastRun*> own;
    std::uint64_t decided = 0;
    for (const PastRun& run : runs) {
        if (run.paths.empty() || !choice_rules::agree(run.place.machine, now.machine)) continue;
        own.push_back(&run);
        for (const PathAnswer& path : run.paths)
            if (path.answer != Fitness::unknown) decided = run.sequence;
    }
    std::set<std::string> listeners;
    for (const PastRun* run : own) {
        if (run->sequence + choice_rules::network_runs_span <= decided) continue;
        for (const PathAnswer& path : run->paths)
            listeners.insert(path.listener);
    }
    std::vector<ChosenPath> paths;
    for (const std::string& listener : listeners) {
        ChosenPath path = choice_rules::choose_path(listener, own, now, asked);
        if (path.run != nullptr) paths.push_back(std::move(path));
    }
    return paths;
}

} // namespace promtact::gates
