// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The C++ nodes of node/features_test.py. Each is correct unless the setting "bug" says otherwise.
#include <algorithm>
#include <cstdio>
#include <map>
#include <numeric>
#include <set>

#include <promtact/sim/connected_node.hpp>
#include <promtact/sim/model.hpp>
#include <promtact/sim/workloads.hpp>

#include "skeleton/register/register.hpp"

namespace {

namespace sim = promtact::sim;
using promtact::NodeId;
using std::to_string;
using std::uint64_t;

const sim::SettingRange bug_setting{"bug", 0, 9};

template <class Message, class Base = sim::Node<Message>>
class Planted : public Base {
  public:
    [[nodiscard]] std::string describe() const override { return {}; }

  protected:
    [[nodiscard]] bool has_bug(uint64_t number) const { return this->setting("bug", 0) == number; }
};

struct Ask {
    bool granted = false;
    uint64_t sent = 0;
    [[nodiscard]] std::string describe() const {
        return (granted ? "grant " : "ask ") + to_string(sent);
    }
};

/// A majority grants a lease, and promises not to grant another for a little longer.
/// Bug 1: a restart forgets the promise.
class Lease : public Planted<Ask> {
  public:
    [[nodiscard]] bool holds() const { return now() < until_; }
    void on_start() override {
        promised_until_ = has_bug(1) ? 0 : now() + promise;
        set_timer(0, random(1, 15));
    }
    void on_timer(uint64_t /*timer*/) override {
        set_leader_term(holds() ? std::optional(now()) : std::nullopt);
        if (holds() || now() >= promised_until_) broadcast({false, now()});
        set_timer(0, holds() ? 5 : random(5, 15));
    }
    void on_message(NodeId from, const Ask& ask) override {
        if (ask.granted) {
            grants_[ask.sent].insert(from);
            if (grants_[ask.sent].size() >= majority()) until_ = std::max(until_, ask.sent + 45);
        } else if (from == promised_ || now() >= promised_until_) {
            promised_ = from;
            promised_until_ = now() + promise;
            send(from, {true, ask.sent});
        }
    }
    void on_request(const sim::Request& request) override { reject(request); }

  private:
    static constexpr uint64_t promise = 50;
    NodeId promised_{};
    uint64_t promised_until_ = 0;
    uint64_t until_ = 0;
    std::map<uint64_t, std::set<NodeId>> grants_{};
};

struct Rumour {
    uint64_t version = 0;
    uint64_t value = 0;
    [[nodiscard]] std::string describe() const {
        return to_string(version) + ":" + to_string(value);
    }
    bool operator==(const Rumour&) const = default;
};

/// Each start draws a value, which all nodes must learn. Bug 1: its version starts again at 1.
/// Bug 2: it draws another every 10 steps. Bug 3: it forgets the others' for good at step 200.
class Gossip : public Planted<Rumour> {
  public:
    void on_start() override {
        draw();
        set_timer(0, 3);
    }
    void on_timer(uint64_t /*timer*/) override {
        if (has_bug(2) && now() >= table[id()].version + 10) {
            draw();
        } else {
            broadcast(table[id()]);
        }
        set_timer(0, 3);
    }
    void on_message(NodeId from, const Rumour& rumour) override {
        if (rumour.version > table[from].version) table[from] = rumour;
        if (has_bug(3) && now() >= 200 && from != id()) table.erase(from);
    }
    void on_request(const sim::Request& request) override { reject(request); }

    std::map<NodeId, Rumour> table{};

