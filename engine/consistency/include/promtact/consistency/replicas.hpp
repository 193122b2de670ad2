// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the replicas of an eventually consistent store must reach: docs/simulate/properties.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <promtact/consistency/report.hpp>

namespace promtact::consistency {

/// One key on one node. A register has at most 1 element, and a set is sorted.
struct Reading {
    std::uint32_t node = 0;
    std::span<const Value> elements{};
};

/// How they differ, in words. Requires: they do
std::string difference_of(const Reading& a, const Reading& b);

/// The updates of a run. Call it in the order of the events; times have any one unit.
class AcknowledgedUpdates {
  public:
    /// The element is unique for its key, also that of a delete.
    struct Id {
        Value key = 0;
        Value element = 0;
    };
    /// An update as a node received it.
    struct Sent {
        std::uint32_t node = 0;
        std::uint64_t time = 0;
        std::string text{};
        bool deletes = false;
    };

    /// `registers`: an update replaces the value of its key. Otherwise it adds an element.
    explicit AcknowledgedUpdates(bool registers) : registers_(registers) {}

    /// Its outcome is unknown until one of the next two is called.
    void sent(Id id, Sent update);
    /// `when` is the time in words. Requires: it was sent
    void acknowledged(Id id, std::uint64_t time, std::string when);
    /// Requires: it was sent
    void rejected(Id id);
    /// A read on that node has returned the element.
    void returned(Id id, std::uint32_t node, std::uint64_t time);
    /// The node may forget what it has only learnt from the others.
    void crashed(std::uint32_t node);

    /// How many updates were acknowledged.
    [[nodiscard]] std::uint64_t count() const { return count_; }
    /// In ascending order.
    [[nodiscard]] std::vector<Value> keys() const;
    /// Whether it was sent, is no delete and was not rejected.
    [[nodiscard]] bool may_show(Id id) const;
    /// An update that this final value has lost, in words. Requires: the key is among keys()
    [[nodiscard]] std::optional<std::string> lost(Value key, std::span<const Value> elements) const;

  private:
    struct Update {
        Sent sent{};
        Outcome outcome = Outcome::info;
        std::string when{};
        std::optional<Value> replaced_by{};
    };
    using Updates = std::map<Value, Update>; // by element

    static std::optional<Value> lost_write(const Updates& updates, std::span<const Value> elements);

    bool registers_;
    std::uint64_t count_ = 0;
    std::map<Value, Updates> updates_{}; // by key
    /// By node and key: since when it has known each element. Any of the concurrent writes to a
    /// register may win, but a write replaces those that its node had acknowledged or returned.
    std::map<std::uint32_t, std::map<Value, std::map<Value, std::uint64_t>>> known_{};
};

} // namespace promtact::consistency
