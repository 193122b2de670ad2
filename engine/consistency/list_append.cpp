// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/consistency/list_append.hpp>

#include "cycles_internal.hpp"
#include "versions_internal.hpp"
#include "write_order_internal.hpp"

namespace promtact::consistency {
namespace detail {
namespace {

constexpr std::string_view by_process = "process";
constexpr std::string_view by_realtime = "realtime";

struct LevelRules {
    Shape last;             // that is forbidden
    std::string_view order; // the meaning of `order` arcs; empty if there are none
};
constexpr std::array<LevelRules, level_names.size()> level_rules{{
    {Shape::g1c, ""},
    {Shape::g_nonadjacent, ""},
    {Shape::g_nonadjacent, by_process},
    {Shape::g_nonadjacent, by_realtime},
    {Shape::g2_item, ""},
    {Shape::g2_item, by_process},
    {Shape::g2_item, by_realtime},
}};

class ListAppendChecker {
  public:
    ListAppendChecker(
        std::span<const Transaction> transactions, const ListAppendOptions& options,
        const Names& names)
        : transactions_(transactions), options_(options),
          rules_(level_rules[static_cast<std::size_t>(options.level)]),
          findings_(
              {"garbage-element", "duplicate-element", "incompatible-order", "append-order", "G0",
               "G1a", "G1b", "G1c", "internal", "lost-update"},
              names),
          versions_(transactions, rules_.last != Shape::g1c, findings_) {}

    Result<Report> run() {
        EdgeList edges{.transactions = size_of(transactions_), .nodes = size_of(transactions_)};
        PROMTACT_TRY(versions_.infer(edges));
        const auto dependencies = static_cast<std::uint64_t>(std::ranges::count_if(
            edges.edges, [](const Edge& one) { return (one.arc.kind & links) == 0; }));
        std::vector<Id> committed;
        for (Id i = 0; i < transactions_.size(); ++i)
            if (versions_.committed(i)) committed.push_back(i);
        std::ranges::stable_sort(committed, {}, [&](Id i) { return call(i).begin; });
        if (rules_.order == by_process) add_process_order(committed, edges);
        if (rules_.order == by_realtime) add_realtime_order(committed, edges);

        Report report{
            .results = versions_.reads(),
            .counts = {
                {"committed", committed.size()},
                {"observed", versions_.observed()},
                {"unread", versions_.unread().size()},
                {"dependencies", dependencies}}};
        Graph graph(std::move(edges));
        const std::vector<Id> component = graph.keep_cycles();
        add_cycles(find_cycles(graph, rules_.last, !rules_.order.empty()), report);
        const bool decided = check_write_order(graph, component);

        std::string_view gap;
        if (dependencies == 0) gap = "the reads show no dependency between transactions";
        if (report.results == 0) gap = "no transaction with a read committed";
        findings_.conclude(
            report, gap, concat({"no anomaly that ", to_string(options_.level), " forbids"}));
        if (report.verdict == Verdict::pass && versions_.observed() == 0)
            report.warnings.emplace_back("every read returned an empty list");
        if (!decided) {
            report.verdict = Verdict::budget_exhausted;
            report.summary = "the order of the appends that no read shows is undecided; read "
                             "every key at the end";
        }
        return report;
    }

  private:
    [[nodiscard]] const Call& call(Id transaction) const { return transactions_[transaction].call; }

    void add_process_order(const std::vector<Id>& committed, EdgeList& edges) const {
        std::map<std::uint64_t, Id> latest; // by client
        for (const Id next : committed) {
            const auto previous = latest.find(call(next).client);
            if (previous != latest.end()) edges.add(previous->second, next, order);
            if (call(next).outcome == Outcome::ok) latest[call(next).client] = next;
        }
    }

    /// A chain of instants keeps the number of arcs linear at any concurrency.
    void add_realtime_order(const std::vector<Id>& committed, EdgeList& edges) const {
        std::vector<Id> ends = committed;
        std::erase_if(ends, [&](Id i) { return call(i).outcome != Outcome::ok; });
        std::ranges::stable_sort(ends, {}, [&](Id i) { return call(i).end; });
        auto ended = ends.begin();
        Id instant = no_id;
        for (const Id next : committed) {
            const auto precedes = [&] {
                return ended != ends.end() && call(*ended).end < call(next).begin;
            };
            if (precedes()) {
                if (instant != no_id) edges.add(instant, edges.nodes, order_link);
                instant = edges.nodes++;
            }
            for (; precedes(); ++ended)
                edges.add(*ended, instant, order);
            if (instant != no_id) edges.add(instant, next, order_link);
        }
    }

