// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

#include <promtact/base/os/kill_point.hpp>
#include <promtact/gates/gate.hpp>

namespace promtact::gates {

std::string_view to_string(Tier tier) noexcept {
    static constexpr std::array<std::string_view, 5> names{
        "kernel", "storage", "network", "protocol", "model"};
    static_assert(names.size() == static_cast<std::size_t>(Tier::model) + 1);
    return names[static_cast<std::size_t>(tier)];
}

std::string_view to_string(GateClass gate_class) noexcept {
    return gate_class == GateClass::quick ? "quick" : "full";
}

void GateContext::step(std::string_view what) const {
    if (on_step_) on_step_(what);
    kill_point();
}

} // namespace promtact::gates
