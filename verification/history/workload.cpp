// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Gives a history to the consistency checker of its model.
#include <algorithm>
#include <map>
#include <utility>

#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/consistency/counter.hpp>
#include <promtact/consistency/isolation.hpp>
#include <promtact/consistency/queue.hpp>
#include <promtact/consistency/set.hpp>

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
        return !has_transactions(workload) || has_real_time(level());
    }
};

Result<WorkloadPlan> plan_for(std::string_view model, const WorkloadOptions& options) {
    const auto refusal = [](std::string text) {
        return Error{Errc::invalid_argument, 0, std::move(text)};
    };
    if (std::ranges::count(workload_models, model) == 0) {
        return refusal(format_text(
            "the model {} is not supported; expected set, counter, queue, bank, log, list-append "
            "or "
            "rw-register",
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
        plan.workload = static_cast<Workload>(
            std::ranges::find(workload_names, model) - workload_names.begin());
    }
    const auto is = [&](Workload one) { return plan.workload == one; };
    std::string_view misplaced;
    if (options.consistency && !has_transactions(plan.workload)) misplaced = "consistency";
    if (options.total && !is(Workload::bank)) misplaced = "total";
    if (options.initial && !is(Workload::counter) && !is(Workload::bank) &&
        !is(Workload::rw_register))
        misplaced = "initial";
    if (!misplaced.empty()) {
        return refusal(
            format_text("the option {} does not apply to the model {}", misplaced, model));
    }
    for (const std::string& one : options.allow) {
        if ((is(Workload::set) || is(Workload::counter)) && (one == "stale" || one == "unread"))
            continue;
        if (is(Workload::queue) && (one == "duplicate" || one == "unread")) continue;
        if (is(Workload::bank) && (one == "stale" || one == "negative" || one == "wrong-balance"))
            continue;
        if (is(Workload::log) &&
            (one == "duplicate" || one == "repeated" || one == "truncated" || one == "unread"))
            continue;
        return refusal(format_text(
            "the model {} cannot allow {}; a set or a counter can allow stale and unread, a "
            "queue duplicate and unread, a log also repeated and truncated, and a bank negative, "
            "stale and wrong-balance",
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
                return format_text("line {}{}", record.line, time);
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
                all[i].call, is_read(i), all[i].value, all[i].elements, all[i].is_final};
        });
        return check_set(operations, {plan.allows("stale"), plan.allows("unread")}, names);
    }
    if (plan.workload == Workload::log) {
        const auto operations = converted(indices, [&](std::size_t i) {
            consistency::LogOperation operation = file.log[i];
            operation.call = all[i].call;
            operation.is_final = all[i].is_final;
            return operation;
        });
        return check_log(
            operations,
            {plan.allows("duplicate"), plan.allows("repeated"), plan.allows("truncated"),
             plan.allows("unread")},
            names);
    }
    if (plan.workload == Workload::counter) {
        const auto operations = converted(indices, [&](std::size_t i) {
            return consistency::CounterOperation{
                all[i].call, is_read(i), all[i].value, all[i].is_final};
        });
        return check_counter(
            operations,
            {plan.options.initial.value_or(0), plan.allows("stale"), plan.allows("unread")}, names);
    }
    if (plan.workload == Workload::bank) {
        const auto operations = converted(indices, [&](std::size_t i) {
            return consistency::BankOperation{
                all[i].call, is_read(i), file.balances[i], file.transfers[i], all[i].is_final};
        });
        return check_bank(
            operations,
            {plan.options.total, plan.allows("negative"), plan.allows("wrong-balance"),
             plan.options.initial, plan.allows("stale"), plan.options.steps_max},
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
        same->affected.append_range(anomaly.affected);
    }
}

Result<WorkloadReport> check_transactions(WorkloadFile& file, const WorkloadPlan& plan) {
    for (std::size_t i = 0; i < file.records.size(); ++i)
        file.transactions[i].call = file.records[i].call;
    consistency::IsolationOptions options{
        .level = plan.level(),
        .steps_max = plan.options.steps_max,
        .trust_real_time = plan.uses_real_time() || plan.options.order || !file.times_disagree};
    if (plan.options.initial)
        options.initial = file.values.number(std::to_string(*plan.options.initial));
    const auto survey = plan.workload == Workload::list_append ? consistency::survey_list_append
                                                               : consistency::survey_rw_register;
    PROMTACT_TRY_ASSIGN(auto found, survey(file.transactions, options, names_for(file, {})));
    if (!options.trust_real_time && !found.undecided.empty()) {
        found.report.warnings.emplace_back(
            "times contradict the file's order; for the levels with real time, give --order file "
            "or --order time");
    }
    if (found.report.find("garbage-read") != nullptr && !options.initial) {
        found.report.warnings.emplace_back(
            "if the keys had a value before the test, give --initial");
    }
    return WorkloadReport{
        .report = std::move(found.report),
        .ruled_out = std::move(found.ruled_out),
        .undecided = std::move(found.undecided)};
}

Result<WorkloadReport> run_checker(WorkloadFile& file, const WorkloadPlan& plan) {
    if (has_transactions(plan.workload)) return check_transactions(file, plan);
    WorkloadReport whole;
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

/// A level is decided only if both reports agree on it.
void keep_common_levels(WorkloadReport& report, const WorkloadReport& other) {
    using std::ranges::contains;
    std::vector<consistency::Level> open = other.undecided;
    open.append_range(other.ruled_out);
    open.append_range(report.ruled_out);
    std::erase_if(report.ruled_out, [&](auto one) { return !contains(other.ruled_out, one); });
    for (const consistency::Level one : open) {
        if (!contains(report.ruled_out, one) && !contains(report.undecided, one))
            report.undecided.push_back(one);
    }
}

/// Checks again in the order of the times, which contradict that of the file.
Result<void>
compare_with_times(WorkloadFile& file, const WorkloadPlan& plan, WorkloadReport& checked) {
    Report& by_file = checked.report;
    const auto swap_orders = [&file] {
        for (std::size_t i = 0; i < file.records.size(); ++i) {
            std::swap(file.records[i].call.begin, file.by_time[i].begin);
            std::swap(file.records[i].call.end, file.by_time[i].end);
        }
    };
    swap_orders();
    PROMTACT_TRY_ASSIGN(const WorkloadReport other, run_checker(file, plan));
    swap_orders();
    keep_common_levels(checked, other);
    const std::string verdicts = format_text(
        "the verdict is {} by the file's order and {} by the times", to_string(by_file.verdict),
        to_string(other.report.verdict));
    if (other.report.verdict == consistency::Verdict::budget_exhausted) {
        by_file = other.report;
    } else if (other.report.verdict != by_file.verdict) {
        return error_at(
            file.contradiction_line, "the time of this event contradicts the file's order; " +
                                         verdicts + "; give --order file or --order time");
    }
    by_file.warnings.push_back(format_text(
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
            format_text("{} completed, fewer than {}", counted(completed, "operation"), minimum);
    } else if (report.verdict == consistency::Verdict::vacuous && report.results + minimum == 0) {
        report.verdict = consistency::Verdict::pass;
        report.summary += ", and none was required";
    }
}

/// Says so if the verdict rests on equating values of different types.
void compare_with_types(
    std::string_view text, const WorkloadPlan& plan, std::optional<Order> order, Report& untyped) {
    Result<WorkloadFile> file = read_workload(text, plan.workload, true, order);
    const Result<WorkloadReport> typed = file ? run_checker(*file, plan) : file.error();
    if (typed && typed->report.verdict == untyped.verdict) return;
    untyped.warnings.push_back(format_text(
        "this verdict assumes that 1 equals \"1\"; with --typed-values it is {}: {}",
        typed ? to_string(typed->report.verdict) : "an error",
        typed ? typed->report.summary : typed.error().context));
}

/// Gives the advice if the history passes with that allowed.
void suggest(
    WorkloadFile& file, WorkloadPlan plan, const char* allowed, const char* advice,
    Report& report) {
    if (plan.allows(allowed)) return;
    plan.options.allow.emplace_back(allowed);
    const Result<WorkloadReport> lenient = run_checker(file, plan);
    if (!lenient || lenient->report.verdict != consistency::Verdict::pass) return;
    report.warnings.push_back(format_text("{}, give --allow {}", advice, allowed));
}

Result<WorkloadReport>
check_text(std::string& text, const WorkloadPlan& plan, std::string_view model) {
    std::optional<Order> order = plan.options.order;
    if (!order && !plan.uses_real_time()) order = Order::file;
    PROMTACT_TRY_ASSIGN(
        WorkloadFile file, read_workload(text, plan.workload, plan.options.typed_values, order));
    // JSON has to write the accounts of a read as strings.
    const bool merges_types =
        !plan.options.typed_values && file.values.merges_types() && plan.workload != Workload::bank;
    if (!merges_types) std::string().swap(text); // the checker needs the memory
    Result<WorkloadReport> result = run_checker(file, plan);
    if (!result && merges_types) {
        const Error& error = result.error();
        return Error{error.code, 0, error.context + "; 1 equals \"1\" without --typed-values"};
    }
    PROMTACT_TRY_ASSIGN(WorkloadReport checked, std::move(result));
    Report& report = checked.report;
    if (file.contradiction_line != 0 && report.verdict != consistency::Verdict::budget_exhausted)
        PROMTACT_TRY(compare_with_times(file, plan, checked));
    if (merges_types) compare_with_types(text, plan, order, report);
    if (plan.workload == Workload::counter && !report.anomalies.empty()) {
        suggest(
            file, plan, "stale",
            "the final reads are right; if the counter is eventually consistent", report);
    }
    if (report.verdict == consistency::Verdict::vacuous && report.count("unread") > 0)
        suggest(file, plan, "unread", "to leave out what was never read", report);
    checked.left_out = plan.options.allow;
    apply_minimum(file, plan.options.completed_min, report);
    report.warnings.insert(report.warnings.end(), file.warnings.begin(), file.warnings.end());
    checked.model = model;
    if (has_transactions(plan.workload)) checked.consistency = to_string(plan.level());
    describe_workload(file, plan.options.outline, checked);
    return checked;
}

} // namespace
} // namespace detail

Result<WorkloadReport> check_workload(
    std::string text, std::string_view name, std::string_view model,
    const WorkloadOptions& options) {
    PROMTACT_TRY_ASSIGN(const detail::WorkloadPlan plan, detail::plan_for(model, options));
    PROMTACT_TRY(detail::make_plain_text(text, name));
    Result<WorkloadReport> checked = detail::check_text(text, plan, model);
    if (checked) return checked;
    const Error& error = checked.error();
    const std::string_view separator = error.code == Errc::format ? ":" : ": "; // before a line
    return Error{Errc::format, 0, format_text("{}{}{}", name, separator, error.context)};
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
