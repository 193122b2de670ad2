// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The barrier's thread is not started here, so write-back never ends.
#include <cstdint>
#include <cstring>
#include <string>

#include <sys/eventfd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/fuse.h>

#include "store_barrier_internal.hpp"

namespace promtact::crash_model {
namespace store_barrier_test {

std::string request(std::uint32_t opcode, Inode inode, std::uint32_t attributes = FATTR_SIZE) {
    fuse_in_header header{};
    header.opcode = opcode;
    header.nodeid = inode;
    std::string bytes(sizeof header + sizeof(fuse_setattr_in), '\0');
    std::memcpy(bytes.data(), &header, sizeof header);
    std::memcpy(&bytes[sizeof header], &attributes, sizeof attributes);
    return bytes;
}

TEST(PosixStoreBarrier, HoldsNothingThatWriteBackMayWaitFor) {
    const UniqueFd wake(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    StoreBarrier barrier(wake.get());
    EXPECT_FALSE(barrier.holds_back(request(FUSE_RENAME, 1)));
    barrier.note_mapping(2);
    EXPECT_FALSE(barrier.holds_back(request(FUSE_READ, 2)));
    EXPECT_FALSE(barrier.holds_back(request(FUSE_SETATTR, 2)));
    EXPECT_TRUE(barrier.holds_back(request(FUSE_RENAME, 1)));
    EXPECT_TRUE(barrier.holds_back(request(FUSE_SETATTR, 3)));
    EXPECT_THAT(barrier.released(), testing::IsEmpty());

    barrier.note_mapping(3);
    eventfd_t count = 0;
    EXPECT_EQ(::eventfd_read(wake.get(), &count), 0);
    EXPECT_THAT(barrier.released(), testing::ElementsAre(request(FUSE_SETATTR, 3)));
    barrier.forget_mappings();
    EXPECT_THAT(barrier.released(), testing::ElementsAre(request(FUSE_RENAME, 1)));

    barrier.note_mapping(2);
    EXPECT_TRUE(barrier.holds_back(request(FUSE_SETATTR, 2, FATTR_MTIME)));
}

} // namespace store_barrier_test
} // namespace promtact::crash_model