    [[nodiscard]] Dependency describe(const Edge& edge) const {
        const std::string from = transaction_name(edge.from);
        const std::string to = transaction_name(edge.arc.to);
        Dependency result{.from = edge.from, .to = edge.arc.to, .kind = std::string(rules_.order)};
        if (edge.arc.kind != order) {
            result = versions_.describe(edge);
        } else if (rules_.order == by_process) {
            result.text = "client " + std::to_string(call(edge.from).client) + " ran them in turn";
        } else {
            result.text = concat({"it completed before ", to, " began"});
        }
        result.text = concat({from, " precedes ", to, " because ", result.text, "."});
        return result;
    }

    void add_cycles(const Cycles& cycles, Report& report) {
        constexpr std::size_t named_max = 8;
        for (std::size_t i = 0; i < 2 * shape_names.size(); ++i) {
            const std::size_t ordered = i / shape_names.size();
            const CycleKind& kind = cycles.kinds[ordered][i % shape_names.size()];
            if (kind.shortest.empty()) continue;
            std::string type(shape_names[i % shape_names.size()]);
            if (ordered == 1) type += concat({"-", rules_.order});
            Anomaly& anomaly = *findings_.add(type, kind.count);
            for (const Edge& edge : kind.shortest) {
                anomaly.operations.push_back(edge.from);
                const Dependency& step = anomaly.cycle.emplace_back(describe(edge));
                if (anomaly.cycle.size() <= named_max)
                    anomaly.text += concat({transaction_name(edge.from), " -", step.kind, "-> "});
            }
            if (kind.shortest.size() > named_max) {
                anomaly.text +=
                    "(" + std::to_string(kind.shortest.size() - named_max) + " more) -> ";
            }
            anomaly.text += transaction_name(kind.shortest.front().from);
        }
        if (!cycles.complete && !findings_.empty())
            report.warnings.emplace_back("there may be shorter cycles, and further types of cycle");
    }

    /// False if the search gave up.
    bool check_write_order(const Graph& graph, const std::vector<Id>& component) {
        if (rules_.last != Shape::g_nonadjacent || !findings_.empty()) return true;
        const WriteOrder result = order_unread_appends(
            graph, component, transactions_, versions_.unread(), options_.steps_max);
        if (result.verdict != Verdict::violation) return result.verdict == Verdict::pass;
        const auto [first, second] =
            std::minmax(result.first.transaction, result.second.transaction);
        const Value key = transactions_[result.first.transaction].steps[result.first.step].key;
        Anomaly& anomaly = *findings_.add("write-conflict");
        anomaly.operations = {first, second};
        anomaly.text = concat(
            {transaction_name(first), " and ", transaction_name(second), " both appended to key ",
             findings_.value(key), ", so one must commit before the other takes its snapshot, ",
             "but either order leads to a cycle"});
        return true;
    }

    std::span<const Transaction> transactions_;
    ListAppendOptions options_;
    LevelRules rules_;
    Findings findings_;
    Versions versions_;
};

} // namespace
} // namespace detail

std::string_view to_string(Level level) noexcept {
    return level_names[static_cast<std::size_t>(level)];
}

std::optional<Level> level_from(std::string_view name) noexcept {
    const auto* const found = std::ranges::find(level_names, name);
    if (found == level_names.end()) return std::nullopt;
    return static_cast<Level>(found - level_names.begin());
}

Result<Report> check_list_append(
    std::span<const Transaction> transactions, const ListAppendOptions& options,
    const Names& names) {
    for (const Transaction& one : transactions)
        PROMTACT_ASSERT(one.call.outcome != Outcome::ok || one.call.begin <= one.call.end);
    return detail::ListAppendChecker(transactions, options, names).run();
}

} // namespace promtact::consistency
