// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A scenario file with other faults. Every other field stays as written.
#pragma once

#include "chaos/plan/json_tree_internal.hpp"
#include "item_internal.hpp"

namespace promtact::chaos {

class ScenarioFile {
  public:
    /// Errors: those of read_plan()
    static Result<ScenarioFile> read(std::string_view text, const std::filesystem::path& file);

    [[nodiscard]] const Plan& plan() const { return plan_; }
    [[nodiscard]] const JsonValue& root() const { return root_; }
    /// The file's own seed and faults.
    [[nodiscard]] const Schedule& schedule() const { return schedule_; }
    /// The items of its cluster.actions, which come before the drawn ones.
    [[nodiscard]] std::vector<JsonValue> actions() const;
    /// The content of a file at `path` that runs the schedule on the same cluster.
    [[nodiscard]] std::string
    text(const Schedule& schedule, const std::filesystem::path& path) const;
    /// What that file adds to the one that was read; see with_schedule().
    [[nodiscard]] std::string schedule_text(const Schedule& schedule) const;
    /// Requires: the file has `cluster.disk`
    [[nodiscard]] ScenarioFile on_file_system(const std::string& name) const;
    /// For a hosted program: states what a run must not infer from its own faults.
    void pin_hosting(bool has_leader);
    /// For a command that replaces the workload: counts the steps from its first contact, and
    /// lengthens the file's run to its last, as far as the limits of a scenario allow.
    void fit_to_test(std::vector<std::uint64_t> contacts_ns, std::chrono::seconds grace);
    /// The step in which that command has had this share of its contacts, without faults.
    [[nodiscard]] std::uint64_t contact_step(std::uint64_t percent) const;
    /// The whole steps from its first contact to its last. Unset if there is no command.
    [[nodiscard]] std::optional<std::uint64_t> test_steps() const { return test_steps_; }
    /// Errors: format, with the causes but no positions, if chaos would refuse the items
    [[nodiscard]] Result<void>
    accepts(std::vector<Item> items, std::uint64_t steps_max = UINT64_MAX) const;
    /// Whether the nodes keep their data where the runner tells them to.
    [[nodiscard]] bool has_own_data() const;
    /// Whether a search draws power cuts by default.
    [[nodiscard]] bool loses_power() const { return plan_.cluster.disk || loses_power_; }
    /// Makes it do so without `cluster.disk`. A run with a power cut then gets the default disk.
    /// Errors: why the nodes or the host cannot have one
    Result<void> allow_power_cuts();
    [[nodiscard]] bool has_password() const;
    /// The step at which the file's clients stop.
    [[nodiscard]] std::uint64_t load_steps() const;
    /// How much longer than the file's a run is whose last episode ends at that step.
    [[nodiscard]] std::uint64_t extra_steps(std::uint64_t end) const;
    /// Lets runs grow to this length, or as far as the limits of a history allow. 0: the default.
    void allow_length(std::chrono::nanoseconds longest);
    /// Lowers the total of a run's padded values to this, unless the file states one.
    void limit_padding(std::uint64_t bytes) { padding_room_ = bytes; }
    [[nodiscard]] bool fits(std::uint64_t end) const { return extra_steps(end) <= extra_max_; }
    /// A name that neither these items nor the file have.
    [[nodiscard]] std::string unused_name(const std::vector<Item>& items) const;
    /// Records, beside a saved scenario, where its commands ran.
    Result<void> save_origin_of(const std::filesystem::path& saved) const;

  private:
    void apply(const Variation& variation, JsonValue& root) const;

    JsonValue root_{};
    JsonValue original_{}; // as it was read
    std::filesystem::path path_{};
    Plan plan_{};
    Schedule schedule_{};
    bool loses_power_ = false;
    std::uint64_t extra_max_ = 0;
    std::uint64_t padding_room_ = UINT64_MAX;
    std::optional<std::uint64_t> test_steps_{};
    std::vector<std::uint64_t> contacts_ns_{};
};

} // namespace promtact::chaos
