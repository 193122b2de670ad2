// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include <promtact/crash_model/rare_work.hpp>

#include "script_internal.hpp"

namespace promtact::crash_model {
namespace rare_work_test {

using testing::ElementsAre;
using testing::IsEmpty;

void commit(Script& script, const char* log, int times) {
    while (times-- > 0) {
        script.append(log, "record");
        script.sync(log);
        script.acknowledge("line");
    }
}

Script started() {
    Script script;
    script.create("1.log");
    commit(script, "1.log", 100);
    return script;
}

TEST(PosixRareWork, MarksARotationAMissingSyncAndAWrapButNoRoutine) {
    Script script = started();
    std::vector<Index> rare{script.create("2.log")};
    commit(script, "2.log", 100);
    rare.push_back(script.append("2.log", "record"));
    script.acknowledge("line");
    commit(script, "2.log", 100);
    rare.push_back(script.write("2.log", 6, "record"));
    commit(script, "2.log", 100);
    const auto marks = find_new_work(started().model().recording(), script.model().recording());
    for (const Index index : rare)
        EXPECT_TRUE(marks[index]) << index;
    EXPECT_LT(std::count(marks.begin(), marks.end(), true), 75);
}

TEST(PosixRareWork, OnlyRareCallsAndTheirFollowersGetStacks) {
    Script script = started();
    const Index rotation = script.create("2.log");
    commit(script, "2.log", 100);
    const Model model = script.model();
    const auto wants = stacks_of_rare_calls();
    std::vector<bool> chosen;
    for (const Op& op : model.recording().ops)
        chosen.push_back(wants(op));
    EXPECT_FALSE(chosen[rotation - 1]);
    EXPECT_TRUE(chosen[rotation]);
    EXPECT_TRUE(chosen[rotation + 1]);
    EXPECT_FALSE(chosen.back());
}

TEST(PosixRareWork, AFileForEachCommitIsNoRotation) {
    Script script = started();
    for (const char* name : {"key1", "key2", "tmp"}) {
        script.create(name);
        commit(script, name, 1);
    }
    Turnover seen;
    seen.add(script.model(), 0);
    EXPECT_THAT(seen.rotated, IsEmpty());
    script.create("2.log");
    commit(script, "2.log", 1);
    script.rename("tmp", "key1");
    script.unlink("1.log");
    seen.add(script.model(), 0);
    EXPECT_THAT(seen.rotated, ElementsAre("#.log"));
    EXPECT_THAT(seen.replaced, ElementsAre("key#"));
    EXPECT_THAT(seen.removed, ElementsAre("#.log"));
}

TEST(PosixRareWork, ALogMayStartUnderATemporaryName) {
    Script script = started();
    script.create("tmp");
    script.append("tmp", "header");
    script.rename("tmp", "2.log");
    commit(script, "2.log", 1);
    Turnover seen;
    seen.add(script.model(), 0);
    EXPECT_THAT(seen.rotated, ElementsAre("#.log"));
}

} // namespace rare_work_test
} // namespace promtact::crash_model
