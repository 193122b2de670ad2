// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any input gives an error, or a scenario that the runner accepts.
#include <promtact/chaos/plan.hpp>
#include <promtact/compose/convert.hpp>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    promtact::compose::Options options;
    options.kind_of = [](const std::filesystem::path& path) {
        return static_cast<promtact::FileKind>(path.native().size() % 4);
    };
    const auto result =
        promtact::compose::convert({reinterpret_cast<const char*>(data), size}, options);
    if (result) PROMTACT_ASSERT(promtact::chaos::read_plan(result->scenario, "/scenario.json"));
    return 0;
}
