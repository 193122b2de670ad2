// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <unordered_set>
#include <utility>

#include <promtact/base/choice.h>
#include <promtact/base/trace_hash.hpp>
#include <promtact/lin/check.hpp>

namespace promtact::lin {
namespace {

/// Values of one key by number; 0 is no value.
using Value = std::uint32_t;
constexpr Value no_value = 0;
constexpr Value nothing = ~Value{0}; // of an operation that needs or makes none

/// What an operation does to the value, and what it needs.
struct Step {
    OperationKind kind = OperationKind::read;
    bool answered = false;
    bool succeeded = false;
    Value needs = nothing;    // its answer says that this was there
    Value compares = nothing; // of a compare_and_set
    Value makes = nothing;
    std::uint64_t last_seen = 0; // when the last that needs what it makes begins; 0: nobody does
};

/// Applies the operation where its answer allows it.
bool apply(const Step& step, Value before, Value& after) {
    after = before;
    switch (step.kind) {
    case OperationKind::read:
        return !step.answered || step.needs == before;
    case OperationKind::write:
    case OperationKind::erase:
        after = step.makes;
        return true;
    case OperationKind::compare_and_set: {
        const bool fits = before == step.compares;
        if (step.answered && step.succeeded != fits) return false;
        if (fits) after = step.makes;
        return true;
    }
    }
    return false;
}

/// An operation that changed nothing if it came now: then nothing is lost by its coming now, since
/// no operation that is left had to come before it.
bool is_idle(const Step& step, Value before, Value after) {
    return step.answered && before == after &&
           (step.kind == OperationKind::read ||
            (step.kind == OperationKind::compare_and_set && !step.succeeded));
}

/// The search over one key's operations.
class Search {
  public:
    /// A quick search turns back where a value is lost that is read later. What it says is the
    /// same, but its longest order may end where more would still fit.
    enum class Way : std::uint8_t { quick, plain };

    Search(std::vector<Operation> operations, CheckOptions options, Way way = Way::quick)
        : operations_(std::move(operations)), options_(std::move(options)),
          quick_(way == Way::quick), done_(operations_.size(), false) {
        // Those that were answered first, each part by its beginning.
        std::sort(operations_.begin(), operations_.end(), [](const auto& a, const auto& b) {
            return std::pair(!a.answered, a.begin) < std::pair(!b.answered, b.begin);
        });
        number_values();
    }

    /// Depth first, without recursion: a history may be long.
    Verdict run() {
        push(no_value, 0);
        while (!stack_.empty()) {
            if (answered_done_ == answered_) return Verdict::linearizable;
            if (is_cut_off()) return Verdict::budget_exhausted;
            if (!advance()) pop();
        }
        return Verdict::violation;
    }

    [[nodiscard]] std::uint64_t states() const noexcept { return states_; }
    [[nodiscard]] std::uint64_t looks() const noexcept { return looks_; }
    [[nodiscard]] const std::vector<std::size_t>& longest() const noexcept { return longest_; }
    [[nodiscard]] const std::vector<Operation>& operations() const noexcept { return operations_; }
    /// What could come after the longest order.
    [[nodiscard]] std::vector<std::size_t> blocked() const {
        std::vector<bool> in(operations_.size(), false);
        for (const std::size_t index : longest_)
            in[index] = true;
        std::uint64_t first_end = ~std::uint64_t{0};
        for (std::size_t i = 0; i < operations_.size(); ++i)
            if (!in[i]) first_end = std::min(first_end, operations_[i].end);
        std::vector<std::size_t> next;
        for (std::size_t i = 0; i < operations_.size(); ++i) {
            const bool may_come = !in[i] && operations_[i].begin < first_end;
            if (may_come && operations_[i].answered) next.push_back(i);
        }
        return next;
    }

  private:
    /// A digest is a good hash of itself.
    struct FirstHalf {
        std::size_t operator()(const Digest128& digest) const noexcept { return digest.low; }
    };
    struct Level {
        Value value = no_value;
        std::size_t chosen = 0; // the operation that led here; unused for the first
        std::size_t first_open = 0;
        std::size_t next = 0; // of the choices, the next to try
        std::vector<std::size_t> choices{};
    };

