// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <optional>

#include <promtact/base/assert.hpp>
#include <promtact/posix/blocks.hpp>
#include <promtact/posix/candidates.hpp>
#include <promtact/posix/hash.hpp>

#include "explore/io_errors_internal.hpp"

namespace promtact::durability {
namespace {

using ErrorKind = posix::CallFault::Kind;

// With their ranks. `tree` is as the call found it.
std::map<ErrorKind, std::uint64_t> possible_errors(const posix::Op& op, const posix::Tree& tree) {
    if (op.call == posix::Call::sync) return {{ErrorKind::io_error, 1}};
    const bool writes = op.call == posix::Call::write;
    const bool adds_name = op.changes_names() && op.call != posix::Call::unlink;
    if (!adds_name && !posix::needs_blocks(tree, op))
        return {{ErrorKind::io_error, writes ? 2 : 3}};
    if (!writes)
        return {{ErrorKind::no_space, 2}, {ErrorKind::stays_full, 4}, {ErrorKind::io_error, 4}};
    std::map<ErrorKind, std::uint64_t> errors{
        {ErrorKind::no_space, 0}, {ErrorKind::stays_full, 1}, {ErrorKind::io_error, 2}};
    if (posix::short_count(tree[op.inode], op) > 0) errors[ErrorKind::short_write] = 0;
    return errors;
}

// A dropped append may leave zeros, as on ext4, and recovery may accept only a missing end. The
// crash is at the first line after the error, which shows that the program went on.
std::optional<posix::Crash>
with_dropped_zeros(const posix::Model& model, posix::Crash crash, posix::Index stop) {
    const std::uint64_t lines = model.acknowledged(crash.point = model.first_error());
    if (model.acknowledged(stop) == lines) return std::nullopt;
    while (model.acknowledged(crash.point) == lines)
        ++crash.point;
    PROMTACT_ASSERT(crash.point <= stop);
    std::erase_if(crash.losses, [&](const posix::Loss& loss) {
        return !model.pending(loss.op, crash.point);
    });
    for (posix::Loss& loss : crash.losses)
        loss.size_kept = model.facts(loss.op).resizes;
    if (std::ranges::none_of(crash.losses, &posix::Loss::size_kept)) return std::nullopt;
    return crash;
}

// Writing a dropped page again does not restore the order that the sync was to give. Just before
// the file's next sync, only its newest write is on the disk.
std::optional<posix::Crash> overtaking_failed_sync(const posix::Model& model, posix::Index stop) {
    const posix::Index error = model.first_error();
    if (!model.op(error).failed) return std::nullopt;
    posix::Crash crash;
    for (posix::Index index = 0; index < stop; ++index) {
        const posix::Op& op = model.op(index);
        if (op.inode != model.op(error).inode) continue;
        if (index > error && op.syncs()) break;
        if (op.call == posix::Call::write) crash.losses.push_back({index});
    }
    if (crash.losses.empty()) return std::nullopt;
    crash.point = crash.losses.back().op + 1;
    crash.losses.pop_back();
    std::erase_if(crash.losses, [&](const posix::Loss& loss) {
        return !model.pending(loss.op, crash.point);
    });
    if (crash.losses.empty() || crash.losses.front().op > error || crash.losses.back().op < error)
        return std::nullopt;
    return crash;
}

} // namespace

std::vector<ErrorToInject>
errors_to_inject(const posix::Model& model, const std::set<posix::Inode>& read) {
    using posix::mixed;
    std::set<posix::Inode> stored = read; // the other files are probably logs for people
    for (const posix::Op& op : model.recording().ops)
        if (op.syncs() || op.to_directory != 0) stored.insert(op.inode);
    std::map<std::pair<posix::Call, std::uint64_t>, std::uint64_t> calls;
    std::map<std::uint64_t, std::map<std::uint64_t, std::size_t>> contexts; // places in `repeats`
    std::multimap<std::uint64_t, ErrorToInject> by_rank;
    // A call that is repeated can repair the harm of its error before anything is acknowledged.
    struct Repeats {
        std::uint64_t acknowledged = 0;
        std::uint64_t rank = 0;
        std::optional<ErrorToInject> last{};
    };
    std::vector<Repeats> repeats;
    posix::Tree tree = model.recording().start.tree;
    for (posix::Index index = 0; index < model.size(); tree.apply(model.op(index++))) {
        const posix::Op& op = model.op(index);
        const posix::Facts& facts = model.facts(index);
        const bool directory_sync = op.call == posix::Call::sync && facts.directory;
        const bool changes =
            op.changes_names() || op.changes_data() || op.call == posix::Call::reserve;
        if (op.mapped || !(changes || directory_sync)) continue;
        const std::uint64_t name = directory_sync ? 0 : posix::name_key(model.path(facts.path));
        const std::uint64_t on_any_file = calls[{op.call, 0}]++;
        const std::uint64_t skipped = name == 0 ? on_any_file : calls[{op.call, name}]++;
        const auto errors = possible_errors(op, tree);
        // The last write to a file often comes from close(), whose result is easy to forget.
        const std::uint64_t neighbours = mixed(
            {facts.caller, model.facts(index - std::min(index, 1U)).site,
             model.facts(std::min(index + 1, model.size() - 1)).site});
        const bool early = facts.acknowledged == 0;
        for (const auto& [kind, rank] : errors) {
            const bool after_short =
                kind == ErrorKind::no_space && errors.contains(ErrorKind::short_write);
            auto& known = contexts[mixed(
                {facts.site, facts.caller, static_cast<std::uint64_t>(kind), early})];
            const ErrorToInject error{{kind, op.call, name, skipped}, on_any_file, index};
            const auto [at, is_new] =
                known.emplace(mixed({neighbours, after_short}), repeats.size());
            if (is_new) {
                repeats.push_back(
                    {facts.acknowledged, rank + 2 * known.size() + (early ? 2 : 0) +
                                             (stored.contains(op.inode) ? 0 : 4)});
                by_rank.emplace(repeats.back().rank, error);
            } else if (repeats[at->second].acknowledged == facts.acknowledged) {
                repeats[at->second].last = error;
            }
        }
    }
    for (const Repeats& one : repeats)
        if (one.last) by_rank.emplace(one.rank + 2, *one.last);
    std::vector<ErrorToInject> order;
    order.reserve(by_rank.size());
    for (const auto& [rank, error] : by_rank)
        order.push_back(error);
    return order;
}

posix::Index end_of_failed_run(const posix::Model& model) {
    const std::vector<posix::Op>& ops = model.recording().ops;
    return static_cast<posix::Index>(
        std::ranges::find(ops, posix::Call::kill, &posix::Op::call) - ops.begin());
}

std::vector<posix::Crash> crashes_after_error(const posix::Model& model, bool with_losses) {
    const posix::Index error = model.first_error();
    const posix::Index stop = end_of_failed_run(model);
    PROMTACT_ASSERT(error < stop);
    std::vector<posix::Crash> crashes{{stop}};
    // The end alone is not enough, because a later write can repair the harm.
    std::uint32_t lines_left = model.op(error).failed ? 4 : 1;
    for (posix::Index point = error + 1; point <= model.size(); ++point) {
        const bool at_line = model.op(point - 1).call == posix::Call::acknowledge && lines_left > 0;
        if (at_line) lines_left = point > stop ? 0 : lines_left - 1;
        if (!at_line && point < model.size()) continue;
        posix::Crash crash = posix::crash_of(model, {point, 0, posix::Variant::everything}, 0);
        std::erase_if(crash.losses, [&](const posix::Loss& loss) {
            const posix::Op& op = model.op(loss.op);
            const bool in_directory =
                model.op(error).failed && op.changes_names() &&
                (op.to_directory != 0 ? op.to_directory : op.directory) == model.op(error).inode;
            return !with_losses && !in_directory && model.facts(loss.op).dropped_at != error;
        });
        if (crash != crashes[0]) crashes.push_back(std::move(crash));
    }
    // A file that is rewritten from the page cache is whole again before the next line, and an
    // undo log matters only while the changes that it guards are half done.
    posix::Crash dropped;
    for (posix::Index index = 0; index < error; ++index)
        if (model.facts(index).dropped_at == error) dropped.losses.push_back({index});
    if (auto zeros = with_dropped_zeros(model, dropped, stop)) crashes.push_back(std::move(*zeros));
    int syncs_left = 2;
    int changes_left = 12;
    for (dropped.point = error + 1; dropped.point <= stop; ++dropped.point) {
        if (dropped.point < stop) {
            const posix::Op& next = model.op(dropped.point);
            if (next.syncs() ? syncs_left-- <= 0 : !next.mutates() || changes_left-- <= 0) continue;
        }
        std::erase_if(dropped.losses, [&](const posix::Loss& loss) {
            return !model.pending(loss.op, dropped.point);
        });
        // Until the program does more, this is a state that a power cut leaves too.
        if (dropped.point > error + 1 && !dropped.losses.empty() &&
            std::ranges::count(crashes, dropped) == 0) {
            crashes.push_back(dropped);
        }
    }
    if (auto crash = overtaking_failed_sync(model, stop); crash && with_losses)
        crashes.push_back(std::move(*crash));
    return crashes;
}

} // namespace promtact::durability
