// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <promtact/base/choice.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_line.hpp>

#include "control_internal.hpp"
#include "hub_internal.hpp"
#include "plan/hosted_plan_internal.hpp"
#include "records/violations_internal.hpp"
#include "tracing/tracers_internal.hpp"

namespace promtact::chaos::hosted {
namespace {

constexpr std::string_view init_client = "c0";
// A host wraps and escapes what its program wrote.
constexpr JsonLimits control_limits{.bytes_max = std::size_t{128} << 20, .depth_max = 80};

} // namespace

Hub::Hub(const Plan& plan)
    : plan_(plan), maelstrom_(plan.cluster.speaks == Dialect::maelstrom),
      origin_ns_(ns_on<std::chrono::steady_clock>()),
      wall_origin_ns_(ns_on<std::chrono::system_clock>()), services_(plan.scenario.seed) {}

Hub::~Hub() {
    if (!thread_.joinable()) return;
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
        ::eventfd_write(wake_.get(), 1);
    }
    thread_.join();
}

Result<UniqueFd> Hub::connect(std::uint32_t node) {
    const std::lock_guard lock(mutex_);
    if (!wake_) {
        wake_ = UniqueFd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
        if (!wake_) return Error::from_errno(errno, "create an eventfd");
        thread_ = std::thread([this] { run(); });
    }
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return Error::from_errno(errno, "create a socket for a node's host");
    ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
    for (Connection& earlier : connections_)
        if (earlier.node == node) drain(earlier); // for its last tick
    connections_.push_back({node, latest_[node] = ++serials_, LineStream(UniqueFd(ends[0]))});
    const bool wall = needs_own_clock(plan_, node);
    send(
        connections_.back(),
        format_text(
            R"({{"node":{},"nodes":{},"serial":{},"maelstrom":{},"tick_ns":{},"wall_clock":{},)"
            R"("origin_ns":{},"now":{},"hold_ns":{},"patience_ns":{}}})",
            node, plan_.scenario.nodes, serials_, maelstrom_, plan_.scenario.tick_ns, wall,
            wall ? wall_origin_ns_ : origin_ns_, ticks_[node], order_hold_ns(plan_),
            plan_.cluster.ready_timeout.count()));
    ::eventfd_write(wake_.get(), 1);
    return UniqueFd(ends[1]);
}

void Hub::run() {
    for (std::unique_lock lock(mutex_); !stopping_;) {
        std::vector<pollfd> events{{wake_.get(), POLLIN, 0}};
        for (const Connection& one : connections_)
            events.insert(events.end(), {one.stream.readable(), one.stream.writable()});
        lock.unlock();
        ::poll(events.data(), events.size(), -1);
        lock.lock();
        eventfd_t ignored = 0;
        ::eventfd_read(wake_.get(), &ignored);
        for (Connection& one : connections_) {
            one.stream.flush();
            drain(one);
            if (one.stream.ended()) close(one);
        }
        connections_.remove_if([](const Connection& one) { return one.stream.ended(); });
    }
}

// The bound exceeds a socket's buffer, and keeps a busy node from holding the lock for ever.
void Hub::drain(Connection& from) {
    for (int reads = 0; reads < 16 && from.stream.receive(); ++reads) {
        while (const std::optional<std::string> text = from.stream.take_line()) {
            const Result<JsonValue> line = read_json(*text, "its host", control_limits);
            const Result<void> taken = line ? take(from, *line) : line.error();
            if (taken || broken_) continue;
            broken_.emplace(
                taken.error().code == Errc::timeout ? Verdict::stuck : Verdict::error,
                format_text("the program of node {}: {}", from.node, taken.error().context));
        }
    }
}

void Hub::close(Connection& gone) {
    for (const auto& [request, waiting] : waiting_)
        if (waiting.serial == gone.serial) answer(request, {Response::Kind::crashed});
    for (const std::size_t operation : gone.offers)
        operator_->settle(operation, gone.node, Decision::later);
    if (operator_) operator_->ledger().crashed(gone.node);
}

