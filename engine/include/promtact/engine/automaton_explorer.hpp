// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Every order of events of nodes that share nothing, on a network that loses, repeats and reorders
// whatever it likes: a message that was sent may arrive at any later time, any number of times.
// A state is a few numbers, since what single nodes do is worked out once; so tens of millions fit.
// Source: Clarke, Grumberg and Peled, Model Checking (1999), chapter 10 (what need not be tried).
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <promtact/engine/search/automaton_retracer.hpp>
#include <promtact/engine/search/automaton_table.hpp>
#include <promtact/engine/search/explore_verdict.hpp>
#include <promtact/engine/search/fingerprint_set.hpp>

namespace promtact::engine {

/// Breadth first over all states within the bounds. States, depth, crashes and ticks are counted
/// here; terms and log are for the nodes to keep to. A crash is followed by the restart at once:
/// who is down for long is one whose messages are late.
template <Automaton A, History<A> H>
class AutomatonExplorer {
  public:
    /// Asked now and then; false ends the search.
    using GoOn = std::function<bool(const ExploreReport& so_far)>;

    /// Requires: 1 to automata_max nodes; ids name them in their order and differ
    AutomatonExplorer(
        std::span<const NodeId> ids, std::vector<A> nodes, H history, const ExploreBounds& bounds)
        : members_(ids), nodes_(std::move(nodes)), first_(std::move(history)), bounds_(bounds) {
        PROMTACT_ASSERT(nodes_.size() == members_.size());
        PROMTACT_ASSERT(!nodes_.empty());
        PROMTACT_ASSERT(nodes_.size() <= automata_max);
    }
    /// A sentence that must be true of some history, or the search is vacuous.
    void goal(std::string sentence, std::function<bool(const H&)> holds) {
        goals_.push_back({std::move(sentence), std::move(holds)});
    }

    ExploreReport run(const GoOn& go_on = {}) {
        begin();
        const std::string thrown = guarded([&] { search(go_on); });
        if (!thrown.empty()) threw(thrown);
        return finish();
    }
    /// Takes a path once more from the start, with nodes that are never copied.
    Retrace retrace(std::span<const ExploredAction> path) const {
        Retracer retracer(members_, nodes_, first_);
        const std::string thrown = thrown_by("a node", [&] { retracer.walk(path); });
        return retracer.finish(thrown, path);
    }

  private:
    using Table = AutomatonTable<A>;
    using Retracer = AutomatonRetracer<A, H>;
    static constexpr std::uint64_t asked_every = 4096; // states expanded

    /// A state: the place of every node, what was spent of the limits, what is to be remembered.
    struct Row {
        std::array<std::uint32_t, automata_max> places{};
        std::uint32_t crashes = 0;
        std::uint32_t ticks = 0;
        std::uint32_t history = 0;
    };
    /// How a state was reached first.
    struct Origin {
        std::uint32_t parent = no_id;
        Input input{};
    };
    struct Goal {
        std::string sentence{};
        std::function<bool(const H&)> holds{};
    };
    void begin() {
        table_.emplace(members_);
        report_ = {};
        known_ = {};
        origins_.clear();
        histories_ = {first_};
        by_history_ = {};
        by_history_.add(first_.fingerprint(), 0);
        judged_ = {};
        end_.reset();
        for (const Goal& goal : goals_)
            report_.goals.push_back({.sentence = goal.sentence});
    }
    /// What a node threw, or did wrong; empty: nothing.
    template <class Fn>
    std::string guarded(Fn fn) {
        const std::string thrown = thrown_by("a node", fn);
        std::string mistake = table_->take_mistake();
        return thrown.empty() ? mistake : thrown;
    }

    // --- the search ---

