// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The event loop of one node, and the calls that the node makes into it.
#include <algorithm>
#include <csignal>
#include <exception>
#include <utility>

#include <promtact/base/text/format.hpp>
#include <promtact/sim/workloads.hpp>

#include "host_internal.hpp"
#include "invariants_internal.hpp"
#include "run/step_watch_internal.hpp"
#include "serve/node_server_internal.hpp"
#include "supervisor/supervisor_internal.hpp"
#include "sweep/coverage_internal.hpp"

namespace promtact::sim {
namespace {

constexpr Purpose node_purpose = user_purpose(6);
constexpr Purpose libc_purpose = user_purpose(8);
constexpr std::uint64_t handlers_per_step_max = 100'000;

/// Passes the host to NodeBase(), so that users' constructors can call id() and forward nothing.
thread_local detail::NodeHost* starting_host = nullptr;

detail::NodeHost& take_starting_host() {
    const bool constructed_by_node_protocol_or_node_harness = starting_host != nullptr;
    PROMTACT_ASSERT(constructed_by_node_protocol_or_node_harness);
    return *std::exchange(starting_host, nullptr);
}

void count_check(std::vector<PropertyCount>& checks, std::string_view property) {
    constexpr std::size_t names_max = 32; // a name may have a number in it
    auto known = std::ranges::find(checks, property, &PropertyCount::name);
    if (known == checks.end() && checks.size() > names_max) known = checks.end() - 1;
    if (known != checks.end()) {
        ++known->evaluations;
    } else {
        const bool named = checks.size() < names_max;
        checks.push_back(safety_count(std::string(named ? property : other_checks_property), 1));
    }
}

/// The engine reports what a handler throws.
void pass_on(const std::exception_ptr& thrown) {
    if (thrown) std::rethrow_exception(thrown);
}

} // namespace

namespace detail {

/// While it lives, this thread runs code of the node.
class NodeHost::Entered {
  public:
    explicit Entered(NodeHost& host, engine::Outbox<NodeMessage>* outbox = nullptr)
        : host_(host), outer_(std::exchange(virtual_host, static_cast<VirtualHost*>(&host))) {
        host.outbox_ = outbox;
    }
    ~Entered() {
        host_.outbox_ = nullptr;
        virtual_host = outer_;
    }
    Entered(const Entered&) = delete;
    Entered& operator=(const Entered&) = delete;