void Hub::send(Connection& to, std::string_view line) {
    to.stream.send(line);
    if (to.stream.has_unsent()) ::eventfd_write(wake_.get(), 1);
}

void Hub::start(Connection& host) {
    PROMTACT_ASSERT(host.stage == Stage::listening);
    host.stage = Stage::starting;
    if (maelstrom_) {
        std::vector<std::string> names;
        for (std::uint32_t id = 1; id <= plan_.scenario.nodes; ++id)
            names.push_back(json_string(maelstrom_name(id)));
        return send(
            host, format_text(
                      R"({{"id":0,"src":"{0}","dest":{1},"body":{{"type":"init","msg_id":1,)"
                      R"("node_id":{1},"node_ids":[{2}]}}}})",
                      init_client, names[host.node - 1], strings::joined(names, ",")));
    }
    const std::uint64_t seed = ChoiceStream(plan_.scenario.seed, Purpose::election, host.node)
                                   .below({host.serial}, std::uint64_t{1} << 53);
    send(
        host, format_text(
                  R"({{"event":"start","node":{},"seed":{},{}}})", host.node, seed,
                  declared_.start_fields));
}

void Hub::greet(Connection& from, const JsonValue& hello) {
    PROMTACT_ASSERT(from.stage == Stage::launched);
    Result<Declaration> declared = declare(hello, plan_);
    if (!declared) {
        fit_ = declared.error();
        if (!broken_) broken_.emplace(Verdict::error, declared.error().context);
        return;
    }
    if (!operator_) {
        declared_ = *std::move(declared);
        operator_.emplace(plan_.scenario, declared_);
    }
    from.stage = Stage::listening;
    if (released_) start(from);
}

void Hub::answer(std::uint64_t request, Response response) {
    const auto waiting = waiting_.find(request);
    if (waiting == waiting_.end() || waiting->second.response) return;
    waiting->second.response = std::move(response);
    waiting->second.done.notify_one();
}

Result<void> Hub::take(Connection& from, const JsonValue& line) {
    const std::string& kind = field(line, "do").text;
    const JsonValue& value = field(line, "value");
    if (kind == "broken") return Error{Errc::format, 0, value.text};
    if (kind == "silent") return Error{Errc::timeout, 0, value.text};
    if (kind == "envelope") return take_envelope(from, value);
    if (kind == "hello") {
        greet(from, value);
    } else if (kind == "started") {
        from.stage = Stage::serving;
    } else if (kind == "pong") {
        from.ping = Ping::answered;
    } else if (kind == "now") {
        ticks_[from.node] = value.integer;
    } else if (kind == "sent") {
        used_network_ = true;
        if (measures_) traffic_.messages += value.integer;
    } else if (kind == "decided") {
        PROMTACT_ASSERT(!from.offers.empty());
        const Decision made = value.truth ? Decision::accepted : Decision::declined;
        operator_->settle(
            from.offers.front(), from.node, value.kind == JsonKind::null ? Decision::later : made,
            from.term.has_value());
        if (!healed_ns_ && !plan_.faults.empty()) operator_->ledger().network_failed();
        from.offers.pop_front();
    } else {
        return take_effect(from, line);
    }
    return {};
}

Result<void> Hub::take_effect(Connection& from, const JsonValue& effect) {
    const std::string& kind = field(effect, "do").text;
    const JsonValue& value = field(effect, "value");
    if (const JsonValue* request = effect.find("request")) {
        PROMTACT_TRY(ledger_.note_answer(from.node, effect));
        const auto failure = kind == "reject" ? Response::Kind::rejected : Response::Kind::unknown;
        answer(request->integer, {kind == "reply" ? Response::Kind::reply : failure, value});
    } else if (kind == "leader") {
        const auto term =
            value.kind == JsonKind::null ? std::nullopt : std::optional(value.integer);
        if (std::exchange(from.term, term) != term) operator_->ledger().leadership_changed();
    } else if (kind == "members") {
        NodeIds nodes;
        for (const JsonValue& node : value.children)
            nodes.insert(static_cast<std::uint32_t>(node.integer));
        operator_->note_members(from.node, nodes, field(effect, "version").integer);
    } else if (kind == "observe") {
        const std::string& name = field(effect, "name").text;
        if (!declared_.eventually.contains(name)) {
            return Error{
                Errc::format, 0,
                format_text(R"("{}" is not in "eventually" of the answer to hello)", name)};
        }
        from.views[name] = json_line(value, JsonStyle::sorted);
        note_view(name);
    } else {
        return ledger_.note_property(from.node, effect);
    }
    return {};
}

