// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A served node under `promtact chaos`. Its files, timers and peers are those of a deployed node.
// The runner's hub takes the place of its clients, and hears its reports.
// verification/chaos/node_host/README.md lists the lines that the two exchange.
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <iostream>
#include <utility>

#include <sys/socket.h>
#include <unistd.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/sim/program_wire.hpp>
#include <promtact/sim/workloads.hpp>
#include <promtact/wire/codec.hpp>

#include "node_server_internal.hpp"
#include "supervisor/operator_internal.hpp"

namespace promtact::sim::detail {
namespace {

const JsonValue& member_of(const JsonValue& object, std::string_view name) {
    static const JsonValue absent;
    const JsonValue* value = object.find(name);
    return value == nullptr ? absent : *value;
}

template <class Items, class Fn>
std::string json_array(const Items& items, Fn text_of) {
    std::string all;
    for (const auto& item : items)
        if (const std::string text = text_of(item); !text.empty()) all += "," + text;
    return "[" + all.substr(all.empty() ? 0 : 1) + "]";
}

/// A predicate looks into all nodes at once, which only the simulator can do.
std::string reported_name(const NodeOptions<NodeBase>::Property& property) {
    return property.holds ? "" : JsonText::quote(property.name);
}

Request register_request(Request request, const JsonValue& event) {
    const std::string& f = member_of(event, "f").text;
    if (f == "write") request.command = Command::write;
    if (f == "cas") request.command = Command::compare_and_set;
    if (f == "delete") request.command = Command::remove;
    request.key = member_of(event, "key").integer;
    request.value = member_of(event, "value").integer;
    if (const JsonValue& old = member_of(event, "expected"); old.kind == JsonKind::integer)
        request.expected = old.integer;
    return request;
}

std::string hello_of(const ServedProtocol& protocol) {
    const NodeOptions<NodeBase>& options = protocol.options;
    const auto setting = [](const SettingRange& one) {
        return format_text(
            R"({{"name":{},"min":{},"max":{}}})", JsonText::quote(one.name), one.low, one.high);
    };
    const auto operation = [](const AdminOperationType& one) {
        return format_text(
            R"({{"name":{},"to":"{}"}})", JsonText::quote(one.name),
            program::goes_to_leader(one) ? "leader" : "targets");
    };
    const auto own_workload = [](const WorkloadType& one) {
        const bool own = one.start && one.origin != WorkloadType::Origin::built_in;
        return own ? JsonText::quote(one.name) : "";
    };
    auto properties = options.invariants;
    properties.insert(properties.end(), options.eventually.begin(), options.eventually.end());
    const auto predicate = [](const auto& one) {
        return one.holds ? JsonText::quote(one.name) : "";
    };
    const std::string own_workloads = json_array(options.workloads, own_workload);
    const bool eventual = options.eventually_consistent && own_workloads == "[]";
    return format_text(
        R"({{"name":{},"answer_within":{},"tolerates":{},"within":{},"consistency":{},)"
        R"("kills":{},"invariants":{},"eventually":{},"goals":{},"settings":{},"operations":{},)"
        R"("workloads":{},"predicates":{}}})",
        JsonText::quote(protocol.name), options.answer_within, JsonText(options.tolerates).text,
        options.within, eventual ? R"("eventual")" : "null", options.kills,
        json_array(options.invariants, reported_name),
        json_array(options.eventually, reported_name), json_array(options.goals, JsonText::quote),
        json_array(options.settings, setting), json_array(options.operations, operation),
        own_workloads, json_array(properties, predicate));
}

std::uint32_t id_in(const JsonValue& value) {
    return static_cast<std::uint32_t>(value.integer);
}

/// The nodes are in network namespaces of their own, which nothing else reaches.
wire::ClusterFile cluster_in(const JsonValue& launch) {
    const std::uint64_t tick_ns = member_of(member_of(launch, "setup"), "tick_ns").integer;
    wire::ClusterFile cluster{.tick = std::chrono::nanoseconds(tick_ns), .insecure = true};
    for (const JsonValue& peer : member_of(launch, "peers").children)
        cluster.nodes.push_back({.id = cluster.nodes.size() + 1, .peer = peer.text});
    return cluster;
}

class ChaosNode final : private NodeServer, private NodeReports {
  public:
    /// Lifetime: `launch` outlives it.
    ChaosNode(ServedProtocol protocol, const JsonValue& launch)
        : NodeServer(
              std::move(protocol), cluster_in(launch),
              id_in(member_of(member_of(launch, "setup"), "node"))),
          launch_(launch), setup_(member_of(launch, "setup")),
          hub_("the runner", UniqueFd(static_cast<int>(member_of(launch, "hub").integer))) {}