  private:
    void draw() { table[id()] = {has_bug(1) ? 1 : now(), random(1, 1U << 30U)}; }
};

struct Counter {
    static constexpr std::string_view name = "counter";
    struct Input {
        bool read = false;
        [[nodiscard]] std::string describe() const { return read ? "read" : "increment"; }
    };
    struct Output {
        uint64_t value = 0;
        [[nodiscard]] std::string describe() const { return to_string(value); }
        bool operator==(const Output&) const = default;
    };
    using State = uint64_t;
    static Input generate(sim::Draw& draw) { return {draw.read}; }
    static sim::Access access(const Input& input) {
        return input.read ? sim::Access::read : sim::Access::write;
    }
    static Output apply(State& state, const Input& input) {
        state += input.read ? 0 : 1;
        return {input.read ? state : 0};
    }
};

struct Tally {
    std::array<uint64_t, 6> counts{}; // by node
    uint64_t version = 0;
    uint64_t members = 0; // a bit for each node
    [[nodiscard]] std::string describe() const {
        return to_string(sum()) + " v" + to_string(version) + " of " + to_string(members);
    }
    [[nodiscard]] uint64_t sum() const { return std::reduce(counts.begin(), counts.end()); }
};

/// A grow-only counter with a model of its own, whose members node 1 decides. Bug 1: it ignores I/O
/// errors. Bug 2: node 3 ignores the counts of others. Bug 3: a change keeps the version.
/// Bug 4: only node 1 learns of a change.
class Tallies : public sim::ModelNode<Counter, Planted<Tally>> {
  public:
    void on_start() override {
        for (const NodeId member : initial_members())
            tally_.members |= 1U << member.value();
        tally_ = sim::from_bytes<Tally>(files().read("tally")).value_or(tally_);
        // A kill may have left the file unsynced, and the others must not hear of a change that a
        // power cut can undo.
        files().sync_directory();
        if (id() == NodeId(1)) set_leader_term(1);
        on_timer(0);
    }
    void on_timer(uint64_t /*timer*/) override {
        std::vector<NodeId> members;
        for (std::uint32_t node = 1; node <= cluster_size(); ++node)
            if ((tally_.members >> node & 1U) != 0) members.emplace_back(node);
        agree("one configuration per version", tally_.version, tally_.members);
        observe("one configuration", "v" + to_string(tally_.version));
        set_members(members, tally_.version);
        broadcast(tally_);
        set_timer(0, 5);
    }
    void on_message(NodeId /*from*/, const Tally& other) override {
        for (std::size_t i = 0; i < other.counts.size() && !(has_bug(2) && id() == NodeId(3)); ++i)
            tally_.counts[i] = std::max(tally_.counts[i], other.counts[i]);
        if (other.version <= tally_.version || has_bug(4)) return;
        tally_.version = other.version;
        tally_.members = other.members;
    }
    void on_operation(const sim::Request& request, const Input& input) override {
        if (input.read) return reply(request, {tally_.sum()});
        Tally next = tally_;
        ++next.counts[id().value()];
        if (!store(next) && !has_bug(1)) return reply_unknown(request);
        reply(request, {});
    }
    sim::AdminAnswer on_admin(const sim::AdminOperation& operation) override {
        if (id() != NodeId(1)) return sim::AdminAnswer::postpone;
        const NodeId target = operation.targets.front();
        if (target == id()) return sim::AdminAnswer::decline;
        Tally next = tally_;
        next.members &= ~(1U << target.value());
        if (operation.name == "add") next.members |= 1U << target.value();
        next.version += has_bug(3) ? 0 : 1;
        return store(next) ? sim::AdminAnswer::accept : sim::AdminAnswer::postpone;
    }

  private:
    bool store(const Tally& next) {
        if (try_io([&] { files().save("tally", sim::to_bytes(next)); })) return false;
        tally_ = next;
        return true;
    }

    Tally tally_{};
};

/// One register on one node. Bug 1: it trusts a file that a kill may have left unsynced. Bug 2: it
/// acknowledges before its sync, which only a crash at that very point shows.
class Cell : public Planted<Ask> {
  public:
    void on_start() override {
        if (!has_bug(1)) files().sync_directory();
    }
    void on_timer(uint64_t /*timer*/) override {}
    void on_message(NodeId /*from*/, const Ask& /*ask*/) override {}
    sim::AdminAnswer on_admin(const sim::AdminOperation& /*operation*/) override {
        crashes_ = true;
        return sim::AdminAnswer::accept;
    }
    void on_request(const sim::Request& request) override {
        const auto old = sim::from_bytes<uint64_t>(files().read("cell"));
        if (request.command == sim::Command::read) return reply(request, old);
        const bool swaps = request.command == sim::Command::compare_and_set;
        if (swaps && old != request.expected) return reply_cas(request, false);
        const auto acknowledge = [&] { swaps ? reply_cas(request, true) : reply(request); };
        if (has_bug(2)) acknowledge();
        if (crashes_) crash_here();
        const std::error_code error = try_io([&] {
            files().write("tmp", sim::to_bytes(request.value));
            files().sync("tmp");
        });
        if (error) {
            check(error == std::errc::no_space_on_device, "the disk is full");
            check(files().read("tmp").value_or("").empty(), "a failed write is not in the file");
            return reject(request);
        }
        files().rename("tmp", "cell");
        files().sync_directory();
        if (!has_bug(2)) acknowledge();
    }

