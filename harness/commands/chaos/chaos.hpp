// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/cli/flags.hpp>

namespace promtact::chaos {
struct RunOptions;
} // namespace promtact::chaos

namespace promtact::harness {

int run_chaos(std::span<const std::string> arguments);

/// `promtact chaos set`, `heal` and `peer`. Empty if the arguments start with none of these.
std::optional<int> run_chaos_verb(std::span<const std::string> arguments);

/// Flags that describe network faults. Lifetime: this object outlives flags.parse()
class ChaosFaultFlags {
  public:
    /// Adds those that a run can change. `prefix` starts the help of each.
    void add_faults(FlagSet& flags, const std::string& prefix);
    void add_ports(FlagSet& flags);
    void add_forwarded_ports(FlagSet& flags);
    /// `name` is as for FlagSet::text().
    void add(FlagSet& flags, const std::string& name, const std::string& help);
    [[nodiscard]] std::map<std::string, std::string> given() const;

  private:
    std::map<std::string, std::string> values_{};
    std::vector<std::string> ports_{};
    std::vector<std::string> forwarded_{};
    bool cut_ = false;
    bool reject_ = false;
};

/// `promtact chaos` without a scenario: one link, whose faults are given by flags.
class ChaosLink {
  public:
    /// Adds its flags. Lifetime: this object outlives flags.parse()
    explicit ChaosLink(FlagSet& flags);
    /// See chaos::run_link(). It takes the command, its user and its signal from `run`.
    Result<int> run(std::uint64_t seed, const chaos::RunOptions& run) const;
    /// The scenario that a search runs. Errors: invalid_argument
    [[nodiscard]] Result<std::string> scenario() const;

  private:
    ChaosFaultFlags faults_{};
    bool loopback_ = false;
};

} // namespace promtact::harness
