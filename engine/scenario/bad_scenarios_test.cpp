// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Every field of the schema given wrongly in every way. The scenarios are generated; the expected
// messages are checked in. PROMTACT_UPDATE_GOLDEN=1 writes the messages, for review in the diff.
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/scenario/read_scenario.hpp>

#include "test_paths.hpp"

namespace promtact::scenario {
namespace {

struct Case {
    std::string name{};
    std::string text{};
};

std::vector<Case> cases_in(const std::string& generated) {
    std::istringstream lines(generated);
    std::vector<Case> cases;
    for (std::string line; std::getline(lines, line);) {
        if (line.starts_with("## ")) {
            cases.push_back({.name = line.substr(3)});
        } else if (!cases.empty()) {
            cases.back().text += line + "\n";
        }
    }
    return cases;
}

TEST(BadScenarios, EachIsRefusedWithItsAnswer) {
    const std::string folder = test_source_path("engine/scenario/testdata/");
    const auto generated =
        process::run({.argv = {"python3", folder + "bad_scenarios.py", "--cases"}});
    ASSERT_TRUE(generated) << generated.error().context;
    ASSERT_EQ(generated->exit_code, 0) << generated->err;
    const std::vector<Case> cases = cases_in(generated->out);
    ASSERT_GE(cases.size(), 300U);

    std::string answers;
    for (const Case& one : cases) {
        const auto read = read_scenario(one.text, "file");
        const std::string answer = read ? "accepted" : read.error().context;
        EXPECT_TRUE(answer.starts_with("file:")) << one.name << ": " << answer << "\n" << one.text;
        std::istringstream lines(answer);
        for (std::string line; std::getline(lines, line);)
            answers += one.name + " => " + line + "\n";
    }

    const std::string golden = folder + "bad_scenario_answers.txt";
    if (std::getenv("PROMTACT_UPDATE_GOLDEN") != nullptr) std::ofstream(golden) << answers;
    EXPECT_EQ(answers, read_text_file(golden, Bytes{1U << 20}).value_or({}));
}

} // namespace
} // namespace promtact::scenario
