// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <ranges>
#include <set>
#include <utility>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>

#include "chaos/deployment/cpu_limits_internal.hpp"
#include "chaos/deployment/names_internal.hpp"
#include "chaos/plan/settings_internal.hpp"
#include "kinds_internal.hpp"

namespace promtact::chaos {
namespace {

Item sample_on_node(FaultKind kind, DiskAction disk = DiskAction::none, FaultParams params = {}) {
    return {
        .fault = {.kind = kind, .params = std::move(params)},
        .disk = disk,
        .once = disk == DiskAction::bitrot};
}
Item sample_on_disk(DiskAction action, DiskFault fault) {
    return sample_on_node(FaultKind::disk, action, DiskParams{fault, Ppm(Ppm::one)});
}
Item sample_on_links(FaultKind kind, NodeId far_end = scenario::role_others) {
    Item item{.fault = {.kind = kind, .b = {far_end}, .params = default_params(kind)}};
    if (kind == FaultKind::flap) item.fault.params = FlapParams{.down = {.count = 1}};
    return item;
}
Item sample_with(FaultDetail detail) {
    return {.fault = {.kind = FaultKind::pause}, .detail = std::move(detail)};
}

Error bad_kinds(const std::string& cause, const char* source = "--weights: ") {
    return {Errc::invalid_argument, 0, source + cause};
}

template <class Detail>
bool has_detail(const Item& item) {
    return item.detail && std::holds_alternative<Detail>(*item.detail);
}

// Maelstrom neither restarts a node nor duplicates a message, and a sweep keeps ordered links as
// they are.
bool breaks_assumption(const Plan& plan, const Kind& one) {
    const FaultKind kind = one.sample.fault.kind;
    const bool twice = kind == FaultKind::duplicate;
    if (plan.cluster.speaks == Dialect::maelstrom && (one.ends_process() || twice)) return true;
    return plan.hosting.ordered &&
           (kind == FaultKind::delay || kind == FaultKind::reorder || twice);
}

// The weight is 0 if a correct server need not survive the kind.
std::vector<Kind> usual_kinds(const ScenarioFile& file) {
    using F = FaultKind;
    using D = DiskAction;
    const Plan& plan = file.plan();
    const Cluster& cluster = plan.cluster;
    const bool may_exit = cluster.disk && cluster.disk->may_exit;
    std::vector<Kind> kinds;
    const auto add = [&](const char* name, std::uint64_t weight, Effect effect, const Item& sample,
                         bool promised = true) {
        if ((sample.detail || sample.connection) && cluster.procedures.contains(name))
            return; // its name came first
        Kind& kind = kinds.emplace_back(Kind{name, weight, effect, sample});
        if (!(promised || is_declared(cluster, name)) || breaks_assumption(plan, kind))
            kind.weight = 0;
    };
    add("crash", 8, Effect::kill, sample_on_node(F::crash));
    add("split", 3, Effect::partition, sample_on_links(F::split));
    add("power", 8, Effect::power, sample_on_node(F::crash, D::power), file.loses_power());
    add("pause", 8, Effect::pause, sample_on_node(F::pause));
    add("isolate", 6, Effect::partition, sample_on_node(F::isolate));
    add("stop", 6, Effect::stop, {.form = ItemForm::stop});
    add("restart", 2, Effect::kill, sample_on_node(F::restart));
    add("link", 6, Effect::one_way, sample_on_links(F::link));
    add("stall", 3, Effect::disk_error, sample_on_disk(D::stall, DiskFault::slow), may_exit);
    add("eio", 3, Effect::disk_error, sample_on_disk(D::eio, DiskFault::eio), may_exit);
    add("full", 3, Effect::disk_error, sample_on_disk(D::full, DiskFault::full), false);
    add("bitrot", 2, Effect::other, sample_on_disk(D::bitrot, DiskFault::bitrot), false);
    add("slow", 2, Effect::other, sample_on_disk(D::slow, DiskFault::slow), may_exit);
    add("clock", 3, Effect::other, sample_on_node(F::clock, D::none, ClockParams{0, 1}), false);
    add("delay", 2, Effect::other, sample_on_links(F::delay));
    add("reset", 2, Effect::other, sample_on_links(F::reset));
    add("client-link", 2, Effect::other, sample_on_links(F::link, scenario::clients_host));
    add("port", 2, Effect::other, sample_with(PortFault{1}));
    add("cpu", 1, Effect::other, sample_with(CpuFault{Ppm(Ppm::one)}));
    add("dns", 1, Effect::other, sample_with(DnsFault{}), serves_names(plan));
    add("quiet", 1, Effect::quiet, {.fault = {.kind = F::pause, .a = {scenario::clients_host}}});
    for (const F kind : {F::loss, F::reorder, F::flap, F::duplicate, F::burst, F::corrupt})
        add(to_string(kind).data(), 1, Effect::packets, sample_on_links(kind), kind != F::corrupt);
    using M = ConnectionMode;
    for (const M mode :
         {M::refusal, M::reset_request, M::lost_reply, M::truncated_reply, M::no_reply,
          M::late_reply}) {
        add(to_string(mode).data(), 1, Effect::other, {.connection = ConnectionFault{mode}},
            cluster.connection_faults || cluster.loopback);
    }
    if (cluster.loopback)
        std::erase_if(kinds, [](const Kind& one) { return !one.sample.connection; });
    for (const auto& [name, procedure] : cluster.procedures) {
        const Item call{.form = ItemForm::call, .procedure = name, .once = !procedure.repeats};
        kinds.push_back({name, 6, Effect::other, call});
    }
    return kinds;
}

// The plan reader knows what a cluster can honour. One possible node is enough.
Result<void> honours(const ScenarioFile& file, const Kind& kind) {
    Item item = kind.sample;
    const bool between_nodes = kind.effect == Effect::partition || scenario::names_role(item.fault);
    if (between_nodes && file.plan().scenario.nodes < 2)
        return Error{Errc::format, 0, "it needs at least 2 nodes"};
    if (has_detail<CpuFault>(item)) PROMTACT_TRY(check_cpu_support());
    if (!is_survivable(file, {item}))
        return Error{Errc::format, 0, "the file's faults or actions already put a node at risk"};
    if (item.form == ItemForm::stop) item.fault.end = Step(1);
    Result<void> accepted;
    for (const std::uint32_t node : members_of(file.plan())) {
        if (kind.effect != Effect::quiet) item.fault.a = {NodeId(node)};
        if (accepted = file.accepts({item}); accepted) break;
    }
    return accepted;
}

Result<std::vector<Kind>> possible_kinds(const ScenarioFile& file, const std::vector<Kind>& usual) {
    std::vector<Kind> kinds;
    for (const Kind& one : usual) {
        if (one.weight == 0) continue;
        const Result<void> possible = honours(file, one);
        if (possible) kinds.push_back(one);
        if (possible || !is_declared(file.plan().cluster, one.name)) continue;
        const std::string cause = ", which cannot be drawn: " + possible.error().context;
        return bad_kinds(one.name + cause, "the cluster declares ");
    }
    if (is_declared(file.plan().cluster, "bitrot") && members_of(file.plan()).size() < 3)
        return bad_kinds("bitrot is for a minority, so it needs 3 nodes", "cluster.survives: ");
    if (kinds.empty()) return bad_kinds("this cluster supports none of the usual kinds", "");
    return kinds;
}

Result<Kind> parse_kind(std::string_view item, const std::vector<Kind>& known) {
    const std::size_t equals = item.find('=');
    const std::string name(item.substr(0, equals));
    if (std::ranges::count(known, name, &Kind::name) == 0) {
        return bad_kinds(format_text(
            "\"{}\" is not one of {}", name, strings::joined(known, ", ", &Kind::name)));
    }
    const auto weight = parse_u64(equals == std::string_view::npos ? "1" : item.substr(equals + 1));
    if (!weight || *weight > 1'000'000)
        return bad_kinds("the weight of " + name + " must be from 0 to 1000000");
    Kind kind = *std::ranges::find(known, name, &Kind::name);
    kind.weight = *weight;
    return kind;
}

} // namespace

bool is_declared(const Cluster& cluster, const std::string& kind) {
    return cluster.procedures.contains(kind) || std::ranges::count(cluster.survives, kind) > 0;
}

std::vector<std::string> kinds_left_out(std::string_view list) {
    std::vector<std::string> names;
    for (const auto part : std::views::split(list, ',')) {
        const std::string_view item(part);
        const std::size_t equals = item.find('=');
        if (equals != item.npos && parse_u64(item.substr(equals + 1)).value_or(1) == 0)
            names.emplace_back(item.substr(0, equals));
    }
    return names;
}

bool is_uniform(const ScenarioFile& file, std::string_view list) {
    return list == "uniform" && !file.plan().cluster.procedures.contains("uniform");
}

Result<std::vector<Kind>> choose_kinds(const ScenarioFile& file, std::string_view list) {
    const bool uniform = is_uniform(file, list);
    std::vector<Kind> usual = usual_kinds(file);
    for (Kind& one : usual) {
        if (uniform && one.weight > 0) one.weight = 1;
        if (std::ranges::count(usual, one.name, &Kind::name) == 1) continue;
        return bad_kinds(one.name + " is a kind of fault; rename it", "cluster.procedures: ");
    }
    if (list.empty() || uniform) return possible_kinds(file, usual);
    std::vector<Kind> kinds;
    for (const auto item : std::views::split(list, ',')) {
        PROMTACT_TRY_ASSIGN(const Kind one, parse_kind(std::string_view(item), usual));
        if (std::ranges::count(kinds, one.name, &Kind::name) > 0)
            return bad_kinds(one.name + " is named twice");
        if (one.weight == 0) {
            std::ranges::find(usual, one.name, &Kind::name)->weight = 0;
            continue;
        }
        if (const Result<void> possible = honours(file, one); !possible)
            return bad_kinds("cannot draw " + one.name + ": " + possible.error().context);
        kinds.emplace_back(one).listed = true;
    }
    if (!kinds.empty()) return kinds;
    if (std::ranges::none_of(usual, &Kind::weight)) return bad_kinds("every weight is 0");
    return possible_kinds(file, usual);
}

Result<void> keep_kinds_for(bool test, std::vector<Kind>& kinds) {
    std::erase_if(kinds, [test](const Kind& one) {
        return test ? one.effect == Effect::quiet : one.sample.connection.has_value();
    });
    if (!kinds.empty()) return {};
    return bad_kinds(
        test ? "quiet does not act on a test after --"
             : "faults on a test's connections need a test after --",
        "");
}

std::vector<std::string> limits_of(const ScenarioFile& file, const std::vector<Kind>& kinds) {
    std::vector<std::string> limits;
    if (kinds.empty()) return limits;
    const Cluster& cluster = file.plan().cluster;
    if (!file.has_own_data() && !file.loses_power())
        limits.emplace_back("no power cut was tried: the scenario does not name {data}");
    if (!cluster.status && members_of(file.plan()).size() > 1) {
        limits.push_back(format_text(
            "no leader was reported, so no fault was aimed at one{}",
            cluster.speaks != Dialect::none ? ""
            : cluster.roles.empty()
                ? "; see \"status\" in docs/chaos/cluster.md#clients"
                : "; see \"status\" in docs/chaos/cluster.md#fields-of-a-role"));
    }
    return limits;
}

std::vector<std::uint32_t> members_of(const Plan& plan) {
    std::vector<std::uint32_t> members;
    for (std::uint32_t node = 1; node <= plan.scenario.nodes; ++node)
        if (!starts_late(plan.cluster, node)) members.push_back(node);
    return members;
}

bool is_survivable(const ScenarioFile& file, const std::vector<Item>& drawn) {
    const Cluster& cluster = file.plan().cluster;
    const auto disrupts = [&cluster](const std::string& procedure) {
        return !procedure.empty() && cluster.procedures.at(procedure).disrupts;
    };
    const auto risks_data = [&](const Item& one) {
        return one.disk == DiskAction::bitrot || one.disk == DiskAction::lost ||
               disrupts(one.procedure);
    };
    const auto drops_data = [&](const OperatorAction& one) {
        return disrupts(one.procedure) ||
               (one.item && (one.kind == ActionKind::wipe || one.kind == ActionKind::retire));
    };
    const auto kills = [](const Item& one) {
        return one.fault.kind == FaultKind::crash || one.fault.kind == FaultKind::restart ||
               one.disk == DiskAction::eio;
    };
    const auto restarts = [&](const Item& one) {
        return kills(one) || one.form == ItemForm::stop || one.disk != DiskAction::none ||
               risks_data(one);
    };
    const std::vector<Item>& own = file.schedule().items;
    // One node at most may lose its data or its membership.
    const bool at_risk =
        std::ranges::any_of(own, risks_data) || std::ranges::any_of(cluster.actions, drops_data);
    if (std::ranges::count_if(drawn, risks_data) > (at_risk ? 0 : 1)) return false;
    const bool rots = std::ranges::count(drawn, DiskAction::bitrot, &Item::disk) > 0;
    std::set<std::string> called;
    for (const Item& one : drawn) {
        if (one.once && !called.insert(one.procedure).second) return false;
        // Damage to the last write before a kill looks like a torn write, which may be discarded.
        if (rots && kills(one) && (one.choice || one.awaited().empty())) return false;
    }
    // A server may refuse to start while it cannot resolve its peers.
    const bool starts = std::ranges::any_of(drawn, restarts) ||
                        std::ranges::any_of(own, restarts) ||
                        std::ranges::any_of(cluster.actions, &OperatorAction::starts) ||
                        file.plan().scenario.restart_every.value > 0;
    return !starts || is_declared(cluster, "dns") ||
           std::ranges::none_of(drawn, has_detail<DnsFault>);
}

} // namespace promtact::chaos
