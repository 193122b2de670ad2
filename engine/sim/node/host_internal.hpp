// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The simulated process around one sim::Node.
//
// A handler runs to its end at once, against a cache of the node's files. Its disk requests,
// messages and replies are queued as effects and carried out in order, and the node gets no input
// until the queue is empty. To the rest of the cluster that is a thread which blocks in fsync and
// can crash there, without the cost of a stack per node.
//
// Invariants look into the node's memory, so with them a handler runs on a fiber and really stops
// in each sync. Its effects are the same either way, and so is the trace.
#pragma once

#include <deque>
#include <map>
#include <utility>

#include <promtact/sim/node.hpp>

#include "determinism/host_inputs_internal.hpp"
#include "disk_internal.hpp"
#include "fiber_internal.hpp"
#include "later_answers_internal.hpp"
#include "outcomes_internal.hpp"
#include "progress_internal.hpp"
#include "run/call_log_internal.hpp"
#include "supervisor_internal.hpp"

namespace promtact::sim::program {
class Kills;
class RunSupervisor;
} // namespace promtact::sim::program

namespace promtact::sim::detail {

/// What follows it in the describe() of a message enters the trace hash, and is not shown.
inline constexpr char label_end = '\x1f';
inline constexpr std::string_view sync_steps_setting = "syncSteps";

/// A counted reference to an envelope; the last one returns it to the list of unused envelopes.
class NodeMessage {
  public:
    NodeMessage(engine::Route route, Envelope& envelope) : route_(route), envelope_(&envelope) {
        ++envelope.references;
    }
    NodeMessage(const NodeMessage& other) : NodeMessage(other.route_, *other.envelope_) {}
    NodeMessage(NodeMessage&& other) noexcept
        : route_(other.route_), envelope_(std::exchange(other.envelope_, nullptr)) {}
    NodeMessage& operator=(NodeMessage other) noexcept {
        route_ = other.route_;
        std::swap(envelope_, other.envelope_);
        return *this;
    }
    [[gnu::always_inline]] ~NodeMessage() {
        if (envelope_ != nullptr && --envelope_->references == 0)
            envelope_->next_unused = std::exchange(*envelope_->unused, envelope_);
    }

    [[nodiscard]] const engine::Route& route() const { return route_; }
    [[nodiscard]] const Envelope& envelope() const { return *envelope_; }

  private:
    engine::Route route_;
    Envelope* envelope_;
};

class NodeInvariants;
class NodeServer;

/// A call of agree(). The key and the value are JSON.
struct Claim {
    std::string property{};
    std::string key{};
    std::string value{};
};

/// What the nodes of one run have in common.
struct NodeWorld {
    Scenario scenario{};
    MakeNode make{};
    std::vector<SettingRange> settings{};
    disk::Pool pool{512};
    std::vector<std::unique_ptr<Envelope>> envelopes{};
    Envelope* unused_envelopes = nullptr;
    engine::Goals* goals = nullptr;
    std::function<void(std::string property, std::string text)> violate{};
    Recovery recovery{};
    OpenRequests unanswered{};
    std::uint64_t successes = 0;
    std::uint64_t rejections = 0;
    std::optional<Step> last_read{}; // when the latest successful read was sent
    bool stops_in_syncs = false;
    NodeInvariants* invariants = nullptr; // if there are any
    std::vector<PropertyCount> checks{};  // calls of check(), by name
    std::unique_ptr<CallLog> calls{};     // unless the workload is the register
    RequestOutcomes outcomes{};
    LaterAnswers later_answers{};
    std::optional<RequestProgress> progress{}; // with answer_within
    std::function<Step()> now{};
    /// Appends the next messages that the network gives a node in this step; not always all.
    std::function<void(NodeId, std::vector<const NodeMessage*>&)> arriving{};
    program::RunSupervisor* supervisor = nullptr;
    NodeReports* reports = nullptr; // if the nodes may have any
    const NodeOptions<NodeBase>* options = nullptr;
    std::map<std::string, std::uint64_t, std::less<>> claims{}; // how many, by invariant
    program::Kills* kills = nullptr;
    NodeServer* server = nullptr; // on a real cluster, where the world has only one node
    bool has_disk_faults = false;
};

class NodeHost final : public Files, private VirtualHost {
  public:
    NodeHost(NodeWorld& world, NodeId id);
    ~NodeHost() override;

