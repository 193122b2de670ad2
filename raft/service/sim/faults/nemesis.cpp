// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "nemesis.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "rewind.hpp"
#include "sim/oracles/audit.hpp"
#include "sim/world.hpp"

namespace promtact::service_sim {
namespace {

class Incidents {
  public:
    Incidents(Scenario& scenario, std::uint64_t last)
        : scenario_(scenario), draws_(scenario.seed, Draws::Stream::nemesis),
          last_(std::max<std::uint64_t>(last, 2)) {}

    /// Each seed has only some kinds, so that it has several incidents of those.
    void add(std::uint64_t most) {
        using std::string_view_literals::operator""sv;
        std::vector<std::string_view> kinds;
        for (const std::string_view kind :
             {"wipe"sv, "replace"sv, "backup"sv, "restore"sv, "rebuild"sv, "kill"sv, "stop"sv,
              "transfer"sv, "power cut"sv, "slow disk"sv, "slow link"sv, "slow disks"sv, "freeze"sv,
              "settime"sv}) {
            if (draws_.one_in(2)) kinds.push_back(kind);
        }
        if (sim::setting_of(scenario_, "varied", 0) != 0) add_accident_kinds(kinds);
        for (std::uint64_t left = draws_.between(1, most); left > 0 && !kinds.empty(); --left) {
            // A later incident often frees a cluster that is stuck, so some come last.
            const std::uint64_t first = draws_.one_in(4) ? last_ - 1 - (last_ - 2) / 8 : 1;
            const std::uint64_t at = draws_.between(first, last_ - 1);
            add_one(kinds[draws_.between(0, kinds.size() - 1)], at);
        }
    }

    /// Only an application has these.
    void add_upgrades(std::uint64_t most) {
        for (std::uint64_t left = draws_.between(1, most); left > 0; --left) {
            const std::uint64_t at = draws_.between(1, last_ - 1);
            const std::uint64_t kind = draws_.between(0, 5);
            if (kind == 0) {
                cut_off(at, std::min(last_, at + draws_.between(1, 16 * election_steps)));
            } else {
                operate(kind == 1 ? "slowApply" : "upgrade", at);
            }
        }
        if (draws_.one_in(2)) operate("stopOne", last_ - 1 - draws_.between(0, (last_ - 2) / 8));
    }

  private:
    /// One machine loses its links to all others but one.
    void cut_off(std::uint64_t at, std::uint64_t end) {
        const auto draw = [this] {
            return NodeId(static_cast<std::uint32_t>(draws_.between(1, scenario_.nodes)));
        };
        const NodeId machine = draw();
        const NodeId kept = draw();
        std::vector<NodeId> others;
        for (std::uint32_t id = 1; id <= scenario_.nodes; ++id)
            if (NodeId(id) != machine && NodeId(id) != kept) others.emplace_back(id);
        if (others.empty()) return;
        fault(FaultKind::split, machine, at, end, default_params(FaultKind::split));
        scenario_.faults.back().b = others;
    }

    void add_accident_kinds(std::vector<std::string_view>& kinds) {
        for (const char* kind :
             {"cutAnywhere",     "cutSnapshot",   "cutStart",   "deleteDirectory", "deleteSegment",
              "deleteSnapshots", "diverge",       "expire",     "flipLog",         "flipSnapshot",
              "misconfigure",    "mislay",        "salvage",    "full disk",       "clone",
              "damageSeveral",   "failSnapshots", "swap",       "swapOlder",       "rollback",
              "deleteFile",      "linkFile",      "replaceFile"}) {
            if (draws_.one_in(3)) kinds.emplace_back(kind);
        }
        if (!draws_.one_in(4)) kinds.insert(kinds.end(), 3, "lag");
    }

    void add_one(std::string_view kind, std::uint64_t at) {
        const std::uint64_t end = std::min(last_, at + draws_.between(1, 8 * election_steps));
        const NodeId machine(static_cast<std::uint32_t>(draws_.between(1, scenario_.nodes)));
        if (kind == "power cut") return cut_power(at);
        if (kind == "slow disk") {
            const DiskParams slow{DiskFault::slow, Ppm(Ppm::one), steps(2, election_steps)};
            return fault(FaultKind::disk, machine, at, end, slow);
        }
        if (kind == "full disk") return fill_disk(machine, at, end, draws_.between(0, 8));
        if ((kind == "deleteSnapshots" || kind == "flipSnapshot") && draws_.one_in(3))
            return hinder_repair(kind, machine, at);
        if (kind == "slow disks") return slow_down_disks(at, end);
        if (kind == "freeze") return freeze(at, end);
        if (kind == "backup" || kind == "settime" || kind.starts_with("cut") ||
            kind.ends_with("File"))
            return repeat(kind, at, end);
        if (kind == "slow link") {
            const RateParams rate{1000 * draws_.between(20, 400), Bytes{64 << 10}};
            return fault(FaultKind::rate, machine, at, end, rate);
        }
        if (kind == "restore") operate("backup", draws_.between(1, at));
        operate(kind, at);
    }

