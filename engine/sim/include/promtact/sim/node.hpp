// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Simulate a protocol by writing one node. This is the only header you need to read:
//
//     struct Ping { std::string describe() const { return "ping"; } };
//     class MyNode : public promtact::sim::Node<Ping> { /* the five handlers of Node */ };
//     int main(int argc, char** argv) {
//         return promtact::sim::sim_main(argc, argv, {promtact::sim::node_protocol<MyNode>("my")});
//     }
//
// A node behaves like a single-threaded process. A crash destroys the object, its timers and its
// queued input; a restart constructs a new one, which finds only its files. Handlers must be
// deterministic: no real clock, thread, global state or order that depends on addresses.
// Link promtact::sim_main. docs/simulate/cpp.md has a complete example.
#pragma once

#include <any>
#include <format>
#include <system_error>
#include <type_traits>
#include <variant>

#include <promtact/sim/encoding.hpp>
#include <promtact/sim/holds.hpp>
#include <promtact/sim/sim_main.hpp>
#include <promtact/sim/workload_type.hpp>

namespace promtact::sim {

/// A request from the scenario's workload. Its fields:
///   id        unique in the run
///   command   Command::read, write or compare_and_set; remove if the workload has deletes
///   key       from 1
///   value     the value to write, unique in the run
///   expected  for compare_and_set: the old value, or nullopt for an absent key
using Request = engine::ClientOperation;
/// What a request asks for.
using Command = engine::ClientCommand;

/// A node's directory, with POSIX durability: a crash may lose content that was not sync()ed, and
/// names that were created, renamed or removed since the last sync_directory().
///
/// Each sync blocks the node for the setting "syncSteps" (default 1). Whatever the handler does
/// after it, including sending and replying, takes effect once it completes, and never if the node
/// crashes first. An I/O error crashes and restarts the node, except in NodeBase::try_io().
class Files {
  public:
    virtual ~Files() = default;

    /// The whole file, or nullopt if it does not exist.
    [[nodiscard]] virtual std::optional<std::string> read(const std::string& name) const = 0;
    /// The names of all files, sorted.
    [[nodiscard]] virtual std::vector<std::string> list() const = 0;
    /// Creates or truncates the file, then writes.
    virtual void write(const std::string& name, std::string_view bytes) = 0;
    /// Creates the file if necessary, then writes at its end.
    virtual void append(const std::string& name, std::string_view bytes) = 0;
    /// sync() is fsync. These three fail the run if the file does not exist.
    virtual void sync(const std::string& name) = 0;
    virtual void rename(const std::string& name, const std::string& new_name) = 0;
    virtual void remove(const std::string& name) = 0;
    virtual void sync_directory() = 0;
    /// Sets the size, padding with zeros. Like a write, it is durable after a sync. It waits for
    /// the file's asynchronous writes, and fails the run if the file does not exist.
    virtual void truncate(const std::string& name, std::uint64_t size) {
        std::string content = read(name).value_or("");
        content.resize(size);
        write(name, content);
    }

    /// Replaces the file atomically and durably.
    void save(const std::string& name, std::string_view bytes) {
        const std::string temporary = name + ".tmp";
        write(temporary, bytes);
        sync(temporary);
        rename(temporary, name);
        sync_directory();
    }
};

/// What an operator asks of the cluster: one of NodeOptions::operations.
struct AdminOperation {
    std::string name{};
    std::vector<NodeId> targets{}; // such as the node to add
};
/// A postponed operation is offered again in the next step. An accepted one must finish.
enum class AdminAnswer : std::uint8_t { accept, decline, postpone };

/// An entry of NodeOptions::operations. "add", "remove" and "transfer" go to the leader, and any
/// other operation to each of its targets, unless `leader` says otherwise.
struct AdminOperationType {
    AdminOperationType(const char* word, std::optional<bool> leader = std::nullopt)
        : name(word), to_leader(leader) {}
    std::string name;
    std::optional<bool> to_leader;
};

namespace detail {
class NodeHost;

/// An argument of agree() or observe(): an integer, bool, NodeId or text, or an optional of one.
struct JsonText {
    JsonText() = default;
    template <class T>
    JsonText(const T& value) {
        if constexpr (std::is_same_v<T, bool>) {
            text = value ? "true" : "false";
        } else if constexpr (std::is_integral_v<T>) {
            text = std::to_string(value);
        } else if constexpr (std::is_same_v<T, NodeId>) {
            text = std::to_string(value.value());
        } else if constexpr (!std::is_same_v<T, std::nullopt_t>) {
            text = quote(value);
        }
    }
    template <class T>
    JsonText(const std::optional<T>& value) : JsonText(value ? JsonText(*value) : JsonText()) {}
    static std::string quote(std::string_view value);

