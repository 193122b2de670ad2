// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string_view>

#include <promtact/crash_model/difference.hpp>

namespace promtact::crash_model {
namespace {

std::string_view effect_of(Difference difference) {
    switch (difference) {
    case Difference::interruptible_calls:
        return "a process has a signal handler without SA_RESTART and could not be traced, so a "
               "signal may have made its syncs fail with EINTR";
    case Difference::ignored_signal:
        return "under tracing, a signal that the program ignores prolonged a timed wait or may "
               "have "
               "shortened a call; a failure may come from that";
    case Difference::own_listener:
        return "the program could not install a seccomp listener";
    case Difference::direct_buffer:
        return "the buffers of vectored or asynchronous O_DIRECT calls were not checked for "
               "alignment; their offsets and lengths were";
    case Difference::direct_alignment:
        return "statx() did not give the alignment for O_DIRECT, which is 512 bytes";
    case Difference::extending_write:
        return "an O_DIRECT write that extended a file was synchronous, as on ext4; on XFS it may "
               "still be in flight after io_submit()";
    case Difference::no_wait:
        return "a call with RWF_NOWAIT failed with EOPNOTSUPP";
    case Difference::ranged_sync:
        return "a sync by io_uring or a 32-bit msync() counted for the whole file, even if it "
               "named a range";
    case Difference::statistics:
        return "statfs() showed a FUSE file system with 64 GiB free";
    case Difference::holes:
        return "a hole in a file counted as data in st_blocks or lseek()";
    case Difference::ioctl:
        return "an ioctl that reads a file's flags or extents failed";
    case Difference::acl:
        return "setting an ACL failed with EOPNOTSUPP";
    case Difference::large_attribute:
        return "an extended attribute was accepted that does not fit in a block";
    }
    return {};
}

} // namespace

std::string warning_of(Difference difference) {
    return std::string("the recorder differed from a real file system: ")
        .append(effect_of(difference));
}

} // namespace promtact::crash_model
