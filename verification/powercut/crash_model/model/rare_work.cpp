// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <unordered_map>
#include <utility>

#include <promtact/crash_model/candidates.hpp>
#include <promtact/crash_model/mount.hpp>
#include <promtact/crash_model/rare_work.hpp>

#include "shapes_internal.hpp"

namespace promtact::crash_model {
namespace {

// Visits what follows the first line. A step is a call on a kind of file, with the call before it,
// so a sync that is left out once is new too. A Model would need twice the memory.
void visit_steps(
    const Recording& recording, PathPatterns& patterns,
    const std::function<void(Index, std::uint64_t)>& visit) {
    struct File {
        std::uint64_t pattern = 0;
        std::uint64_t offset = 0; // of its latest write
    };
    std::unordered_map<Inode, File> files;
    Tree names = recording.start.tree;
    std::uint64_t previous = 0;
    bool started = false;
    for (Index index = 0; index < recording.ops.size(); ++index) {
        const Op& op = recording.ops[index];
        if (op.changes_names()) names.apply(op);
        File& file = files[op.inode];
        if (op.inode != 0 && (file.pattern == 0 || op.changes_names()))
            file.pattern = patterns.of(names.path_of(op.inode));
        const bool writes = op.call == Call::write;
        const bool rewinds = writes && std::exchange(file.offset, op.offset) > op.offset;
        const std::uint64_t kind = mixed(
            {static_cast<std::uint64_t>(op.call), file.pattern, rewinds, writes && op.offset == 0});
        if (started) visit(index, mixed({previous, kind}));
        previous = kind;
        started = started || op.call == Call::acknowledge;
    }
}

// The harm of a step often shows only at one of the next acknowledgements.
void mark_around(const std::vector<Op>& ops, Index step, std::vector<bool>& marks) {
    constexpr Index before = 8;
    constexpr Index after_max = 256;
    int lines_left = 3;
    const std::size_t end = std::min<std::size_t>(ops.size(), step + after_max);
    for (Index index = step - std::min(step, before); index < end && lines_left > 0; ++index) {
        marks[index] = true;
        if (index > step && ops[index].call == Call::acknowledge) --lines_left;
    }
}

} // namespace

std::vector<bool> find_new_work(const Recording& known, const Recording& longer) {
    // The first compaction has no older output to replace, so one instance would not do.
    constexpr std::uint64_t instances = 3;
    PathPatterns patterns;
    std::unordered_map<std::uint64_t, std::uint64_t> in_known;
    std::unordered_map<std::uint64_t, std::uint64_t> in_longer;
    visit_steps(known, patterns, [&](Index, std::uint64_t step) { ++in_known[step]; });
    std::vector<bool> marks(longer.ops.size());
    visit_steps(longer, patterns, [&](Index index, std::uint64_t step) {
        const std::uint64_t instance = ++in_longer[step];
        if (instance <= instances && instance > in_known[step])
            mark_around(longer.ops, index, marks);
    });
    return marks;
}

std::function<bool(const Op&)> stacks_of_rare_calls() {
    return [names = std::unordered_map<Inode, std::uint64_t>(),
            calls = std::unordered_map<std::uint64_t, std::uint64_t>(),
            since_rare = std::uint64_t{0}](const Op& op) mutable {
        constexpr std::uint64_t few = 64;
        std::uint64_t& name = names.try_emplace(op.inode, op.inode).first->second;
        if (op.changes_names()) name = name_key(op.to_directory != 0 ? op.to_name : op.name);
        if (++calls[mixed({static_cast<std::uint64_t>(op.call), op.failed, name})] <= few)
            since_rare = 0;
        return ++since_rare <= few;
    };
}

void Turnover::add(const Model& model, Index from) {
    std::unordered_map<Inode, std::pair<Index, Index>> written; // lines before the first and last
    for (Index index = 0; index < model.size(); ++index) {
        const Index lines = model.acknowledged(index);
        if (model.op(index).call != Call::write) continue;
        written.try_emplace(model.op(index).inode, lines, lines).first->second.second = lines;
    }
    std::unordered_map<std::string, Inode> latest; // by pattern: the file that was written last
    Inode last_written = 0;
    for (Index index = 0; index < model.size(); ++index) {
        const Op& op = model.op(index);
        const Facts& facts = model.facts(index);
        const auto pattern = [&] { return path_pattern(model.path(facts.path)); };
        const auto is_finished_log = [&](Inode inode) {
            const auto [first, last] = written[inode];
            return first < last && last <= facts.acknowledged;
        };
        // A new log may get its header under a temporary name.
        const bool named = op.call == Call::rename && op.other == 0 && written.contains(op.inode);
        if (named ||
            (op.call == Call::write && std::exchange(last_written, op.inode) != op.inode)) {
            const Inode earlier = std::exchange(latest[pattern()], op.inode);
            const bool starts = written[op.inode].first == facts.acknowledged;
            if (index >= from && starts && earlier != op.inode && is_finished_log(earlier))
                rotated.insert(pattern());
        }
        if (index < from || facts.directory) continue;
        if (op.call == Call::unlink) removed.insert(pattern());
        const bool empties = op.call == Call::truncate && op.length == 0 && facts.resizes;
        if (empties || (op.changes_names() && op.other != 0)) replaced.insert(pattern());
    }
}

} // namespace promtact::crash_model