    void search(const GoOn& go_on) {
        std::vector<Row> level{start({})};
        admit(level.front(), {});
        std::uint32_t expanded = 0;
        for (; !level.empty() && report_.depth < bounds_.depth; ++report_.depth) {
            std::vector<Row> next;
            for (const Row& row : level) {
                if (!expand(row, expanded, next)) return;
                report_.frontier = report_.distinct - ++expanded;
                if (expanded % asked_every != 0 || !go_on || go_on(report_)) continue;
                report_.text = "interrupted";
                return;
            }
            if (next.empty()) return;
            level = std::move(next);
        }
    }
    bool expand(const Row& row, std::uint32_t number, std::vector<Row>& next) {
        for (std::size_t node = 0; node < nodes_.size(); ++node) {
            for (const typename Table::Move& move : table_->moves(row.places[node])) {
                if (!may(row, move.input.kind)) continue;
                const Origin origin{number, move.input};
                Row after = row;
                if (!take(after, move, {})) {
                    end_ = origin;
                    return false;
                }
                ++report_.transitions;
                ++report_.taken[static_cast<std::size_t>(move.input.kind)];
                if (!admit(after, origin)) {
                    if (report_.text.empty()) continue; // known
                    return false;
                }
                next.push_back(after);
            }
        }
        return true;
    }
    [[nodiscard]] bool may(const Row& row, ActionKind kind) const noexcept {
        if (kind == ActionKind::crash) return row.crashes < bounds_.crashes;
        return kind != ActionKind::tick || row.ticks < bounds_.ticks;
    }
    /// Whether the state is new. With a text in the report the search is over.
    bool admit(const Row& row, const Origin& origin) {
        ++report_.states;
        const Digest128 fingerprint = fingerprint_of(row);
        if (report_.distinct >= std::min<std::uint64_t>(bounds_.states, no_id - 1)) {
            if (!known_.contains(fingerprint))
                report_.text = "more than " + std::to_string(report_.distinct) + " states";
            return false;
        }
        if (!known_.insert(fingerprint)) return false;
        last_ = row;
        origins_.push_back(origin);
        ++report_.distinct;
        PROMTACT_ASSERT(origins_.size() == report_.distinct);
        return true;
    }
    [[nodiscard]] Digest128 fingerprint_of(const Row& row) const {
        std::array<std::byte, 4 * (automata_max + 3)> bytes{};
        for (std::size_t n = 0; n < nodes_.size(); ++n)
            store_le<std::uint32_t>(bytes, 4 * n, row.places[n]);
        store_le<std::uint32_t>(bytes, 4 * automata_max, row.crashes);
        store_le<std::uint32_t>(bytes, 4 * automata_max + 4, row.ticks);
        store_le<std::uint32_t>(bytes, 4 * automata_max + 8, row.history);
        return digest128(bytes);
    }

    /// Hears of inputs that change no node and only send: they are taken as soon as they can be,
    /// since a message more under way takes nothing away from what can happen.
    using Heard = std::function<void(const Input&, std::uint32_t message)>;

    Row start(const Heard& heard) {
        Row row;
        std::vector<std::uint32_t> sent;
        for (std::size_t n = 0; n < nodes_.size(); ++n)
            row.places[n] = table_->start(static_cast<std::uint8_t>(n), nodes_[n], sent);
        const Row silent = row;
        for (const std::uint32_t message : sent)
            put(row, message, nullptr, heard);
        for (std::size_t n = 0; n < nodes_.size(); ++n)
            send(row, table_->spoken(silent.places[n]), heard);
        return row;
    }
    void send(Row& row, const std::vector<typename Table::Sending>& all, const Heard& heard) {
        for (const typename Table::Sending& one : all)
            put(row, one.message, &one.cause, heard);
    }
    /// What the receiver then says unasked goes on its way, too. cause: of what was itself said so,
    /// else nullptr
    void put(Row& row, std::uint32_t message, const Input* cause, const Heard& heard) {
        std::uint32_t& place = row.places[table_->receiver(message)];
        const typename Table::Put put = table_->put(place, message);
        if (put.place == place) return;
        if (cause != nullptr && heard) heard(*cause, message);
        const std::uint32_t before = std::exchange(place, put.place);
        if (put.more) send(row, table_->more(before, put.place), heard);
    }
    /// False when that breaks a property.
    bool take(Row& row, const typename Table::Move& move, const Heard& heard) {
        const std::uint8_t node = move.input.node;
        PROMTACT_ASSERT(may(row, move.input.kind));
        const std::uint32_t before = row.places[node];
        row.places[node] = move.place;
        if (move.input.kind == ActionKind::crash) ++row.crashes;
        if (move.input.kind == ActionKind::tick) ++row.ticks;
        if (!judge(row, node, before)) return false;
        for (const std::uint32_t message : move.sent)
            put(row, message, nullptr, heard);
        send(row, move.more, heard);
        return true;
    }

    /// What the history says depends on the views of the nodes only: asked once for each of them.
    bool judge(Row& row, std::uint8_t node, std::uint32_t before) {
        const std::uint32_t old = table_->view(before);
        if (table_->view(row.places[node]) == old) return true;
        std::array<std::byte, 4 * (automata_max + 3)> bytes{};
        for (std::size_t n = 0; n < nodes_.size(); ++n)
            store_le<std::uint32_t>(bytes, 4 * n, table_->view(row.places[n]));
        store_le<std::uint32_t>(bytes, 4 * automata_max, node);
        store_le<std::uint32_t>(bytes, 4 * automata_max + 4, old);
        store_le<std::uint32_t>(bytes, 4 * automata_max + 8, row.history);
        const Digest128 key = digest128(bytes);
        if (const std::uint32_t known = judged_.find(key); known != no_id) {
            row.history = known;
            return true;
        }
        std::array<const A*, automata_max> nodes{};
        for (std::size_t n = 0; n < nodes_.size(); ++n)
            nodes[n] = &table_->node(row.places[n]);
        H history = histories_[row.history];
        const std::span all = std::span(nodes).first(nodes_.size());
        if (auto found = history.look(all, node, table_->node(before))) {
            broke(*std::move(found));
            return false;
        }
        row.history = number_of(std::move(history));
        judged_.add(key, row.history);
        return true;
    }
    std::uint32_t number_of(H history) {
        const Digest128 fingerprint = history.fingerprint();
        if (const std::uint32_t known = by_history_.find(fingerprint); known != no_id) return known;
        for (std::size_t n = 0; n < goals_.size(); ++n) {
            ExploredGoal& goal = report_.goals[n];
            if (goal.reached || !goals_[n].holds(history)) continue;
            goal.reached = true;
            goal.depth = report_.depth + 1;
        }
        const auto number = static_cast<std::uint32_t>(histories_.size());
        by_history_.add(fingerprint, number);
        histories_.push_back(std::move(history));
        return number;
    }