    void cut_power(std::uint64_t at) {
        const bool everywhere = !draws_.one_in(3);
        for (std::uint32_t machine = 1; machine <= scenario_.nodes; ++machine) {
            if (!everywhere && draws_.one_in(2)) continue;
            const std::uint64_t back = std::min(last_, at + draws_.between(1, 4 * election_steps));
            const DiskParams torn{DiskFault::torn, Ppm(Ppm::one)};
            fault(FaultKind::disk, NodeId(machine), at, back, torn);
            fault(FaultKind::crash, NodeId(machine), at, back, default_params(FaultKind::crash));
        }
    }

    void fill_disk(NodeId machine, std::uint64_t at, std::uint64_t end, std::uint64_t blocks) {
        const DiskParams full{.fault = DiskFault::full, .capacity = Bytes{4096 * blocks}};
        fault(FaultKind::disk, machine, at, end, full);
    }

    /// The disk is full for longer than the server takes to notice the damage.
    void hinder_repair(std::string_view damage, NodeId machine, std::uint64_t at) {
        const std::uint64_t end = std::min(last_, at + 6 * election_steps);
        fill_disk(machine, at, end, 0);
        scenario_.operations.push_back({std::string(damage), {machine}, Step(at), Step(last_)});
    }

    /// The leader keeps its followers, and its writes commit after they have timed out.
    void slow_down_disks(std::uint64_t at, std::uint64_t end) {
        const DiskParams slow{DiskFault::slow, Ppm(Ppm::one), steps(10, 2 * election_steps)};
        for (std::uint32_t machine = 1; machine <= scenario_.nodes; ++machine)
            fault(FaultKind::disk, NodeId(machine), at, end, slow);
    }

    /// If the machine led, it wakes up without knowing that it was replaced.
    void freeze(std::uint64_t at, std::uint64_t end) {
        const NodeId machine(
            static_cast<std::uint32_t>(draws_.between(1, std::min(scenario_.nodes, 3U))));
        const std::uint64_t rejoins = std::min(last_, end + election_steps);
        fault(FaultKind::pause, machine, at, end, default_params(FaultKind::pause));
        fault(FaultKind::isolate, machine, at, rejoins, default_params(FaultKind::isolate));
    }

    /// For operations that go wrong only if they meet a write in flight.
    void repeat(std::string_view word, std::uint64_t at, std::uint64_t end) {
        for (std::uint64_t left = draws_.between(1, 6); left > 0; --left)
            operate(word, draws_.between(at, end - 1));
    }

    FaultDuration steps(std::uint64_t low, std::uint64_t high) {
        return {FaultDuration::Unit::steps, draws_.between(low, high)};
    }
    void fault(
        FaultKind kind, NodeId machine, std::uint64_t start, std::uint64_t end,
        FaultParams params) {
        scenario_.faults.push_back(
            {kind, Step(start), Step(end), {machine}, {}, std::move(params)});
    }
    void operate(std::string_view word, std::uint64_t at) {
        scenario_.operations.push_back({std::string(word), {}, Step(at), Step(last_)});
    }

    Scenario& scenario_;
    Draws draws_;
    std::uint64_t last_;
};

} // namespace

void add_incidents(sim::Case& run, std::uint64_t most) {
    // Swarm draws lasting delays of up to an election timeout, under which nothing would happen.
    Scenario& scenario = run.scenario;
    if (scenario.max_delay.value > timely_delay_steps)
        scenario.max_delay.value %= timely_delay_steps + 1;
    if (scenario.drop.value > timely_loss_ppm) scenario.drop.value %= timely_loss_ppm + 1;
    // An audit comes on top of the run, so the incidents can last as long as swarm's own faults.
    const bool audit = sim::setting_of(scenario, "audit", 0) != 0;
    Incidents incidents(scenario, scenario.steps * (audit ? 4 : 3) / 5);
    incidents.add(most);
    if (const std::uint64_t upgrades = sim::setting_of(scenario, "upgrades", 0); upgrades != 0)
        incidents.add_upgrades(upgrades);
    if (audit) scenario.steps += Audit::steps_max;
    scenario.steps += Rewind::steps_max(sim::setting_of(scenario, "rewinds", 0));
}

} // namespace promtact::service_sim
