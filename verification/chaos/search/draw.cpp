// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <variant>

#include <fmt/core.h>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/chaos/network.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/scenario/roles.hpp>
#include <promtact/sim/strategy.hpp>

#include "episodes_internal.hpp"

namespace promtact::chaos {
namespace {

// The simulator draws windows for a run of this many steps, which are then scaled.
constexpr std::uint64_t grid_steps = 100;
constexpr std::uint64_t grid_last = 80;

// A kind that the simulator does not draw takes its window and nodes from one that it does.
struct BorrowedKind {
    std::string_view name;
    FaultKind from;
};
constexpr std::array<BorrowedKind, 7> borrowed_kinds{
    {{"power", FaultKind::crash},
     {"slow", FaultKind::pause},
     {"stall", FaultKind::pause},
     {"eio", FaultKind::pause},
     {"quiet", FaultKind::pause},
     {"reset", FaultKind::loss},
     {"client-link", FaultKind::isolate}}};

FaultKind simulated_kind(std::string_view name) {
    const auto borrowed = std::ranges::find(borrowed_kinds, name, &BorrowedKind::name);
    return borrowed == borrowed_kinds.end() ? *fault_kind_from(name) : borrowed->from;
}

// A weight of 0 is for kinds that a correct server need not survive, or that change its disk.
std::vector<KindWeight> usual_kinds(const Cluster& cluster) {
    std::vector<KindWeight> kinds;
    for (const auto& one : sim::FaultWeights::usual().weights) {
        const bool clock = one.kind == FaultKind::clock;
        kinds.push_back({std::string(to_string(one.kind)), clock ? 0U : one.weight});
    }
    const bool real_disk = cluster.disk && cluster.disk->file_system != "posix";
    const std::uint64_t disk_faults = real_disk && cluster.disk->may_exit ? 2 : 0;
    kinds.insert(
        kinds.end(), {{"corrupt", 0},
                      {"reset", 2},
                      {"client-link", 2},
                      {"quiet", 1},
                      {"power", cluster.disk ? 16U : 0U},
                      {"slow", disk_faults},
                      {"stall", disk_faults},
                      {"eio", disk_faults}});
    return kinds;
}

// The simulator's lengths of 1 to 30 steps become wall time, whatever the scenario's tick is.
void to_wall_time(Fault& fault) {
    const auto convert = [](FaultDuration& length, std::uint64_t step_ms) {
        length = {FaultDuration::Unit::nanoseconds, length.count * step_ms * 1'000'000};
    };
    if (auto* delay = std::get_if<DelayParams>(&fault.params)) {
        convert(delay->base, 20);
        convert(delay->jitter, 5);
        delay->jitter.count = std::min(delay->jitter.count, delay->base.count);
        if (delay->jitter.count == 0) *delay = {.base = delay->base};
    } else if (auto* reorder = std::get_if<ReorderParams>(&fault.params)) {
        convert(reorder->hold, 5);
    } else if (auto* flap = std::get_if<FlapParams>(&fault.params)) {
        convert(flap->up, 50);
        convert(flap->down, 50);
    }
}

// One fault of one seed.
class FaultDraw {
  public:
    FaultDraw(const ScenarioFile& file, Dice& dice)
        : file_(file), plan_(file.plan()), dice_(dice) {}

    JsonValue draw(std::string_view kind) {
        const sim::StrategyOptions options{.faults = 1, .weights = {{{simulated_kind(kind), 1}}}};
        Scenario grid{.nodes = plan_.scenario.nodes, .steps = grid_steps};
        grid =
            sim::plan(options, grid, engine::Abilities{.crash = true}, below(UINT64_MAX)).scenario;
        Fault& fault = grid.faults.at(0);
        place(fault);
        to_wall_time(fault);
        if (auto* loss = std::get_if<LossParams>(&fault.params))
            loss->probability = Ppm(loss->probability.value / 10'000 * 10'000);
        if (plan_.cluster.status && below(2) == 0) {
            aim_at_leader(fault);
        } else if (fault.a.size() == 1 && fault.b.size() == 1 && fault.kind != FaultKind::split) {
            fault.b = {scenario::role_others}; // two followers may exchange no packet
        }
        const auto written = read_json(scenario::write_scenario(grid), "drawn");
        JsonValue json = written->find("faults")->children.at(0);
        specialise(json, kind);
        return json;
    }

  private:
    std::uint64_t below(std::uint64_t bound) { return dice_.below(bound); }

    // A failover takes a good part of a short run, so half of the windows are stretched to
    // between 32 % and 70 % of it.
    void place(Fault& fault) {
        std::uint64_t start = fault.start.value();
        std::uint64_t length = fault.end.value() - start;
        if (below(2) == 0) {
            length = 30 + 2 * length;
            start = 1 + start * (grid_last - length) / grid_last;
        }
        const std::uint64_t steps = plan_.scenario.steps;
        fault.start = Step(start * steps / grid_steps);
        fault.end = std::max(Step((start + length) * steps / grid_steps), fault.start + 1);
    }

    void aim_at_leader(Fault& fault) {
        const bool between_sides = fault.kind == FaultKind::split || fault.kind == FaultKind::link;
        const bool pair = fault.a.size() > 1;
        fault.a = {scenario::role_leader};
        if (pair) fault.a.push_back(scenario::role_follower);
        fault.b.clear();
        if (between_sides) fault.b = {scenario::role_others};
        const bool directed = fault.kind == FaultKind::link ||
                              (fault.params.index() != 0 && fault.kind != FaultKind::clock);
        if (directed && below(2) == 0) std::swap(fault.a, fault.b);
    }