Result<void> Hub::take_setup_reply(Connection& from, const JsonValue& body) {
    const std::string& type = field(body, "type").text;
    const bool broadcasts = plan_.hosting.workload_type == "broadcast";
    if (type == (broadcasts ? "topology_ok" : "init_ok")) {
        from.stage = Stage::serving;
        return {};
    }
    if (type != "init_ok") {
        return Error{
            Errc::format, 0,
            (broadcasts ? "init or topology got " : "init got ") +
                json_line(body, JsonStyle::compact)};
    }
    send(
        from, format_text(
                  R"({{"id":0,"src":"{}","dest":"{}",)"
                  R"("body":{{"type":"topology","msg_id":2,"topology":{}}}}})",
                  init_client, maelstrom_name(from.node), grid_topology(plan_.scenario.nodes)));
    return {};
}

Result<void> Hub::take_envelope(Connection& from, const JsonValue& message) {
    const std::string& source = field(message, "src").text;
    const std::string& to = field(message, "dest").text;
    const JsonValue& body = field(message, "body");
    if (const auto reply = services_.handle(to, source, body)) {
        const std::string line = format_text(
            R"({{"id":0,"src":"{}","dest":{},"body":{{{},"in_reply_to":{}}}}})", to,
            json_string(source), *reply, json_line(field(body, "msg_id"), JsonStyle::compact));
        if (measures_ && !source.starts_with('c')) traffic_.messages += 2;
        // A node may forward a client's message, and so have the service answer the client.
        if (source.starts_with('c'))
            return take_envelope(from, *read_json(line, to, control_limits));
        for (Connection& one : connections_)
            if (one.stage >= Stage::starting && maelstrom_name(one.node) == source) send(one, line);
        return {};
    }
    if (!to.starts_with('c')) return Error{Errc::format, 0, "there is no node " + json_string(to)};
    if (to == init_client) return take_setup_reply(from, body);
    const auto waiting = waiting_.find(field(body, "in_reply_to").integer);
    if (waiting != waiting_.end() && to == format_text("c{}", waiting->second.client))
        answer(waiting->first, {Response::Kind::reply, body});
    return {};
}

Hub::Connection* Hub::serving(std::uint32_t node) {
    const auto found = std::ranges::find(connections_, latest_[node], &Connection::serial);
    return found != connections_.end() && found->stage == Stage::serving ? &*found : nullptr;
}

bool Hub::poll_ready(std::uint32_t node) {
    const std::lock_guard lock(mutex_);
    if (!released_ && std::ranges::count(connections_, Stage::launched, &Connection::stage) == 0) {
        released_ = true;
        for (Connection& one : connections_)
            start(one);
    }
    return serving(node) != nullptr;
}

std::uint64_t Hub::new_client() {
    const std::lock_guard lock(mutex_);
    return ++clients_;
}

