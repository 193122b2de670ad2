// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <csignal>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <utility>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/sim/apart.hpp>
#include <promtact/sim/encoding.hpp>

#include "node/invariants_internal.hpp"
#include "node/progress_internal.hpp"
#include "program/program_internal.hpp"
#include "relevance_internal.hpp"
#include "run/forwarding_session_internal.hpp"
#include "run/step_watch_internal.hpp"
#include "shrink/cpu_time_internal.hpp"
#include "suspects_internal.hpp"

namespace promtact::sim {
namespace suspects {
namespace {

// The budget is in replays and their events, so that a report is the same on every host.
constexpr std::uint64_t replays_max = 64;
constexpr std::uint64_t events_max = 500'000;
constexpr std::uint64_t program_events_max = 40'000;
// These end the search on a very slow protocol, or one that hangs when it misses a message.
constexpr int cpu_seconds_max = 10;
constexpr unsigned seconds_max = 300;

/// Ends a run early. Fewer steps in its scenario could change what happens before the end.
class EndsAfter final : public ForwardingSession {
  public:
    EndsAfter(std::unique_ptr<Session> session, Step last)
        : ForwardingSession(std::move(session)), last_(last) {}
    bool step() override { return inner().step() && place().step < last_; }

  private:
    Step last_;
};

/// Notes the changes of the nodes' states between the moments of a timeline.
class StateWatch final : public EventSink {
  public:
    explicit StateWatch(const Timeline& timeline) : timeline_(timeline) {}

    std::deque<StateChange> run(Protocol protocol, const Case& plan, engine::FateEditor& editor) {
        protocol.start = [this, start = protocol.start](const Case& one) {
            std::unique_ptr<Session> session = start(one);
            session_ = session.get();
            return session;
        };
        const auto after_step = [this](const Session&) { sample(); };
        static_cast<void>(detail::run_without_probe(
            protocol, plan, {.sink = this, .editor = &editor, .after_step = after_step}));
        return std::move(changes_);
    }

  private:
    [[nodiscard]] bool wants_disk_activity() const override { return true; }
    void on_disk(NodeId, DiskActivity, std::string_view) override { ++seen_; }
    void on_step(Step) override { sample(); }
    void on_event(const engine::Event& event, std::string_view) override {
        // The engine announces an input before the node gets it, so no handler is running.
        if (event.kind == engine::EventKind::deliver || event.kind == engine::EventKind::client) {
            sample();
            if (seen_ >= timeline_.dropped) input_ = position();
        } else if (event.kind == engine::EventKind::crash) {
            input_.reset();
        }
        ++seen_;
    }
    [[nodiscard]] std::size_t position() const {
        return static_cast<std::size_t>(seen_ - timeline_.dropped);
    }
    void sample() {
        const std::optional<std::size_t> input = std::exchange(input_, std::nullopt);
        const std::size_t end = timeline_.failure_end;
        if (seen_ < timeline_.dropped || (input ? *input >= end : position() > end)) return;
        for (const NodeState& node : session_->nodes()) {
            if (!node.up) continue;
            std::string& known = states_.try_emplace(node.id, node.words).first->second;
            if (known == node.words) continue;
            const bool handled = input && timeline_.moments[*input].event.to == node.id;
            add(
                {.position = handled ? *input + 1 : std::min(position(), end),
                 .step = Step(run_position.step),
                 .node = node.id,
                 .before = std::exchange(known, node.words),
                 .after = node.words,
                 .input = handled ? input : std::nullopt});
        }
    }
    void add(StateChange change) {
        constexpr std::size_t bytes_max = std::size_t{8} << 20;
        bytes_ += change.after.size();
        changes_.push_back(std::move(change));
        for (; bytes_ > bytes_max; changes_.pop_front())
            bytes_ -= changes_.front().after.size();
    }

