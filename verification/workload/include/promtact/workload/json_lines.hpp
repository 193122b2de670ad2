// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The protocol between the runner and a client program: one JSON request per line on its standard
// input, one JSON reply per line on its standard output. docs/chaos/workloads.md specifies it.
#pragma once

#include <chrono>

#include <promtact/base/result.hpp>
#include <promtact/history/history.hpp>
#include <promtact/workload/call.hpp>

namespace promtact::workload {

/// Room for the largest padded value, even if the client escapes each letter.
inline constexpr std::size_t reply_bytes_max = 1U << 20;
/// For the workloads of call.hpp, where a read can return a whole set.
inline constexpr std::size_t call_reply_bytes_max = 16U << 20;

/// A request. `operation` is null for "open" and "status".
struct Request {
    std::uint64_t id = 0;
    std::string_view function{};
    const history::Operation* operation = nullptr;
    std::chrono::milliseconds timeout{};
};

/// `value` is set only for a read, and `leader_term` only for the status of a leader.
struct Reply {
    history::Outcome outcome = history::Outcome::info;
    std::optional<std::string> value{};
    std::string error{};
    std::optional<std::uint64_t> leader_term{};
    bool stores_pad = false; // only in the reply to "open"
};

/// One line, with its newline.
std::string to_line(const Request& request);

/// Errors: format, naming the column and the cause
Result<Reply> parse_reply(std::string_view line, const Request& request);

/// A request of docs/chaos/workloads.md. It uses the `id` and `timeout` of `request`.
std::string to_line(const Request& request, const Spec& spec, const Call& call);

/// Sets the outcome, error and result of `call`. Errors: format; the outcome is then unchanged
Result<void> parse_reply(std::string_view line, const Request& request, Type type, Call& call);

} // namespace promtact::workload