  private:
    bool crashes_ = false;
};

/// Appends in every step, and goes on after an error.
class Appender : public Planted<Ask> {
  public:
    void on_start() override {
        check(!files().read("log"), "an error that has a handler crashes no node");
        files().save("log", "");
        on_timer(0);
    }
    void on_timer(uint64_t /*timer*/) override {
        append_async(
            "log", std::string(600, 'x'), [this] { set_timer(0, 1); },
            [this](std::error_code error) {
                if (error == std::errc::no_space_on_device) reach("an append fails");
                set_timer(0, 1);
            });
    }
    void on_message(NodeId /*from*/, const Ask& /*ask*/) override {}
    void on_request(const sim::Request& request) override { reject(request); }
};

struct Elements {
    std::set<std::int64_t> all{};
    [[nodiscard]] std::string describe() const { return to_string(all.size()) + " elements"; }
};
using SetMessage = std::variant<Ask, Elements>;

/// A grow-only set over connections, whose message holds a container.
class GrowingSet
    : public sim::ModelNode<sim::SetModel, Planted<SetMessage, sim::ConnectedNode<SetMessage>>> {
  public:
    void on_boot() override {
        elements_ = sim::from_bytes<Elements>(files().read("set")).value_or(Elements{});
        on_alarm(0);
    }
    void on_alarm(uint64_t /*timer*/) override {
        broadcast(elements_);
        set_timer(0, 10);
    }
    void on_receive(NodeId /*from*/, const SetMessage& message) override {
        const std::set<std::int64_t>& more = std::get<Elements>(message).all;
        elements_.all.insert(more.begin(), more.end());
    }
    void on_disconnect(NodeId /*peer*/) override {}
    void on_operation(const sim::Request& request, const Input& input) override {
        if (input.read) return reply(request, {{elements_.all.begin(), elements_.all.end()}});
        elements_.all.insert(input.element);
        files().save("set", sim::to_bytes(elements_));
        reply(request, {});
    }

  private:
    Elements elements_{};
};

/// A last-writer-wins register of one key. Bug 1: it keeps its writes only in memory.
class LastWriter : public Planted<Rumour> {
  public:
    void on_start() override {
        own_ = sim::from_bytes<Rumour>(files().read("own")).value_or(Rumour{});
        on_timer(0);
    }
    void on_timer(uint64_t /*timer*/) override {
        broadcast(own_);
        set_timer(0, 5);
    }
    void on_message(NodeId /*from*/, const Rumour& other) override {
        if (other.version > own_.version) own_ = other;
    }
    void on_request(const sim::Request& request) override {
        if (request.command == sim::Command::read)
            return reply(request, own_.version > 0 ? std::optional(own_.value) : std::nullopt);
        own_ = {request.id, request.value};
        if (!has_bug(1)) files().save("own", sim::to_bytes(own_));
        reply(request);
    }

  private:
    Rumour own_{};
};

struct Text {
    std::string_view text{};
    [[nodiscard]] std::string describe() const { return std::string(text); }
};
static_assert(!sim::Node<Text>::encodes_messages());

class Unencoded : public Planted<Text> {
  public:
    void on_start() override {}
    void on_timer(uint64_t /*timer*/) override {}
    void on_message(NodeId /*from*/, const Text& /*text*/) override {}
    void on_request(const sim::Request& request) override { reject(request); }
};

/// Prints each of its timers. In step 20, bug 1 fails a check() and bug 2 an invariant.
class Ticker : public Planted<Ask> {
  public:
    [[nodiscard]] bool is_sound() const { return !has_bug(2) || now() < 20; }
    void on_start() override { set_timer(0, 1); }
    void on_timer(uint64_t /*timer*/) override {
        std::fprintf(stderr, "timer of node %u in step %lu\n", id().value(), now());
        check(!has_bug(1) || now() < 20, "it ends in time");
        broadcast({});
        set_timer(0, 1);
    }
    void on_message(NodeId /*from*/, const Ask& /*ask*/) override {}
    void on_request(const sim::Request& request) override { reject(request); }
};

template <class N>
sim::Protocol planted(const std::string& name, sim::NodeOptions<N> options = {}) {
    options.settings.push_back(bug_setting);
    if constexpr (requires { typename N::Model; }) return sim::model_protocol(name, options);
    return sim::node_protocol(name, options);
}

} // namespace

int main(int argc, char** argv) {
    const auto one_holder = [](const std::vector<const Lease*>& nodes) {
        return std::ranges::count_if(nodes, &Lease::holds) <= 1;
    };
    const auto same_tables = [](const std::vector<const Gossip*>& nodes) {
        return std::ranges::count(nodes, nodes[0]->table, &Gossip::table) == std::ssize(nodes);
    };
    const auto all_sound = [](const std::vector<const Ticker*>& nodes) {
        return std::ranges::all_of(nodes, &Ticker::is_sound);
    };
    const sim::NodeInjector mute{"node 1 is mute", [](const promtact::engine::Attempt& attempt) {
                                     return attempt.from != NodeId(1);
                                 }};
    return sim::sim_main(
        argc, argv,
        {sim::node_protocol<abd::Register>("abd", {.answer_within = 75, .tolerates = 1}),
         planted<Lease>("lease", {.invariants = {{"one lease holder", one_holder}}}),
         planted<Gossip>("gossip", {.eventually = {{"all agree", same_tables}}, .within = 75}),
         planted<Gossip>(
             "muted", {.eventually = {{"all agree", same_tables}}, .injectors = {mute}}),
         planted<Tallies>(
             "tallies", {.invariants = {{"one configuration per version"}},
                         .eventually = {{"one configuration"}},
                         .within = 50,
                         .operations = {"add", "remove"},
                         .eventually_consistent = true,
                         .kills = true}),
         planted<Cell>(
             "cell", {.answer_within = 50, .operations = {"crash-in-write"}, .kills = true}),
         planted<Appender>("appender", {.goals = {"an append fails"}}),
         planted<Ticker>("ticker", {.invariants = {{"all are sound", all_sound}}}),
         planted<GrowingSet>("set", {.eventually_consistent = true}),
         planted<LastWriter>("lww", {.within = 50}), planted<Unencoded>("unencoded")});
}
