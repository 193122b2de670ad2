// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <optional>
#include <string>

#include <promtact/base/durations.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/scenario/kernel.hpp>

#include "fault_fields_internal.hpp"

namespace promtact::scenario {
namespace {

std::string kinds() {
    return strings::joined(all_fault_kinds, ", ", [](FaultKind kind) { return to_string(kind); }) +
           ", power";
}

// The fields of one fault; each is asked for by the kind that has it, so that finish() names all
// others.
class FaultReader {
  public:
    FaultReader(const JsonValue& value, const FaultContext& context, JsonProblems& problems)
        : value_(value), context_(context), problems_(problems), object_(value, problems) {}

    Fault run() {
        fault_.line = value_.at.line;
        fault_.column = value_.at.column;
        const std::string type = object_.require_string("type");
        if (type == "quiet") return read_quiet();
        if (type == "dns" || type == "port" || type == "cpu" || type == "connection")
            return read_for_chaos(type);
        fault_.cuts_power = type == "power" && !context_.kernel; // chaos reads the type itself
        const std::optional<FaultKind> kind = fault_kind_from(type == "power" ? "crash" : type);
        if (!kind) {
            // Its fields cannot be judged without a type.
            const std::string known =
                kinds() + (context_.kernel ? ", quiet, dns, port, cpu, connection" : "");
            if (!type.empty()) object_.complain("type", "is an unknown type; one of " + known);
            return fault_;
        }
        fault_.kind = *kind;
        read_window();
        read_nodes();
        read_process();
        skip_timing();
        fault_.params = read_params();
        object_.finish();
        return fault_;
    }

  private:
    Fault read_quiet() {
        if (!context_.kernel) object_.complain("type", "is supported only by promtact chaos");
        fault_.kind = FaultKind::pause;
        fault_.a = {clients_host};
        read_window();
        skip_timing();
        object_.finish();
        return fault_;
    }
    // The chaos runner reads the parameters.
    Fault read_for_chaos(const std::string& type) {
        if (!context_.kernel) {
            object_.complain("type", "is \"" + type + "\", which only promtact chaos supports");
            return fault_;
        }
        if (type == "connection") return read_connection();
        fault_.kind = FaultKind::pause;
        read_window();
        read_nodes();
        skip_timing();
        object_.any(type == "cpu" ? "share" : "mode");
        if (type == "dns") object_.any("names");
        if (type == "port") read_port_links();
        object_.finish();
        return fault_;
    }
    // A request starts it, and not a step.
    Fault read_connection() {
        fault_.kind = FaultKind::link;
        fault_.a = {clients_host};
        object_.optional_u64("start", 0, 0);
        for (const std::string_view name :
             {"mode", "command", "occurrence", "afterBegin", "wholeName", "request", "bytes"})
            object_.any(name);
        object_.finish();
        return fault_;
    }
    void read_port_links() {
        object_.any("port");
        fault_.kind = FaultKind::link;
        fault_.b = fault_.a;
        fault_.a = node_list("from", false);
        if (!fault_.a.empty()) return;
        for (std::uint32_t id = 1; id <= context_.nodes; ++id)
            fault_.a.emplace_back(id);
        fault_.a.push_back(clients_host);
    }
    // Returns false unless the item is one of the context's words, or an unknown one.
    bool add_word(const JsonValue& item, std::vector<NodeId>& nodes) {
        if (!context_.kernel || context_.words->empty() || item.kind != JsonKind::text)
            return false;
        if (role_from(item.text) || item.text == "clients" || item.text == "source") return false;
        const auto found = context_.words->find(item.text);
        if (found == context_.words->end()) {
            problems_.add(
                item.at, "a node is a number, or one of leader, follower, others, " +
                             strings::joined(*context_.words, ", ", &NodeWords::value_type::first));
            return true;
        }
        for (const NodeId node : found->second)
            if (std::ranges::count(nodes, node) == 0) nodes.push_back(node);
        return true;
    }
    [[nodiscard]] std::string word_for(NodeId node) const {
        if (node <= event_source) return host_word(node);
        const auto means = [node](const auto& entry) { return entry.second == std::vector{node}; };
        const auto found = std::ranges::find_if(*context_.words, means);
        return found != context_.words->end() ? found->first : host_word(node);
    }
    void skip_timing() {
        for (const std::string_view name : {"name", "on", "for", "every", "times"}) {
            if (!context_.kernel && value_.find(name) == nullptr) continue;
            if (object_.any(name) != nullptr && !context_.kernel)
                object_.complain(name, "is supported only by promtact chaos");
        }
    }
    void read_window() {
        const auto start = object_.optional_u64("start", 0, steps_limit);
        const auto end = object_.optional_u64("end", 0, steps_limit);
        fault_.start = Step(start.value_or(0));
        if (end && *end != 0) fault_.end = Step(*end); // 0 is the reference's "unbounded"
        if (fault_.end <= fault_.start) object_.complain("end", "must be after start");
        if (context_.steps > 0 && fault_.start.value() > context_.steps) {
            object_.complain(
                "start", "is after the end of the run, which has " +
                             std::to_string(context_.steps) + " steps");
        }
    }

