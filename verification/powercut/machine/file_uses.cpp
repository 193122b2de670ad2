// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <chrono>

#include "file_uses_internal.hpp"
#include "trial/trial_internal.hpp"

namespace promtact::powercut {
namespace {

std::string heading_of(std::string_view first, std::string_view added) {
    const std::uint64_t own = count_lines(added);
    std::size_t end = 0;
    for (std::uint64_t lines = count_lines(first); lines > own; --lines)
        end = first.find('\n', end) + 1;
    return std::string(first.substr(0, end));
}

// The repetitions of one check.
class UseProbe {
  public:
    UseProbe(Executor& executor, const CheckSample& sample, FileUses& found)
        : executor_(executor), sample_(sample), found_(found) {}

    Result<void> run(const sandbox::Layer& others) {
        PROMTACT_TRY_ASSIGN(first_, check(sample_.outside));
        std::erase_if(first_, [&](const auto& file) {
            return !S_ISDIR(file.second.mode) && sample_.outside.contains(file.first);
        });
        sandbox::Layer all = first_;
        all.insert(others.begin(), others.end());
        PROMTACT_TRY(repeat_with(all));
        // One file, such as a lock, may have stopped the checker before it reached the others.
        constexpr int single_tries_max = 12;
        for (int tries = 0; const std::string& path : repeated_files()) {
            if (is_known(path)) continue;
            sandbox::Layer one{{path, first_.at(path)}};
            for (const std::string& parent : parents_of(path))
                if (first_.contains(parent)) one[parent] = first_.at(parent);
            if (++tries <= single_tries_max) PROMTACT_TRY(repeat_with(one));
            if (!is_known(path)) note(path, FileUse::keeps);
        }
        return {};
    }

  private:
    Result<sandbox::Layer> check(const sandbox::Layer& files) {
        ModelTrial trial(executor_, sample_.disk, files);
        PROMTACT_TRY(trial.run_checker(sample_.run, sample_.lines));
        return sandbox::Layer(trial.first->outside.layers.last());
    }

    void note(const std::string& path, FileUse use) {
        if (use > found_.of(path)) found_.uses[path] = use;
    }

    [[nodiscard]] bool is_known(const std::string& path) const {
        const auto has_use = [&](const std::string& one) { return found_.uses.contains(one); };
        return has_use(path) || std::ranges::any_of(parents_of(path), has_use);
    }

    // Otherwise no other file can hold what the check read from this one.
    [[nodiscard]] bool changes_more_than(const std::string& path) const {
        return std::ranges::any_of(sample_.paths, [&](const std::string& other) {
            return !sandbox::is_within(path, other);
        });
    }

    // Those that the sample and its repetition both wrote.
    [[nodiscard]] std::vector<std::string> repeated_files() const {
        std::vector<std::string> paths;
        for (const auto& [path, file] : first_)
            if (sample_.paths.contains(path) && !file.bytes().empty()) paths.push_back(path);
        std::ranges::stable_sort(
            paths, {}, [](const std::string& path) { return std::ranges::count(path, '/'); });
        return paths;
    }

    Result<void> repeat_with(const sandbox::Layer& files) {
        constexpr std::int64_t age_ns = 2'000'000'000; // rsync and make compare whole seconds
        sandbox::Layer given = sample_.outside;
        const auto is_file = [&](const std::string& path) {
            return given.contains(path) && !S_ISDIR(given.at(path).mode);
        };
        for (auto [path, file] : files) {
            if (file.modified_ns > age_ns) file.modified_ns -= age_ns;
            if (std::ranges::none_of(parents_of(path), is_file)) given[path] = file;
        }
        PROMTACT_TRY_ASSIGN(second_, check(given));
        events_ = executor_.backend().overlay()->events();
        for (const auto& [path, file] : given)
            if (files.contains(path) && file.mode != 0) note(path, use_of(path, file));
        for (const auto& [path, file] : given)
            if (!second_.contains(path) && had_first(path, IN_DELETE_SELF)) note_removal(path);
        for (const auto& [path, file] : second_)
            if (S_ISDIR(file.mode) && !given.contains(path)) note_nested_copy(path, given);
        return {};
    }

    [[nodiscard]] bool had_first(const std::string& path, std::uint32_t events) const {
        return events_.first.contains(path) && (events_.first.at(path) & events) != 0;
    }

    FileUse use_of(const std::string& path, const sandbox::LayerFile& given) {
        if (had_first(path, IN_MOVE_SELF) && events_.reads.contains(path)) return FileUse::updates;
        if (had_first(path, removal_events)) return FileUse::replaces;
        if (!S_ISREG(given.mode)) return FileUse::unknown;
        const sandbox::LayerFile left =
            second_.contains(path) ? second_.at(path) : sandbox::LayerFile{};
        if (had_first(path, read_events)) return left == given ? FileUse::keeps : FileUse::updates;
        if (!had_first(path, IN_MODIFY)) { // a store to a mapping has no event
            if (left.bytes() != given.bytes()) return FileUse::updates;
            return FileUse::unknown;
        }
        if (left.bytes().size() <= given.bytes().size() || !left.bytes().starts_with(given.bytes()))
            return FileUse::replaces;
        const std::string_view added = left.bytes().substr(given.bytes().size());
        if ((events_.reads.contains(path) && changes_more_than(path)) ||
            added.find('\0') != std::string_view::npos)
            return FileUse::updates;
        if (first_.contains(path)) found_.headings[path] = heading_of(given.bytes(), added);
        return FileUse::appends;
    }

    // `rm -f db db-wal` leaves no trace of db-wal in a check that does not find it.
    void note_removal(const std::string& path) {
        const std::string parent = path.substr(0, path.rfind('/'));
        if (found_.of(parent) == FileUse::replaces) return;
        for (auto [file, end] = below(first_, parent); file != end; ++file)
            if (had_first(file->first, removal_events)) found_.removals[file->first].insert(path);
    }

    // A second `cp -a {data} copy` makes copy/data, so two versions of `copy` never mix.
    void note_nested_copy(const std::string& path, const sandbox::Layer& given) {
        const std::string parent = path.substr(0, path.rfind('/'));
        if (!first_.contains(parent) || has_below(events_.first, parent)) return;
        for (auto [file, end] = below(first_, parent); file != end; ++file) {
            if (!S_ISDIR(file->second.mode) && given.contains(file->first) &&
                sample_.paths.contains(file->first) &&
                second_.contains(path + file->first.substr(parent.size())))
                note(parent, FileUse::replaces);
        }
    }

    Executor& executor_;
    const CheckSample& sample_;
    FileUses& found_;
    sandbox::Layer first_{};  // what it leaves when it finds nothing
    sandbox::Layer second_{}; // and what the latest repetition left
    CheckEvents events_{};    // of that repetition
};

} // namespace

Result<void> find_uses(
    Plan plan, const RunOptions& options, const std::vector<CheckSample>& samples,
    const sandbox::Layer& others, FileUses& found) {
    using std::chrono::steady_clock;
    if (samples.empty()) return {};
    plan.share.clear();
    // An interrupted run keeps its log too.
    RunOptions patient = options;
    patient.interrupted = [&, until = steady_clock::now() + std::chrono::seconds(5)] {
        return options.interrupted() && steady_clock::now() > until;
    };
    OutsideLedger unused(plan);
    PROMTACT_TRY_ASSIGN(Executor executor, Executor::create(plan, patient, unused));
    executor.backend().overlay()->only_observe();
    for (const CheckSample& sample : samples)
        PROMTACT_TRY(UseProbe(executor, sample, found).run(others));
    return {};
}

} // namespace promtact::powercut
