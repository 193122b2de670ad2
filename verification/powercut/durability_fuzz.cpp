// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as the file of `promtact powercut`. What is accepted is saved and read back unchanged.
// The same bytes are also a file of accepted causes, and the name of a file in a cause.
#include <promtact/powercut/plan.hpp>

#include "explain/accepted_internal.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace promtact::powercut;
    const std::string text(reinterpret_cast<const char*>(data), size);
    const Signature cause{Harm::lost, "ordering", "write", text.substr(0, 255)};
    if (auto entries = AcceptedCauses::read(text, "fuzz")) entries->accepts(cause);
    auto own = AcceptedCauses::read(cause.line(), "fuzz");
    PROMTACT_ASSERT(own && own->accepts(cause));
    const auto plan = read_plan(text, "/fuzz/plan.json");
    if (!plan) return 0;
    PROMTACT_ASSERT(plan->cuts > 0);
    PROMTACT_ASSERT(plan->posix || !plan->file_systems.empty());
    PROMTACT_ASSERT(plan->size_bytes % 4096 == 0);
    const auto again = read_plan(to_json(*plan), "/elsewhere/plan.json");
    PROMTACT_ASSERT(again && *again == *plan);
    return 0;
}
