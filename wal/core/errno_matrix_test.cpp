// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Every kind of request against every plausible errno, while a log reopens, rotates and recycles.
#include <cerrno>

#include <gtest/gtest.h>

#include "testing/log_driver.hpp"

namespace promtact::wal::testing {
namespace errno_matrix_test {

constexpr std::size_t payload_bytes = 5000;
constexpr Lsn last_lsn = 12;

class WalErrnoMatrix : public ::testing::TestWithParam<IoKind> {
  protected:
    void SetUp() override {
        options.segment_bytes = 6 * block_bytes; // two records each
        storage.limits.sparse = true;
        LogDriver first(pool, {}, options);
        ASSERT_TRUE(first.open());
        ASSERT_EQ(first.commit(payload_bytes), 1U);
        first.rest();
        start = first.crash();
        ++options.entropy;
    }
    /// Returns whether everything succeeded.
    static bool workload(LogDriver& driver) {
        if (!driver.open()) return false;
        for (Lsn lsn = 2; lsn <= last_lsn; ++lsn) {
            driver.pump(10);
            if (driver.commit(payload_bytes) != lsn) return false;
            if (lsn == 9 && !driver.log->release_prefix(lsn)) return false;
        }
        return driver.close();
    }
    /// Returns whether the fault fired.
    bool check(const FaultRule& rule) {
        SCOPED_TRACE(
            ::testing::Message() << "errno " << rule.sys_errno << " at " << rule.after << " x"
                                 << rule.count);
        options.space_retry_ns = 0;
        LogDriver driver(pool, start, options, storage);
        driver.faults.add(rule);
        // Only a spare that found no space is truncated.
        if (rule.kind == IoKind::truncate)
            driver.faults.add({.kind = IoKind::allocate, .after = 5, .sys_errno = ENOSPC});
        const bool finished = workload(driver);
        if (driver.faults.struck(0) == 0) return false;

        const bool syncs = rule.kind == IoKind::sync_data || rule.kind == IoKind::sync_all ||
                           rule.kind == IoKind::sync_dir;
        const bool transient = rule.sys_errno == EAGAIN || rule.sys_errno == EINTR;
        if (syncs || (transient && rule.count <= 3)) {
            EXPECT_EQ(finished, !syncs);
        }
        if (!finished && !driver.log->disk_full()) {
            const Error& error =
                driver.log->poisoned() ? driver.log->poison() : driver.log->open_error();
            EXPECT_EQ(error.sys_errno, rule.sys_errno);
            EXPECT_NE(error.code, Errc::busy) << "callers would try again for ever";
        }
        for (const bool cache_survives : {false, true}) {
            const ScanReport report = scan_image(pool, driver.crash(cache_survives));
            EXPECT_NE(report.verdict, Verdict::refuse) << report.text;
            EXPECT_GT(report.end.next_lsn, driver.log->durable());
        }
        EXPECT_EQ(driver.memory.reused_buffers(), 0U);
        return true;
    }

    disk::Pool pool{4096};
    LogOptions options = small_options();
    MemoryStorageOptions storage{};
    disk::Image start{};
};

TEST_P(WalErrnoMatrix, NoAcknowledgedRecordIsLost) {
    for (const int error :
         {EAGAIN, EINTR, EIO, ENOSPC, EDQUOT, EFBIG, ENOMEM, EROFS, EACCES, EPERM, EMFILE, EBUSY,
          ENOENT, EEXIST, EINVAL, EOPNOTSUPP, ECANCELED, ETIMEDOUT, ESTALE}) {
        // Errors with handling of their own hit every position, the others every fifth.
        const std::uint64_t stride = error == EAGAIN || error == EIO || error == ENOSPC ? 1 : 5;
        for (const std::uint64_t count : {error == EINTR ? 3U : 1U, 100'000U}) {
            std::uint64_t after = 0;
            while (!HasFailure() &&
                   check({.kind = GetParam(), .after = after, .count = count, .sys_errno = error}))
                after += stride;
            ASSERT_GT(after, 0U) << "the workload must make this request";
        }
    }
}

INSTANTIATE_TEST_SUITE_P(
    EveryKind, WalErrnoMatrix,
    ::testing::Values(
        IoKind::read, IoKind::write, IoKind::sync_data, IoKind::sync_all, IoKind::create,
        IoKind::rename, IoKind::unlink, IoKind::sync_dir, IoKind::allocate, IoKind::truncate,
        IoKind::open, IoKind::list),
    [](const auto& row) { return std::string(to_string(row.param)); });

TEST(WalTransientErrors, ReadingRecordsRetriesThreeTimes) {
    disk::Pool pool(4096);
    LogDriver driver(pool);
    ASSERT_TRUE(driver.open());
    ASSERT_EQ(driver.commit(), 1U);
    for (const IoKind kind : {IoKind::open, IoKind::read}) {
        for (const std::uint64_t count : {3U, 4U}) {
            driver.faults.add({.kind = kind, .count = count, .sys_errno = EAGAIN});
            EXPECT_EQ(driver.read(1, 1).size(), count == 3 ? 1U : 0U);
        }
    }
}

TEST(WalModelDisk, ABufferReusedBeforeCompletionReachesTheFile) {
    for (const bool reuse : {false, true}) {
        disk::Pool pool(4096);
        MemoryStorage memory(pool, {}, {});
        std::array<IoDone, 1> done{};
        std::vector<std::byte> buffer = payload_of(1, 8192);
        std::vector<std::byte> stored(buffer.size());
        for (const IoOp& op :
             {IoOp{.kind = IoKind::create, .name = "a"},
              {.kind = IoKind::write, .offset = 512, .data = buffer},
              {.kind = IoKind::read, .offset = 512, .data = stored}}) {
            ASSERT_TRUE(memory.submit(op));
            if (reuse && op.kind == IoKind::write) buffer.back() ^= std::byte{1};
            ASSERT_EQ(memory.poll(done), 1U);
        }
        EXPECT_EQ(stored, buffer);
        EXPECT_EQ(memory.reused_buffers(), reuse ? 1U : 0U);
    }
}

} // namespace errno_matrix_test
} // namespace promtact::wal::testing