  private:
    NodeHost& host_;
    VirtualHost* outer_;
};

NodeHost::NodeHost(NodeWorld& world, NodeId id)
    : world_(world), id_(id), disk_(world.pool, world.scenario, id),
      sync_steps_(setting_of(world.scenario, std::string(sync_steps_setting), 1)) {}

NodeHost::~NodeHost() {
    const Entered entered(*this);
    while (in_sync()) // to destroy the handler's locals
        static_cast<void>(fiber_->resume());
    node_.reset(); // before the members, since its destructor may call the host
    if (fiber_) Fiber::release(std::move(fiber_));
}

template <class Handler>
void NodeHost::call(Handler handler) {
    if (!world_.stops_in_syncs && !world_.has_disk_faults) return handler();
    if (!fiber_) fiber_ = Fiber::acquire();
    handler_began_ = now_;
    pass_on(fiber_->start(std::move(handler)));
}

void NodeHost::wait_for_sync() {
    if (world_.stops_in_syncs && !attempt_ && fiber_ && fiber_->running()) fiber_->suspend();
}

std::uint64_t NodeHost::handler_clock() const {
    return fiber_ && fiber_->running() ? handler_began_ : now_;
}

std::uint64_t NodeHost::elapsed_ns() const {
    const std::uint64_t tick_ns = world_.scenario.tick_ns;
    return handler_clock() * (tick_ns == 0 ? 1'000'000 : tick_ns);
}

std::uint64_t NodeHost::random_bits() {
    return ChoiceStream(world_.scenario.seed, libc_purpose, id_.value()).bits({libc_draws_++});
}

void NodeHost::finish_handler() {
    const Entered entered(*this);
    while (in_sync())
        pass_on(fiber_->resume());
}

void NodeHost::submit(const Request& request, Step step) {
    const bool reads =
        request.command == Command::read || request.command == Command::compare_and_set;
    const Call* operation = world_.calls ? world_.calls->find(request.id) : nullptr;
    const std::string_view kind = operation == nullptr ? to_string(request.command)
                                                       : operation_name(operation->invocation.text);
    const bool changes = kind != "read" && (operation == nullptr || operation->invocation.changes);
    const Admission admission = world_.supervisor == nullptr
                                    ? Admission::owed
                                    : world_.supervisor->admit(id_, request, changes);
    if (admission == Admission::withheld) return;
    if (changes) world_.outcomes.expect(request.id, kind);
    world_.later_answers.sent(request, changes, step);
    Request shown = request;
    if (const Request* input = register_input(request)) {
        shown.command = input->command;
        shown.value = input->value;
    }
    inbox_.push_back({now_, shown});
    if (admission == Admission::not_owed) return;
    world_.unanswered[request.client] = {request.id, id_, step, reads};
    if (world_.progress) world_.progress->sent({request.id, kind, request.key, changes}, id_, step);
}

const Request* NodeHost::register_input(const Request& request) const {
    const Call* call = world_.calls ? world_.calls->find(request.id) : nullptr;
    return call == nullptr ? nullptr : std::any_cast<Request>(&call->invocation.input);
}

void NodeHost::after_effects(std::function<void()> action) {
    if (effects_.empty()) return action();
    effects_.emplace_back(std::move(action));
}

void NodeHost::queue_input(const NodeMessage& message) {
    inbox_.push_back({now_, message});
}

void NodeHost::move_answers(std::vector<engine::ClientAnswer>& answers) {
    answers.insert(answers.end(), answers_.begin(), answers_.end());
    answers_.clear();
}

void NodeHost::crash() {
    if (world_.invariants != nullptr) world_.invariants->before_crash(*this);
    finish_handler(); // it draws the same random numbers as without a fiber
    const Entered entered(*this);
    node_.reset();
    // Like a connection reset. Clients that waited for their timeout instead would sit out the
    // steps after a restart, which is when lost data shows.
    std::erase_if(world_.unanswered, [this](const auto& entry) {
        const auto& [client, waiting] = entry;
        if (waiting.asked != id_) return false;
        answers_.push_back(
            {.client = client, .id = waiting.request, .done = false, .unknown = true});
        return true;
    });
    cache_.clear();
    timers_.clear();
    no_timer_before_ = 0;
    inbox_.clear();
    effects_.clear();
    leader_term_.reset();
    in_step_ = false;
    io_failed_ = false;
    claims_.clear();
    attempt_.reset();
    if (world_.supervisor != nullptr) world_.supervisor->crashed(id_);
}

void NodeHost::start() {
    io_failed_ = !load_files();
    if (io_failed_) return;
    if (world_.kills != nullptr) world_.kills->enrol(id_, disk_);
    construct();
    call([this] { node_->on_start(); });
}

void NodeHost::construct() {
    ++incarnation_;
    starting_host = this;
    node_ = world_.make();
}

void NodeHost::run_arrived(engine::Outbox<NodeMessage>& outbox) {
    {
        const Entered entered(*this, &outbox);
        call([this] {
            const NodeMessage message = *std::exchange(arrived_, nullptr); // outlasts a sync
            node_->receive_erased(message.route().from, message.envelope());
        });
    }
    // A handler adds input only through its effects, and no timer that is due at once.
    if (!effects_.empty()) return run_queued(outbox, true);
    if (world_.invariants != nullptr) world_.invariants->after_handler(*this);
}

/// ran: a handler has run since the invariants were evaluated
void NodeHost::run_queued(engine::Outbox<NodeMessage>& outbox, bool ran) {
    const Entered entered(*this, &outbox);
    if (!node_ && !io_failed_) {
        start();
        ran = true;
    }
    bool resumed = false;
    for (std::uint64_t handled = 0; !io_failed_; ran = true) {
        const bool was_blocked = blocked();
        const bool flushed = flush(outbox);
        if (world_.invariants != nullptr) {
            if (!blocked() && (resumed || (was_blocked && !ran)))
                world_.invariants->after_sync(*this);
            if (ran) world_.invariants->after_handler(*this);
        }
        if (!flushed) return;
        resumed = in_sync();
        if (resumed) {
            pass_on(fiber_->resume());
            continue;
        }
        if (!handle_next()) return;
        if (handled++ == handlers_per_step_max) return misuse("endless messages to itself");
    }
}

bool NodeHost::has_timer_due() const {
    if (in_sync() && !effects_.empty()) {
        const auto* request = std::get_if<DiskRequest>(&effects_.front());
        return request != nullptr && request->due && *request->due <= now_;
    }
    return !blocked() &&
           std::ranges::any_of(timers_, [this](const Timer& one) { return one.due <= now_; });
}

/// Carries out effects in order. Returns false while one waits for the disk.
bool NodeHost::flush(engine::Outbox<NodeMessage>& outbox) {
    if (!collect_completions()) return false;
    for (; !effects_.empty(); effects_.pop_front()) {
        if (attempt_ && attempt_->error != 0) continue;
        auto* effect = &effects_.front();
        if (auto* request = std::get_if<DiskRequest>(effect)) {
            if (!complete(*request)) return false;
        } else if (auto* async = std::get_if<AsyncRequest>(effect)) {
            if (!issue(*async)) return false;
        } else if (const auto* answer = std::get_if<engine::ClientAnswer>(effect)) {
            note_answer(*answer);
        } else if (const auto* action = std::get_if<std::function<void()>>(effect)) {
            (*action)();
            if (io_failed_) return false;
        } else if (auto& message = std::get<NodeMessage>(*effect); message.route().to == id_) {
            inbox_.push_back({now_, std::move(message)});
        } else {
            outbox.send(std::move(message));
        }
    }
    return collect_completions();
}

void NodeHost::note_answer(const engine::ClientAnswer& answer) {
    answers_.push_back(answer);
    const Step now = world_.now();
    if (auto contradiction = world_.outcomes.note(answer, id_, now, world_.calls.get()))
        world_.violate(std::string(one_outcome_property), *std::move(contradiction));
    world_.later_answers.answered(answer, id_, now, world_.calls.get());
    if (world_.progress) world_.progress->answered(answer, now);
    if (world_.supervisor != nullptr) world_.supervisor->answered(answer);
    const auto open = world_.unanswered.find(answer.client);
    if (open == world_.unanswered.end() || open->second.request != answer.id) return;
    if (answer.done && open->second.reads)
        world_.last_read = std::max(world_.last_read, std::optional(open->second.sent));
    ++(answer.done ? world_.successes : world_.rejections);
    world_.unanswered.erase(open);
}

/// Runs the handler of the oldest timer or input, so that neither starves the other.
bool NodeHost::handle_next() {
    const auto timer = std::min_element(timers_.begin(), timers_.end());
    no_timer_before_ = timer == timers_.end() ? UINT64_MAX : timer->due;
    const std::uint64_t oldest = inbox_.empty() ? now_ : inbox_.front().arrived;
    if (timer != timers_.end() && timer->due <= oldest) {
        const std::uint64_t number = timer->number;
        timers_.erase(timer);
        call([this, number] { node_->on_timer(number); });
        return true;
    }
    if (inbox_.empty()) return false;
    call([this] {
        const Input input = std::move(inbox_.front());
        inbox_.pop_front();
        if (const auto* message = std::get_if<NodeMessage>(&input.what)) {
            node_->receive_erased(message->route().from, message->envelope());
        } else if (const auto* request = std::get_if<Request>(&input.what)) {
            node_->on_request(*request);
        } else {
            std::get<NodeBase::Completion>(input.what)();
        }
    });
    return true;
}

// Follows handle_next(). A timer that a handler sets is not due before the next tick.
std::vector<const NodeMessage*> NodeHost::upcoming(const NodeBase& node, std::size_t most) {
    const NodeHost& host = node.host_;
    std::vector<const NodeMessage*> messages;
    if (!host.effects_.empty() || host.disk_.in_flight() > 0) return messages;
    messages.reserve(most);
    const std::uint64_t timer_due =
        host.timers_.empty() ? UINT64_MAX : std::ranges::min(host.timers_).due;
    for (const Input& input : host.inbox_) {
        const auto* message = std::get_if<NodeMessage>(&input.what);
        const bool clock_went_back = input.arrived > host.now_;
        if (message == nullptr || timer_due <= input.arrived || clock_went_back ||
            messages.size() == most)
            return messages;
        messages.push_back(message);
    }
    if (host.in_step_ && timer_due > host.now_) host.world_.arriving(host.id_, messages);
    messages.resize(std::min(messages.size(), most));
    return messages;
}

void NodeHost::misuse(const std::string& text) const {
    world_.violate("sim::Node is used correctly", format_text("node {}: {}", id_.value(), text));
}

} // namespace detail

NodeBase::NodeBase() : host_(take_starting_host()) {}

NodeId NodeBase::id() const {
    return host_.id_;
}

std::uint32_t NodeBase::cluster_size() const {
    return host_.world_.scenario.nodes;
}

std::uint64_t NodeBase::now() const {
    return host_.handler_clock();
}

void NodeBase::set_timer(std::uint64_t timer, std::uint64_t ticks) {
    const std::uint64_t due = now() + std::clamp<std::uint64_t>(ticks, 1, UINT64_MAX - now());
    cancel_timer(timer);
    host_.timers_.push_back({.due = due, .number = timer});
    host_.no_timer_before_ = std::min(host_.no_timer_before_, due);
}

void NodeBase::cancel_timer(std::uint64_t timer) {
    std::erase_if(host_.timers_, [timer](const auto& one) { return one.number == timer; });
}

std::uint64_t NodeBase::random(std::uint64_t low, std::uint64_t high) {
    if (low > high) host_.misuse("random(low, high) with low above high");
    const ChoiceStream stream(host_.world_.scenario.seed, node_purpose, id().value());
    return stream.between({host_.draws_++}, low, std::max(low, high));
}

Files& NodeBase::files() {
    return host_;
}

const Files& NodeBase::files() const {
    return host_;
}

void NodeBase::reply(const Request& request, std::optional<std::uint64_t> value) {
    if (host_.register_input(request) != nullptr) {
        SetModel::Output output;
        if (value && request.command == Command::read)
            output.elements.push_back(static_cast<std::int64_t>(*value));
        return reply_with(request, std::move(output));
    }
    if (const auto& calls = host_.world_.calls)
        return host_.misuse("reply() in the " + calls->name() + " workload: use reply_with()");
    if (request.command == Command::compare_and_set) {
        return host_.misuse("reply() to a compare-and-set: use reply_cas() or reject(), or set "
                            "\"compareAndSets\": 0 in the workload");
    }
    if (request.command != Command::read) value.reset();
    host_.effects_.emplace_back(
        engine::ClientAnswer{.client = request.client, .id = request.id, .value = value});
}

void NodeBase::reply_cas(const Request& request, bool swapped) {
    if (request.command != Command::compare_and_set)
        return host_.misuse("reply_cas() to a request that is no compare-and-set");
    if (host_.world_.server != nullptr) return host_.world_.server->reply_with(request, swapped);
    host_.effects_.emplace_back(
        engine::ClientAnswer{.client = request.client, .id = request.id, .succeeded = swapped});
}

void NodeBase::reject(const Request& request) {
    host_.effects_.emplace_back(
        engine::ClientAnswer{.client = request.client, .id = request.id, .done = false});
}

void NodeBase::reply_unknown(const Request& request) {
    host_.effects_.emplace_back(engine::ClientAnswer{
        .client = request.client, .id = request.id, .done = false, .unknown = true});
}

void NodeBase::check(bool holds, std::string_view property) {
    count_check(host_.world_.checks, property.empty() ? "check()" : property);
    if (holds) return;
    if (std::exchange(run_position.traps_failed_check, false))
        static_cast<void>(std::raise(SIGTRAP));
    host_.world_.violate(
        std::string(property), std::string(check_prefix) + std::to_string(id().value()));
}

void NodeBase::reach(std::string_view goal) {
    if (host_.world_.goals == nullptr) return; // the run is over
    engine::Goals& goals = *host_.world_.goals;
    if (std::ranges::count(goals.all(), goal, &engine::Goals::Goal::sentence) == 0)
        return host_.misuse("goal \"" + std::string(goal) + "\" is not in NodeOptions::goals");
    goals.reach(goal);
}

std::uint64_t NodeBase::setting(std::string_view name, std::uint64_t fallback) const {
    if (std::ranges::count(host_.world_.settings, name, &SettingRange::name) == 0)
        host_.misuse("setting \"" + std::string(name) + "\" is not in NodeOptions::settings");
    return setting_of(host_.world_.scenario, std::string(name), fallback);
}

void NodeBase::set_leader_term(std::optional<std::uint64_t> term) {
    host_.leader_term_ = term;
}

[[gnu::flatten]] detail::Envelope&
NodeBase::unused_envelope(MakeEnvelope make, std::string_view label) {
    detail::NodeWorld& world = host_.world_;
    detail::Envelope* envelope = world.unused_envelopes;
    if (envelope == nullptr) {
        envelope = world.envelopes.emplace_back(make()).get();
        envelope->unused = &world.unused_envelopes;
    }
    world.unused_envelopes = envelope->next_unused;
    envelope->digest = digest128(std::as_bytes(std::span(label)));
    return *envelope;
}

[[gnu::flatten]] void NodeBase::post_erased(NodeId to, detail::Envelope& envelope) {
    const engine::Route route{host_.id_, to};
    if (host_.outbox_ != nullptr && host_.effects_.empty() && to != host_.id_)
        return host_.outbox_->send({route, envelope});
    host_.effects_.emplace_back(detail::NodeMessage(route, envelope));
}

} // namespace promtact::sim
