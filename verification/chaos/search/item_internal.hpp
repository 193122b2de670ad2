// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The faults and actions of a run, as typed values.
#pragma once

#include <promtact/base/json_reader.hpp>
#include <promtact/chaos/plan.hpp>
#include <promtact/scenario/kernel.hpp>

namespace promtact::chaos {

/// Whom a fault hits: the node in a position, that of the fault before it, or that node's peers.
enum class Relation : std::uint8_t { position, same, peers };

/// What a search has chosen about one fault. All else is left to chance.
struct FaultChoice {
    std::size_t kind = 0;     // an index into the search's kinds
    std::size_t position = 0; // and into its positions
    std::size_t level = 0;    // of its length; see Pace::length_ns()
    bool variant = false;     // inbound for a link, partial for a split, one thread for a pause
    Relation relation = Relation::position;
    bool during = false; // the fault before it, and not after
    friend bool operator==(const FaultChoice&, const FaultChoice&) = default;
};

/// An action has its target and its steps in Item::fault.
enum class ItemForm : std::uint8_t { fault, stop, call };

struct Item {
    Fault fault{};
    Timing timing{};
    ItemForm form = ItemForm::fault;
    DiskAction disk = DiskAction::none;
    std::optional<FaultDetail> detail{};
    std::string role{}; // whose leader and follower it names; empty: the main one
    std::string process{};
    std::string procedure{};
    std::uint64_t every = 0;             // steps between the calls of a procedure
    std::optional<JsonValue> written{};  // a fault of the file, of which only the end may change
    std::optional<FaultChoice> choice{}; // unset too if it only serves another item
    std::string target{};                // the observed event that it is aimed at
    bool once = false;                   // a cluster need not survive it twice
    /// The steps of its episode, including the recovery. Both are 0 outside of episodes.
    std::uint64_t slot_begin = 0;
    std::uint64_t slot_end = 0;
    std::uint64_t request = 0; // of a test, from which the run's steps count; 0: as in the file
    std::optional<ConnectionFault> connection{};

    [[nodiscard]] bool is_action() const { return form != ItemForm::fault; }
    /// Whether the nodes that it is about are its receivers.
    [[nodiscard]] bool is_inbound() const {
        return choice && choice->variant && !fault.b.empty() && fault.kind != FaultKind::split;
    }
    /// The name of the item that it waits for, if any.
    [[nodiscard]] std::string_view awaited() const;
    /// Moves it with its episode, so that the episode begins at this step.
    void move_to(std::uint64_t step);
};

/// What a run changes besides the faults. What is absent stays as in the file.
struct Variation {
    std::map<std::string, std::uint64_t> load{};   // by field of "workload"
    std::map<std::string, std::string> settings{}; // by name in cluster.alternatives

    /// 0 if it is the file's.
    [[nodiscard]] std::uint64_t value_bytes() const;
    /// The values by name. The name of an alternative is in braces.
    [[nodiscard]] std::map<std::string, std::string> to_texts() const;
    /// Without the entry that to_texts() calls `name`.
    [[nodiscard]] Variation without(const std::string& name) const;
    /// With values of a tenth of the size, or without padding if that would hardly show.
    [[nodiscard]] Variation with_smaller_values() const;
};

/// What differs between the runs of a search.
struct Schedule {
    std::uint64_t seed = 0;
    std::vector<Item> items{};
    std::uint64_t steps_max = UINT64_MAX; // the run ends here, even within a fault
    Variation variation{};

    /// The step at which the last episode ends.
    [[nodiscard]] std::uint64_t end() const;
    /// The entries of "faults", or those to add to cluster.actions.
    [[nodiscard]] std::vector<JsonValue> to_json(bool actions) const;
    [[nodiscard]] std::vector<std::string> to_lines(bool actions) const;
};

} // namespace promtact::chaos