    // --- its end ---

    void broke(Finding found) {
        note_broken(report_, std::move(found));
        report_.text = report_.property + ": " + report_.broken.text;
    }
    void threw(const std::string& what) {
        note_thrown(report_, what);
        report_.text = what;
    }
    ExploreReport finish() {
        if (report_.verdict == Verdict::pass)
            judge_search(report_, bounds_, std::array{ActionKind::crash, ActionKind::tick});
        if (report_.verdict != Verdict::error) retell();
        table_.reset();
        known_ = {};
        origins_ = {};
        histories_ = {};
        judged_ = {};
        return std::move(report_);
    }
    /// One input of a path in full, and what it sent.
    struct Told {
        Input input{};
        std::vector<std::uint32_t> sent{};
        bool needed = false;
    };
    /// The way to the violation, or else to the last state that was found, with all that was sent
    /// on it, taken by nodes that are never copied: it leads there only when the table is right.
    void retell() {
        PROMTACT_ASSERT(!origins_.empty());
        std::vector<Input> inputs;
        if (end_) inputs.push_back(end_->input);
        std::uint32_t at = end_ ? end_->parent : static_cast<std::uint32_t>(origins_.size() - 1);
        for (; origins_[at].parent != no_id; at = origins_[at].parent)
            inputs.push_back(origins_[at].input);
        std::reverse(inputs.begin(), inputs.end());
        const std::vector<ExploredAction> path = in_full(inputs);
        const Retrace again = retrace(path);
        if (!end_) {
            if (again.verdict != Verdict::pass || !again.astray.empty() || !ends_at(path)) lost();
            return;
        }
        report_.path = path;
        report_.depth = static_cast<std::uint32_t>(path.size());
        if (!agrees(again, report_)) lost();
    }
    void lost() {
        report_.verdict = Verdict::error;
        report_.text =
            "taken in one piece, a path leads elsewhere: a node is not deterministic, or "
            "its fingerprint() or view() lacks something";
    }
    std::vector<ExploredAction> in_full(std::span<const Input> inputs) {
        std::vector<Told> all;
        const Heard heard = [&all](const Input& input, std::uint32_t message) {
            all.push_back({.input = input, .sent = {message}});
        };
        Row row = start(heard);
        for (const Input& input : inputs) {
            const auto& moves = table_->moves(row.places[input.node]);
            const auto move = std::find_if(
                moves.begin(), moves.end(), [&](const auto& one) { return one.input == input; });
            PROMTACT_ASSERT(move != moves.end());
            all.push_back({.input = input, .sent = move->sent, .needed = true});
            if (!take(row, *move, heard)) break; // the end
        }
        keep_needed(all);
        std::vector<ExploredAction> path(all.size());
        std::transform(all.begin(), all.end(), path.begin(), [this](const Told& one) {
            return table_->told(one.input);
        });
        return path;
    }
    /// Of those that only send, the ones whose messages arrive.
    static void keep_needed(std::vector<Told>& all) {
        std::set<std::uint32_t> wanted;
        for (auto one = all.rbegin(); one != all.rend(); ++one) {
            for (const std::uint32_t message : one->sent)
                one->needed = one->needed || wanted.contains(message);
            if (one->needed && one->input.kind == ActionKind::deliver)
                wanted.insert(one->input.message);
        }
        std::erase_if(all, [](const Told& one) { return !one.needed; });
    }
    /// Whether nodes that go the path are, one by one, in the last state that was found.
    [[nodiscard]] bool ends_at(std::span<const ExploredAction> path) const {
        Retracer retracer(members_, nodes_, first_);
        retracer.walk(path);
        return std::equal(
            retracer.nodes().begin(), retracer.nodes().end(), last_.places.begin(),
            [this](const A& node, std::uint32_t place) {
                return node.fingerprint() == table_->node(place).fingerprint();
            });
    }

    Membership members_;
    std::vector<A> nodes_;
    H first_;
    ExploreBounds bounds_;
    std::vector<Goal> goals_{};

    // Of a search.
    std::optional<Table> table_{};
    std::vector<H> histories_{};
    IdMap<Digest128> by_history_{}, judged_{};
    FingerprintSet known_{};
    std::vector<Origin> origins_{}; // by the order of discovery
    std::optional<Origin> end_{};   // of the violation
    Row last_{};
    ExploreReport report_{};
};

} // namespace promtact::engine