    std::string text = "null";
};

/// Holds a message of any type. Its receivers and duplicates share it, and a run reuses it.
struct Envelope {
    virtual ~Envelope() = default;
    [[nodiscard]] virtual std::string describe() const = 0;
    /// Empty if the message has no encoding.
    [[nodiscard]] virtual std::string encode() const = 0;

    Digest128 digest{};
    std::size_t references = 0;
    Envelope* next_unused = nullptr;
    Envelope** unused = nullptr; // the head of that list
};
} // namespace detail

/// The part of Node that does not depend on the message type. The required handlers are pure
/// virtual, so a misspelt one does not compile. Give those that you do not need an empty body.
class NodeBase {
  public:
    NodeBase(const NodeBase&) = delete;
    NodeBase& operator=(const NodeBase&) = delete;
    virtual ~NodeBase() = default;

    /// Called first, in step 1 and after each restart. Recover from files() here.
    virtual void on_start() = 0;
    virtual void on_timer(std::uint64_t timer) = 0;
    /// Answer with reply(), reply_cas() or reject(), now or from a later handler of any node.
    virtual void on_request(const Request& request) = 0;
    /// The node's state in one line, for reports and the viewer.
    [[nodiscard]] virtual std::string describe() const = 0;

    /// Needed only with NodeOptions::operations.
    virtual AdminAnswer on_admin(const AdminOperation& operation);

    /// Ids run from NodeId(1) to NodeId(cluster_size()); value() gives the number.
    [[nodiscard]] NodeId id() const;
    [[nodiscard]] std::uint32_t cluster_size() const;
    [[nodiscard]] std::uint32_t majority() const { return cluster_size() / 2 + 1; }

  protected:
    /// Requires: node_protocol() or, in a unit test, a NodeHarness constructs the node
    NodeBase();

    /// This node's clock in ticks: one per step, unless a clock fault skews it. It keeps running
    /// while the node is paused or down.
    [[nodiscard]] std::uint64_t now() const;
    /// Calls on_timer(timer) once after `ticks`, at least 1. Replaces a timer of the same number.
    void set_timer(std::uint64_t timer, std::uint64_t ticks);
    void cancel_timer(std::uint64_t timer);
    /// A number from low to high inclusive, determined by the seed.
    std::uint64_t random(std::uint64_t low, std::uint64_t high);
    [[nodiscard]] Files& files();
    [[nodiscard]] const Files& files() const;
    /// Calls `io`, which uses files(), and waits for the disk. Returns the first I/O error, which
    /// then does not crash the node. Whatever `io` wrote, sent or replied after it does not happen.
    /// Requires: `io` starts no asynchronous request, and does not call try_io()
    [[nodiscard]] std::error_code try_io(const std::function<void()>& io);

    /// Asynchronous I/O on files(): the node goes on, and `done` runs later as a handler of its
    /// own, unless the node crashes first. Each request takes 1 to "asyncSteps" steps (default 3).
    /// They complete in any order, except writes that overlap. An I/O error runs `failed` instead,
    /// or without that crashes and restarts the node. More than 1,024 requests in flight fail the
    /// run. A completion may be empty.
    using Completion = std::function<void()>;
    using IoErrorHandler = std::function<void(std::error_code)>;
    /// Both create the file if necessary, and files().read() sees the bytes at once. A crash keeps
    /// or loses each write that is in flight or not synced.
    void write_async(
        const std::string& name, std::uint64_t offset, std::string_view bytes, Completion done,
        IoErrorHandler failed = {});
    void append_async(
        const std::string& name, std::string_view bytes, Completion done,
        IoErrorHandler failed = {});
    /// Like files().sync(), it covers only the writes that completed before the call.
    void sync_async(const std::string& name, Completion done, IoErrorHandler failed = {});
    void sync_directory_async(Completion done, IoErrorHandler failed = {});

    /// The request succeeded. value: what a read found, nullopt for an absent key.
    /// The replies of a run are checked for linearizability.
    void reply(const Request& request, std::optional<std::uint64_t> value = std::nullopt);
    void reply_cas(const Request& request, bool swapped);
    /// The request had no effect and never will.
    void reject(const Request& request);
    /// The request may have taken effect, or may do so later, as when its leader is deposed. The
    /// client goes on at once, under a new number.
    void reply_unknown(const Request& request);
    /// For NodeOptions::workloads other than the register; ModelNode (model.hpp) adds the types.
    /// The operation behind a request, which lasts as long as the run; else nullptr.
    [[nodiscard]] const std::any* input_of(const Request& request) const;
    /// Takes the place of reply() for such a request.
    void reply_with(const Request& request, std::any output);