    const Timeline& timeline_;
    const Session* session_ = nullptr;
    std::uint64_t seen_ = 0; // moments
    std::optional<std::size_t> input_{};
    std::map<NodeId, std::string> states_{};
    std::deque<StateChange> changes_{};
    std::size_t bytes_ = 0;
};

/// Records the fates of one run and gives them to later ones. A message is known by its link, its
/// step and its place in that step, because a FateKey may count all earlier messages of the link.
class Withholder final : public engine::FateEditor {
  public:
    /// Call it before each later run. messages: their numbers in the first
    void withhold(std::set<std::uint64_t> messages) {
        withheld_ = std::move(messages);
        for (auto& entry : sent_)
            entry.second.replayed = 0;
    }
    void edit(const engine::FateKey& key, engine::Fate& fate) override {
        Sent& sent = sent_[{std::uint64_t{run_position.step}, key.from, key.to}];
        if (!withheld_) {
            sent.fates.emplace_back(++recorded_, fate);
            return;
        }
        fate = {.lost = {engine::Cause::editor}};
        if (sent.replayed == sent.fates.size()) return;
        const auto& [number, original] = sent.fates[sent.replayed++];
        if (!withheld_->contains(number)) fate = original;
    }

  private:
    struct Sent {
        std::vector<std::pair<std::uint64_t, engine::Fate>> fates{};
        std::size_t replayed = 0;
    };
    std::map<std::tuple<std::uint64_t, NodeId, NodeId>, Sent> sent_{};
    std::uint64_t recorded_ = 0;
    std::optional<std::set<std::uint64_t>> withheld_{};
};

using Group = std::vector<std::size_t>; // ascending indices of deliveries

/// What to withhold, in order: the most relevant messages alone, then those of one kind to one
/// node. Less relevant kinds first share a group, because opaque labels make each message a kind.
/// That can miss: data is just as absent if both its write and its deletion are withheld.
std::deque<Group> groups_of(const Timeline& timeline, std::span<const RankedMessage> ranked) {
    constexpr std::size_t singles = 6;
    constexpr std::size_t kinds_max = 12;
    std::deque<Group> groups;
    for (const RankedMessage& one : ranked.first(std::min(singles, ranked.size())))
        groups.push_back({one.moment});
    std::map<std::pair<NodeId, std::size_t>, std::size_t> places;
    std::map<NodeId, Group> shared;
    for (const RankedMessage& one : ranked) {
        const NodeId to = timeline.moments[one.moment].event.to;
        const auto [place, is_new] = places.try_emplace({to, one.kind}, groups.size());
        if (place->second >= singles + kinds_max) shared[to].push_back(one.moment);
        if (is_new) groups.emplace_back();
        groups[place->second].push_back(one.moment);
    }
    for (const auto& entry : shared)
        groups.insert(groups.begin() + singles + kinds_max, entry.second);
    for (Group& group : groups)
        std::ranges::sort(group);
    return groups;
}

/// The last inputs of the node that gave the first value of a violated agree(), in that step.
std::set<std::size_t> named_inputs(const Timeline& timeline) {
    constexpr std::size_t inputs_max = 3;
    std::set<std::size_t> inputs;
    for (std::size_t i = timeline.failure_end; i-- > 0 && inputs.size() < inputs_max;) {
        const engine::Event& event = timeline.moments[i].event;
        if ((event.kind == engine::EventKind::deliver || event.kind == engine::EventKind::client) &&
            timeline.report.text.contains(detail::first_value_text(event.to, event.time)))
            inputs.insert(i);
    }
    return inputs;
}

class Search {
  public:
    Search(
        const Protocol& protocol, Case run, const Timeline& timeline,
        std::chrono::nanoseconds cpu_time)
        : protocol_(protocol), run_(std::move(run)), timeline_(timeline),
          is_program_(protocol.name.starts_with(program::name_prefix)), cpu_time_(cpu_time) {
        const Step last = failure_step(timeline.report);
        protocol_.start = [start = protocol.start, last](const Case& one) {
            return std::make_unique<EndsAfter>(start(one), last);
        };
        const std::uint64_t events = timeline.dropped + timeline.failure_end + last.value();
        affordable_ = (is_program_ ? program_events_max : events_max) / events;
    }

    /// Tells each better result, because the protocol may end this process.
    void run(const Tell& tell) {
        replays_left_ = std::min(replays_max, affordable_);
        relevance_ = relevance_of(timeline_, {});
        tell(to_bytes(result()));
        if (processor_time() >= cpu_time_) return;
        relevance_ = relevance_of(timeline_, StateWatch(timeline_).run(protocol_, run_, network_));
        tell(to_bytes(result()));
        // isolated() repeats a crash whatever becomes of the messages.
        if (!timeline_.report.stop->violation || replays_left_ < 2) return;
        // Losing messages would itself prevent progress.
        if (timeline_.report.verdict == engine::Verdict::stuck) return;
        failure_ = failure_without({});
        if (failure_.empty()) return;
        std::deque<Group> groups = groups_of(timeline_, relevance_.delivered);
        for (; !groups.empty() && replays_left_ > 0; groups.pop_front()) {
            Group& group = groups.front();
            std::erase_if(group, [this](std::size_t moment) { return needed_.contains(moment); });
            const std::optional<std::size_t> last = last_needed(group);
            if (!last) continue;
            needed_.insert(group[*last]);
            group.resize(*last);
            groups.push_back(std::move(group));
            tell(to_bytes(result()));
        }
        tell(to_bytes(result()));
        if (!timeline_.small || gave_up_) return;
        find_sufficient();
        tell(to_bytes(result()));
    }

