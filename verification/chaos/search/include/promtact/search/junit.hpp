// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The result of a chaos run or search as JUnit XML, for CI systems.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <promtact/search/search.hpp>

namespace promtact::chaos {

/// One test case. The strings may hold any bytes.
struct JunitCase {
    std::string name{};
    std::string verdict{}; // "fail" and "stuck" are failures; all others but "pass" are errors
    std::vector<std::string> reasons{};
    std::uint64_t duration_ns = 0;
    std::string output{};
    std::string logs{};
    std::string suite = "promtact.chaos";
};

/// out: the run's directory. Unless the run passed, the case has the end of each node's log.
JunitCase junit_case(const Plan& plan, const Report& report, const std::filesystem::path& out);
/// A search is one case, so that its name does not depend on the seeds.
JunitCase junit_case(const SearchReport& report);

/// A whole document. Bytes that XML 1.0 cannot hold appear as \xNN.
std::string to_junit(const JunitCase& test);

} // namespace promtact::chaos
