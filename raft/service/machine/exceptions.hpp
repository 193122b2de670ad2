// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The boundary at which an application's exceptions become values.
#pragma once

#include <exception>
#include <optional>
#include <string>
#include <string_view>

namespace promtact::service {

/// Calls `function`, and returns the beginning of its exception's text if it throws.
template <class Function>
std::optional<std::string> exception_from(const Function& function) {
    constexpr std::size_t what_bytes_max = 1024;
    try {
        function();
        return std::nullopt;
    } catch (const std::exception& error) {
        return std::string(std::string_view(error.what()).substr(0, what_bytes_max));
    } catch (...) {
        return "an exception that is no std::exception";
    }
}

} // namespace promtact::service
