// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "member.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/kv/snapshot_loader.hpp>

#include "client_command.hpp"
#include "oracles/ghost.hpp"

namespace promtact::raft_sim {
namespace {

using engine::ClientCommand;
using engine::ClientOperation;

std::optional<std::uint64_t> number_in(std::optional<std::string_view> value) {
    if (!value) return std::nullopt;
    const auto number = parse_u64(*value);
    PROMTACT_ASSERT(number.has_value()); // clients write nothing else
    return *number;
}

} // namespace

Member::Member(const Settings& settings, raft::NodeId id)
    : settings_(settings), id_(id), store_(settings, id, first_image(settings, id)) {
    const SimStore::Start start = store_.start();
    PROMTACT_ASSERT(start.opened); // faults come later
    const bool whole = open(start.incarnation);
    PROMTACT_ASSERT(whole);
}

/// False when the disk holds what the core does not take: it begins with nothing then.
bool Member::open(std::optional<std::uint32_t> incarnation) {
    raft::Options options = settings_.raft;
    options.id = id_;
    options.priority = settings_.preferred != 0 && id_ > settings_.preferred ? 1 : 0;
    options.seed = settings_.seed;
    incarnation_ = incarnation.value_or(incarnation_ + 1);
    options.incarnation = incarnation_;
    auto core = raft::Core::open(options, disk().recovered());
    const bool taken = core.has_value();
    if (!taken) core = raft::Core::open(options, {});
    PROMTACT_ASSERT(core.has_value());
    core_.emplace(std::move(core).value());
    machine_ = kv::StateMachine(settings_.limits);
    const auto state = store_.state();
    if (!state) core_->storage_failed(); // nobody runs, or the disk cannot be read
    return (!state || state->empty() || load_machine(*state)) && taken;
}

/// Opened at once, so that there is something to look at; the engine does not touch it before it
/// restarts.
void Member::crash(Ghost& ghost) {
    before_ = core_->counters();
    requests_.crashed();
    out_.clear();
    arrived_.clear();
    snapshot_wanted_ = false;
    transfer_in_ = 0;
    leased_.reset();
    hasty_ = false;
    core_.reset();
    store_.crash();
    const bool whole = open();
    if (!whole) ghost.on_trouble(id_, "recovery refuses what the disk holds");
    ghost.on_open(*core_);
}

/// Of the model nothing is new; the real store shows only now what the disk has kept.
void Member::restart(Ghost& ghost) {
    const StartFaults faults = std::exchange(next_start_, {});
    if (!settings_.wal && !faults.tear && !faults.corrupt) return;
    const bool corrupted = settings_.corrupted.contains(id_);
    const raft::Image known = corrupted ? disk() : raft::Image{};
    const SimStore::Start start = store_.start(faults);
    if (!start.opened) { // it stays as the crash left it
        if (!settings_.disks_fail && !corrupted) ghost.on_trouble(id_, "its store does not open");
        return;
    }
    if (corrupted && disk().hard.possible_loss) ghost.on_possible_loss(id_, known);
    tally_.logs_shortened += start.shortened ? 1 : 0;
    if (start.lost || (!corrupted && (start.shortened || start.lost_snapshot))) {
        ghost.on_trouble(
            id_, "its disk has lost what it had called durable, which no store can make up for");
    }
    const bool whole = open(start.incarnation);
    if (!whole) ghost.on_trouble(id_, "recovery refuses what the disk holds");
    ghost.on_open(*core_);
}

void Member::tick() {
    ++now_;
    store_.tick();
    core_->tick();
}

void Member::resume(std::uint64_t ticks) {
    now_ += ticks;
    core_->tick(ticks);
}

void Member::take_proofs() {
    if (const auto proof = store_.next()) core_->persisted(*proof);
    if (store_.stopped()) core_->storage_failed();
}

void Member::drain(Ghost& ghost, engine::Outbox<raft::Message>& sent) {
    take_proofs();
    ghost.on_state(*core_);
    if (snapshot_wanted_) make_snapshot(ghost);
    while (core_->has_output()) {
        core_->take(out_);
        if (out_.installed) ghost.on_installed(*core_, *out_.installed);
        for (const raft::Entries& entries : out_.entries)
            ghost.on_entries(*core_, entries);
        if (out_.must_persist()) store_.begin(out_);
        ghost.on_taken(*core_);
        const bool handed_over = out_.transfer && !out_.transfer->failure;
        if (handed_over && core_->term() <= transfer_in_)
            ghost.on_trouble(id_, "it says that leadership was handed over, and it was not");
        send(ghost, sent);
        apply(ghost);
        answer_reads(ghost);
        for (const raft::FailedProposals& failed : out_.failed_proposals)
            requests_.failed(failed);
        count();
        take_proofs();
        ghost.on_state(*core_);
    }
    look_at_words(ghost);
}

/// Whether the core keeps its word: has_output() says what take() would hand out, no command is
/// taken while leadership is handed over, and that it was means a later term. A core that has
/// stopped owes nobody an answer.
void Member::look_at_words(Ghost& ghost) {
    if (core_->fault() != raft::Fault::none && requests_.oldest())
        ghost.on_trouble(id_, "it has stopped, and somebody still waits for its answer");
    if (std::exchange(hasty_, false))
        ghost.on_trouble(id_, "it takes a command while it hands leadership over");
    PROMTACT_ASSERT(!core_->has_output());
    constexpr std::uint64_t every = 64; // a copy costs as much as some messages
    if (++drains_ % every != 0 || core_->fault() != raft::Fault::none) return;
    raft::Core copy = *core_;
    copy.take(unsaid_);
    if (!unsaid_.empty()) ghost.on_trouble(id_, "it has something to do, and does not say so");
}

void Member::count() {
    tally_.leaderships_lost += out_.failed_proposals.size();
    tally_.read_batches += out_.reads.size() > 1 ? 1 : 0;
    const std::uint64_t leased = core_->counters().reads_by_lease;
    if (out_.transfer && !out_.transfer->failure) leased_ = leased;
    tally_.leased_again += leased_ && leased > *leased_ ? 1 : 0;
    const auto& transfer = out_.transfer;
    tally_.transfers_timed_out += transfer && transfer->failure == raft::Failure::timeout ? 1 : 0;
}

void Member::send(Ghost& ghost, engine::Outbox<raft::Message>& sent) {
    for (raft::Message& message : out_.messages) {
        if (message.chunk != nullptr && !fill(message)) continue;
        ghost.on_send(*core_, message);
        sent.send(std::move(message));
    }
}

/// Chunks of snapshots get their bytes here. A snapshot that cannot be read is as an entry that
/// cannot: the member stops.
bool Member::fill(raft::Message& message) {
    const auto filled = store_.fill(message);
    if (filled) return true;
    if (filled.error().code == Errc::not_found) {
        core_->snapshot_unavailable(message.to);
    } else if (filled.error().code != Errc::busy) { // else it is asked for again
        core_->storage_failed();
    }
    return false;
}

void Member::apply(Ghost& ghost) {
    if (out_.installed) {
        if (!load_machine(arrived_))
            ghost.on_trouble(id_, "the snapshot that is installed is not whole");
        requests_.skipped(machine_.applied());
        ghost.on_digest(id_, machine_.applied(), machine_.digest());
    }
    for (const raft::Entries& run : out_.apply) {
        for (const raft::Entry& entry : run)
            apply(ghost, entry);
    }
    if (out_.released != 0) store_.release(out_.released);
    if (out_.received) receive_snapshot();
    const bool due = settings_.snapshot_every != 0 &&
                     machine_.applied() >= core_->snapshot().index + settings_.snapshot_every;
    if (due) make_snapshot(ghost);
}

void Member::apply(Ghost& ghost, const raft::Entry& entry) {
    ghost.on_apply(*core_, entry);
    if (entry.kind != raft::EntryKind::command) {
        machine_.skip_to(entry.index);
        requests_.applied(entry, nullptr);
    } else {
        const std::size_t sessions = machine_.sessions().size();
        const auto answer = machine_.apply(entry.index, entry.data);
        tally_.sessions_expired += machine_.sessions().size() < sessions ? 1 : 0;
        PROMTACT_ASSERT(answer.has_value());
        const bool carried_out = !answer->duplicate && (answer->status == kv::Status::ok ||
                                                        answer->status == kv::Status::mismatch);
        tally_.repeated += answer->duplicate ? 1 : 0;
        const auto command = kv::decode_command(entry.data);
        if (carried_out && command && command->request.session != 0)
            ghost.on_request(id_, entry.index, command->request);
        requests_.applied(entry, &*answer);
    }
    ghost.on_digest(id_, entry.index, machine_.digest());
}

void Member::answer_reads(Ghost& ghost) {
    for (const raft::ReadyRead& read : out_.reads) {
        const auto asked = requests_.take_read(read.context);
        ghost.on_read(
            id_, {.committed = asked ? asked->committed : 0,
                  .index = read.index,
                  .applied = machine_.applied(),
                  .asked = asked.has_value()});
        if (!asked) continue;
        requests_.answered_read(*asked, number_in(machine_.get(key_of(asked->operation))));
    }
    for (const raft::FailedRead& read : out_.failed_reads)
        requests_.failed(read);
}

void Member::receive_snapshot() {
    kv::SnapshotLoader loader;
    arrived_ = store_.arrived(*out_.received).value_or(std::vector<std::byte>{});
    const bool whole = loader.feed(arrived_).has_value() && std::move(loader).finish().has_value();
    if (whole) {
        core_->install(out_.received->index);
    } else {
        core_->install_failed(out_.received->index);
    }
}

bool Member::load_machine(std::span<const std::byte> state) {
    kv::SnapshotLoader loader;
    if (!loader.feed(state)) return false;
    auto machine = std::move(loader).finish();
    if (!machine) return false;
    machine_ = *std::move(machine);
    return true;
}

void Member::make_snapshot(Ghost& ghost) {
    snapshot_wanted_ = false;
    auto meta = core_->snapshot_at(machine_.applied());
    if (!meta) return;
    machine_.begin_snapshot();
    std::vector<std::byte> state;
    while (!machine_.snapshot_done()) {
        constexpr std::size_t piece = 4096;
        const std::size_t begin = state.size();
        state.resize(begin + piece);
        state.resize(begin + machine_.read_snapshot(std::span(state).subspan(begin)));
    }
    machine_.end_snapshot();
    meta->bytes = state.size();
    ghost.on_snapshot(*core_, *meta);
    if (!store_.save_snapshot(*meta, std::move(state), core_->oldest_snapshot_in_use())) return;
    if (!core_->compact(*meta)) ghost.on_trouble(id_, "the snapshot that was just made is refused");
}

raft::TransferStatus Member::transfer(raft::NodeId to) {
    const raft::TransferStatus status = core_->transfer(to);
    if (status == raft::TransferStatus::accepted) transfer_in_ = core_->term();
    return status;
}

raft::ProposeResult Member::propose(std::span<const std::byte> command) {
    const bool hands_over = core_->transferring_to() != raft::no_node;
    const raft::ProposeResult result = core_->propose(command);
    hasty_ = hasty_ || (hands_over && result.accepted());
    return result;
}

void Member::propose(std::uint64_t number) {
    const std::string key = "p" + std::to_string(number % 8);
    std::string value = std::to_string(number);
    if (value.size() < settings_.value_bytes) value.resize(settings_.value_bytes, '.');
    const kv::Command put{.operation = kv::Operation::put, .key = key, .value = value};
    note(propose(encoded(put)), std::nullopt);
}

void Member::note(
    const raft::ProposeResult& result, const std::optional<ClientOperation>& operation) {
    tally_.overloaded += result.status == raft::ProposeStatus::overloaded ? 1 : 0;
    tally_.changes_refused += result.status == raft::ProposeStatus::would_lose_quorum ? 1 : 0;
    requests_.proposed(result, operation, now_);
}

raft::ProposeResult Member::change(const raft::ConfigurationChange& change) {
    const raft::ProposeResult result = core_->propose_config(change);
    note(result, std::nullopt);
    return result;
}

void Member::submit(const ClientOperation& operation, const Ghost& ghost) {
    if (operation.command != ClientCommand::read) {
        const std::vector<std::byte> command =
            command_of(operation, settings_.timed_commands ? now_ : 0);
        const raft::ProposeResult result = propose(command);
        note(result, operation);
        // Of what was refused the client knows that it will never happen.
        if (operation.session != 0 && result.accepted()) come_late(operation, command);
        return;
    }
    const std::uint64_t context = ++contexts_;
    const raft::ReadStatus status = core_->read_index(context);
    if (status != raft::ReadStatus::accepted)
        return requests_.refused(to_string(status), operation);
    requests_.read_asked(context, operation, ghost.committed(), now_);
}

/// Now and then the network has kept a copy of a request until the next one is there.
void Member::come_late(const ClientOperation& operation, const std::vector<std::byte>& command) {
    PROMTACT_ASSERT(operation.session != 0);
    constexpr std::uint64_t every = 4;
    auto& [number, before] = last_[operation.session];
    if (number + 1 == operation.number && operation.number % every == 0)
        note(propose(before), std::nullopt);
    number = operation.number;
    before = command;
}

std::optional<std::pair<raft::Index, raft::Term>> Member::probe() {
    const kv::Command put{.operation = kv::Operation::put, .key = "probe", .value = "probe"};
    const raft::ProposeResult result = propose(encoded(put));
    if (result.accepted()) return std::pair(result.index, result.term);
    const bool full = result.status == raft::ProposeStatus::overloaded;
    const raft::Log& log = core_->log(); // of others who were first, and must get on
    if (!full || log.last() == core_->commit()) return std::nullopt;
    return std::pair(log.last(), log.last_term());
}

std::uint64_t Member::oldest_request() const noexcept {
    const auto oldest = requests_.oldest();
    return oldest ? now_ - oldest->since : 0;
}

} // namespace promtact::raft_sim