    /// Returns the exit code.
    int run() {
        const Error error = serve().error();
        shut_down();
        if (error.sys_errno == ENOSPC) {
            std::fputs((member_of(launch_, "disk_full").text + "\n").c_str(), stderr);
            return 1;
        }
        const std::string text = error.sys_errno == 0 ? error.context : describe(error);
        std::fputs(format_text("error: {}\n", text).c_str(), stderr);
        if (error.sys_errno == EIO || error.sys_errno == EROFS) {
            ::shutdown(hub_.fd(), SHUT_RDWR); // the node is down until its reboot
        } else {
            tell("broken", JsonText::quote(text));
            if (!hub_.flush()) return 2;
        }
        for (;;)
            ::pause(); // until the runner kills the node; an exit would count as a crash
    }

  private:
    /// It returns only with an error.
    Result<void> serve() {
        PROMTACT_TRY(network_.open());
        tell("hello", hello_of(protocol_));
        PROMTACT_TRY(hub_.flush());
        while (!started_)
            PROMTACT_TRY(read_hub());
        PROMTACT_TRY(network_.watch(hub_.fd(), [this] {
            if (Result<void> done = read_hub(); !done) stop(std::move(done).error());
        }));
        for (;;)
            PROMTACT_TRY(turn(std::chrono::seconds(1)));
    }

    /// The socket blocks.
    Result<void> read_hub() {
        PROMTACT_TRY(hub_.read());
        for (std::size_t end = 0; (end = text_of(hub_.input()).find('\n')) != std::string::npos;) {
            PROMTACT_TRY_ASSIGN(
                const JsonValue event, read_json(text_of(hub_.input().first(end)), "event"));
            hub_.consume(end + 1);
            const std::string& kind = member_of(event, "event").text;
            if (kind == "start") PROMTACT_TRY(on_start(event));
            if (kind == "request") PROMTACT_TRY(on_request(event));
            if (kind == "operation") on_operation(event);
            if (kind == "ping") tell("pong");
        }
        return {};
    }

    Result<void> on_start(const JsonValue& event) {
        workload_ = member_of(event, "workload").text;
        std::vector<Setting> settings;
        for (const JsonValue& setting : member_of(event, "settings").children)
            settings.push_back({setting.name, setting.integer});
        if (const JsonValue* members = event.find("members"))
            settings.push_back({std::string(program::members_setting), members->children.size()});
        PROMTACT_TRY(start(
            member_of(launch_, "data").text, member_of(event, "seed").integer, std::move(settings),
            *this));
        started_ = true;
        tell("started");
        return {};
    }

    Result<void> on_request(const JsonValue& event) {
        const WorkloadType* type = find_type(protocol_.options.workloads, {.type = workload_});
        if (type == nullptr || (type->start && type->origin != WorkloadType::Origin::built_in)) {
            return Error{
                Errc::format, 0,
                format_text(
                    "{} does not serve the built-in workload {}; set workload.type", protocol_.name,
                    harness::shown(workload_))};
        }
        const Request request{
            .client = member_of(event, "client").integer,
            .id = member_of(event, "request").integer};
        if (type->start) {
            PROMTACT_TRY_ASSIGN(
                inputs_[request.id],
                input_from_json(member_of(event, "f").text, member_of(event, "value")));
        }
        deliver(type->start ? request : register_request(request, event));
        return {};
    }

    void on_operation(const JsonValue& event) {
        Tried tried = Tried::not_now; // also after crash_here()
        Offer offer{.name = member_of(event, "operation").text, .done = [&tried](Tried one) {
                        tried = one;
                    }};
        for (const JsonValue& target : member_of(event, "targets").children)
            offer.targets.emplace_back(id_in(target));
        deliver(offer);
        tell("decided", tried == Tried::not_now ? "null" : JsonText(tried == Tried::taken).text);
    }

    /// `value` is JSON, and `more` are further members, each after a comma.
    void tell(std::string_view what, std::string_view value = "null", std::string_view more = "") {
        wire::Writer(hub_.output())
            .raw(bytes_of(format_text("{{\"do\":\"{}\",\"value\":{}{}}}\n", what, value, more)));
    }
    void tell_of(
        std::string_view what, std::string_view name, std::string_view more,
        std::string_view value = "null") {
        tell(what, value, format_text(R"(,"name":{}{})", JsonText::quote(name), more));
    }

    [[nodiscard]] const std::any* input_of(const Request& request) const override {
        const auto found = inputs_.find(request.id);
        return found == inputs_.end() ? nullptr : &found->second;
    }
    [[nodiscard]] bool passes_strings() const override { return false; }