    void specialise(JsonValue& json, std::string_view kind) {
        if (kind == "power") {
            set_member(json, "type", json_text("power"));
            if (below(2) == 0) set_member(json, "nodes", json_text("all"));
        } else if (kind == "slow" || kind == "stall" || kind == "eio") {
            set_member(json, "type", json_text("disk"));
            set_member(json, "fault", json_text(std::string(kind)));
            if (kind == "slow")
                set_member(json, "delay", json_text(fmt::format("{}ms", 5 + below(96))));
        } else if (kind == "quiet") {
            set_member(json, "type", json_text("quiet"));
            remove_member(json, "nodes");
        } else if (kind == "reset") {
            set_member(json, "type", json_text("reset"));
            set_member(json, "probability", json_number(json.find("probability")->integer / 5));
        } else if (kind == "client-link") {
            // Lost requests, or lost replies.
            const bool requests = below(2) == 0;
            set_member(json, "type", json_text("link"));
            set_member(json, requests ? "to" : "from", *json.find("nodes"));
            set_member(json, requests ? "from" : "to", json_text("clients"));
            remove_member(json, "nodes");
        } else if (kind == "clock") {
            remove_member(json, "rate");
            const char sign = below(2) == 0 ? '+' : '-';
            set_member(json, "jump", json_text(fmt::format("{}{}ms", sign, 125U << below(10))));
        } else if (kind == "crash" || kind == "restart" || kind == "pause") {
            choose_process(json);
        }
    }

    void choose_process(JsonValue& json) {
        const JsonValue* cluster = file_.root().find("cluster");
        const JsonValue* sidecars = cluster != nullptr ? cluster->find("sidecars") : nullptr;
        if (sidecars == nullptr || sidecars->children.empty() || below(2) == 0) return;
        const std::size_t index = below(sidecars->children.size() + 1);
        set_member(
            json, "process", json_text(index == 0 ? "main" : sidecars->children[index - 1].name));
    }

    const ScenarioFile& file_;
    const Plan& plan_;
    Dice& dice_;
};

// The plan reader knows what a cluster can honour, so it is asked about some samples.
Result<void> honours(const ScenarioFile& file, const std::string& kind) {
    const FaultKind simulated = simulated_kind(kind);
    const bool between_nodes =
        !is_process_fault(simulated) && simulated != FaultKind::clock && kind != "client-link";
    if (between_nodes && file.plan().scenario.nodes < 2)
        return Error{Errc::format, 0, "it needs at least 2 nodes"};
    for (std::uint32_t sample = 0; sample < 8; ++sample) {
        Dice dice(0, sample);
        PROMTACT_TRY(file.accepts(FaultDraw(file, dice).draw(kind)));
    }
    return {};
}

Error bad_kinds(const std::string& cause) {
    return {Errc::invalid_argument, 0, "--kinds: " + cause};
}

Result<KindWeight> parse_kind(std::string_view item, const std::vector<KindWeight>& known) {
    const std::size_t equals = item.find('=');
    const std::string name(item.substr(0, equals));
    if (std::ranges::count(known, name, &KindWeight::kind) == 0) {
        std::vector<std::string> names;
        names.reserve(known.size());
        for (const KindWeight& one : known)
            names.push_back(one.kind);
        return bad_kinds(fmt::format("\"{}\" is not one of {}", name, strings::joined(names)));
    }
    const auto weight = parse_u64(equals == std::string_view::npos ? "1" : item.substr(equals + 1));
    if (!weight || *weight > 1'000'000)
        return bad_kinds("the weight of " + name + " must be from 0 to 1000000");
    return KindWeight{name, *weight};
}

} // namespace

Result<std::vector<KindWeight>> choose_kinds(const ScenarioFile& file, std::string_view list) {
    std::vector<KindWeight> usual = usual_kinds(file.plan().cluster);
    if (list.empty()) {
        std::erase_if(usual, [&file](const KindWeight& one) {
            return one.weight == 0 || !honours(file, one.kind);
        });
        if (usual.empty()) return bad_kinds("this cluster supports none of the usual kinds");
        return usual;
    }
    std::vector<KindWeight> kinds;
    for (std::size_t at = 0; at <= list.size();) {
        const std::string_view item = list.substr(at, list.find(',', at) - at);
        at += item.size() + 1;
        PROMTACT_TRY_ASSIGN(const KindWeight one, parse_kind(item, usual));
        if (std::ranges::count(kinds, one.kind, &KindWeight::kind) > 0)
            return bad_kinds(one.kind + " is named twice");
        if (one.weight == 0) continue;
        if (const Result<void> possible = honours(file, one.kind); !possible)
            return bad_kinds("cannot draw " + one.kind + ": " + possible.error().context);
        kinds.push_back(one);
    }
    if (kinds.empty()) return bad_kinds("every weight is 0");
    return kinds;
}

void append_fault(
    const ScenarioFile& file, const std::vector<KindWeight>& kinds, std::uint64_t seed,
    std::uint32_t index, std::vector<DrawnFault>& faults) {
    std::vector<std::uint64_t> weights;
    weights.reserve(kinds.size());
    for (const KindWeight& one : kinds)
        weights.push_back(one.weight);
    Dice dice(seed, index);
    const std::size_t kind = dice.pick(weights);
    JsonValue fault = FaultDraw(file, dice).draw(kinds[kind].kind);
    Episodes(file, kinds, dice, faults).add({kind, std::move(fault)});
}

std::vector<DrawnFault> draw_faults(
    const ScenarioFile& file, const std::vector<KindWeight>& kinds, std::uint32_t count,
    std::uint64_t seed) {
    std::vector<DrawnFault> drawn;
    for (std::uint32_t index = 0; index < count; ++index)
        append_fault(file, kinds, seed, index, drawn);
    return drawn;
}

} // namespace promtact::chaos
