// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The measurement that most gates report: a plain count.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include <promtact/gates/measurement.hpp>

namespace promtact::gates {

inline Measurement count_measurement(std::string name, std::string method, std::uint64_t value) {
    return {std::move(name), "count", std::move(method), Scalar{value}};
}

} // namespace promtact::gates
