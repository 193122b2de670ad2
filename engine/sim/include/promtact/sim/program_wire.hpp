// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The lines that a node program writes, as docs/simulate/protocol.md defines them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/result.hpp>
#include <promtact/lin/model.hpp>
#include <promtact/sim/operations.hpp>

namespace promtact::sim::program {

inline constexpr std::size_t line_bytes_max = std::size_t{16} << 20;
inline constexpr std::string_view hello_event = R"({"event":"hello","version":1})";
/// How a sim::Node answers that. It brings its own host, and is no node program.
inline constexpr std::string_view own_host_answer = R"({"own_host":1})";

inline constexpr std::uint64_t seed_max = (std::uint64_t{1} << 53) - 1; // exact as a double
inline constexpr std::string_view eventual_consistency = "eventual";

inline constexpr std::string_view add_operation = "add";
inline constexpr std::string_view remove_operation = "remove";
inline constexpr std::string_view transfer_operation = "transfer";
inline constexpr std::string_view snapshot_operation = "snapshot";
/// Settings of every program that has operations.
inline constexpr std::string_view members_setting = "members";
inline constexpr std::string_view nemesis_setting = "nemesis";
/// Of every program that has `kills`.
inline constexpr std::string_view kill_setting = "killPercent";

struct OperationType {
    std::string name{};
    bool to_leader = false; // otherwise to each target
};

/// The runtimes for ordinary code.
enum class Runtime : std::uint8_t { asyncio, nodejs };

/// The answer to hello_event.
struct Hello {
    std::string name{};
    std::uint64_t answer_within = 0;
    std::optional<std::uint32_t> tolerates{};
    std::vector<std::string> invariants{};
    std::vector<std::string> goals{};
    std::vector<SettingRange> settings{};
    std::vector<OperationType> operations{};
    std::vector<std::string> eventually{};
    std::uint64_t within = 100;
    bool eventual = false; // its "consistency"
    std::vector<std::string> workloads{};
    bool lookahead = false;
    bool kills = false;               // it takes the events "killed" and "refused"
    bool end = false;                 // and "end"
    bool exits = false;               // it has work to do at the end of its input
    std::optional<Runtime> runtime{}; // which asks to be confined, and whose files form a tree
};

/// The "do" of an effect. The file effects are consecutive, from `write` to `sync_directory_async`.
enum class EffectKind : std::uint8_t {
    send,
    broadcast,
    set_timer,
    cancel_timer,
    reply,
    reject,
    reply_unknown,
    write,
    append,
    truncate,
    sync,
    rename,
    remove,
    sync_directory,
    write_async,
    append_async,
    sync_async,
    sync_directory_async,
    check,
    agree,
    reach,
    leader,
    accept,
    decline,
    members,
    observe,
    invoke,
    outcome,
    stamp,
};

/// Only the members that its kind has mean something.
struct Effect {
    EffectKind kind = EffectKind::send;
    std::uint64_t subject = 0; // "to" of send, "timer", "request", "token" or "key" of invoke
    std::uint64_t amount = 0;  // "ticks", "size", "offset", "term" or "version"
    std::string name{};        // "file", "property", "goal", "label" or "f"
    std::string text{};        // "body", "key" or "state" as JSON, decoded "data", "to" of rename
                               // "directory" or "stamp"
    JsonValue value{};
    bool holds = true;
    std::vector<NodeId> nodes{};
    lin::Access access = lin::Access::update;
    bool in_place = false; // a `write` that has an "offset"
};

/// The answer to any other event.
struct Answer {
    std::vector<Effect> effects{};
    std::optional<std::string> state{}; // one printable line
};

/// Errors of both: format, with the column and the first problem
Result<Hello> read_hello(std::string_view line);
Result<Answer> read_answer(std::string_view line, std::uint64_t seq);

/// Such as [1,2].
std::string json_ids(const std::vector<NodeId>& nodes);

} // namespace promtact::sim::program
