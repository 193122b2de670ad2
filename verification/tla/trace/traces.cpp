// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Five cores with in-memory stores under the simulation engine. The seed decides the options, the
// client requests, membership changes, partitions, disk delays, crashes and damaged log tails.
#include <array>
#include <memory>
#include <optional>
#include <vector>

#include <promtact/base/choice.hpp>
#include <promtact/engine/engine.hpp>
#include <promtact/raft/memory_store.hpp>
#include <promtact/tla/traces.hpp>

#include "recorder.hpp"

namespace promtact::tla {
namespace {

constexpr std::uint32_t node_count = 5; // Nodes in RaftTrace.cfg
constexpr raft::Term last_term = 18;    // a run ends here, safely below MaxTerm in RaftTrace.cfg
constexpr std::uint64_t run_steps = 200;

class TracedCluster {
  public:
    using Message = raft::Message;

    explicit TracedCluster(std::uint64_t seed) : choices_(seed, Purpose::workload, 0) {
        options_.seed = seed;
        options_.election_ticks = 8;
        options_.pre_vote = !one_in(3);
        options_.check_quorum = !one_in(3);
        options_.append_entries_max = 1 + below(3);
        options_.trailing_entries = below(2);
        options_.snapshot_chunk_bytes = 1 + below(2);
        if (one_in(4)) corrupting_ = NodeId(1 + below(3));
        if (corrupting_ && !one_in(3)) {
            lagging_ = NodeId(corrupting_->value() % 3 + 1);
            options_.pre_vote = false; // a pre-vote would stop most of its campaigns
        }
        for (std::uint32_t id = 1; id <= node_count; ++id) {
            ids_.emplace_back(id);
            if (first_.contains(id)) at(NodeId(id)).store.image().snapshot.configuration = first_;
            at(NodeId(id)).store.held = true;
            open(NodeId(id));
        }
    }

    std::uint32_t below(std::uint32_t bound) { return choices_.below_shared({draws_++}, bound); }
    bool one_in(std::uint32_t n) { return below(n) == 0; }
    [[nodiscard]] bool corrupts(NodeId id) const { return id == corrupting_; }
    [[nodiscard]] bool finished() const { return error_ || highest_term_ >= last_term; }
    [[nodiscard]] Result<std::string> line() const {
        if (error_) return *error_;
        return recorder_.line(options_.seed, options_.pre_vote, first_);
    }

    // The engine's interface.

    [[nodiscard]] std::span<const NodeId> nodes() const { return ids_; }
    [[nodiscard]] Digest128 digest(const Message& m) const { return raft::digest(m); }
    [[nodiscard]] engine::Route route(const Message& m) const {
        return {ids_[m.from - 1], ids_[m.to - 1]};
    }
    void deliver(NodeId id, const Message& m) {
        if (id == lagging_ && !m.entries.empty() && !one_in(8)) return;
        const auto step = [&](raft::Core& core) { core.step(m); };
        drive(at(id), step, &m);
    }
    void drain(NodeId id, engine::Outbox<Message>& outbox) {
        for (Message& m : std::exchange(at(id).outbox, {}))
            outbox.send(std::move(m));
    }
    void tick(NodeId id) {
        Member& member = at(id);
        while (member.store.pending() > 0 && one_in(2)) {
            member.store.complete(1);
            recorder_.synced(id.value());
            drive(member, [&](raft::Core& core) { core.persisted(*member.store.next().value()); });
        }
        drive(member, [](raft::Core& core) { core.tick(); });
        drive(member, [&](raft::Core& core) { operate(core, member.store); });
    }
    void crash(NodeId id) {
        raft::MemoryStore& store = at(id).store;
        const raft::HardState before = store.image().hard;
        store.complete_in_part(below(3));
        // The hard state is written last, so if it changed the whole batch is there.
        const raft::HardState& after = store.image().hard;
        if (after != before || after.possible_loss != before.possible_loss)
            recorder_.synced(id.value());
    }
    void restart(NodeId id) {
        const raft::Recovered recovered = open(id);
        recorder_.restarted(*at(id).core, recovered);
        if (one_in(id == corrupting_ ? 2 : 6)) damage(id);
        flush(at(id));
    }

  private:
    struct Member {
        std::optional<raft::Core> core{};
        raft::MemoryStore store{raft::Image{}};
        std::vector<Message> outbox{};
    };

    Member& at(NodeId id) { return members_[id.value() - 1]; }

    raft::Recovered open(NodeId id) {
        options_.id = id.value();
        ++options_.incarnation;
        raft::Recovered recovered = at(id).store.image().recovered();
        auto core = raft::Core::open(options_, recovered);
        if (core) {
            at(id).core = std::move(core).value();
        } else {
            error_ = core.error();
        }
        return recovered;
    }

    void damage(NodeId id) {
        raft::Image& image = at(id).store.image();
        const raft::Core& core = *at(id).core;
        if (core.term() == 0 || core.term() != image.hard.term) return;
        raft::Index keep = core.log().last();
        if (id == corrupting_) keep -= std::min<raft::Index>(below(8), keep - image.snapshot.index);
        image.entries.erase(image.entries.upper_bound(keep), image.entries.end());
        image.hard.commit = std::min(image.hard.commit, keep);
        const bool marked = !one_in(3);
        image.hard.loss_bounded = marked && (!image.hard.possible_loss || image.hard.loss_bounded);
        if (marked) {
            image.hard.reached =
                std::max(image.hard.reached, {core.log().last_term(), core.log().last()});
        }
        image.hard.possible_loss = true;
        open(id);
        recorder_.damaged(*at(id).core, marked);
    }