    void number_values() {
        std::map<std::string, Value> numbers;
        const auto number = [&numbers](const std::optional<std::string>& value) {
            if (!value) return no_value;
            return numbers.try_emplace(*value, static_cast<Value>(numbers.size() + 1))
                .first->second;
        };
        for (const Operation& one : operations_) {
            Step step{.kind = one.kind, .answered = one.answered, .succeeded = one.succeeded};
            const bool compares = one.kind == OperationKind::compare_and_set;
            if (one.kind == OperationKind::erase) step.makes = no_value;
            if (one.kind == OperationKind::write || (compares && (!one.answered || one.succeeded)))
                step.makes = number(one.argument);
            if (compares) step.compares = number(one.expected);
            if (one.answered && compares && one.succeeded) step.needs = step.compares;
            if (one.answered && one.kind == OperationKind::read) step.needs = number(one.value);
            steps_.push_back(step);
            answered_ += one.answered ? 1 : 0;
        }
        needed_.assign(numbers.size() + 1, 0);
        made_.assign(numbers.size() + 1, 0);
        std::vector<std::uint64_t> last_seen(numbers.size() + 1, 0);
        for (std::size_t i = 0; i < steps_.size(); ++i) {
            count(i, 1);
            if (steps_[i].needs == nothing) continue;
            std::uint64_t& last = last_seen[steps_[i].needs];
            last = std::max(last, operations_[i].begin + 1);
        }
        for (Step& step : steps_)
            if (step.makes != nothing) step.last_seen = last_seen[step.makes];
    }
    void count(std::size_t index, std::int64_t by) noexcept {
        if (steps_[index].needs != nothing) needed_[steps_[index].needs] += by;
        if (steps_[index].makes != nothing) made_[steps_[index].makes] += by;
    }
    /// Takes the operation out of those that are left, or puts it back.
    void flip(std::size_t index) noexcept {
        done_[index] = !done_[index];
        count(index, done_[index] ? -1 : 1);
        const auto bits = static_cast<std::uint64_t>(index) + 1;
        done_hash_.low ^= promtact_mix64(bits);
        done_hash_.high ^= promtact_mix64(bits ^ std::uint64_t{1} << 63);
    }

    [[nodiscard]] bool is_cut_off() {
        if (states_ > options_.states_max || looks_ > options_.looks_max) return true;
        constexpr std::uint64_t ask_every = 1'000'000; // looks
        if (!options_.give_up || looks_ < ask_at_) return false;
        ask_at_ = looks_ + ask_every;
        return options_.give_up();
    }
    void push(Value value, std::size_t chosen) {
        std::size_t open = stack_.empty() ? 0 : stack_.back().first_open;
        while (open < answered_ && done_[open])
            ++open;
        stack_.push_back({.value = value, .chosen = chosen, .first_open = open});
        find_choices(stack_.back());
    }
    /// When the first of those left ended: nothing may come before what ended before it began.
    [[nodiscard]] std::uint64_t first_end(const Level& level) const noexcept {
        std::uint64_t end = ~std::uint64_t{0};
        for (std::size_t i = level.first_open; i < answered_; ++i) {
            if (operations_[i].begin > end) break;
            if (!done_[i]) end = std::min(end, operations_[i].end);
        }
        return end;
    }
    /// Whether something that may come next needs what this operation of unknown outcome does. If
    /// not it may as well come later: until then nobody sees it.
    [[nodiscard]] bool helps(std::size_t index, const Level& level, std::uint64_t end) {
        Value after = nothing;
        ++looks_;
        apply(steps_[index], level.value, after);
        if (operations_[index].begin > end || after == level.value) return false;
        for (std::size_t i = level.first_open; i < answered_; ++i) {
            if (operations_[i].begin > end) break;
            ++looks_;
            if (done_[i]) continue;
            const Step& next = steps_[i];
            if (next.needs == after) return true;
            if (next.kind == OperationKind::compare_and_set && !next.succeeded &&
                next.compares == level.value)
                return true;
        }
        for (std::size_t i = answered_; i < operations_.size(); ++i, ++looks_)
            if (!done_[i] && steps_[i].compares == after) return true;
        return false;
    }
    /// What may come next. First what nobody sees, then what is seen last as the last: what is
    /// seen must not be written over before.
    void find_choices(Level& level) {
        const std::uint64_t end = first_end(level);
        for (std::size_t i = level.first_open; i < answered_; ++i) {
            if (operations_[i].begin > end) break;
            if (!done_[i]) level.choices.push_back(i);
        }
        std::sort(level.choices.begin(), level.choices.end(), [this](std::size_t a, std::size_t b) {
            return std::pair(steps_[a].last_seen, a) < std::pair(steps_[b].last_seen, b);
        });
        for (std::size_t i = answered_; i < operations_.size(); ++i)
            if (!done_[i] && helps(i, level, end)) level.choices.push_back(i);
    }
    /// Takes the next operation that may come first among those left; false when none is left to
    /// try.
    bool advance() {
        Level& level = stack_.back();
        while (level.next < level.choices.size()) {
            const std::size_t index = level.choices[level.next++];
            ++looks_;
            Value after = nothing;
            if (!apply(steps_[index], level.value, after)) continue;
            flip(index);
            if (is_lost(level.value, after) || !visited_.insert(fingerprint(after)).second) {
                flip(index);
                continue;
            }
            ++states_;
            if (is_idle(steps_[index], level.value, after)) level.next = level.choices.size();
            answered_done_ += steps_[index].answered ? 1 : 0;
            order_.push_back(index);
            if (order_.size() > longest_.size()) longest_ = order_;
            push(after, index);
            return true;
        }
        return false;
    }
    /// Whether a value is gone that somebody left has seen, and nobody left makes it again.
    [[nodiscard]] bool is_lost(Value before, Value after) const noexcept {
        return quick_ && before != after && needed_[before] > 0 && made_[before] == 0;
    }
    void pop() {
        const std::size_t chosen = stack_.back().chosen;
        stack_.pop_back();
        if (stack_.empty()) return;
        flip(chosen);
        answered_done_ -= steps_[chosen].answered ? 1 : 0;
        order_.pop_back();
    }
    [[nodiscard]] Digest128 fingerprint(Value value) const {
        TraceHash hash;
        hash.add<3>({{done_hash_.low, done_hash_.high, value}});
        return hash.value();
    }

