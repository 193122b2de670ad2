// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a predicate of NodeOptions returns.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace promtact::sim {

/// Whether a property holds, and if not, why. Text means that it does not, and becomes the headline
/// of the failure. true, an empty string and nullopt mean that it does.
class Holds {
  public:
    Holds(bool holds) : holds_(holds) {}
    Holds(std::string text) : holds_(text.empty()), text_(std::move(text)) {}
    Holds(std::string_view text) : Holds(std::string(text)) {}
    Holds(const char* text) : Holds(std::string(text == nullptr ? "" : text)) {}
    Holds(const std::optional<std::string>& text) : holds_(!text), text_(text.value_or("")) {}
    Holds(std::nullopt_t /*nothing*/) : holds_(true) {}

    operator bool() const noexcept { return holds_; }
    /// Empty if it holds, or if the predicate returned false.
    [[nodiscard]] const std::string& text() const noexcept { return text_; }

  private:
    bool holds_;
    std::string text_{};
};

} // namespace promtact::sim
