// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Logs and snapshots written by commit 6b73aed. Their content: wal/testdata/README.md
#include <gtest/gtest.h>

#include <promtact/base/file_storage.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/wal/snapshot_store.hpp>

#include "temporary_directory.hpp"
#include "test_paths.hpp"
#include "testing/export_text.hpp"

namespace promtact::wal::testing {
namespace compatibility_test {

class WalCompatibility : public ::testing::TestWithParam<std::string> {
  protected:
    void SetUp() override {
        std::filesystem::copy(fixture, where.path());
        storage = std::move(*FileStorage::open(where.path(), {}));
    }
    std::string fixture = test_build_path("wal/6b73aed/" + GetParam());
    test_support::TemporaryDirectory where;
    std::unique_ptr<FileStorage> storage{};
};

TEST_P(WalCompatibility, TheLogHoldsWhatTheReleaseExportedAndTakesMore) {
    const std::string released = *read_text_file(fixture + ".jsonl", Bytes{1U << 20U});
    std::string text;
    const TextSink sink = [&](std::string_view line) {
        text += line;
        return Result<void>{};
    };
    ASSERT_TRUE(export_log(*storage, {}, sink));
    EXPECT_EQ(text, released);
    disk::Pool pool(4096);
    EXPECT_EQ(export_image(pool, *import_text(pool, released)).text, released);

    const auto log = LogFiller::open(*storage, {.entropy = 8});
    ASSERT_TRUE(log) << log.error().context;
    EXPECT_EQ(*(*log)->append(payload_of(101, record_bytes), {}), 101U);
    ASSERT_TRUE((*log)->close());
    EXPECT_EQ(export_log(*storage, {}, sink)->records, 60U);
}

TEST_P(WalCompatibility, BothSnapshotsAreReadable) {
    auto store = SnapshotStore::open(*storage, {});
    ASSERT_TRUE(store) << store.error().context;
    for (const std::uint64_t generation : {1U, 2U}) {
        auto reader = generation == 2 ? store->read() : store->read(generation);
        ASSERT_TRUE(reader);
        EXPECT_EQ(reader->info().index, 20 * generation);
        EXPECT_EQ(reader->info().metadata, std::vector{std::byte{9}});
        std::vector<std::byte> payload;
        while (const auto piece = *reader->next())
            payload.insert(payload.end(), piece->begin(), piece->end());
        EXPECT_EQ(payload, std::vector(10'000, static_cast<std::byte>(20 * generation)));
    }
}

INSTANTIATE_TEST_SUITE_P(
    Released, WalCompatibility, ::testing::Values("closed", "killed", "fixed"),
    [](const auto& row) { return row.param; });

} // namespace compatibility_test
} // namespace promtact::wal::testing