    void set_clock(std::uint64_t ticks) {
        now_ = ticks;
        in_step_ = true;
    }
    /// Lifetime: the message lasts until run(), which must come next, has returned.
    [[gnu::always_inline]] void deliver(const NodeMessage& message) {
        in_step_ = true;
        if (idle()) {
            arrived_ = &message;
        } else {
            queue_input(message);
        }
    }
    void submit(const Request& request, Step step);
    /// Starts the node if necessary and runs handlers until it is idle or waits for the disk.
    [[gnu::always_inline]] void run(engine::Outbox<NodeMessage>& outbox) {
        if (arrived_ != nullptr) {
            run_arrived(outbox);
        } else if (!idle()) {
            run_queued(outbox, false);
        }
        in_step_ = false;
    }
    [[gnu::always_inline]] void take_answers(std::vector<engine::ClientAnswer>& answers) {
        if (!answers_.empty()) move_answers(answers);
    }
    void crash();
    /// Runs a handler that has stopped in a sync to its end. Its effects stay queued.
    void finish_handler();

    // For a RunSupervisor. A crash drops the functions that have not run.
    /// Runs it as a handler, after the input that the node already has.
    void post(std::function<void()> handler) { inbox_.push_back({now_, std::move(handler)}); }
    /// Calls it once the handler's effects so far have been carried out.
    void after_effects(std::function<void()> action);
    void answer_for_node(const engine::ClientAnswer& answer) { answers_.push_back(answer); }
    /// The handler of an operation.
    void offer(const Offer& offer);
    /// In that handler. False if it has no operation left to accept or decline.
    bool decide(bool accepts);

    /// At the start of a handler: the messages that the node's next handlers get, at the same time,
    /// as long as none of them uses a file or sends to the node itself.
    static std::vector<const NodeMessage*> upcoming(const NodeBase& node, std::size_t most);

    [[nodiscard]] static NodeHost& of(const NodeBase& node) { return node.host_; }

    [[nodiscard]] NodeWorld& world() const { return world_; }
    /// Rises with each start of the node.
    [[nodiscard]] std::uint64_t incarnation() const { return incarnation_; }
    [[nodiscard]] const std::vector<Claim>& claims() const { return claims_; }
    [[nodiscard]] NodeDisk& disk() { return disk_; }
    [[nodiscard]] NodeId id() const { return id_; }
    /// Whether its next run() calls on_timer() without waiting for the disk, or ends a sync.
    [[nodiscard]] bool has_timer_due() const;
    [[nodiscard]] NodeBase* node() const { return node_.get(); }
    [[nodiscard]] bool blocked() const { return !effects_.empty() || in_sync(); }
    [[nodiscard]] bool io_failed() const { return io_failed_; }
    [[nodiscard]] std::optional<std::uint64_t> leader_term() const { return leader_term_; }

    [[nodiscard]] std::optional<std::string> read(const std::string& name) const override;
    [[nodiscard]] std::vector<std::string> list() const override;
    [[nodiscard]] bool has_file(const std::string& name) const { return cache_.contains(name); }
    void write(const std::string& name, std::string_view bytes) override;
    void append(const std::string& name, std::string_view bytes) override;
    void sync(const std::string& name) override;
    void rename(const std::string& name, const std::string& new_name) override;
    void remove(const std::string& name) override;
    void sync_directory() override;
    void truncate(const std::string& name, std::uint64_t size) override;
    /// Like pwrite(), and creates the file if necessary.
    void write_at(const std::string& name, std::uint64_t offset, std::string_view bytes);
    /// Syncs one directory of a tree, or all if the name is empty. It blocks unless `done` is set.
    void sync_names(const std::string& directory, NodeBase::Completion done);

  private:
    friend class sim::NodeBase;
    friend class NodeServer;

    struct DiskRequest {
        IoKind kind = IoKind::read;
        std::string name{};
        std::string new_name{};
        std::uint64_t offset = 0;
        std::string bytes{};
        std::optional<std::uint64_t> due{};
        bool submitted = false;
        bool for_async = false; // an open, under a file number of its own
    };
    struct Input {
        std::uint64_t arrived = 0;
        std::variant<NodeMessage, Request, std::function<void()>> what;
    };

