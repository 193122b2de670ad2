// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Registers on the Raft core, in one thread. Every node serves reads and forwards writes.
#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include <poll.h>
#include <sys/socket.h>

#include <promtact/base/text/json_line.hpp>
#include <promtact/raft/core.hpp>
#include <promtact/wire/peer.hpp>

#include "detector_internal.hpp"
#include "disk_internal.hpp"
#include "programs_internal.hpp"

namespace promtact::subject {
namespace {

constexpr raft::Index snapshot_every = 16;
constexpr raft::Index entries_lost = 16;
constexpr Millis moment_length{300};
constexpr auto forwarded_write = wire::FrameKind::hello; // has no other use here

struct Register {
    std::string value{};
    raft::Index index = 0;
};
using Registers = std::map<std::string, Register>;

wire::Bytes encode_registers(const Registers& registers) {
    wire::Bytes out;
    wire::Writer put(out);
    put(static_cast<std::uint32_t>(registers.size()));
    for (const auto& [key, held] : registers)
        put(key, held.value, held.index);
    return out;
}

Registers decode_registers(const wire::Bytes& bytes) {
    Registers registers;
    wire::Reader get(bytes);
    std::uint32_t count = 0;
    for (get(count); count > 0; --count) {
        std::string key;
        get(key);
        get(registers[key].value, registers[key].index);
    }
    return registers;
}

class Server {
  public:
    Server(raft::Core core, raft::MemoryStore& store, Disk& disk, Bug& bug)
        : core_(std::move(core)), store_(store), disk_(disk), bug_(bug),
          detector_(core_.id(), core_.options().incarnation, bug),
          registers_(decode_registers(store.image().state)) {}

    Result<void> run(const std::vector<in_addr>& members);

  private:
    /// A client has one request in flight on a connection, so its number names the request.
    struct Inbound {
        Link link{};
        std::string key{};
    };

    void wait_and_receive();
    void keep_time();
    void on_frame(std::uint64_t connection, const Received& frame);
    void on_request(std::uint64_t connection, const wire::Bytes& payload);
    void reply(std::uint64_t connection, const std::string& fields);
    void answer_read(std::uint64_t connection);
    void drain();
    void send(raft::Message& message);
    void apply(const raft::Entry& entry);
    Result<void> compact();
    void update_situation();

