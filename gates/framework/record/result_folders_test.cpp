// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdlib>

#include <gmock/gmock.h>

#include <promtact/gates/qualification.hpp>

#include "testing/fake_gates_internal.hpp"

namespace promtact::gates {
namespace result_folders_test {

namespace fs = std::filesystem;
using fakes::Scratch;
using ::testing::ElementsAre;

TEST(ResultFolders, ComeFromTheFlagThenTheEnvironmentThenTheTree) {
    const Scratch scratch;
    fs::create_directories(scratch.path() / "results/hosts");
    ASSERT_EQ(::setenv("PROMTACT_RESULTS", "/a:/b", 1), 0);
    EXPECT_THAT(result_folders("/x:/y"), ElementsAre("/x", "/y"));
    EXPECT_THAT(result_folders(""), ElementsAre("/a", "/b"));
    ASSERT_EQ(::unsetenv("PROMTACT_RESULTS"), 0);
    EXPECT_EQ(result_folders("").front(), "results/hosts");
    const fs::path results = scratch.path() / "results";
    EXPECT_THAT(result_folders(results.string()), ElementsAre(results / "hosts"));
}

} // namespace result_folders_test
} // namespace promtact::gates
