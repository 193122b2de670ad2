// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs a case in a child process to learn whether, where and why it crashes.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <promtact/sim/session.hpp>

namespace promtact::sim {

/// How the text of every crash begins.
inline constexpr std::string_view crash_prefix = "the protocol ended its process: ";

/// One call to the run's EventSink or FateEditor.
struct ObservedCall {
    struct Send {
        std::uint64_t message;
    };
    struct Decision {
        engine::FateKey key;
        engine::Fate fate;
    };
    struct Disk {
        NodeId node;
        DiskActivity activity;
    };
    using Arguments = std::variant<
        engine::Event, Send, Decision, Disk, engine::ClientOperation, engine::ClientAnswer>;
    Arguments arguments{};
    std::string words{};
};

struct Crash {
    std::string text{}; // the signal, and the assertion if there was one
    engine::RunPlace place{};
    bool after_last_step = false;      // in the final checks or a destructor
    std::uint64_t last_operation = 0;  // the highest id that a client sent
    std::vector<ObservedCall> calls{}; // of the step that crashed
};

/// Nothing if the run survives, or no child can be started. `plan` is called in the child too.
/// sink: says which descriptions are wanted; it is not called otherwise, and may be null.
std::optional<Crash> probe_run(
    const Protocol& protocol, const std::function<Case()>& plan, const EventSink* sink = nullptr);

/// Whether `work` ends a child process that runs it.
bool ends_process(const std::function<void()>& work);

/// How many crashes the probes of this process have seen.
std::uint64_t crashes_probed();

} // namespace promtact::sim