    [[nodiscard]] std::chrono::nanoseconds elapsed() const override {
        if (!wall_clock_) return std::chrono::steady_clock::now().time_since_epoch() - origin_;
        return std::max<std::chrono::nanoseconds>(
            std::chrono::system_clock::now().time_since_epoch() - origin_, earlier_tick_);
    }

    void answered(const engine::ClientAnswer& answer, const std::any& output) override {
        const std::string request = format_text(R"(,"request":{})", answer.id);
        if (!answer.done) return tell(answer.unknown ? "reply_unknown" : "reject", "null", request);
        if (!output.has_value()) return tell("reply", JsonText(answer.value).text, request);
        if (const auto* swapped = std::any_cast<bool>(&output))
            return tell("reply", JsonText(*swapped).text, request);
        const Result<std::string> value = output_to_json(input_of({.id = answer.id}), output);
        if (!value) return misuse(value.error().context);
        tell("reply", *value, request);
    }

    /// The hub hears of it even if the node crashes in this handler.
    void violated(const std::string& property, const std::string& text) override {
        std::fputs(format_text("{}: {}\n", property, text).c_str(), stderr);
        tell_of("check", property, R"(,"holds":false,"count":0)");
        static_cast<void>(hub_.flush()); // the next flush() fails too
    }

    void handled(const std::vector<Claim>& claims) override {
        if (std::exchange(leader_term_, host().leader_term()) != host().leader_term())
            tell("leader", JsonText(leader_term_).text);
        for (const Claim& one : claims)
            tell_of("agree", one.property, R"(,"key":)" + one.key, one.value);
    }

    void flush() override {
        if (wall_clock_ && std::exchange(told_tick_, now()) != now())
            tell("now", std::to_string(now()));
        for (const PropertyCount& one : std::exchange(world_.checks, {}))
            tell_of("check", one.name, format_text(R"(,"holds":true,"count":{})", one.evaluations));
        for (const engine::Goals::Goal& goal : goals_.all()) {
            const std::uint64_t more =
                goal.times - std::exchange(reached_[goal.sentence], goal.times);
            if (more > 0) tell_of("reach", goal.sentence, format_text(R"(,"count":{})", more));
        }
        while (hub_.backlog() > 0 && status())
            if (Result<bool> sent = hub_.flush(); !sent) stop(std::move(sent).error());
        NodeServer::flush();
    }

    /// No fault alters a message unnoticed here, so the node's decoder is wrong.
    Result<void> receive(const serving::Origin& origin, const serving::Packet& packet) override {
        if (Result<void> taken = NodeServer::receive(origin, packet); !taken)
            stop(std::move(taken).error());
        return {};
    }

    void report_members(
        NodeId /*node*/, const std::set<NodeId>& members, std::uint64_t version) override {
        tell(
            "members", program::json_ids({members.begin(), members.end()}),
            format_text(R"(,"version":{})", version));
    }
    void observe(NodeId /*node*/, const std::string& property, std::string value) override {
        tell_of("observe", property, "", value);
    }

    const JsonValue& launch_;
    const JsonValue& setup_;
    const bool wall_clock_ = member_of(setup_, "wall_clock").truth; // a `clock` fault moves it
    const std::chrono::nanoseconds origin_{member_of(setup_, "origin_ns").integer};
    /// When the last tick of the previous incarnation began.
    const std::chrono::nanoseconds earlier_tick_ =
        cluster_.tick * (static_cast<std::int64_t>(member_of(setup_, "now").integer) - 1);
    wire::Stream hub_;
    bool started_ = false;
    std::string workload_{};
    std::map<std::uint64_t, std::any> inputs_{}; // by request
    // What the hub has been told.
    std::optional<std::uint64_t> leader_term_{};
    std::uint64_t told_tick_ = 0;
    std::map<std::string, std::uint64_t> reached_{};
};

} // namespace

int ServedProtocol::operator()() const {
    const auto fail = [this](const std::string& text) {
        std::fputs(format_text("{}: {}\n", name, text).c_str(), stderr);
        return 2;
    };
    if (const Result<void> fit = check(); !fit) return fail(fit.error().context);
    std::string line;
    std::getline(std::cin, line);
    if (line == program::hello_event) {
        std::cout << program::own_host_answer << '\n' << std::flush;
        return 0;
    }
    const Result<JsonValue> launch = read_json(line, "launch");
    const JsonValue* setup = launch ? launch->find("setup") : nullptr;
    if (setup == nullptr || member_of(*setup, "tick_ns").integer == 0 ||
        member_of(*setup, "node").integer - 1 >= member_of(*launch, "peers").children.size())
        return fail("only `promtact chaos` of this release can run a node this way; see `serve`");
    std::setvbuf(stdout, nullptr, _IOLBF, 0); // a kill must not lose what the handlers print
    return ChaosNode(*this, *launch).run();
}

} // namespace promtact::sim::detail