    void read_nodes() {
        const NodeFields names = node_fields(fault_.kind);
        fault_.a = node_list(names.a, names.required);
        if (!names.b.empty()) fault_.b = node_list(names.b, names.required);
        for (const NodeId node : fault_.a) {
            if (fault_.kind == FaultKind::split && std::ranges::contains(fault_.b, node))
                object_.complain("b", "has node " + word_for(node) + ", which is on both sides");
        }
        if (fault_.kind == FaultKind::link && fault_.a.size() == 1 && fault_.a == fault_.b)
            object_.complain("to", "must name another node than \"from\": they are to be distinct");
    }
    /// An id or a list of ids. Without it: everybody, where that is allowed.
    std::vector<NodeId> node_list(std::string_view name, bool required) {
        const JsonValue* value = object_.any(name);
        if (value == nullptr) {
            if (required) {
                object_.complain(
                    name, "is missing: at least one node, 1.." +
                              std::to_string(std::max<std::uint64_t>(context_.nodes, 1)));
            }
            return {};
        }
        std::vector<NodeId> nodes;
        if (value->kind == JsonKind::text && value->text == "all") {
            for (std::uint32_t id = 1; id <= context_.nodes; ++id)
                nodes.emplace_back(id);
        } else if (value->kind == JsonKind::array) {
            for (const JsonValue& item : value->children)
                add_node(item, nodes);
            if (value->children.empty()) problems_.add(value->at, "at least one node is needed");
        } else {
            add_node(*value, nodes);
        }
        return nodes;
    }
    void add_node(const JsonValue& item, std::vector<NodeId>& nodes) {
        if (add_word(item, nodes)) return;
        if (item.text == "source" && context_.kernel) {
            if (std::ranges::count(nodes, event_source) == 0) return nodes.push_back(event_source);
            return problems_.add(item.at, R"("source" is named twice)");
        }
        if (item.text != "clients") return scenario::add_node(item, context_, nodes, problems_);
        const bool on_network =
            fault_.kind == FaultKind::isolate || !node_fields(fault_.kind).b.empty();
        if (!on_network) {
            problems_.add(item.at, R"("clients" works only in network faults)");
        } else if (!context_.kernel) {
            problems_.add(item.at, R"("clients" is supported only by promtact chaos)");
        } else if (std::ranges::count(nodes, clients_host) > 0) {
            problems_.add(item.at, R"("clients" is named twice)");
        } else {
            nodes.push_back(clients_host);
        }
    }
    void read_process() {
        const std::string& type = value_.find("type")->text;
        if (type != "crash" && type != "restart" && type != "pause") return;
        if (object_.optional_string("process") && !context_.kernel)
            object_.complain("process", "is supported only by promtact chaos");
    }

    // --- values ---