    raft::Core core_;
    raft::MemoryStore& store_;
    Disk& disk_;
    Bug& bug_;
    Detector detector_;
    Registers registers_;
    raft::Output out_{};
    UniqueFd pings_{};
    std::array<UniqueFd, 2> listeners_{};
    std::map<std::uint64_t, Inbound> inbound_{};
    std::uint64_t accepted_ = 0;
    Millis now_ = read_clock();
    Millis next_tick_ = now_;
    Millis busy_ = now_; // the last time with a write or without a leader
    raft::Term led_term_ = 0;
    std::map<Moment, Millis> began_{};
    Situation situation_{};
    std::optional<Registers> stale_{};
    bool has_lost_ = false;
};

Result<void> Server::run(const std::vector<in_addr>& members) {
    for (raft::NodeId id = 1; id <= members.size(); ++id) {
        if (id != core_.id()) detector_.peers[id].address = members[id - 1];
    }
    const in_addr own = members[core_.id() - 1];
    PROMTACT_TRY_ASSIGN(pings_, listen_on(own, peer_port, SOCK_DGRAM));
    PROMTACT_TRY_ASSIGN(listeners_[0], listen_on(own, peer_port, SOCK_STREAM));
    PROMTACT_TRY_ASSIGN(listeners_[1], listen_on(own, client_port, SOCK_STREAM));
    if (core_.options().incarnation > 1) began_[Moment::restarted] = now_;
    log_line("info: serving from index " + std::to_string(core_.applied()));
    while (core_.fault() == raft::Fault::none) {
        update_situation();
        wait_and_receive();
        drain();
        for (auto& [id, peer] : detector_.peers)
            peer.link.flush();
        PROMTACT_TRY(compact());
    }
    return Error{Errc::corrupt, 0, "Raft stopped: " + std::string(to_string(core_.fault()))};
}

void Server::wait_and_receive() {
    std::erase_if(inbound_, [](const auto& one) { return !one.second.link.socket; });
    std::vector<pollfd> polled;
    polled.reserve(detector_.peers.size());
    for (const auto& [id, peer] : detector_.peers)
        polled.push_back({peer.link.socket.get(), peer.link.events(), 0});
    for (const auto& [number, one] : inbound_)
        polled.push_back({one.link.socket.get(), POLLIN, 0});
    for (const UniqueFd& listener : listeners_)
        polled.push_back({listener.get(), POLLIN, 0});
    polled.push_back({pings_.get(), POLLIN, 0});
    ::poll(polled.data(), polled.size(), static_cast<int>((next_tick_ - now_).count()));
    now_ = read_clock();
    std::array<std::byte, 128> datagram{};
    while (polled.back().revents != 0) {
        const ssize_t size = ::recv(pings_.get(), datagram.data(), datagram.size(), 0);
        if (size < 0) break;
        detector_.on_ping({datagram.data(), static_cast<std::size_t>(size)}, now_);
    }
    keep_time();
    auto next = polled.begin();
    for (auto& [id, peer] : detector_.peers) {
        if ((next++)->revents != 0) peer.link.receive();
    }
    for (auto& [number, one] : inbound_) {
        if ((next++)->revents == 0) continue;
        for (const Received& frame : one.link.receive())
            on_frame(number, frame);
    }
    for (const UniqueFd& listener : listeners_) {
        if ((next++)->revents == 0) continue;
        inbound_[++accepted_].link.socket =
            UniqueFd(::accept4(listener.get(), nullptr, nullptr, SOCK_NONBLOCK));
    }
}

void Server::keep_time() {
    if (now_ < next_tick_) return;
    const Millis late = now_ - next_tick_;
    const auto ticks = 1 + late / tick;
    next_tick_ += ticks * tick;
    detector_.on_tick(pings_, situation_, now_, late);
    core_.tick(static_cast<std::uint64_t>(ticks));
}

void Server::on_frame(std::uint64_t connection, const Received& frame) {
    if (frame.kind == wire::FrameKind::request) return on_request(connection, frame.payload);
    if (bug_.shows(Symptom::no_recovery)) return;
    if (frame.kind == forwarded_write) {
        core_.propose(frame.payload); // if it is refused, the client times out
    } else if (const auto message = wire::decode_message(frame.payload)) {
        core_.step(*message);
    }
}

void Server::on_request(std::uint64_t connection, const wire::Bytes& payload) {
    std::string function;
    std::string value;
    std::string& key = inbound_.at(connection).key;
    wire::Reader{payload}(function, key, value);
    if (function == "status") {
        return reply(
            connection, R"("ok", "term": )" + std::to_string(core_.term()) + R"(, "leader": )" +
                            (situation_.leads ? "true" : "false"));
    }
    if (function == "read" && core_.read_index(connection) == raft::ReadStatus::accepted) return;
    if (function == "write" && core_.leader() != raft::no_node) {
        const wire::Bytes frame = framed(
            forwarded_write, core_.id(), core_.options().incarnation, connection, key, value);
        if (core_.leader() != core_.id())
            return detector_.peers.at(core_.leader()).link.send(frame);
        if (core_.propose(std::span(frame).subspan(wire::frame_header_bytes)).accepted()) return;
    }
    reply(connection, R"("fail", "error": "refused")");
}

void Server::reply(std::uint64_t connection, const std::string& fields) {
    const auto found = inbound_.find(connection);
    if (found == inbound_.end()) return;
    found->second.link.send(framed(wire::FrameKind::response, R"({"type": )" + fields + "}"));
    found->second.link.flush();
}

void Server::answer_read(std::uint64_t connection) {
    if (!inbound_.contains(connection)) return;
    if (bug_.shows(Symptom::lost_write) && !std::exchange(has_lost_, true)) {
        std::erase_if(registers_, [&](const auto& one) {
            return one.second.index + entries_lost > core_.applied();
        });
    }
    const Registers& source = stale_ ? *stale_ : registers_;
    const auto found = source.find(inbound_.at(connection).key);
    reply(
        connection,
        R"("ok", "value": )" + (found == source.end() ? "null" : json_string(found->second.value)));
}

void Server::drain() {
    if (!stale_ && bug_.shows(Symptom::stale_read)) stale_ = registers_;
    while (core_.has_output()) {
        core_.take(out_);
        if (out_.must_persist()) {
            const auto begun = store_.begin(out_);
            PROMTACT_ASSERT(begun.has_value());
            disk_.save(out_);
        }
        for (raft::Message& message : out_.messages)
            send(message);
        if (out_.installed) {
            registers_ = decode_registers(store_.image().state);
            busy_ = began_[Moment::installed] = now_;
            log_line(
                "info: installed a snapshot at index " + std::to_string(out_.installed->index));
        }
        for (const raft::Entries& entries : out_.apply) {
            for (const raft::Entry& entry : entries)
                apply(entry);
        }
        for (const raft::ReadyRead& read : out_.reads)
            answer_read(read.context);
        for (const raft::FailedRead& read : out_.failed_reads)
            reply(read.context, R"("fail", "error": "no quorum")");
        if (out_.released != 0) store_.release(out_.released);
        if (out_.received) core_.install(out_.received->index);
        if (const auto proof = store_.next().value()) core_.persisted(*proof);
    }
}

void Server::send(raft::Message& message) {
    if (message.chunk) {
        const raft::Image& image = store_.image();
        if (message.chunk->meta != image.snapshot) return core_.snapshot_unavailable(message.to);
        raft::SnapshotChunk chunk = *message.chunk;
        const auto data = std::span(image.state).subspan(chunk.offset, chunk.length);
        chunk.data.assign(data.begin(), data.end());
        message.chunk = std::make_unique<raft::SnapshotChunk>(std::move(chunk));
    }
    wire::Bytes frame;
    wire::encode(message, frame);
    detector_.peers.at(message.to).link.send(frame);
}

void Server::apply(const raft::Entry& entry) {
    if (entry.kind != raft::EntryKind::command) return;
    raft::NodeId origin = 0;
    std::uint32_t incarnation = 0;
    std::uint64_t connection = 0;
    std::string key;
    std::string value;
    wire::Reader{entry.data}(origin, incarnation, connection, key, value);
    registers_[key] = {value, entry.index};
    busy_ = now_;
    if (origin == core_.id() && incarnation == core_.options().incarnation) {
        reply(connection, R"("ok")");
    }
}

Result<void> Server::compact() {
    if (core_.applied() < core_.snapshot().index + snapshot_every) return {};
    const raft::SnapshotMeta meta =
        store_.save_snapshot(*core_.snapshot_at(core_.applied()), encode_registers(registers_));
    disk_.checkpoint(Moment::snapshot_write);
    log_line("info: saved a snapshot at index " + std::to_string(meta.index));
    return core_.compact(meta);
}

void Server::update_situation() {
    const bool has_leader = core_.leader() != raft::no_node;
    const bool elected = has_leader && core_.term() != led_term_;
    const bool leads = core_.role() == raft::Role::leader;
    // Neither the first election nor finding the leader after a restart is a change of leader.
    const bool changed = elected && (led_term_ != 0 || (leads && core_.options().incarnation > 1));
    if (changed) began_[Moment::elected] = now_;
    if (!has_leader || elected || registers_.empty()) busy_ = now_;
    situation_ = {.leads = leads};
    if (now_ - busy_ > moment_length) situation_.add(Moment::idle);
    for (const auto& [moment, time] : began_) {
        if (now_ - time <= moment_length) situation_.add(moment);
    }
    disk_.keep_alive(situation_, now_);
    if (!elected) return;
    led_term_ = core_.term();
    log_line(
        std::string(changed ? "info: became " : "info: joined as ") +
        (leads ? "leader" : "follower") + " in term " + std::to_string(led_term_));
}

} // namespace

Result<void> run_server(raft::NodeId id, const std::vector<in_addr>& members, Bug bug) {
    raft::MemoryStore store;
    store.image().snapshot.configuration = raft::make_configuration({1, 2, 3});
    Disk disk(store.image(), bug);
    const raft::Options options{
        .id = id,
        .seed = static_cast<std::uint64_t>(read_clock().count()), // any node may lead
        .incarnation = disk.recover(),
        .election_ticks = 4,
        .heartbeat_ticks = 1,
        .trailing_entries = 4};
    PROMTACT_TRY_ASSIGN(raft::Core core, raft::Core::open(options, store.image().recovered()));
    return Server(std::move(core), store, disk, bug).run(members);
}

} // namespace promtact::subject
