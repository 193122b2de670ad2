// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>

#include "attempts_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::Index;
using WriteBack = Attempt::WriteBack;

// ext4 starts to write a file when it is renamed over another, and does not wait. Whether a commit
// of the journal overtakes that write is a race, which the commit wins on a slow disk.
Index rename_of_lost_data(const crash_model::Model& model, const crash_model::Crash& crash) {
    if (model.first_error() < crash.point) return crash_model::never; // provoke() controls the disk
    for (const crash_model::Loss& loss : crash.losses) {
        for (Index index = loss.op + 1; index < crash.point; ++index) {
            const crash_model::Op& op = model.op(index);
            if (op.call == crash_model::Call::rename && op.inode == model.op(loss.op).inode)
                return index;
        }
    }
    return crash_model::never;
}

// A failed sync may have written its data. A program that takes it for lost is harmed only then.
bool keeps_failed_sync(const crash_model::Model& model, const crash_model::Crash& crash) {
    const Index error = model.first_error();
    return error < crash.point && model.op(error).failed &&
           (crash.losses.empty() || crash.losses[0].op > error);
}

// A shrunk crash is the earliest that fails in the model. ext4 may leave zeros where the model has
// a short file, and those may pass for valid data until more is acknowledged.
std::vector<Index> later_points(const crash_model::Model& model, const crash_model::Crash& crash) {
    if (crash.losses.empty()) return {};
    Index next_line = crash.point;
    while (next_line < model.size() &&
           model.acknowledged(next_line) == model.acknowledged(crash.point))
        ++next_line;
    std::vector<Index> later;
    for (const Index point : std::set{next_line, model.size()}) {
        const bool still_dropped =
            std::ranges::all_of(crash.losses, [&](const crash_model::Loss& loss) {
                return model.facts(loss.op).dropped_at < crash.point &&
                       model.pending(loss.op, point);
            });
        if (point > crash.point && still_dropped) later.push_back(point);
    }
    return later;
}

} // namespace

std::vector<Attempt> write_backs(const Plan& plan, std::uint64_t tears) {
    using block::Keep;
    std::vector<Attempt> attempts{
        {WriteBack::nothing, false, Keep::nothing},
        {WriteBack::nothing, true},
        {WriteBack::what_is_kept, false},
        {WriteBack::what_is_kept, true},
        // Writing back a later part of a file takes along what shares its page, or its folio.
        {WriteBack::other_files, true}};
    const Keep tear = plan.sector_bytes == 512 ? Keep::sectors_512 : Keep::sectors_4096;
    while (tears-- > 0)
        attempts.push_back({WriteBack::everything, false, tear, plan.seed + attempts.size()});
    return attempts;
}

std::vector<Attempt> confirmation_plan(
    const Plan& plan, const crash_model::Model& model, const crash_model::Crash& crash,
    block::FileSystem kind) {
    // Only an overwrite can tear within the disk's cache: a new block counts once it is flushed.
    const bool overwrites = std::ranges::any_of(crash.losses, [&](const crash_model::Loss& loss) {
        return model.op(loss.op).call == crash_model::Call::write && !model.facts(loss.op).resizes;
    });
    std::vector<Attempt> ways = write_backs(plan, overwrites ? 8 : 0);
    if (crash.losses.empty()) ways.resize(1);
    const Index rename = rename_of_lost_data(model, crash);
    if (kind == block::FileSystem::ext4 && rename != crash_model::never)
        ways.push_back({.commit = true, .delayed = rename});
    // ext4 logs a file's new size when write-back starts, so a commit can overtake that write too.
    const auto zeros = std::ranges::find_if(crash.losses, &crash_model::Loss::size_kept);
    if (kind == block::FileSystem::ext4 && zeros != crash.losses.end() &&
        model.facts(zeros->op).resizes && model.first_error() >= crash.point) {
        ways.push_back(
            {.write_back = WriteBack::what_is_kept, .commit = true, .in_flight = zeros->op});
    }
    std::vector<Attempt> all;
    const auto add = [&](const std::vector<Attempt>& some, Attempt::Provoke provoke, Index point) {
        for (Attempt attempt : some) {
            if (model.first_error() < point) attempt.provoke = provoke;
            attempt.point = point;
            all.push_back(attempt);
        }
    };
    add(ways, Attempt::Provoke::call, crash.point);
    if (keeps_failed_sync(model, crash)) add(ways, Attempt::Provoke::flush, crash.point);
    for (const Index point : later_points(model, crash))
        add({Attempt{WriteBack::what_is_kept, true}}, Attempt::Provoke::call, point);
    return all;
}

} // namespace promtact::powercut