    Ppm ppm(std::string_view name, std::optional<Ppm> otherwise = std::nullopt) {
        if (const JsonValue* value = object_.any(name); value && value->kind == JsonKind::real) {
            object_.complain(name, "must be an integer in parts per million: 10 % is 100000");
            return Ppm(0);
        }
        const std::uint64_t parts =
            otherwise ? object_.optional_u64(name, 0, Ppm::one).value_or(otherwise->value)
                      : object_.require_u64(name, 0, Ppm::one);
        return Ppm(static_cast<std::uint32_t>(std::min<std::uint64_t>(parts, Ppm::one)));
    }
    /// A whole number of steps, or text such as "25ms".
    std::optional<FaultDuration> duration(std::string_view name) {
        const JsonValue* value = object_.any(name);
        if (value == nullptr) return std::nullopt;
        if (value->kind == JsonKind::integer && !value->negative && value->integer <= steps_limit)
            return FaultDuration{.unit = FaultDuration::Unit::steps, .count = value->integer};
        if (value->kind == JsonKind::text) {
            const auto parsed = parse_duration(value->text);
            if (parsed) {
                return FaultDuration{
                    .unit = FaultDuration::Unit::nanoseconds,
                    .count = static_cast<std::uint64_t>(parsed->count())};
            }
            problems_.add(value->at, parsed.error().context);
            return std::nullopt;
        }
        problems_.add(
            value->at, "\"" + std::string(name) + "\" must be a number of steps, 0.." +
                           std::to_string(steps_limit) + ", or a duration such as \"25ms\"");
        return std::nullopt;
    }
    FaultDuration required_duration(std::string_view name) {
        const auto value = duration(name);
        if (!value && object_.any(name) == nullptr)
            object_.complain(name, "is missing: a number of steps or a duration such as \"25ms\"");
        return value.value_or(FaultDuration{});
    }
    std::optional<Bytes> size(std::string_view name) {
        const JsonValue* value = object_.any(name);
        if (value == nullptr) return std::nullopt;
        if (value->kind == JsonKind::integer && !value->negative) return Bytes{value->integer};
        if (value->kind == JsonKind::text) {
            const auto parsed = parse_size(value->text);
            if (parsed) return *parsed;
            problems_.add(value->at, parsed.error().context);
            return std::nullopt;
        }
        problems_.add(
            value->at,
            "\"" + std::string(name) + "\" must be a number of bytes or a size such as \"64KiB\"");
        return std::nullopt;
    }

    // --- parameters ---

