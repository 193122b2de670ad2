// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "search_node.hpp"

#include <utility>

#include <promtact/raft/configuration_entry.hpp>

#include "oracles/ghost_internal.hpp"

namespace promtact::raft_sim {
namespace {

using Type = raft::MessageType;

raft::Options options_of(const Settings& settings, raft::NodeId id) {
    raft::Options options = settings.raft;
    options.id = id;
    options.seed = settings.seed;
    options.stall_ticks = 0;
    options.pre_vote = false;
    options.check_quorum = false;
    options.lease_reads = false;
    return options;
}

raft::Core open(const raft::Options& options, const raft::Image& image) {
    auto core = raft::Core::open(options, image.recovered());
    PROMTACT_ASSERT(core.has_value()); // the disk holds what the core gave it
    return std::move(core).value();
}

/// searchPromotion skips two terms, which keeps the search small enough to finish. Member 1
/// led term 1, and alone has the entry that promotes the learner. Member 2 won term 2 without it,
/// and its no-op reached only the learner.
raft::Image search_image(const Settings& settings, raft::NodeId id) {
    if (!settings.search_promotion || settings.nodes < 4) return first_image(settings, id);
    const raft::NodeId learner = settings.nodes;
    raft::Image image = first_image(settings, 1);
    const raft::Configuration promoted = image.snapshot.configuration;
    std::erase(image.snapshot.configuration.voters, learner);
    image.snapshot.configuration.learners = {learner};
    image.hard = {.term = 2, .vote = id == learner ? raft::no_node : 2, .commit = 1};
    image.entries[1] = {.term = 1};
    if (id == 2 || id == learner) image.entries[2] = {.term = 2};
    if (id == 1) {
        image.hard = {.term = 1, .vote = 1, .commit = 1};
        image.entries[2] = {.term = 1, .kind = raft::EntryKind::configuration};
        raft::encode_configuration_entry(promoted, {}, image.entries[2].data);
    }
    return image;
}

} // namespace

SearchNode::SearchNode(const Settings& settings, raft::NodeId id, const SearchLimits& limits)
    : limits_(limits), store_(search_image(settings, id)),
      core_(open(options_of(settings, id), store_.image())) {
    PROMTACT_ASSERT(id <= settings.nodes);
}

void SearchNode::tick() {
    if (core_.role() == raft::Role::leader) core_.tick(core_.options().heartbeat_ticks);
}

bool SearchNode::expire() {
    if (core_.term() >= limits_.terms || !core_.campaign()) return false;
    PROMTACT_ASSERT(core_.term() <= limits_.terms);
    return true;
}

/// Named by term and place: there is one leader a term, so no two commands are the same.
bool SearchNode::command() {
    if (core_.role() != raft::Role::leader) return false;
    std::uint32_t commands = 0;
    for (raft::Index index = core_.log().base() + 1; index <= core_.log().last(); ++index)
        commands += core_.log().at(index).kind == raft::EntryKind::command ? 1 : 0;
    if (commands >= limits_.log) return false;
    const std::array bytes{
        static_cast<std::byte>(core_.term()), static_cast<std::byte>(core_.log().last())};
    return core_.propose(bytes).accepted();
}

void SearchNode::restart_unbounded() {
    limits_ = {.terms = ~std::uint32_t{0}};
    store_.image().hard.commit = core_.commit(); // which view() covers
    restart();
}

/// Only a repair needs a new incarnation here: there are no reads, and no batches in flight.
void SearchNode::restart() {
    raft::Options options = core_.options();
    raft::Image& image = store_.image();
    if (limits_.damage != 0 && image.hard.term != 0) {
        ++options.incarnation;
        image.hard.possible_loss = true;
        if (options.id <= limits_.damage && !image.entries.empty()) {
            image.entries.erase(std::prev(image.entries.end()));
            image.hard.commit = std::min(image.hard.commit, last_on(image));
        }
    }
    core_ = open(options, disk());
    PROMTACT_ASSERT(core_.term() >= disk().hard.term);
    PROMTACT_ASSERT(core_.role() == raft::Role::follower);
}

void SearchNode::drain(engine::Outbox<Message>& outbox) {
    raft::Output out;
    while (core_.has_output()) {
        core_.take(out);
        persist(out);
        for (Message& message : out.messages) {
            if (!unkept_) unkept_ = unkept_promise(disk(), message);
            outbox.send(std::move(message));
        }
    }
}

void SearchNode::persist(const raft::Output& out) {
    if (!out.must_persist()) return;
    const auto begun = store_.begin(out);
    PROMTACT_ASSERT(begun.has_value());
    const auto proof = store_.next();
    PROMTACT_ASSERT(proof.has_value());
    PROMTACT_ASSERT(proof->has_value()); // this disk is immediate
    core_.persisted(**proof);
}

Digest128 SearchNode::fingerprint() const {
    const Digest128 core = core_.fingerprint(raft::Timing::left_out);
    TraceHash hash;
    hash.add<6>(
        {{core.low, core.high, disk().hard.term, disk().hard.vote, disk().hard.commit,
          unkept_ ? 1U : 0U}});
    return hash.value();
}

Digest128 SearchNode::view() const {
    TraceHash hash;
    hash.add<6>(
        {{core_.term(), core_.vote(), static_cast<std::uint64_t>(core_.role()), core_.commit(),
          static_cast<std::uint64_t>(core_.fault()), unkept_ ? 1U : 0U}});
    hash.add<2>({{core_.possible_loss() ? 1U : 0U, corrupted() ? 1U : 0U}});
    for (raft::Index index = core_.log().base() + 1; index <= core_.log().last(); ++index) {
        const raft::Entry entry = core_.log().at(index);
        const Digest128 content = content_of(entry);
        hash.add<3>({{entry.term, content.low, content.high}});
    }
    return hash.value();
}

/// Answers that come too late: of an older term, or to a candidate or leader of this term that is
/// none any more, and never will be again in this term.
bool SearchNode::is_over(const Message& message) const noexcept {
    const bool vote = message.type == Type::vote_reply;
    const bool reply = vote || message.type == Type::append_reply ||
                       message.type == Type::heartbeat_reply ||
                       message.type == Type::snapshot_reply;
    if (!reply || message.term > core_.term()) return false;
    if (message.term < core_.term()) return true;
    if (vote) return core_.role() != raft::Role::candidate;
    return core_.role() == raft::Role::follower;
}

engine::Route SearchNode::route(const Message& message) const noexcept {
    return {
        NodeId(static_cast<std::uint32_t>(message.from)),
        NodeId(static_cast<std::uint32_t>(message.to))};
}

} // namespace promtact::raft_sim