  private:
    void give_up() {
        gave_up_ = true;
        replays_left_ = 0;
    }

    /// Withholds ever more deliveries, the last first: of two that do the same damage, the earlier
    /// stays, and a deletion is tried while its data is still there. Most stretches are not needed
    /// at all, so it tries a longer one after each success. What it has no replay left for stays.
    void find_sufficient() {
        replays_left_ = affordable_;
        cpu_time_ = std::min<std::chrono::nanoseconds>(
            cpu_time_, processor_time() + std::chrono::seconds(cpu_seconds_max / 2));
        sufficient_ = needed_;
        Group untried;
        for (const RankedMessage& one : relevance_.delivered)
            if (!needed_.contains(one.moment)) untried.push_back(one.moment);
        std::ranges::sort(untried);
        Group withheld;
        for (std::size_t length = 1; !untried.empty() && replays_left_ > 0;) {
            length = std::min(length, untried.size());
            Group more = withheld;
            more.append_range(std::span(untried).last(length));
            if (failure_without(more) == failure_) {
                withheld = std::move(more);
                untried.resize(untried.size() - length);
                length *= 2;
            } else if (length == 1) {
                sufficient_->insert(untried.back());
                untried.pop_back();
            } else {
                length /= 2;
            }
        }
        sufficient_->insert_range(untried);
    }

    /// The violation in words; empty if there is none.
    std::string replay() {
        const RunReport report = detail::run_without_probe(protocol_, run_, {.editor = &network_});
        const Outcome outcome = outcome_of(report);
        if (!program::why_not_shrunk(outcome).empty()) give_up();
        if (outcome.property.empty()) return {};
        // A program's error quotes the event with its sequence number.
        const bool crashed = outcome.property == program::failure_property;
        return outcome.property + '\n' + (crashed ? outcome.key : outcome.text);
    }

    std::string failure_without(std::span<const std::size_t> moments) {
        PROMTACT_ASSERT(replays_left_ > 0);
        if (processor_time() >= cpu_time_) {
            give_up();
            return {};
        }
        --replays_left_;
        std::set<std::uint64_t> messages;
        for (const std::size_t moment : moments)
            messages.insert(timeline_.moments[moment].event.message);
        network_.withhold(std::move(messages));
        if (is_program_) return replay(); // its nodes are processes already, and costly to start
        const auto child = apart(
            [this](const Tell& tell) {
                const rlimit limit{cpu_seconds_max, cpu_seconds_max};
                static_cast<void>(::setrlimit(RLIMIT_CPU, &limit));
                tell(replay());
            },
            [] { return false; });
        rusage used{};
        ::getrusage(RUSAGE_CHILDREN, &used);
        if (!child || used.ru_utime.tv_sec >= cpu_seconds_max / 2) give_up();
        return child ? child->told : std::string();
    }

    /// Bisects for the place in the group after which the failure needs no more of its messages.
    /// Of copies that each do the same damage, that is the first.
    std::optional<std::size_t> last_needed(std::span<const std::size_t> group) {
        std::size_t too_few = 0; // plus 1; 0: none is known
        std::size_t enough = group.size();
        while (too_few < enough) {
            const std::size_t kept = too_few == 0 ? 0 : (too_few + enough) / 2;
            const std::span<const std::size_t> withheld = group.subspan(kept);
            const bool repeats = failure_without(withheld) == failure_;
            if (replays_left_ == 0) return std::nullopt; // it may have been cut off
            if (repeats) {
                cleared_.insert(withheld.begin(), withheld.end());
                enough = kept;
            } else {
                too_few = kept + 1;
            }
        }
        return enough == 0 ? std::nullopt : std::optional(enough - 1);
    }

