// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Where tests find other projects' data files, which are not part of the source tree.
#pragma once

#include <filesystem>
#include <string_view>

#include <promtact/base/os/env.hpp>

namespace promtact::test_support {

/// The path of `name` in $PROMTACT_TEST_DATA. It need not exist, and tests only read it. Without
/// the variable, the path holds its name, for the message of the test that is skipped.
inline std::filesystem::path public_data(std::string_view name) {
    const std::filesystem::path folder =
        environment_value("PROMTACT_TEST_DATA").value_or("$PROMTACT_TEST_DATA");
    return folder / name;
}

} // namespace promtact::test_support