    /// Fails the run, naming the property, unless it holds.
    void check(bool holds, std::string_view property);
    /// Fails the run if any node ever gives the key another value, as in
    /// `agree("one leader per term", term, id())`. NodeOptions::invariants must name the property.
    void agree(std::string_view property, detail::JsonText key, detail::JsonText value);
    /// In the end all members must keep observing the same value, other than false and nullopt.
    /// NodeOptions::eventually must name the property.
    void observe(std::string_view property, detail::JsonText value);
    /// Counts a goal of NodeOptions::goals as reached.
    void reach(std::string_view goal);
    /// The scenario's value for one of NodeOptions::settings.
    [[nodiscard]] std::uint64_t setting(std::string_view name, std::uint64_t fallback) const;
    /// Says that this node leads in a term, or no longer does, for faults aimed at "leader".
    void set_leader_term(std::optional<std::uint64_t> term);

    /// The configuration to bootstrap from: with NodeOptions::operations, nodes 1 to the setting
    /// "members", and by default all. The other nodes run too.
    [[nodiscard]] std::vector<NodeId> initial_members() const;
    /// Reports a committed configuration. The highest version from any node counts.
    void set_members(const std::vector<NodeId>& members, std::uint64_t version);
    /// For a fault of your own: the node crashes and restarts, once what the handler has done so
    /// far has taken effect. The call returns, but nothing after it is sent or stored.
    void crash_here();

  private:
    friend class detail::NodeHost;
    template <class Message>
    friend class Node;
    using MakeEnvelope = std::unique_ptr<detail::Envelope> (*)();
    detail::Envelope& unused_envelope(MakeEnvelope make, std::string_view label);
    void post_erased(NodeId to, detail::Envelope& envelope);
    virtual void receive_erased(NodeId from, const detail::Envelope& envelope) = 0;
    /// False if the bytes are no message.
    virtual bool receive_encoded(NodeId from, std::string_view bytes) = 0;

    detail::NodeHost& host_;
};

template <class N>
class NodeHarness;

/// The base class of your node. Message is a copyable type with `std::string describe() const`, or
/// a std::variant of such types. The text labels the message in traces and enters the trace hash,
/// so include every field that matters.
template <class Message>
class Node : public NodeBase {
  public:
    /// Whether the node can run on a real cluster; see has_encoding().
    static constexpr bool encodes_messages() { return detail::Encoding<Message>::exists; }

    virtual void on_message(NodeId from, const Message& message) = 0;

  protected:
    /// The network may drop, delay, duplicate and reorder messages, except those to the node
    /// itself.
    void send(NodeId to, const Message& message) { post_erased(to, pack(message)); }
    /// Sends to every node, including this one.
    void broadcast(const Message& message) {
        detail::Envelope& envelope = pack(message);
        for (std::uint32_t node = 1; node <= cluster_size(); ++node)
            post_erased(NodeId(node), envelope);
    }

  private:
    template <class N>
    friend class NodeHarness;

