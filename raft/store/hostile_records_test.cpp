// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Records, configurations and descriptions of any bytes: their checksums hold for whoever wrote
// them.
#include <gtest/gtest.h>

#include <promtact/raft/configuration_codec.hpp>
#include <promtact/raft/configuration_entry.hpp>

#include "hostile_bytes.hpp"
#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace hostile_records_test {

using namespace test_support;
using promtact::test_support::memory_for_hostile_bytes;

constexpr std::size_t little = 16 << 10;
constexpr std::size_t block = 64 << 10; // a log takes that much for its first entry

/// etcd-io/etcd#5386: a length was believed before anything was looked at.
TEST(RaftStoreHostile, A39_LengthsOfRecordsTakeNoMemory) {
    const std::vector<std::byte> data = Batches::payload(1, 1, 40);
    const std::vector<Record> records{
        MemberRecord{.member = 1, .incarnation = 1}, raft::HardState{1, 1, 0},
        EntryRecord{
            .index = 1, .term = 1, .kind = raft::EntryKind::command, .bytes = 100, .data = data},
        RestRecord{40, data}, InstalledRecord{1, 1}};
    for (const Record& record : records) {
        std::vector<std::byte> honest;
        const wal::RecordTag tag = encode(record, honest);
        const std::size_t most = memory_for_hostile_bytes(honest, [&](auto bytes) {
            Replay replay;
            static_cast<void>(replay.take({.lsn = 1, .tag = tag, .payload = bytes}));
            static_cast<void>(replay.take({.lsn = 2, .tag = tag, .payload = bytes}));
        });
        EXPECT_LE(most, block + little) << record.index();
    }
}

TEST(RaftStoreHostile, A39_LengthsOfConfigurationsTakeNoMemory) {
    raft::Configuration joint = raft::make_configuration({1, 2, 4}, {6});
    joint.outgoing = {1, 2, 3};
    std::vector<std::byte> bare;
    raft::encode(joint, bare);
    std::vector<std::byte> entry;
    raft::encode_configuration_entry(joint, bytes_of("why"), entry);
    for (const auto& honest : {bare, entry}) {
        const std::size_t most = memory_for_hostile_bytes(honest, [](auto bytes) {
            static_cast<void>(raft::decode_configuration(bytes));
            static_cast<void>(raft::decode_configuration_entry(bytes));
        });
        EXPECT_LE(most, little);
    }
}

} // namespace hostile_records_test
} // namespace promtact::raft_store