    FaultParams read_params() {
        switch (fault_.kind) {
        case FaultKind::loss:
            return LossParams{.probability = ppm("probability")};
        case FaultKind::burst:
            return BurstParams{
                .enter_bad = ppm("enterBad"),
                .leave_bad = ppm("leaveBad"),
                .loss_good = ppm("lossGood", Ppm{}),
                .loss_bad = ppm("lossBad", Ppm(Ppm::one))};
        case FaultKind::delay:
            return read_delay();
        case FaultKind::reorder:
            return ReorderParams{
                .probability = ppm("probability"),
                .hold = required_duration("hold"),
                .held_max = static_cast<std::uint32_t>(
                    object_.optional_u64("heldMax", 1, 1'000'000).value_or(1))};
        case FaultKind::duplicate:
            return DuplicateParams{.probability = ppm("probability")};
        case FaultKind::corrupt:
            return CorruptParams{
                .probability = ppm("probability"),
                .detected = object_.optional_bool("detected").value_or(true),
                .bits =
                    static_cast<std::uint32_t>(object_.optional_u64("bits", 1, 64).value_or(1))};
        case FaultKind::rate:
            return RateParams{
                .bits_per_second = object_.require_u64("bitsPerSecond", 8, 1'000'000'000'000ULL),
                .queue = size("queue").value_or(Bytes{64U << 10})};
        case FaultKind::flap:
            return read_flap();
        case FaultKind::clock:
            return read_clock();
        case FaultKind::disk:
            return read_disk();
        case FaultKind::reset:
            return ResetParams{.probability = ppm("probability")};
        case FaultKind::syn:
            return SynParams{.probability = ppm("probability")};
        case FaultKind::mtu: {
            const auto largest = size("largest");
            if (!largest && object_.any("largest") == nullptr)
                object_.complain("largest", "is missing: a number of bytes");
            return MtuParams{.largest = largest.value_or(Bytes{})};
        }
        case FaultKind::split:
        case FaultKind::isolate:
        case FaultKind::link:
        case FaultKind::crash:
        case FaultKind::restart:
        case FaultKind::pause:
            break;
        }
        return std::monostate{};
    }
    DelayParams read_delay() {
        DelayParams params;
        const std::string shape = object_.optional_string("distribution").value_or("");
        const auto found = std::find(delay_shapes.begin(), delay_shapes.end(), shape);
        params.jitter = duration("jitter").value_or(FaultDuration{});
        if (found != delay_shapes.end()) {
            params.shape = static_cast<DelayShape>(found - delay_shapes.begin());
        } else if (!shape.empty()) {
            object_.complain(
                "distribution",
                "is an unknown distribution; one of fixed, uniform, normal, pareto, table");
        } else if (params.jitter.count > 0) {
            params.shape = DelayShape::uniform;
        }
        params.keep_order = object_.optional_bool("keepOrder").value_or(false);
        if (params.shape == DelayShape::table) {
            params.results_file = object_.require_string("results");
            params.base = duration("base").value_or(FaultDuration{});
        } else {
            params.base = required_duration("base");
        }
        if (params.shape == DelayShape::fixed && params.jitter.count > 0)
            object_.complain("jitter", "does not go with a fixed delay");
        return params;
    }
    FlapParams read_flap() {
        FlapParams params{
            .up = required_duration("up"),
            .down = required_duration("down"),
            .phase = duration("phase").value_or(FaultDuration{})};
        if (params.down.count == 0 && object_.any("down") != nullptr)
            object_.complain("down", "must not be 0: a link that is never down does not flap");
        return params;
    }
    ClockParams read_clock() {
        ClockParams params{
            .rate_ppm = static_cast<std::int32_t>(
                object_.optional_i64("rate", -1'000'000, 10'000'000).value_or(0))};
        if (const auto jump = object_.optional_string("jump")) {
            std::string_view text = *jump;
            const bool back = text.starts_with('-');
            if (back || text.starts_with('+')) text.remove_prefix(1);
            const auto parsed = parse_duration(text);
            if (!parsed) object_.complain("jump", "says " + parsed.error().context);
            if (parsed) params.jump_ns = back ? -parsed->count() : parsed->count();
        }
        if (object_.any("rate") == nullptr && object_.any("jump") == nullptr)
            object_.complain("rate", "or \"jump\" is needed by a clock fault");
        return params;
    }
    // For the simulator, every request is so slow that none ends within the window.
    DiskParams read_stall() {
        const std::uint64_t end =
            fault_.end == end_of_run ? context_.steps + 1 : fault_.end.value();
        return DiskParams{
            .fault = DiskFault::slow,
            .probability = Ppm(Ppm::one),
            .delay = {.count = end - std::min(end, fault_.start.value())}};
    }
    DiskParams read_disk() {
        DiskParams params;
        const std::string name = object_.require_string("fault");
        if (name == "stall") return read_stall();
        const auto kind = disk_fault_from(name);
        if (kind) {
            params.fault = *kind;
        } else if (!name.empty()) {
            const std::string all = strings::joined(
                all_disk_faults, ", ", [](DiskFault one) { return to_string(one); });
            object_.complain("fault", "is an unknown disk fault; one of " + all + ", stall");
        }
        const bool by_chance = params.fault != DiskFault::full;
        if (by_chance) params.probability = ppm("probability", Ppm(Ppm::one));
        if (params.fault == DiskFault::slow) params.delay = required_duration("delay");
        if (params.fault == DiskFault::full) params.capacity = size("capacity").value_or(Bytes{});
        return params;
    }

    const JsonValue& value_;
    const FaultContext& context_;
    JsonProblems& problems_;
    ObjectReader object_;
    Fault fault_{};
};

} // namespace

Fault read_fault(const JsonValue& value, const FaultContext& context, JsonProblems& problems) {
    return FaultReader(value, context, problems).run();
}

} // namespace promtact::scenario
