// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <random>

#include <gtest/gtest.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/saved_failure.hpp>

#include "temporary_directory.hpp"

namespace promtact::saved_failure_test {

namespace fs = std::filesystem;

// --gtest_random_seed repeats a run.
TEST(SavedFailure, AMoveChangesThePathsInAScriptAndNothingElse) {
    const int seed = testing::UnitTest::GetInstance()->random_seed();
    SCOPED_TRACE(seed);
    std::mt19937 random(static_cast<unsigned>(seed));
    const test_support::TemporaryDirectory scratch;
    const fs::path from = fs::canonical(scratch.path()) / "runner";
    const fs::path to = fs::canonical(scratch.path()) / "my-laptop";
    ASSERT_TRUE(fs::create_directories(to / "out"));
    ASSERT_TRUE(write_file_atomic(to / "check.py", ""));
    constexpr std::array words{"check.py", "{data}/x.py", "/bin/sh", "--flag", "absent", ".."};
    constexpr std::array gaps{" ", "; ", " '", "\" ", "=", " && ", "\n", " <"};
    for (int round = 0; round < 100; ++round) {
        std::string script = "python3 check.py";
        std::string expected = script;
        for (auto count = random() % 8; count > 0; --count) {
            const std::string gap = gaps[random() % gaps.size()];
            const std::string word = words[random() % words.size()];
            const bool moves = random() % 3 == 0;
            script += gap + (moves ? (from / "check.py").string() : word);
            expected += gap + (moves ? (to / "check.py").string() : word);
        }
        const auto home = follow_move({to / "out/plan.json", from, std::array{&script}});
        ASSERT_TRUE(home) << script;
        ASSERT_EQ(*home, to) << script;
        ASSERT_EQ(script, expected);
    }
}

} // namespace promtact::saved_failure_test
