// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What `promtact chaos set`, `heal` and `peer` ask of a run. Both ends read it with the same code.
#pragma once

#include <set>

#include <promtact/base/fault.hpp>
#include <promtact/chaos/live.hpp>
#include <promtact/chaos/network.hpp>
#include <promtact/chaos/plan.hpp>

namespace promtact::chaos::live {

enum class Verb : char { set = 's', heal = 'h', peer = 'p', begin = 'b', end = 'e' };

/// One fault that flags ask for.
struct Setting {
    Fault fault{};       // without nodes
    bool off = false;    // the value was 0
    std::string flags{}; // "--delay 25ms --jitter 5ms"
    Direction direction = Direction::both;
    std::optional<std::uint32_t> reply_bytes{}; // of --cut-after, whose fault is a `reset`
};

struct Request {
    Verb verb = Verb::set;
    std::vector<Setting> settings{}; // at most one of each kind
    std::set<std::uint16_t> ports{};
    std::vector<std::string> from{};
    std::vector<std::string> to{};
};

/// Errors: invalid_argument naming the flag
Result<Request> read_request(Verb verb, FaultFlags flags);
std::string encode(Verb verb, const FaultFlags& flags);
/// Errors: invalid_argument
Result<Request> decode(std::string_view message);

/// Removes the flag, and returns its value.
std::optional<std::string> take(FaultFlags& flags, const std::string& name);
/// Removes the flag, and returns the ports that it lists.
Result<std::set<std::uint16_t>> take_ports(FaultFlags& flags, const std::string& name);
Result<Ppm> read_percent(std::string_view flag, std::string_view text);
Error bad_flag(std::string_view flag, std::string_view text, std::string_view wanted);
/// The answer to a change.
std::string in_force(const std::vector<std::string>& faults);

} // namespace promtact::chaos::live
