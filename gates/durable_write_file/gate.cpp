// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fcntl.h>

#include <promtact/gates/storage_stack.hpp>
#include <promtact/gates/synced_file.hpp>

#include "declarations_internal.hpp"
#include "framework/verdict/unseen_flushes_internal.hpp"
#include "support/storage/direct_target_internal.hpp"
#include "support/storage/durable_write_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::string_view durable_write_file_qualified[] = {"uring"};

// Like the WAL, uses the page cache where there is no direct I/O.
Result<ScratchFile> durable_scratch(const GateContext& context) {
    Result<ScratchFile> direct = direct_scratch(context);
    if (direct || direct.error().code != Errc::unsupported) return direct;
    const StorageStack stack = inspect_storage(target_directory(context));
    if (!stack.device && !stack.not_durable.empty())
        return Error{Errc::unsupported, 0, stack.not_durable};
    return ScratchFile::create(target_directory(context));
}

Result<void> durable_write_file_preflight(const GateOptions& options) {
    const GateContext context(options, false, {});
    PROMTACT_TRY(durable_scratch(context));
    return require_durable_space(context);
}

} // namespace

const GateInfo durable_write_file_info{
    .id = "durable_write_file",
    .revision = 2,
    .tier = Tier::storage,
    .title = "Durable 4 KiB writes to a file, each flushed to the disk",
    .qualifies = durable_write_file_qualified,
    .budget = std::chrono::seconds{30},
    .full_budget = std::chrono::minutes{3},
    .establishes =
        "in a sample of 4 KiB writes to existing blocks, on the I/O path that the WAL would use "
        "here, each was followed by a flush that reached the block device before it was reported "
        "durable, and reads back exactly through a second descriptor",
    .does_not_establish =
        "that the device keeps flushed data when power is lost, that a hypervisor below passes "
        "the flush on, behaviour after the measured time, or any minimum speed unless --max-p99 "
        "is given",
    .control = "skip_flush",
    .control_breaks = "every write is reported durable without its flush; the disk's flush counter "
                      "must reveal it",
    .remedy = "choose a directory on a local filesystem mounted with barriers; a filesystem or "
              "disk that drops flushes cannot carry the log",
    .preflight = &durable_write_file_preflight,
    .timed = true,
    .loads_disk = [](const GateOptions& options) { return options.sample == GateClass::full; }};

Result<GateReport> run_durable_write_file(const GateContext& context) {
    const std::uint64_t bytes = durable_plan(context).operations() * uring::block_bytes;
    context.step("create a temporary file");
    PROMTACT_TRY_ASSIGN(const ScratchFile scratch, durable_scratch(context));
    PROMTACT_TRY_ASSIGN(const SyncedFile file, SyncedFile::like(scratch.fd(), scratch.directory()));
    const int direct = ::fcntl(file.fd(), F_GETFL) & O_DIRECT;
    context.step("find the disk below it");
    const StorageStack stack = inspect_storage(target_directory(context));
    context.step("write zeros over all its blocks");
    PROMTACT_TRY(fill_with_zeros(file.fd(), bytes, "a file in " + file.directory().string()));
    DurableTarget target;
    context.step("open a writer and a reader");
    PROMTACT_TRY_ASSIGN(target.writer, reopen_descriptor(file.fd(), O_RDWR | direct));
    PROMTACT_TRY_ASSIGN(target.reader, reopen_descriptor(file.fd(), O_RDONLY | direct));
    target.device = stack.device;
    target.not_durable = stack.not_durable;
    target.max_p99 = context.options().max_p99;
    target.kind = "file";
    target.filesystem = stack.mount.filesystem;
    // The sabotage: no flush, everything else alike.
    const auto mode =
        context.sabotaged() ? uring::WriteMode::write_only : uring::WriteMode::separate;
    PROMTACT_TRY_ASSIGN(GateReport report, run_durable_writes(context, std::move(target), mode));
    report.parameters.push_back({"mount_options", stack.mount.options});
    add_anonymous_mount(report, target_directory(context));
    return report;
}

} // namespace promtact::gates