Response Hub::call(std::uint32_t node, std::uint64_t client, const Query& query) {
    std::unique_lock lock(mutex_);
    Connection* host = serving(node);
    if (host == nullptr) return {Response::Kind::not_sent};
    const std::uint64_t id = ledger_.add_request(query);
    Waiting& waiting = waiting_[id];
    waiting.serial = host->serial;
    waiting.client = client;
    const bool measured = measures_;
    const std::uint64_t begin_ns = ns_on<std::chrono::steady_clock>();
    send(
        *host, maelstrom_ ? format_text(
                                R"({{"id":{0},"src":"c{1}","dest":"{2}",)"
                                R"("body":{{"type":"{3}","msg_id":{0}{4}}}}})",
                                id, client, maelstrom_name(node), query.f, query.fields)
                          : format_text(
                                R"({{"event":"request","request":{},"client":{},"f":"{}"{}}})", id,
                                client, query.f, query.fields));
    // A final read of a Maelstrom program may fetch all its data from a service.
    const int patience = maelstrom_ && declared_.eventual && !measured ? 5 : 1;
    waiting.done.wait_for(lock, plan_.cluster.client_timeout * patience, [&waiting] {
        return waiting.response.has_value();
    });
    Response response = std::move(waiting.response).value_or(Response{});
    waiting_.erase(id);
    if (measured) ++traffic_.operations;
    if (measured && response.kind == Response::Kind::reply)
        traffic_.latencies_ns.push_back(ns_on<std::chrono::steady_clock>() - begin_ns);
    return response;
}

std::optional<std::uint64_t> Hub::leader_term(std::uint32_t node) {
    const std::lock_guard lock(mutex_);
    const Connection* host = serving(node);
    return host != nullptr ? host->term : std::nullopt;
}

std::uint32_t Hub::reported_leader() const {
    const auto found = std::ranges::max_element(connections_, {}, &Connection::term);
    return found != connections_.end() && found->term ? found->node : 0;
}

std::uint32_t Hub::leader() {
    const std::lock_guard lock(mutex_);
    return reported_leader();
}

std::vector<std::string> Hub::advance(std::uint64_t step, std::uint32_t leader) {
    const std::lock_guard lock(mutex_);
    offer(step, leader);
    return operator_->take_news();
}

void Hub::offer(std::uint64_t step, std::uint32_t leader) {
    NodeIds running;
    for (std::uint32_t id = 1; id <= plan_.scenario.nodes; ++id)
        if (serving(id) != nullptr) running.insert(id);
    for (const Operator::Offer& one : operator_->offers(step, leader, running)) {
        Connection& host = *serving(one.node);
        host.offers.push_back(one.operation);
        send(host, one.event);
    }
}

Traffic Hub::measure(bool on) {
    const std::lock_guard lock(mutex_);
    measures_ = on && maelstrom_;
    return traffic_;
}

bool Hub::is_eventual() {
    const std::lock_guard lock(mutex_);
    return declared_.eventual;
}

NodeIds Hub::members() {
    const std::lock_guard lock(mutex_);
    return operator_->members();
}

bool Hub::must_answer(std::uint32_t node) {
    const std::lock_guard lock(mutex_);
    return declared_.must_answer && operator_->members().contains(node);
}

std::string Hub::disagreement(const std::string& property) {
    std::set<std::string> views;
    std::vector<std::string> described;
    for (const std::uint32_t node : operator_->members()) {
        const Connection* host = serving(node);
        const bool known = host != nullptr && host->views.contains(property);
        const std::string& view = *views.insert(known ? host->views.at(property) : "null").first;
        described.push_back(format_text("node {} has {:.100}", node, view));
    }
    if (views.size() == 1 && !views.contains("null") && !views.contains("false")) return {};
    return format_text("\"{}\" to hold ({})", property, strings::joined(described, ", "));
}

void Hub::note_view(const std::string& property) {
    const std::uint64_t now = ns_on<std::chrono::steady_clock>();
    Eventual& one = eventual_[property];
    const bool holds = disagreement(property).empty();
    if (std::exchange(one.held, holds) && !holds)
        one.period_ns = now - std::exchange(one.lapsed_ns, now).value_or(origin_ns_);
    if (one.settling) one.settling->note(now, holds);
}

Settling Hub::watch_for(std::uint64_t at_least_ns) const {
    return {
        ns_on<std::chrono::steady_clock>(),
        std::max(at_least_ns, declared_.within * plan_.scenario.tick_ns),
        plan_.cluster.ready_timeout};
}