    [[nodiscard]] Suspects result() const {
        constexpr std::size_t needed_max = 7;
        constexpr std::size_t ranked_max = 3;
        Suspects found{.cleared = cleared_, .sufficient = sufficient_};
        const std::span<const RankedMessage> ranked = relevance_.delivered;
        for (const std::size_t per_kind : {1U, 2U}) {
            std::map<std::size_t, std::size_t> kinds;
            for (const RankedMessage& one : ranked) {
                if (needed_.contains(one.moment) && ++kinds[one.kind] <= per_kind &&
                    found.needed.size() < needed_max)
                    found.needed.insert(one.moment);
            }
        }
        found.messages = found.needed;
        // A replica that lacks a value may have received it, with no change of state to show that.
        for (const RankedMessage& one : ranked) {
            if (timeline_.report.verdict == engine::Verdict::stuck && one.brings_named_value &&
                found.messages.size() < needed_max)
                found.messages.insert(one.moment);
        }
        // The first stays even if it was cleared: another message may have done its damage instead.
        for (std::size_t i = 0; i < std::min(ranked_max, ranked.size()); ++i) {
            if (i == 0 || !cleared_.contains(ranked[i].moment))
                found.messages.insert(ranked[i].moment);
        }
        if (!relevance_.lost.empty()) found.messages.insert(relevance_.lost.front().moment);
        found.messages.insert_range(named_inputs(timeline_));
        add_states(found);
        return found;
    }

    /// The most relevant changes, whatever caused them, and those that the messages made.
    void add_states(Suspects& found) const {
        constexpr std::size_t unconditional = 2;
        constexpr std::size_t states_max = 3;
        const auto shown = [&found](std::size_t input) { return found.messages.contains(input); };
        std::map<std::size_t, StateLine> lines;
        for (const RankedChange& change : relevance_.changes) {
            const bool minor = change.score * 3 < relevance_.changes.front().score * 2;
            if (lines.size() >= (minor ? unconditional : states_max)) break;
            if (lines.size() >= unconditional && std::ranges::none_of(change.inputs, shown))
                continue;
            lines[change.order] = change.line;
            if (change.inputs.size() == 1) found.messages.insert(change.inputs.front());
        }
        for (const auto& entry : lines)
            found.states.push_back(entry.second);
        std::ranges::stable_sort(found.states, {}, &StateLine::position);
    }

    Protocol protocol_; // its runs end at the failure
    Case run_;
    const Timeline& timeline_;
    bool is_program_;
    std::chrono::nanoseconds cpu_time_;
    std::uint64_t affordable_ = 0; // replays
    std::uint64_t replays_left_ = 0;
    bool gave_up_ = false; // for lack of time
    Withholder network_{};
    Relevance relevance_{};
    std::string failure_{};
    std::set<std::size_t> needed_{};
    std::set<std::size_t> cleared_{};
    std::optional<std::set<std::size_t>> sufficient_{};
};

void prepare_child() {
    const UniqueFd null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
    ::dup2(null.get(), STDOUT_FILENO);
    ::dup2(null.get(), STDERR_FILENO);
    ::prctl(PR_SET_DUMPABLE, 0);
    static_cast<void>(std::signal(SIGTERM, SIG_DFL));
    static_cast<void>(std::signal(SIGALRM, SIG_DFL));
    ::alarm(seconds_max);
    program::end_audits();
}

} // namespace
} // namespace suspects

void add_suspects(
    Timeline& timeline, const Protocol& protocol, const Case& run,
    std::chrono::nanoseconds cpu_time) {
    const RunReport& report = timeline.report;
    const Outcome outcome = outcome_of(report);
    const bool damaged = outcome.property.empty() ? report.verdict == engine::Verdict::error
                                                  : !detail::is_about_progress(outcome.property);
    if (!damaged || !report.stop || timeline.failure_end <= last_events_shown ||
        InterruptGuard::seen() || !program::why_not_shrunk(outcome).empty())
        return;
    const unsigned seconds_left = ::alarm(0); // the caller's limit is for one step or run
    const auto child = apart(
        [&](const Tell& tell) {
            suspects::prepare_child();
            suspects::Search(protocol, run, timeline, cpu_time).run(tell);
        },
        InterruptGuard::seen);
    StepWatch::note();
    ::alarm(seconds_left);
    if (child) timeline.suspects = from_bytes<Suspects>(child->told).value_or(Suspects{});
}

} // namespace promtact::sim