    std::vector<Operation> operations_;
    CheckOptions options_;
    bool quick_;
    std::vector<Step> steps_{}; // of each operation
    std::vector<bool> done_;
    Digest128 done_hash_{};
    std::vector<std::int64_t> needed_{}; // by value, of those left
    std::vector<std::int64_t> made_{};
    std::size_t answered_ = 0;
    std::size_t answered_done_ = 0;
    std::uint64_t states_ = 0;
    std::uint64_t looks_ = 0;  // at operations that might come next
    std::uint64_t ask_at_ = 0; // looks
    std::vector<Level> stack_{};
    std::vector<std::size_t> order_{};
    std::vector<std::size_t> longest_{};
    std::unordered_set<Digest128, FirstHalf> visited_{};
};

void explain(const Search& search, const std::string& key, Verdict verdict, CheckReport& report) {
    report.verdict = verdict;
    report.key = key;
    report.longest.clear();
    report.impossible.clear();
    for (const std::size_t index : search.longest())
        report.longest.push_back(search.operations()[index]);
    for (const std::size_t index : search.blocked())
        report.impossible.push_back(search.operations()[index]);
    const std::string orders = "after the longest order of " +
                               std::to_string(report.longest.size()) + " operations on key " + key;
    report.text = verdict == Verdict::violation
                      ? orders + ", none of the " + std::to_string(report.impossible.size()) +
                            " that could come next fits its answer"
                      : "key " + key +
                            " has too many operations at once, or of unknown outcome, to "
                            "judge them; fewer clients or more keys help";
}

/// With the longest order there is, where it can be found soon.
void explain_violation(const Search& quick, const std::string& key, CheckReport& report) {
    const CheckOptions options{.states_max = 10'000, .looks_max = 100'000'000};
    Search plain(quick.operations(), options, Search::Way::plain);
    if (plain.run() == Verdict::violation) return explain(plain, key, Verdict::violation, report);
    explain(quick, key, Verdict::violation, report);
    report.text = "no order of the operations on key " + key + " explains every answer; one of " +
                  std::to_string(report.longest.size()) + " fits as far as it goes";
}

} // namespace

std::string_view to_string(Verdict verdict) noexcept {
    switch (verdict) {
    case Verdict::linearizable:
        return "linearizable";
    case Verdict::violation:
        return "violation";
    case Verdict::vacuous:
        return "vacuous";
    case Verdict::budget_exhausted:
        return "budget_exhausted";
    }
    return "unknown";
}

CheckReport check(std::span<const Operation> operations, const CheckOptions& options) {
    CheckReport report{.operations = operations.size()};
    std::map<std::string, std::vector<Operation>> by_key;
    std::size_t answered = 0;
    for (const Operation& operation : operations) {
        by_key[operation.key].push_back(operation);
        answered += operation.answered ? 1 : 0;
    }
    if (answered < options.answered_min) {
        report.verdict = Verdict::vacuous;
        report.text = std::to_string(answered) + " operations were answered, " +
                      std::to_string(options.answered_min) + " are needed";
        return report;
    }
    std::uint64_t looks = 0;
    for (auto& [key, of_key] : by_key) {
        CheckOptions left = options;
        left.states_max -= std::min(options.states_max, report.states);
        left.looks_max -= std::min(options.looks_max, looks);
        Search search(std::move(of_key), std::move(left));
        const Verdict verdict = search.run();
        report.states += search.states();
        looks += search.looks();
        if (verdict == Verdict::linearizable) continue;
        // A violation counts for more than a search that was cut off.
        if (verdict == Verdict::violation) {
            explain_violation(search, key, report);
            return report;
        }
        explain(search, key, verdict, report);
    }
    if (report.text.empty()) report.text = "one order explains every answer";
    return report;
}

} // namespace promtact::lin
