// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Gives a history to the consistency checker of its model.
#include <algorithm>
#include <map>
#include <utility>

#include <fmt/core.h>

#include <promtact/consistency/counter.hpp>
#include <promtact/consistency/queue.hpp>
#include <promtact/consistency/set.hpp>
#include <promtact/harness/word.hpp>

#include "encoding_internal.hpp"
#include "wording_internal.hpp"
#include "workload_internal.hpp"

namespace promtact::history {
namespace detail {
namespace {

using consistency::Report;

struct WorkloadPlan {
    Workload workload = Workload::set;
    WorkloadOptions options{};
    bool drained = false;

    [[nodiscard]] bool allows(std::string_view what) const {
        return std::ranges::count(options.allow, what) > 0;
    }
    [[nodiscard]] consistency::Level level() const {
        return options.consistency.value_or(consistency::Level::strict_serializable);
    }
    /// Whether the order of events of different clients can change the verdict.
    [[nodiscard]] bool uses_real_time() const {
        return workload != Workload::list_append ||
               level() == consistency::Level::strict_serializable ||
               level() == consistency::Level::strong_snapshot_isolation;
    }
};

Result<WorkloadPlan> plan_for(std::string_view model, const WorkloadOptions& options) {
    const auto refusal = [](std::string text) {
        return Error{Errc::invalid_argument, 0, std::move(text)};
    };
    const auto* const found = std::ranges::find(workload_models, model);
    if (found == workload_models.end()) {
        return refusal(fmt::format(
            "the model {} is not supported; expected set, counter, queue, bank or list-append",
            harness::shown(model)));
    }
    WorkloadPlan plan{.options = options};
    if (model == "set-full") {
        plan.options.allow.insert(plan.options.allow.end(), {"stale", "unread"});
    } else if (model == "total-queue") {
        plan.workload = Workload::queue;
        plan.options.allow.emplace_back("duplicate");
        plan.drained = true;
    } else {
        plan.workload = static_cast<Workload>(found - workload_models.begin());
    }
    const auto is = [&](Workload one) { return plan.workload == one; };
    std::string_view misplaced;
    if (options.consistency && !is(Workload::list_append)) misplaced = "consistency";
    if (options.total && !is(Workload::bank)) misplaced = "total";
    if (options.initial && !is(Workload::counter) && !is(Workload::bank)) misplaced = "initial";
    if (!misplaced.empty()) {
        return refusal(
            fmt::format("the option {} does not apply to the model {}", misplaced, model));
    }
    for (const std::string& one : options.allow) {
        if (is(Workload::set) && (one == "stale" || one == "unread")) continue;
        if (is(Workload::queue) && (one == "duplicate" || one == "unread")) continue;
        if (is(Workload::bank) && (one == "negative" || one == "wrong-balance")) continue;
        return refusal(fmt::format(
            "the model {} cannot allow {}; a set can allow stale and unread, a queue duplicate and "
            "unread, and a bank negative and wrong-balance",
            model, harness::shown(one)));
    }
    return plan;
}

template <class Convert>
auto converted(std::span<const std::size_t> indices, const Convert& convert) {
    std::vector<decltype(convert(0))> operations;
    operations.reserve(indices.size());
    for (const std::size_t index : indices)
        operations.push_back(convert(index));
    return operations;
}

consistency::Names names_for(const WorkloadFile& file, std::span<const std::size_t> indices) {
    return {
        .value = [&file](Value value) { return file.values.show(value); },
        .place =
            [&file, indices](std::size_t index) {
                const Record& record = file.records[indices.empty() ? index : indices[index]];
                const std::string time = file.timed ? ", at " + show_time(record.begin_ns) : "";
                return fmt::format("line {}{}", record.line, time);
            }};
}

/// Checks the records of one key. The report numbers them by their place in `indices`.
Report check_object(
    const WorkloadFile& file, const WorkloadPlan& plan, std::span<const std::size_t> indices) {
    const consistency::Names names = names_for(file, indices);
    const std::deque<Record>& all = file.records;
    const auto is_read = [&](std::size_t i) { return all[i].verb == Verb::read; };
    if (plan.workload == Workload::set) {
        const auto operations = converted(indices, [&](std::size_t i) {
            return consistency::SetOperation{
                all[i].call, is_read(i), all[i].value, all[i].elements};
        });
        return check_set(operations, {plan.allows("stale"), plan.allows("unread")}, names);
    }
    if (plan.workload == Workload::counter) {
        const auto operations = converted(indices, [&](std::size_t i) {
            return consistency::CounterOperation{all[i].call, is_read(i), all[i].value};
        });
        return check_counter(operations, {plan.options.initial.value_or(0)}, names);
    }
    if (plan.workload == Workload::bank) {
        const auto operations = converted(indices, [&](std::size_t i) {
            return consistency::BankOperation{
                all[i].call, is_read(i), file.balances[i], file.transfers[i]};
        });
        return check_bank(
            operations,
            {plan.options.total, plan.allows("negative"), plan.allows("wrong-balance"),
             plan.options.initial},
            names);
    }
    const auto operations = converted(indices, [&](std::size_t i) {
        auto function = consistency::QueueFunction::enqueue;
        if (all[i].verb == Verb::dequeue) function = consistency::QueueFunction::dequeue;
        if (all[i].verb == Verb::drain) function = consistency::QueueFunction::drain;
        return consistency::QueueOperation{all[i].call, function, all[i].value, all[i].elements};
    });
    return check_queue(
        operations, {plan.drained, plan.allows("duplicate"), plan.allows("unread")}, names);
}

/// Adds the report of one key to that of the file. The first of the worst keys gives the summary.
void merge_report(Report part, const std::string& key, bool is_first, WorkloadReport& whole) {
    constexpr std::size_t warnings_max = 10;
    const auto severity = [](consistency::Verdict verdict) {
        return verdict == consistency::Verdict::violation ? 2
                                                          : verdict != consistency::Verdict::pass;
    };
    Report& sum = whole.report;
    const std::string prefix = key.empty() ? "" : "key " + key + ": ";
    if (is_first || severity(part.verdict) > severity(sum.verdict)) {
        const bool passed = part.verdict == consistency::Verdict::pass;
        sum.verdict = part.verdict;
        sum.summary = passed ? part.summary : prefix + part.summary;
        whole.key = passed ? "" : key;
    }
    sum.results += part.results;
    whole.coverage.keys += part.results > 0 ? 1 : 0;
    sum.counts.resize(part.counts.size());
    for (std::size_t i = 0; i < part.counts.size(); ++i)
        sum.counts[i] = {part.counts[i].name, sum.counts[i].value + part.counts[i].value};
    for (const std::string& warning : part.warnings)
        if (sum.warnings.size() < warnings_max) sum.warnings.push_back(prefix + warning);
    for (consistency::Anomaly& anomaly : part.anomalies) {
        const auto same =
            std::ranges::find(sum.anomalies, anomaly.type, &consistency::Anomaly::type);
        if (same == sum.anomalies.end()) {
            anomaly.text.insert(0, prefix);
            sum.anomalies.push_back(std::move(anomaly));
            continue;
        }
        same->count += anomaly.count;
        same->affected.insert(
            same->affected.end(), anomaly.affected.begin(), anomaly.affected.end());
    }
}

Result<WorkloadReport> run_checker(WorkloadFile& file, const WorkloadPlan& plan) {
    WorkloadReport whole;
    if (plan.workload == Workload::list_append) {
        for (std::size_t i = 0; i < file.records.size(); ++i)
            file.transactions[i].call = file.records[i].call;
        PROMTACT_TRY_ASSIGN(
            whole.report,
            check_list_append(
                file.transactions, {plan.level(), plan.options.steps_max}, names_for(file, {})));
        return whole;
    }
    std::map<Value, std::vector<std::size_t>> objects; // by key
    for (std::size_t i = 0; i < file.records.size(); ++i)
        objects[file.records[i].key].push_back(i);
    if (objects.empty()) objects[0];
    for (const auto& [key, indices] : objects) {
        Report part = check_object(file, plan, indices);
        for (consistency::Anomaly& anomaly : part.anomalies) {
            for (std::size_t& index : anomaly.operations)
                index = indices[index];
            for (std::size_t& index : anomaly.affected)
                index = indices[index];
        }
        const bool is_first = key == objects.begin()->first;
        merge_report(std::move(part), file.keyed ? file.values.show(key) : "", is_first, whole);
    }
    return whole;
}

/// Checks again in the order of the times, which contradict that of the file.
Result<void> compare_with_times(WorkloadFile& file, const WorkloadPlan& plan, Report& by_file) {
    const auto swap_orders = [&file] {
        for (std::size_t i = 0; i < file.records.size(); ++i) {
            std::swap(file.records[i].call.begin, file.by_time[i].begin);
            std::swap(file.records[i].call.end, file.by_time[i].end);
        }
    };
    swap_orders();
    PROMTACT_TRY_ASSIGN(const WorkloadReport other, run_checker(file, plan));
    swap_orders();
    const std::string verdicts = fmt::format(
        "the verdict is {} by the file's order and {} by the times", to_string(by_file.verdict),
        to_string(other.report.verdict));
    if (other.report.verdict == consistency::Verdict::budget_exhausted) {
        by_file = other.report;
    } else if (other.report.verdict != by_file.verdict) {
        return error_at(
            file.contradiction_line, "the time of this event contradicts the file's order; " +
                                         verdicts + "; give --order file or --order time");
    }
    by_file.warnings.push_back(fmt::format(
        "times contradict the file's order, first on line {}; {}", file.contradiction_line,
        verdicts));
    return {};
}

void apply_minimum(const WorkloadFile& file, std::uint64_t minimum, Report& report) {
    const auto completed =
        static_cast<std::uint64_t>(std::ranges::count_if(file.records, [](const Record& one) {
            return one.call.outcome == consistency::Outcome::ok;
        }));
    if (report.verdict == consistency::Verdict::pass && completed < minimum) {
        report.verdict = consistency::Verdict::vacuous;
        report.summary =
            fmt::format("{} completed, fewer than {}", counted(completed, "operation"), minimum);
    } else if (report.verdict == consistency::Verdict::vacuous && report.results + minimum == 0) {
        report.verdict = consistency::Verdict::pass;
        report.summary += ", and none was required";
    }
}

Result<WorkloadReport>
check_text(std::string& text, const WorkloadPlan& plan, std::string_view model) {
    normalize_encoding(text);
    std::optional<Order> order = plan.options.order;
    if (!order && !plan.uses_real_time()) order = Order::file;
    PROMTACT_TRY_ASSIGN(
        WorkloadFile file, read_workload(text, plan.workload, plan.options.typed_values, order));
    std::string().swap(text); // the checker needs the memory
    PROMTACT_TRY_ASSIGN(WorkloadReport checked, run_checker(file, plan));
    Report& report = checked.report;
    if (file.contradiction_line != 0 && report.verdict != consistency::Verdict::budget_exhausted)
        PROMTACT_TRY(compare_with_times(file, plan, report));
    apply_minimum(file, plan.options.completed_min, report);
    report.warnings.insert(report.warnings.end(), file.warnings.begin(), file.warnings.end());
    checked.model = model;
    if (plan.workload == Workload::list_append) checked.consistency = to_string(plan.level());
    describe_workload(file, plan.options.outline, checked);
    return checked;
}

} // namespace
} // namespace detail

Result<WorkloadReport> check_workload(
    std::string text, std::string_view name, std::string_view model,
    const WorkloadOptions& options) {
    PROMTACT_TRY_ASSIGN(const detail::WorkloadPlan plan, detail::plan_for(model, options));
    Result<WorkloadReport> checked = detail::check_text(text, plan, model);
    if (checked) return checked;
    const Error& error = checked.error();
    const std::string_view separator = error.code == Errc::format ? ":" : ": "; // before a line
    return Error{Errc::format, 0, fmt::format("{}{}{}", name, separator, error.context)};
}

Result<WorkloadReport> check_workload(
    std::span<const WorkloadOperation> operations, std::string_view model,
    const WorkloadOptions& options) {
    PROMTACT_TRY_ASSIGN(std::string text, to_edn(operations));
    WorkloadOptions in_order = options;
    in_order.order = Order::file;
    return check_workload(std::move(text), "history.edn", model, in_order);
}

} // namespace promtact::history
