// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as a chaos scenario, a client's reply, a DNS query and a log. What is accepted is safe
// to run.
#include <promtact/chaos/plan.hpp>
#include <promtact/scenario/kernel.hpp>
#include <promtact/workload/json_lines.hpp>

#include "records/exits_internal.hpp"
#include "records/violations_internal.hpp"
#include "roles_internal.hpp"
#include "verdict/symptoms_internal.hpp"
#include "zone_internal.hpp"

namespace promtact::chaos {
namespace {

void read_as_symptoms(std::string_view text) {
    static_cast<void>(read_accept_entries(text, "known"));
    const auto symptom = symptom_of(NodeExit{
        .log_line = std::string(text),
        .place = find_crash_place(text, find_exit_line(text).source)});
    PROMTACT_ASSERT(read_accept_entries(symptom.entry, "")->at(0).matches(symptom.entry));
}

void answer_as_query(std::string_view message) {
    const std::optional<DnsQuery> query = parse_dns_query(message);
    if (!query) return;
    Plan plan;
    plan.scenario.nodes = 3;
    PROMTACT_ASSERT(message.starts_with(query->bytes));
    PROMTACT_ASSERT(Zone(plan).answer(*query).size() <= dns_bytes_max);
}

} // namespace
} // namespace promtact::chaos

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace promtact;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    for (const std::string_view function : {"read", "cas", "status"}) {
        const auto reply = workload::parse_reply(text, {.id = 1, .function = function});
        if (reply && reply->outcome == history::Outcome::mismatch)
            PROMTACT_ASSERT(function == "cas");
    }
    chaos::answer_as_query(text);
    chaos::read_as_symptoms(text);
    PROMTACT_ASSERT(chaos::find_exit_line(text).text.size() <= 300);
    if (const auto violation = chaos::read_violation(text); violation && *violation)
        PROMTACT_ASSERT(!(*violation)->name.empty() || !(*violation)->message.empty());
    using workload::Action;
    using workload::Type;
    workload::Call txn{.action = Action::txn, .steps = {{.key = 1, .append = 5}, {.key = 2}}};
    if (workload::parse_reply(text, {.id = 1}, Type::list_append, txn))
        PROMTACT_ASSERT(txn.steps[0].list.empty());
    workload::Call registers{.action = txn.action, .steps = {{.key = 1, .append = 5}, {.key = 2}}};
    if (workload::parse_reply(text, {.id = 1}, Type::rw_register, registers))
        PROMTACT_ASSERT(registers.steps[1].list.size() <= 1);
    for (const Type type : {Type::set, Type::counter}) {
        workload::Call read;
        if (workload::parse_reply(text, {.id = 1}, type, read) && read.ok() && type != Type::set)
            PROMTACT_ASSERT(read.result.size() == 1);
    }
    for (const Action action : {Action::append, Action::poll}) {
        workload::Call call{.action = action};
        if (workload::parse_reply(text, {.id = 1}, Type::log, call) && call.ok())
            PROMTACT_ASSERT(action == Action::poll || call.position >= -1);
    }
    if (text.find("results") != std::string_view::npos) return 0; // it would open that file
    if (text.contains("files") && text.contains("from")) return 0; // likewise
    const auto plan = chaos::read_plan(text, "fuzz.json");
    if (!plan) return 0;
    PROMTACT_ASSERT(plan->scenario.tick_ns > 0);
    PROMTACT_ASSERT(plan->load.value_bytes <= plan->load.total_bytes && plan->load.burst > 0);
    chaos::Placeholders known = chaos::with_peer_lists(*plan, 1, {});
    known.insert({{"data", ""}, {"config", ""}});
    for (std::uint32_t node = 1; node <= plan->scenario.nodes; ++node) {
        PROMTACT_ASSERT(chaos::is_host_name(chaos::host_names_of(plan->cluster, node)[0]));
        const chaos::NodeSettings settings = chaos::settings_of(plan->cluster, node);
        for (const std::string& word : settings.command)
            PROMTACT_ASSERT(chaos::expand(word, known).has_value());
        for (const auto& file : settings.files) {
            PROMTACT_ASSERT(!file.first.starts_with('/') && !file.first.starts_with("../"));
            PROMTACT_ASSERT(chaos::expand(file.second, known).has_value());
        }
    }
    for (const chaos::OperatorAction& action : plan->cluster.actions) {
        PROMTACT_ASSERT(action.node >= 1 && action.node <= plan->scenario.nodes);
        PROMTACT_ASSERT(action.command.empty() != (action.kind == chaos::ActionKind::run));
        PROMTACT_ASSERT(action.starts || !action.changes);
        for (const std::string& word : action.command)
            PROMTACT_ASSERT(chaos::expand(word, known).has_value());
    }
    for (const chaos::ClientSeat& seat : chaos::client_seats(*plan)) {
        PROMTACT_ASSERT(!seat.nodes.empty());
        for (const std::uint32_t node : seat.nodes)
            PROMTACT_ASSERT(node >= 1 && node <= plan->scenario.nodes);
    }
    for (const auto& entry : plan->faults)
        PROMTACT_ASSERT(entry.second.params_fit());
    for (const auto& [id, timing] : plan->timings) {
        PROMTACT_ASSERT(timing.times >= 1 && timing.times <= 10'000);
        PROMTACT_ASSERT(timing.times == 1 || timing.on || timing.every_ns > 0);
        PROMTACT_ASSERT(timing.on || !scenario::names_source(plan->faults.at(id)));
    }
    return 0;
}
