// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The checker for histories that the caller stores in its own form. It copies no strings, and
// reduces a violation to the few operations that conflict.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/lin/check.hpp>

namespace promtact::lin {

/// nullopt is an absent key. Appending treats it as the empty string.
using ValueView = std::optional<std::string_view>;

/// An Operation that does not own its strings.
struct OperationView {
    OperationKind kind = OperationKind::read;
    bool answered = false;
    bool succeeded = true;
    std::string_view key{};
    ValueView value{}; // the result of a read; otherwise the argument
    ValueView expected{};
    std::uint64_t begin = 0;
    std::uint64_t end = 0; // ignored unless answered
};

/// Lifetime: the strings that `at` refers to outlive the call of decide().
struct HistoryView {
    std::size_t size = 0; // below 2^31
    std::function<OperationView(std::size_t)> at{};
    ValueView initial{}; // of every key
};

/// Lifetime: `operations` outlives the view.
HistoryView view_of(std::span<const Operation> operations);

struct Decision {
    Verdict verdict = Verdict::linearizable;
    std::string key{}; // that has the violation, or the first that could not be decided
    /// Indices of answered operations, in order of invocation. If `isolated`, they have no legal
    /// order whichever other writes took effect. Otherwise no such set was found within the
    /// budget, and they only show where the history stops being linearizable.
    std::vector<std::size_t> conflict{};
    bool isolated = false;
    std::uint64_t states = 0;
};

Decision decide(const HistoryView& history, const CheckOptions& options = {});

} // namespace promtact::lin
