// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The recorder's part in opens, reads and closes. They become operations only if they fail.
#include <array>
#include <bit>
#include <cerrno>
#include <utility>

#include <promtact/base/host/procfs.hpp>
#include <promtact/crash_model/blocks.hpp>
#include <promtact/crash_model/model.hpp>

#include "recorder_internal.hpp"
#include "threads_internal.hpp"

namespace promtact::crash_model {

Access Recorder::count_access(Call call, Inode inode) {
    const std::uint64_t name = name_key(tree_[inode].name);
    return {
        .call = call,
        .inode = inode,
        .name = name,
        .skipped = accesses_[{call, name}]++,
        .skipped_on_any_file = accesses_[{call, 0}]++};
}

// However much a program reads, these stacks cost about as much as those of its operations. A call
// that gets none counts as a repeat of the one before it.
void Recorder::list_access(Access access, int thread, bool in_loop) {
    constexpr std::size_t free_stacks = 1000;
    constexpr std::size_t listed_max = 100'000;
    if (!options_.accesses) return;
    std::uint64_t& spent = access_stacks_[in_loop ? 1 : 0];
    const bool with_stack = spent < free_stacks + (in_loop ? 0 : 2 * ops().size());
    if (with_stack) ++spent;
    if (!with_stack && recording_.accesses.size() >= listed_max) return;
    read_lines();
    access.point = static_cast<std::uint32_t>(ops().size());
    std::uint64_t& caller = access_callers_[{access.call, access.name}];
    if (options_.stacks && with_stack) caller = stacks.record({}, thread, false, recording_);
    access.caller = caller;
    recording_.accesses.push_back(access);
}

int Recorder::open_call(Inode inode, int thread) {
    if (!active() || !tree_.contains(inode) || test_.hides(inode) || test_.is_channel(inode))
        return 0;
    list_access(count_access(Call::open, inode), thread);
    const Op op{.call = Call::open, .inode = inode};
    return errors_.refusal(op, tree_, false, thread) ? record_error(op, EIO, thread) : 0;
}

int Recorder::read(Inode inode, int thread) {
    if (!recording_.start.tree.contains(inode) || test_.hides(inode)) return 0;
    recording_.read.insert(inode);
    const Op op{.call = Call::read, .inode = inode};
    if (!errors_.refuses_read(op, tree_)) return 0;
    return fault_fired_ ? EIO : record_error(op, EIO, thread);
}

// FUSE is not asked before a page becomes writable, so the page fails when it is first needed.
// After a failed readahead, the kernel asks for each page alone as the program gets there.
int Recorder::fault_in(const Range& range, int thread) {
    static constexpr std::array<char, page_bytes> unknown{};
    const Op store{
        .call = Call::write,
        .mapped = true,
        .inode = range.inode,
        .offset = range.offset,
        .length = range.length,
        .data = {unknown.data(), unknown.size()}};
    if (test_.hides(range.inode) || !errors_.refuses_page(store, tree_)) return 0;
    if (range.length > page_bytes) return EIO;
    if (blocked_call(thread)) return 0; // reading a hole needs no block
    return fault_fired_ ? ENOSPC : record_error(store, ENOSPC, thread);
}

int Recorder::read_call(const Range& range, int thread) {
    if (!active() || !tree_.contains(range.inode) || test_.hides(range.inode)) return 0;
    if (range.length == 0 || range.offset >= tree_[range.inode].content.size()) return 0;
    Access access = count_access(Call::read, range.inode);
    File& file = files_[range.inode];
    if (std::exchange(file.read_at, range.offset) >= range.offset) file.reads = 0;
    access.continues = ++file.reads > 1;
    // The first reads of a file are often those of a header, and the others those of one loop.
    // An error in the last is the easiest to take for a torn end.
    const bool telling = file.reads < 4 || std::has_single_bit(file.reads) ||
                         range.length >= tree_[range.inode].content.size() - range.offset;
    if (is_stored(tree_[range.inode], range.offset)) list_access(access, thread, !telling);
    const Op op{
        .call = Call::read,
        .inode = range.inode,
        .began = static_cast<std::uint32_t>(access.skipped),
        .offset = range.offset,
        .length = range.length};
    if (!errors_.refuses_read(op, tree_)) return 0;
    return fault_fired_ ? EIO : record_error(op, EIO, thread);
}

int Recorder::close_call(Inode inode, bool last_writable, bool buffered, int thread) {
    if (!active() || !tree_.contains(inode) || test_.hides(inode)) return 0;
    File& file = files_[inode];
    file.reads = 0;
    // A child closes what it has inherited, while its parent goes on to sync the file.
    if (!last_writable || file.writer == 0 ||
        thread_status(file.writer, "Tgid") != thread_status(thread, "Tgid")) {
        return 0;
    }
    Access access = count_access(Call::close, inode);
    access.unsynced = buffered && file.dirty;
    list_access(access, thread);
    const Op op{.call = Call::close, .inode = inode};
    if (!errors_.refusal(op, tree_, false, thread)) return 0;
    if (!access.unsynced) return record_error(op, EIO, thread);
    fault_fired_ = true;
    file.dirty = false;
    record(
        {.call = Call::sync,
         .failed = true,
         .attempt = Call::close,
         .inode = inode,
         .began = static_cast<std::uint32_t>(ops().size()),
         .length = UINT64_MAX},
        thread);
    return EIO;
}

} // namespace promtact::crash_model
