// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <promtact/base/text/format.hpp>
#include <promtact/consistency/isolation.hpp>

#include "settings_internal.hpp"

namespace promtact::chaos {
namespace {

using workload::Type;

constexpr std::array<std::string_view, 16> type_fields{
    "type",          "allow",        "balance", "hold",  "consistency", "maxSteps",
    "appendsPerKey", "writesPerKey", "readers", "batch", "compactions", "catchUp",
    "valueBytes",    "totalBytes",   "burst",   "vary"};
constexpr std::uint64_t elements_read_max = 20'000'000;
constexpr std::uint64_t set_size_max = 1'000'000;
constexpr std::uint32_t keys_max = 1000;

void read_allowed(ObjectReader& fields, JsonProblems& problems, workload::Spec& spec) {
    const JsonValue* names = fields.optional_array("allow");
    if (names == nullptr) return;
    spec.allow = string_items(*names, problems);
    if (spec.type == Type::log) {
        for (const std::string& name : spec.allow) {
            if (name != "duplicate" && name != "repeated" && name != "truncated") {
                fields.complain(
                    "allow", R"(can list only "duplicate", "repeated" and "truncated")");
            }
        }
        return;
    }
    const std::string known = spec.type == Type::set ? "stale" : "duplicate";
    if (spec.allow.size() > 1 || (!spec.allow.empty() && spec.allow[0] != known))
        fields.complain("allow", "can list only \"" + known + "\" for this workload");
}

void read_time(ObjectReader& fields, std::string_view name, std::uint64_t& ns) {
    if (const auto time = duration_field(fields, name))
        ns = static_cast<std::uint64_t>(time->count());
}

void read_log(ObjectReader& fields, workload::Spec& spec) {
    const auto read = [&fields](
                          std::string_view name, std::uint64_t min, std::uint64_t max,
                          std::uint32_t& value) {
        value = static_cast<std::uint32_t>(fields.optional_u64(name, min, max).value_or(value));
    };
    read("readers", 1, 64, spec.readers);
    read("batch", 1, 64, spec.batch_max);
    read("compactions", 0, Ppm::one, spec.compactions_ppm);
    read_time(fields, "catchUp", spec.catch_up_ns);
}

void read_transactions(ObjectReader& fields, workload::Spec& spec) {
    spec.consistency = fields.optional_string("consistency").value_or("strict-serializable");
    if (!consistency::level_from(spec.consistency))
        fields.complain("consistency", consistency::unknown_level());
    spec.steps_max =
        static_cast<std::uint32_t>(fields.optional_u64("maxSteps", 2, 16).value_or(spec.steps_max));
    const char* const per_key = spec.type == Type::list_append ? "appendsPerKey" : "writesPerKey";
    spec.appends_max =
        static_cast<std::uint32_t>(fields.optional_u64(per_key, 2, 256).value_or(spec.appends_max));
}

// The workloads that a field is for, or empty if it is for this one.
std::string_view other_owner(std::string_view field, std::optional<Type> type) {
    const auto unless = [](bool applies, std::string_view owner) { return applies ? "" : owner; };
    if (field == "allow") {
        return unless(
            type == Type::set || type == Type::queue || type == Type::log, "set, queue and log");
    }
    if (field == "readers" || field == "batch" || field == "compactions" || field == "catchUp")
        return unless(type == Type::log, "log");
    if (field == "deletes") return unless(!type || type == Type::log, "register and log");
    if (field == "balance") return unless(type == Type::bank, "bank");
    if (field == "hold") return unless(type == Type::lock, "lock");
    if (field == "consistency" || field == "maxSteps")
        return unless(type && has_transactions(*type), "list-append and rw-register");
    if (field == "appendsPerKey") return unless(type == Type::list_append, "list-append");
    if (field == "writesPerKey") return unless(type == Type::rw_register, "rw-register");
    if (field == "compareAndSets" || field == "expectSeen") return unless(!type, "register");
    if (field == "keys") {
        return unless(
            type != Type::set && type != Type::counter && type != Type::queue && type != Type::log,
            "register, bank, lock, list-append and rw-register");
    }
    return unless(field != "reads" || type != Type::lock, "those with reads");
}

// Every read returns the whole set, so the history grows with the square of the run's length.
void check_set_size(ObjectReader& fields, const Plan& plan) {
    const Scenario& scenario = plan.scenario;
    const Workload& load = *scenario.workload;
    const std::uint64_t steps = std::min(load.end.value(), scenario.steps) - load.start.value();
    const std::uint64_t each = std::max(
        plan.cluster.operations_min,
        steps * scenario.tick_ns / 1'000'000 * plan.cluster.rate / 1000);
    const auto readers = static_cast<std::uint64_t>(
        std::ranges::count(client_seats(plan), true, &ClientSeat::read_only));
    const std::uint64_t mixed = each * (load.clients - readers);
    const std::uint64_t adds = mixed * (Ppm::one - load.reads.value) / Ppm::one;
    const std::uint64_t reads = mixed - adds + each * readers;
    if (adds <= set_size_max && reads * adds / 2 <= elements_read_max) return;
    fields.complain(
        "type", format_text(
                    "\"set\" would add {} elements and read {}, and the limits are {} and {}; "
                    "lower \"reads\" or cluster.client.rate, or shorten the run",
                    adds, reads * adds / 2, set_size_max, elements_read_max));
}

void apply_defaults(const JsonValue& value, Type type, Plan& plan) {
    Workload& load = *plan.scenario.workload;
    if (value.find("keys") == nullptr && type == Type::bank) load.keys = 5;
    if (value.find("keys") == nullptr && has_transactions(type)) load.keys = 4;
    if (value.find("reads") == nullptr && type == Type::set) load.reads = Ppm(Ppm::one / 10);
    if (type == Type::lock) load.reads = Ppm{};
    load.compare_and_sets = Ppm{};
}

void check_clients(ObjectReader& fields, Type type, const Plan& plan) {
    const Workload& load = *plan.scenario.workload;
    if (plan.cluster.client_command.empty() && plan.cluster.speaks == Dialect::none)
        fields.complain("type", "needs cluster.client.command; the built-in client has registers");
    if (plan.scenario.propose_every.value > 0)
        fields.complain("type", "cannot be combined with \"proposeEvery\"");
    const bool reads_consume = type == Type::lock || type == Type::queue;
    if (reads_consume && std::ranges::count(client_seats(plan), true, &ClientSeat::read_only) > 0)
        fields.complain("type", "has no operation for a \"readOnly\" client");
    if (load.keys > keys_max) fields.complain("keys", "exceeds the limit of 1000");
    if (type == Type::bank && load.keys < 2) fields.complain("keys", "must be at least 2 accounts");
    const bool concurrent = type == Type::lock || has_transactions(type) || type == Type::bank;
    if (concurrent && load.clients < 2)
        fields.complain("clients", "must be at least 2: one client conflicts with nobody");
}

} // namespace

JsonValue without_workload_type(JsonValue root) {
    for (JsonValue& member : root.children) {
        if (member.name != "workload") continue;
        std::erase_if(member.children, [](const JsonValue& field) {
            return std::ranges::count(type_fields, field.name) > 0;
        });
    }
    return root;
}

void read_workload_type(const JsonValue& root, JsonProblems& problems, Plan& plan) {
    const JsonValue* value = root.find("workload");
    if (value == nullptr) return;
    ObjectReader fields(*value, problems);
    const std::string name = fields.optional_string("type").value_or("register");
    const std::optional<Type> type = workload::type_named(name);
    if (!type && name != "register") {
        return fields.complain(
            "type",
            "must be register, set, counter, queue, bank, lock, log, list-append or rw-register");
    }
    for (const JsonValue& field : value->children) {
        if (const std::string_view owner = other_owner(field.name, type); !owner.empty())
            fields.complain(field.name, format_text("is not for {}, but for {}", name, owner));
    }
    if (!type || !problems.empty()) return;
    apply_defaults(*value, *type, plan);
    workload::Spec spec{.type = *type, .keys = plan.scenario.workload->keys};
    spec.balance = fields.optional_i64("balance", 1, 1'000'000'000).value_or(spec.balance);
    read_allowed(fields, problems, spec);
    read_time(fields, "hold", spec.hold_ns);
    if (type == Type::log) read_log(fields, spec);
    if (has_transactions(*type)) read_transactions(fields, spec);
    check_clients(fields, *type, plan);
    if (type == Type::set) check_set_size(fields, plan);
    plan.workload = std::move(spec);
}

} // namespace promtact::chaos
