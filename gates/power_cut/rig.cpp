// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/choice.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/unique_fd.hpp>

#include "power_cut/rig_internal.hpp"

namespace promtact::gates::power_cut {
namespace {

using block::Keep;
using block::Trigger;

constexpr std::uint64_t inodes_per_block = 16; // on ext4

Error located(const Error& error, const std::string& where) {
    return {error.code, error.sys_errno, where + ": " + error.context};
}

// Each directory is synced once it is empty. Otherwise its freed block would keep the old names,
// and ext4 without a journal could show them in a new directory of a later run.
Result<void> remove_without_trace(const std::filesystem::path& path) {
    if (file_kind(path) == FileKind::directory) {
        PROMTACT_TRY_ASSIGN(const auto names, list_directory(path));
        for (const std::string& name : names)
            PROMTACT_TRY(remove_without_trace(path / name));
        const ScopedSysCalls calls(real_sys_calls);
        PROMTACT_TRY(sync_directory(path));
    }
    std::error_code error;
    std::filesystem::remove(path, error);
    if (error) return Error::from_errno(error.value(), "remove " + path.string());
    return {};
}

Result<void> run_until_cut(
    Rig& rig, Workload& workload, const std::filesystem::path& directory, std::uint64_t boot) {
    constexpr std::uint64_t writes_max = 64;
    const std::uint64_t schedule = boot % 3;
    if (schedule == 0) rig.disk().arm({.count = 1 + rig.draw(boot == 0 ? 8 : 3), .hold = false});
    PROMTACT_TRY(workload.recover(directory, boot));
    if (!rig.powered()) ++rig.tally.during_recovery;
    const std::uint64_t before_trigger = 1 + rig.draw(16);
    for (std::uint64_t done = 0; done < writes_max && rig.powered(); ++done) {
        if (done == before_trigger) {
            if (schedule == 2) break;
            rig.disk().arm(draw_trigger(rig, boot, 12, false));
        }
        PROMTACT_TRY(workload.write());
    }
    rig.disk().power_off();
    rig.disk().release();
    return {};
}

} // namespace

void Tally::add(const Tally& other) {
    cuts += other.cuts;
    with_unflushed_data += other.with_unflushed_data;
    inside_flush += other.inside_flush;
    with_torn_writes += other.with_torn_writes;
    during_recovery += other.during_recovery;
    acknowledged += other.acknowledged;
}

std::string Tally::vacuity() const {
    if (acknowledged == 0) return "nothing was acknowledged";
    if (with_unflushed_data == 0) return "no cut found unflushed data";
    return "";
}

Rig::Rig(std::filesystem::path scratch, block::FileSystem kind, std::uint64_t seed)
    : scratch_(std::move(scratch)), kind_(kind), seed_(seed) {
    volumes_.reserve(disks);
}

Error Rig::fail(Error error) {
    broken_ = error;
    return error;
}

std::uint64_t Rig::draw(std::uint64_t bound) {
    const ChoiceStream stream(seed_, Purpose::crash, static_cast<std::uint64_t>(kind_));
    return stream.below(ChoicePosition::index(draws_++), bound);
}

Result<std::filesystem::path> Rig::fresh_directory(std::uint64_t neighbours, std::size_t index) {
    PROMTACT_ASSERT(index < disks);
    while (volumes_.size() <= index) {
        auto made = block::Volume::create(
            {.mount_point = scratch_ / ("disk-" + std::to_string(volumes_.size() + 1)),
             .file_system = kind_,
             .size_bytes = std::uint64_t{320} << 20});
        if (!made) return fail(made.error());
        volumes_.push_back(*std::move(made));
    }
    const std::filesystem::path root = disk(index).data() / "run";
    const std::filesystem::path directory = root / "subject";
    if (const auto removed = remove_without_trace(root); !removed) return fail(removed.error());
    std::error_code error;
    std::filesystem::create_directories(directory, error);
    if (error) return fail(Error::from_errno(error.value(), "create " + directory.string()));
    for (std::uint64_t n = 0; n < neighbours; ++n) {
        const std::filesystem::path file = root / std::to_string(n);
        if (!UniqueFd(::open(file.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)))
            return fail(Error::from_errno(errno, "create " + file.string()));
    }
    PROMTACT_TRY(sync(index));
    return directory;
}

Result<void> Rig::sync(std::size_t index) {
    const UniqueFd data(::open(disk(index).data().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    // Without a journal, ext4's syncfs flushes the disk before it has written all metadata.
    if (data && ::syncfs(data.get()) == 0 && ::syncfs(data.get()) == 0) return {};
    return fail(Error::from_errno(errno, "sync " + disk(index).data().string()));
}

Result<void> Rig::reboot(std::optional<Keep> keep, std::size_t count) {
    block::Cut all;
    for (std::size_t index = 0; index < count; ++index) {
        Keep kept = keep.value_or(block::draw_keep(draw(UINT64_MAX)));
        // Without a journal, a torn directory block can lose any name in it, however old.
        if (kind_ == block::FileSystem::ext4_nojournal && kept == Keep::sectors_512)
            kept = Keep::sectors_4096;
        const auto cut = disk(index).power_on(kept, draw(UINT64_MAX));
        if (!cut) return fail(cut.error());
        all.unflushed_bytes += cut->unflushed_bytes;
        all.torn_writes += cut->torn_writes;
        all.inside_flush = all.inside_flush || cut->inside_flush;
    }
    ++tally.cuts;
    if (all.unflushed_bytes > 0) ++tally.with_unflushed_data;
    if (all.torn_writes > 0) ++tally.with_torn_writes;
    if (all.inside_flush) ++tally.inside_flush;
    return {};
}

Trigger draw_trigger(Rig& rig, std::uint64_t boot, std::uint64_t count_max, bool hold) {
    return {
        .at = rig.draw(3) == 0 ? Trigger::At::write : Trigger::At::flush,
        .count = 1 + rig.draw(count_max),
        .hold = hold,
        .needs_unflushed_data = boot == 1};
}

Result<void> cut_workload(Rig& rig, Workload& workload, std::uint64_t cuts) {
    PROMTACT_TRY_ASSIGN(const auto directory, rig.fresh_directory(rig.draw(2 * inodes_per_block)));
    for (std::uint64_t boot = 0; boot <= cuts; ++boot) {
        const Result<void> held = boot < cuts ? run_until_cut(rig, workload, directory, boot)
                                              : workload.recover(directory, boot);
        workload.stop();
        if (!held) return located(held.error(), "after cut " + std::to_string(boot));
        if (boot == cuts) break;
        PROMTACT_TRY(rig.reboot(boot % 3 == 2 ? std::optional(Keep::nothing) : std::nullopt));
    }
    return {};
}

Result<std::uint64_t> cut_operation(Rig& rig, const Operation& operation, const OperationCut& cut) {
    PROMTACT_TRY_ASSIGN(const auto directory, rig.fresh_directory(cut.neighbours));
    if (operation.prepare) {
        PROMTACT_TRY(operation.prepare(directory));
        PROMTACT_TRY(rig.sync());
    }
    const std::uint64_t before = rig.disk().counters().flushes;
    if (cut.flush > 0) rig.disk().arm({.count = cut.flush, .hold = false});
    PROMTACT_TRY(operation.run(directory));
    const bool completed = rig.powered();
    const std::uint64_t flushes = rig.disk().counters().flushes - before;
    PROMTACT_TRY(rig.reboot(cut.keep));
    if (completed) ++rig.tally.acknowledged;
    const Result<void> held = operation.check(directory, completed);
    if (held) return flushes;
    const std::string when = completed ? "after it" : "in flush " + std::to_string(cut.flush);
    return located(
        held.error(), "cut " + when + " with " + std::to_string(cut.neighbours) + " other files");
}

Result<void> sweep_operation(Rig& rig, const Operation& operation, std::uint64_t cuts_inside) {
    const std::uint64_t with_data_before = rig.tally.with_unflushed_data;
    // New inodes then share no block with their directory's, whose sync would cover for them.
    const OperationCut after{
        .neighbours = inodes_per_block + rig.draw(inodes_per_block), .keep = Keep::nothing};
    PROMTACT_TRY_ASSIGN(const std::uint64_t flushes, cut_operation(rig, operation, after));
    const std::uint64_t cuts = std::min(cuts_inside, flushes);
    for (std::uint64_t n = 0; n < cuts; ++n) {
        const std::uint64_t first = n * flushes / cuts;
        const OperationCut inside{
            .flush = 1 + first + rig.draw((n + 1) * flushes / cuts - first),
            .neighbours = rig.draw(2 * inodes_per_block)};
        PROMTACT_TRY(cut_operation(rig, operation, inside));
    }
    // Some flushes have nothing to write, such as those of directories that are durable already.
    for (std::uint64_t flush = flushes; cuts > 0 && flush > 0; --flush) {
        if (rig.tally.with_unflushed_data > with_data_before) break;
        PROMTACT_TRY(cut_operation(rig, operation, {.flush = flush}));
    }
    return {};
}

const SysCalls& calls_without_syncs() {
    static const SysCalls calls = [] {
        SysCalls table = real_sys_calls;
        table.fsync = table.fdatasync = [](int) { return 0; };
        return table;
    }();
    return calls;
}

} // namespace promtact::gates::power_cut