    struct Timer {
        std::uint64_t due = 0;
        std::uint64_t number = 0;
        friend auto operator<=>(const Timer&, const Timer&) = default;
    };
    class Entered;

    [[nodiscard, gnu::always_inline]] bool idle() const {
        return now_ < no_timer_before_ && effects_.empty() && inbox_.empty() &&
               disk_.in_flight() == 0 && !io_failed_;
    }
    [[nodiscard]] std::uint64_t handler_clock() const;
    [[nodiscard]] std::uint64_t elapsed_ns() const override;
    std::uint64_t random_bits() override;
    void queue_input(const NodeMessage& message);
    void move_answers(std::vector<engine::ClientAnswer>& answers);
    void run_arrived(engine::Outbox<NodeMessage>& outbox);
    void run_queued(engine::Outbox<NodeMessage>& outbox, bool ran);
    void start();
    void construct();
    [[nodiscard]] bool receive(NodeId from, std::string_view bytes) {
        return node_->receive_encoded(from, bytes);
    }
    /// What an eventually consistent register's request asks for; nullptr for any other request.
    [[nodiscard]] const Request* register_input(const Request& request) const;
    bool handle_next();
    template <class Handler>
    void call(Handler handler);
    void wait_for_sync();
    [[nodiscard]] bool in_sync() const { return fiber_ && fiber_->suspended(); }
    bool flush(engine::Outbox<NodeMessage>& outbox);
    void note_answer(const engine::ClientAnswer& answer);
    void misuse(const std::string& text) const;

    std::error_code try_io(const std::function<void()>& io);
    /// Applies the request to a copy of the cache.
    void apply_to(std::map<std::string, std::string>& files, const DiskRequest& request) const;
    bool load_files();
    bool complete(DiskRequest& request);
    bool submit(DiskRequest& request);
    void write_async(AsyncRequest request);
    void queue_async(AsyncRequest request);
    bool issue(AsyncRequest& request);
    bool collect_completions();
    [[nodiscard]] bool
    require_size(const std::string& name, std::uint64_t offset, std::uint64_t bytes) const;
    void queue(DiskRequest request) { effects_.emplace_back(std::move(request)); }
    [[nodiscard]] bool require_name(const std::string& name) const;
    [[nodiscard]] bool require_file(const std::string& name, const std::string& call) const;

    NodeWorld& world_;
    NodeId id_;
    NodeDisk disk_;
    std::uint64_t sync_steps_;
    std::uint64_t now_ = 0;
    bool in_step_ = false; // run() is for a tick or a delivery, so what is due arrives at now_
    std::uint64_t incarnation_ = 0;
    std::uint64_t draws_ = 0;
    std::uint64_t libc_draws_ = 0;
    const NodeMessage* arrived_ = nullptr;          // at an idle node, so it bypasses the inbox
    engine::Outbox<NodeMessage>* outbox_ = nullptr; // during run()
    std::unique_ptr<Fiber> fiber_{};
    std::uint64_t handler_began_ = 0; // now_ at the start of the handler on the fiber
    std::vector<engine::ClientAnswer> answers_{};

    // Lost in a crash.
    std::unique_ptr<NodeBase> node_{};
    std::map<std::string, std::string> cache_{};
    std::vector<Timer> timers_{};
    std::uint64_t no_timer_before_ = 0; // 0 until the node has started
    std::deque<Input> inbox_{};
    std::deque<std::variant<
        NodeMessage, engine::ClientAnswer, DiskRequest, AsyncRequest, std::function<void()>>>
        effects_{};
    std::string open_name_{}; // of file number 0
    std::optional<std::uint64_t> leader_term_{};
    bool io_failed_ = false; // or the node has asked to crash
    std::vector<Claim> claims_{};
    std::optional<Offer> offer_{}; // of this handler, until it is accepted or declined
    /// A call of try_io() in a run with disk faults.
    struct Attempt {
        std::map<std::string, std::string> stored{}; // the cache without what is still queued
        bool begun = false;                          // the effects before it have been carried out
        int error = 0;
    };
    std::optional<Attempt> attempt_{};
};

} // namespace promtact::sim::detail
