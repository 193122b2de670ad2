// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <string>

#include <promtact/base/assert.hpp>
#include <promtact/base/os/saved_failure.hpp>

// Whatever a command says, it stays as it is while its directory has not moved.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string original(reinterpret_cast<const char*>(data), size);
    std::string word = original;
    std::string* const words = &word;
    const auto home = promtact::follow_move({"/proc/plan.json", "/proc", {&words, 1}});
    PROMTACT_ASSERT(home.has_value());
    PROMTACT_ASSERT(*home != "/proc" || word == original);
    return 0;
}
