// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include "probe_files_internal.hpp"

namespace promtact::chaos::probe_files_test {

bool is_probe(const std::vector<Event>& events, std::uint64_t apart_ns = 0) {
    ProbeFiles probes;
    for (std::uint64_t now_ns = 0; const Event& event : events)
        probes.note(event, now_ns += apart_ns);
    return probes.contains("file-*");
}

TEST(ChaosProbeFiles, OnlyWhatIsRemovedAtOnceAndNeverSyncedIsAProbe) {
    const Event made{EventKind::create, 1, "file-1"};
    const Event gone{EventKind::unlink, 1, "file-1"};
    EXPECT_TRUE(is_probe({made, {EventKind::write, 1, "file-1"}, gone}));
    EXPECT_TRUE(is_probe({made, {EventKind::create, 2, "other"}, gone}));
    EXPECT_TRUE(is_probe({made, made, gone})) << "a kill after the first";
    EXPECT_FALSE(is_probe({made, gone}, 1'000'000'000)) << "a pid file";
    EXPECT_FALSE(is_probe({gone, made})) << "a replacement";
    EXPECT_FALSE(is_probe({{EventKind::create, 1, "file-2"}, gone})) << "a rotation";
    EXPECT_FALSE(is_probe({made, gone, {EventKind::fsync, 1, "file-1"}})) << "a journal";
    EXPECT_FALSE(is_probe({made, {EventKind::rename, 1, "db"}, gone})) << "a lock";
}

} // namespace promtact::chaos::probe_files_test