Settling Hub::watch() {
    const std::lock_guard lock(mutex_);
    return watch_for(0);
}

std::string Hub::unfinished_operation() {
    const std::uint64_t waited_ns = ns_on<std::chrono::steady_clock>() - *healed_ns_;
    operator_->end_run();
    offer(operator_->last_step() + 1 + waited_ns / plan_.scenario.tick_ns, reported_leader());
    const auto unfinished = operator_->ledger().unfinished();
    return unfinished ? format_text("an operation to finish ({})", unfinished->text) : "";
}

std::string Hub::unsettled() {
    const std::lock_guard lock(mutex_);
    if (maelstrom_) return {};
    std::string busy;
    for (Connection& one : connections_) {
        if (one.ping == Ping::unsent && one.stage == Stage::serving) {
            one.ping = Ping::sent;
            send(one, R"({"event":"ping"})");
        }
        if (one.ping != Ping::answered)
            busy = format_text("node {} to handle its events", one.node);
    }
    for (const std::string& property : declared_.eventually) {
        // If it lapses at regular times, the next one must not be missed.
        Eventual& one = eventual_[property];
        if (!one.settling) one.settling = watch_for(one.period_ns * 3 / 2);
    }
    const std::uint64_t now = ns_on<std::chrono::steady_clock>();
    if (busy.empty()) {
        healed_ns_ = healed_ns_.value_or(now);
        busy = unfinished_operation();
    }
    std::string pending = busy;
    for (auto& [property, one] : eventual_) {
        if (!busy.empty()) one.settling->disturb(now);
        const std::string text = disagreement(property);
        if (one.settling->note(now, text.empty()) || !pending.empty()) continue;
        const consistency::Stability& seen = one.settling->stability();
        pending =
            text.empty() || seen.flaps()
                ? format_text(
                      "\"{}\" to stay true (it ceased to hold {} times)", property, seen.lapses())
                : text;
    }
    // The update after the recovery may disturb what has settled.
    for (auto& [property, one] : eventual_)
        if (pending.empty() && !one.settling->stability().in_doubt()) one.settling.reset();
    return pending;
}

void Hub::note_findings(std::uint64_t now_ns, Observed& report) {
    const std::lock_guard lock(mutex_);
    for (Violation violation : ledger_.violations()) {
        violation.time_ns = now_ns;
        add_violation(report, std::move(violation));
    }
    if (operator_ && !operator_->ledger().conflict().empty()) {
        add_violation(
            report, {ViolationKind::program, std::string(consistency::configuration_property),
                     operator_->ledger().conflict(), 0, now_ns});
    }
    for (const std::string& name : declared_.predicates) {
        const std::string reason = format_text(
            "only the simulator can evaluate the predicate \"{}\"; state it with agree() or "
            "observe()",
            name);
        report.miss({.item = name, .reason = reason, .optional = true, .lasting = true});
    }
    if (broken_ && !std::ranges::contains(report.problems, broken_->second, &Problem::reason))
        report.add(broken_->first, broken_->second);
}

Result<void> Hub::fit() {
    const std::lock_guard lock(mutex_);
    return fit_;
}

bool Hub::used_network() {
    const std::lock_guard lock(mutex_);
    return used_network_;
}

void Hub::conclude(Observed& report) {
    const std::lock_guard lock(mutex_);
    ledger_.conclude(plan_.scenario, report);
    report.program->goals.merge(operator_->goals());
    if (report.ended_early) return;
    for (const std::string& property : declared_.eventually)
        ++report.program->evaluations[property];
    for (const auto& [property, one] : eventual_) {
        if (one.settling && one.settling->stability().in_doubt())
            report.miss({property, format_text("\"{}\" {}", property, unsettled_advice)});
    }
    for (std::string& gap : operator_->untested())
        report.miss({"operations", std::move(gap)});
}

} // namespace promtact::chaos::hosted