    void drive(
        Member& member, const std::function<void(raft::Core&)>& input,
        const Message* message = nullptr) {
        const raft::Core before = *member.core;
        input(*member.core);
        recorder_.input(before, *member.core, message);
        highest_term_ = std::max(highest_term_, member.core->term());
        flush(member);
    }

    void flush(Member& member) {
        const raft::Counters before = member.core->counters();
        raft::Output out;
        member.core->take(out);
        recorder_.output(before, *member.core, out);
        if (out.must_persist()) check(member.store.begin(out));
        if (out.released != 0) member.store.release(out.released);
        for (Message& m : out.messages) {
            if (m.chunk != nullptr) {
                auto chunk = std::make_shared<raft::SnapshotChunk>(*m.chunk); // shared by copies
                chunk->data.resize(chunk->length);
                m.chunk = std::move(chunk);
            }
            member.outbox.push_back(std::move(m));
        }
        if (out.received)
            drive(member, [&](raft::Core& core) { core.install(out.received->index); });
    }

    /// At most one request from a client or an operator. The core refuses many of them.
    void operate(raft::Core& core, raft::MemoryStore& store) {
        if (one_in(core.role() == raft::Role::leader ? 10 : 60)) {
            core.read_index(recorder_.read_context());
        } else if (one_in(12)) {
            core.propose(std::array{static_cast<std::byte>(1 + below(255))});
        } else if (!corrupting_ && one_in(15)) {
            core.propose_config(draw_change(core), one_in(3) ? raft::Force::yes : raft::Force::no);
        } else if (one_in(60)) {
            core.transfer(1 + below(node_count));
        } else if (one_in(lagging_ && core.id() == lagging_->value() ? 25 : 150)) {
            core.campaign();
        } else if (const auto meta = core.snapshot_at(core.applied()); meta && one_in(25)) {
            check(core.compact(store.save_snapshot(*meta, std::vector<std::byte>(2))));
        }
    }

    raft::ConfigurationChange draw_change(const raft::Core& core) {
        constexpr std::array kinds{
            raft::StepKind::add_voter, raft::StepKind::add_voter, raft::StepKind::add_learner,
            raft::StepKind::remove};
        raft::ConfigurationChange change;
        if (core.configuration().is_joint()) return change;
        if (one_in(4)) change.transition = raft::Transition::joint_explicit;
        for (std::uint32_t steps = 1 + below(3); steps > 0; --steps)
            change.steps.push_back({kinds[below(kinds.size())], 1 + below(node_count)});
        return change;
    }

    void check(const Result<void>& result) {
        if (!result) error_ = result.error();
    }

    ChoiceStream choices_;
    std::uint64_t draws_ = 0;
    raft::Options options_{};
    raft::Configuration first_ = raft::make_configuration({1, 2, 3}, {4});
    // The one node that loses durable entries. Such a run keeps its three voters, so that this node
    // stays a minority.
    std::optional<NodeId> corrupting_{};
    // A voter that misses most appends, and so campaigns with a log that ends before a sync mark.
    std::optional<NodeId> lagging_{};
    std::vector<NodeId> ids_{};
    std::array<Member, node_count> members_{};
    Recorder recorder_{};
    raft::Term highest_term_ = 0;
    std::optional<Error> error_{};
};

Result<std::string> export_trace(std::uint64_t seed) {
    TracedCluster cluster(seed);
    engine::Engine<TracedCluster> run(
        cluster, {.seed = seed,
                  .drop = Ppm(50'000),
                  .max_delay = {1 + cluster.below(2)},
                  .duplicate = Ppm(50'000),
                  .crash_loses_sent = false});
    std::uint32_t side = 0; // one bit for each node
    run.inject("partition", [&side](const engine::Attempt& attempt) {
        return ((side >> attempt.from.value() ^ side >> attempt.to.value()) & 1U) == 0;
    });
    for (std::uint64_t step = 0; step < run_steps && !cluster.finished() && run.step(); ++step) {
        if (cluster.one_in(20)) side = side == 0 ? cluster.below(2U << node_count) : 0;
        const bool power_cut = cluster.one_in(300);
        for (const NodeId id : cluster.nodes()) {
            if (!run.up(id)) {
                if (cluster.one_in(4)) run.restart(id);
            } else if (power_cut || cluster.one_in(cluster.corrupts(id) ? 25 : 120)) {
                run.crash(id);
            }
        }
    }
    if (run.stop()) return Error{Errc::corrupt, 0, run.stop()->text};
    return cluster.line();
}

} // namespace

Result<std::string> export_traces(std::uint64_t first_seed, std::uint64_t runs) {
    std::string lines;
    for (std::uint64_t run = 0; run < runs; ++run) {
        const auto line = export_trace(first_seed + run);
        if (!line) {
            const std::string seed = std::to_string(first_seed + run);
            return Error{Errc::corrupt, 0, "seed " + seed + ": " + line.error().context};
        }
        lines += *line;
    }
    return lines;
}

} // namespace promtact::tla
