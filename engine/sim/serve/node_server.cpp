// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <utility>
#include <variant>

#include <promtact/base/text/format.hpp>

#include "node_server_internal.hpp"

namespace promtact::sim::detail {
namespace {

using program::EffectKind;

/// Timers and messages to itself that a node handles in a row, before the network has its turn.
constexpr int own_handlers_max = 256;

/// The only error after which the content of the files is still known.
bool lacks_space(const Result<void>& done) {
    return !done && done.error().code == Errc::no_space;
}

} // namespace

Protocol with_codec(Protocol protocol, ModelCodec codec) {
    protocol.serve.target<ServedProtocol>()->codec = codec;
    return protocol;
}

Result<ServedProtocol> served_protocol(const Protocol& protocol) {
    const auto* served = protocol.serve.target<ServedProtocol>();
    if (served == nullptr)
        return Error{Errc::invalid_argument, 0, protocol.name + " is not a sim::Node"};
    PROMTACT_TRY(served->check());
    return *served;
}

Result<void> ServedProtocol::check() const {
    if (encodes_messages) return {};
    return Error{
        Errc::invalid_argument, 0,
        "a message with a pointer, view or union cannot be sent on a real cluster. Replace that "
        "member, or add: std::string encode() const; static std::optional<Message> "
        "decode(std::string_view)"};
}

NodeServer::NodeServer(ServedProtocol protocol, wire::ClusterFile cluster, std::uint32_t id)
    : protocol_(std::move(protocol)), cluster_(std::move(cluster)), id_(id),
      network_(cluster_, id, protocol_.name, [this](const auto& origin, const auto& packet) {
          return receive(origin, packet);
      }) {}

Result<void> NodeServer::start(
    const std::filesystem::path& directory, std::uint64_t seed, std::vector<Setting> settings,
    NodeReports& reports) {
    PROMTACT_TRY(files_.open(directory));
    PROMTACT_TRY(network_.watch(files_.completion_fd(), [this] { collect_completions(); }));
    for (const std::string& goal : protocol_.options.goals)
        goals_.declare(goal);
    world_.scenario.seed = seed;
    world_.scenario.nodes = static_cast<std::uint32_t>(cluster_.nodes.size());
    world_.scenario.settings = std::move(settings);
    world_.make = protocol_.make;
    world_.settings = protocol_.settings;
    world_.options = &protocol_.options;
    world_.goals = &goals_;
    world_.reports = &reports;
    world_.server = this;
    world_.now = [this] { return Step(now()); };
    world_.violate = [this](const std::string& property, const std::string& text) {
        violated(property.empty() ? "check()" : property, text);
    };
    host_ = std::make_unique<NodeHost>(world_, NodeId(id_));
    restart();
    finish_handler();
    return status_;
}

/// After crash_here(), this is a kill: the new incarnation finds all that the old one wrote.
void NodeServer::restart() {
    NodeHost& host = *host_;
    host.node_.reset();
    host.effects_.clear();
    host.inbox_.clear();
    host.timers_.clear();
    host.claims_.clear();
    host.leader_term_.reset();
    host.io_failed_ = false;
    completions_.clear();
    auto stored = files_.read_all();
    if (!stored) return stop(std::move(stored).error());
    host.cache_ = *std::move(stored);
    read_clock();
    host.construct();
    host.node_->on_start();
}

void NodeServer::stop(Error why) {
    if (status_) status_ = std::move(why);
}

void NodeServer::shut_down() {
    stop({Errc::cancelled, 0, "the node has stopped"});
    if (host_) host_->node_.reset();
    network_.close();
}

/// Returns the time until the next tick.
std::chrono::nanoseconds NodeServer::read_clock() {
    const std::chrono::nanoseconds time = std::max(elapsed(), std::chrono::nanoseconds());
    host_->now_ = std::max(host_->now_, static_cast<std::uint64_t>(time / cluster_.tick) + 1);
    return cluster_.tick - time % cluster_.tick;
}

Result<void> NodeServer::turn(std::chrono::milliseconds time) {
    run_due();
    flush();
    PROMTACT_TRY(status_);
    const std::chrono::nanoseconds to_next_tick = read_clock();
    const std::uint64_t due = host_->inbox_.empty() ? host_->no_timer_before_ : 0;
    const auto ticks = static_cast<std::int64_t>(
        std::min<std::uint64_t>(due - std::min(due, now()), 1'000)); // poll() ends sooner anyway
    const auto to_timer =
        std::chrono::ceil<std::chrono::milliseconds>(to_next_tick + (ticks - 1) * cluster_.tick);
    PROMTACT_TRY(
        network_.poll(ticks == 0 ? std::chrono::milliseconds() : std::min(time, to_timer)));
    return status_;
}

/// Runs the handlers of timers, of completions and of the node's messages to itself.
void NodeServer::run_due() {
    for (int count = 0; count < own_handlers_max && status_; ++count) {
        read_clock();
        if (host_->inbox_.empty() && now() < host_->no_timer_before_) return;
        if (!host_->handle_next()) return;
        finish_handler();
    }
}

Result<void> NodeServer::receive(const serving::Origin& origin, const serving::Packet& packet) {
    const auto* message = std::get_if<serving::Message>(&packet);
    if (message == nullptr || !status_) return {};
    read_clock();
    if (!host_->receive(NodeId(origin.node), message->bytes)) {
        return Error{
            Errc::format, 0,
            format_text("a message from node {} cannot be decoded; check decode()", origin.node)};
    }
    finish_handler();
    // One read may bring many messages with a sync each, and timers must not wait for them all.
    if (now() >= host_->no_timer_before_ || !host_->inbox_.empty()) run_due();
    return {};
}

void NodeServer::deliver(const Request& request) {
    if (!status_) return;
    read_clock();
    host_->node_->on_request(request);
    finish_handler();
    run_due();
}

void NodeServer::deliver(const Offer& offer) {
    if (!status_) return;
    read_clock();
    host_->offer(offer);
    finish_handler();
}

void NodeServer::finish_handler() {
    for (carry_out(); host_->io_failed_ && status_; carry_out())
        restart();
    if (status_) handled(host_->claims_);
    host_->claims_.clear();
}

void NodeServer::reply_with(const Request& request, std::any output) {
    host_->effects_.emplace_back(std::function<void()>([this, request, kept = std::move(output)] {
        answered({.client = request.client, .id = request.id}, kept);
    }));
}

void NodeServer::carry_out() {
    NodeHost& host = *host_;
    for (; !host.effects_.empty(); host.effects_.pop_front()) {
        if (!status_ || host.io_failed_ || attempt_.value_or(0) != 0) continue;
        auto* effect = &host.effects_.front();
        if (auto* message = std::get_if<NodeMessage>(effect)) {
            send(std::move(*message));
        } else if (const auto* answer = std::get_if<engine::ClientAnswer>(effect)) {
            answered(*answer, {});
        } else if (auto* request = std::get_if<NodeHost::DiskRequest>(effect)) {
            apply(*request);
        } else if (auto* async = std::get_if<AsyncRequest>(effect)) {
            apply(*async);
        } else {
            std::get<std::function<void()>> (*effect)();
        }
    }
}

void NodeServer::send(NodeMessage message) {
    const std::uint32_t to = message.route().to.value();
    if (to == id_) return host_->inbox_.push_back({now(), std::move(message)});
    if (to == 0 || to > cluster_.nodes.size())
        return misuse(format_text("there is no node {} among {}", to, cluster_.nodes.size()));
    const std::string bytes = message.envelope().encode();
    if (bytes.size() > serving::message_bytes_max)
        return misuse(format_text("a message has {} bytes, and the limit is 16 MiB", bytes.size()));
    network_.send(to, serving::Message{bytes});
}

void NodeServer::apply(NodeHost::DiskRequest& request) {
    std::string& open = host_->open_name_;
    if (request.kind == IoKind::open || request.kind == IoKind::create) open = request.name;
    program::Effect effect{.amount = request.offset, .name = open, .in_place = true};
    switch (request.kind) {
    case IoKind::create:
    case IoKind::write:
        effect.kind = EffectKind::write;
        effect.text = std::move(request.bytes);
        break;
    case IoKind::truncate:
        effect.kind = EffectKind::truncate;
        break;
    case IoKind::rename:
        effect = {.kind = EffectKind::rename, .name = request.name, .text = request.new_name};
        break;
    case IoKind::unlink:
        effect = {.kind = EffectKind::remove, .name = request.name};
        break;
    case IoKind::sync_all:
        effect.kind = EffectKind::sync;
        break;
    case IoKind::sync_dir:
        effect = {.kind = EffectKind::sync_directory};
        break;
    default:
        return;
    }
    const bool syncs = request.kind == IoKind::sync_all || request.kind == IoKind::sync_dir;
    if (syncs) flush();
    Result<void> done = files_.apply(effect);
    if (attempt_ && !syncs && lacks_space(done)) {
        attempt_ = done.error().sys_errno;
        if (request.kind != IoKind::write) return;
        // Blocking writes append, and the simulator keeps no part of one that fails.
        done = files_.apply({.kind = EffectKind::truncate, .amount = request.offset, .name = open});
    }
    if (!done) stop(std::move(done).error());
}

void NodeServer::apply(AsyncRequest& request) {
    if (completions_.size() == NodeDisk::in_flight_max) {
        return misuse(
            format_text("more than {} asynchronous requests in flight", NodeDisk::in_flight_max));
    }
    const bool writes = request.kind == IoKind::write;
    const EffectKind sync = request.kind == IoKind::sync_all ? EffectKind::sync_async
                                                             : EffectKind::sync_directory_async;
    Result<void> done = files_.apply(
        {.kind = writes ? EffectKind::write_async : sync,
         .subject = ++tokens_,
         .amount = request.offset,
         .name = std::move(request.name),
         .text = std::move(request.bytes)});
    if (done) {
        completions_[tokens_] = std::move(request.done);
    } else if (writes && request.failed && lacks_space(done)) {
        const std::error_code error(done.error().sys_errno, std::generic_category());
        host_->post([failed = std::move(request.failed), error] { failed(error); });
    } else {
        stop(std::move(done).error());
    }
}

void NodeServer::collect_completions() {
    const auto tokens = files_.take_completed();
    if (!tokens) return stop(tokens.error());
    for (const std::uint64_t token : *tokens) {
        auto completion = completions_.extract(token); // none after crash_here()
        if (completion && completion.mapped()) host_->post(std::move(completion.mapped()));
    }
}

std::error_code NodeServer::try_io(const std::function<void()>& io) {
    if (attempt_) {
        misuse("try_io() in try_io()");
        return {};
    }
    carry_out();
    attempt_ = 0;
    io();
    carry_out();
    const int error = *std::exchange(attempt_, std::nullopt);
    if (error == 0) return {};
    auto stored = files_.read_all();
    if (stored) {
        host_->cache_ = *std::move(stored);
    } else {
        stop(std::move(stored).error());
    }
    return {error, std::generic_category()};
}

} // namespace promtact::sim::detail