    struct TypedEnvelope final : detail::Envelope {
        [[nodiscard]] std::string describe() const override { return label_of(*message); }
        [[nodiscard]] std::string encode() const override {
            if constexpr (encodes_messages()) return detail::Encoding<Message>::encode(*message);
            return {};
        }
        std::optional<Message> message{};
    };
    detail::Envelope& pack(const Message& message) {
        const MakeEnvelope make = []() -> std::unique_ptr<detail::Envelope> {
            return std::make_unique<TypedEnvelope>();
        };
        auto& envelope = static_cast<TypedEnvelope&>(unused_envelope(make, label_of(message)));
        envelope.message.emplace(message);
        return envelope;
    }
    void receive_erased(NodeId from, const detail::Envelope& envelope) final {
        on_message(from, *static_cast<const TypedEnvelope&>(envelope).message);
    }
    bool
    receive_encoded([[maybe_unused]] NodeId from, [[maybe_unused]] std::string_view bytes) final {
        if constexpr (encodes_messages()) {
            const std::optional<Message> message = detail::Encoding<Message>::decode(bytes);
            if (message) on_message(from, *message);
            return message.has_value();
        }
        return false;
    }
    template <class T>
    static std::string label_of(const T& message) {
        constexpr bool described = requires {
            std::string(message.describe());
        };
        static_assert(described, "a message needs: std::string describe() const");
        return std::string(message.describe());
    }
    template <class... Ts>
    static std::string label_of(const std::variant<Ts...>& message) {
        return std::visit([](const auto& one) { return label_of(one); }, message);
    }
};

/// Drops the messages for which `allows`, which must be a pure function, returns false.
struct NodeInjector {
    std::string name{};
    std::function<bool(const engine::Attempt&)> allows{};
};

/// Optional properties and parameters of a protocol whose nodes have type N.
template <class N>
struct NodeOptions {
    /// Each run gets its own copy of the predicate, so a mutable lambda can keep history.
    /// It returns a bool, or text that says what is wrong: see Holds. A property without a
    /// predicate is one for agree() or observe().
    struct Property {
        std::string name{};
        std::function<Holds(const std::vector<const N*>&)> holds{};
    };
    /// Safety: must hold after every handler and every step, for the nodes that are up, including
    /// those that are paused or blocked in a sync, which are seen as they were when they called it.
    /// Select nodes by id(), not by position. What a handler did is not held against a node that
    /// crashes before the handler's syncs complete.
    std::vector<Property> invariants{};
    /// Liveness: must hold for all members at most `within` steps after the last fault ends, and
    /// then stay true. A run that ends before it can tell is vacuous, as for answer_within.
    std::vector<Property> eventually{};
    std::uint64_t within = 100;
    /// Liveness: while requests wait, one must succeed at most this many steps after the last
    /// fault ends. 0 does not check it. A client gives up on a request only after 200 steps.
    std::uint64_t answer_within = 0;
    /// How many nodes may stay down while the others meet those bounds, at most a minority of the
    /// members. The default sweep then crashes that many for good in some seeds. With any value,
    /// also 0, a node that stays up must answer each request, if only with reply_unknown().
    std::optional<std::uint32_t> tolerates{};
    /// Situations that a sweep must reach(), or it is vacuous.
    std::vector<std::string> goals{};
    /// What a scenario may give under "settings": {name, lowest, highest}.
    std::vector<SettingRange> settings{};
    /// What a scenario may give as the workload's "type", the default first. Empty: the register.
    std::vector<WorkloadType> workloads{};
    /// What on_admin() takes: "add", "remove", "transfer", "snapshot", or names of your own, which
    /// may stand for faults. A scenario scripts them, or its setting "nemesis" draws them.
    std::vector<AdminOperationType> operations{};
    /// Checks that the replicas converge in `within` quiet steps, in place of linearizability.
    bool eventually_consistent = false;
    /// Makes "killPercent" (default 50) of the crashes kills, which keep the unsynced files.
    bool kills = false;
    /// Faults of your own that drop messages. The liveness bounds do not wait for them to end.
    std::vector<NodeInjector> injectors{};
};

namespace detail {

using MakeNode = std::function<std::unique_ptr<NodeBase>()>;
Protocol erased_protocol(
    const std::string& name, const MakeNode& make, const NodeOptions<NodeBase>& options,
    bool encodes_messages);

/// A predicate over nodes of type N as one over NodeBase.
template <class N>
auto erased_properties(const std::vector<typename NodeOptions<N>::Property>& properties) {
    std::vector<NodeOptions<NodeBase>::Property> erased;
    for (const auto& property : properties) {
        erased.push_back({property.name});
        if (!property.holds) continue;
        erased.back().holds = [typed = property.holds, nodes = std::vector<const N*>()](
                                  const std::vector<const NodeBase*>& all) mutable {
            nodes.clear();
            for (const NodeBase* node : all)
                nodes.push_back(static_cast<const N*>(node));
            return typed(nodes);
        };
    }
    return erased;
}

} // namespace detail

/// The protocol to pass to sim_main(). Each start of a node constructs N(arguments...).
template <class N, class... Arguments>
Protocol
node_protocol(const std::string& name, const NodeOptions<N>& options = {}, Arguments... arguments) {
    static_assert(std::is_base_of_v<NodeBase, N>, "derive the node from sim::Node<Message>");
    static_assert(
        !std::is_abstract_v<N>,
        "a handler is missing, misspelt or mistyped. A node needs: void on_start(); "
        "void on_message(NodeId, const Message&); void on_timer(std::uint64_t); "
        "void on_request(const sim::Request&); std::string describe() const");
    static_assert(
        !requires { &N::on_restart; }, "on_restart is never called: use on_start");
    static_assert(
        !requires { &N::on_crash; }, "on_crash is never called: a crash destroys the node");
    return detail::erased_protocol(
        name, [... kept = std::move(arguments)] { return std::make_unique<N>(kept...); },
        {.invariants = detail::erased_properties<N>(options.invariants),
         .eventually = detail::erased_properties<N>(options.eventually),
         .within = options.within,
         .answer_within = options.answer_within,
         .tolerates = options.tolerates,
         .goals = options.goals,
         .settings = options.settings,
         .workloads = options.workloads,
         .operations = options.operations,
         .eventually_consistent = options.eventually_consistent,
         .kills = options.kills,
         .injectors = options.injectors},
        N::encodes_messages());
}

} // namespace promtact::sim

/// std::format prints a NodeId, or any other identifier, as its number.
template <class Tag, class Number>
struct std::formatter<promtact::StrongId<Tag, Number>> : std::formatter<Number> {
    template <class Context>
    auto format(promtact::StrongId<Tag, Number> id, Context& context) const {
        return std::formatter<Number>::format(id.value(), context);
    }
};
