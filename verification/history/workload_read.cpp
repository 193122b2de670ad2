// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Pairs the events of sets, counters, queues, banks, logs and transactions into operations.
#include <algorithm>
#include <limits>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include <promtact/base/history.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>

#include "models_internal.hpp"
#include "pairing_internal.hpp"
#include "times_internal.hpp"
#include "workload_internal.hpp"

namespace promtact::history {
namespace detail {
namespace {

bool is_nil(const Form& form) {
    return form.kind == Form::Kind::nil;
}

bool is_sequence(const Form& form) {
    return form.kind == Form::Kind::list || form.kind == Form::Kind::set;
}

std::optional<Verb> verb_named(std::string_view name) {
    if (name == "final-read") return Verb::read;
    const auto* const found = std::ranges::find(verb_names, name);
    if (found == verb_names.end()) return std::nullopt;
    return static_cast<Verb>(found - verb_names.begin());
}

bool is_query(Verb verb) {
    return verb == Verb::read || verb == Verb::dequeue || verb == Verb::drain;
}

/// Whether values are the [key value] tuples of jepsen.independent. An element may be a pair too,
/// so only a query shows it: it is invoked with [key nil] and completes with [key result].
bool has_query_tuples(std::string_view text, Format format) {
    bool tuples = false;
    const auto visit = [&](const Event& event) -> Result<void> {
        const auto verb = verb_named(name_of(*event.f));
        const std::string_view type = name_of(*event.type);
        if (!verb || !is_query(*verb) || (type != "invoke" && type != "ok")) return {};
        tuples = event.key == &missing && event.value->is_pair() &&
                 (type == "ok" ? tuples : is_nil(*event.value->first()->sibling()));
        if (tuples && type == "invoke") return {};
        return Error{}; // ends the scan
    };
    static_cast<void>(for_each_event(text, format, visit)); // the real pass reports errors
    return tuples;
}

/// Tells the model from the first events that differ between models.
class WorkloadGuess {
  public:
    std::string_view run(std::string_view text, Format format) {
        static_cast<void>(for_each_event(text, format, [&](const Event& event) -> Result<void> {
            if (is_nemesis(event) || name_of(*event.type) == "info" || !decides(event)) return {};
            return Error{}; // ends the scan
        }));
        return model_;
    }

  private:
    bool decides(const Event& event) {
        const std::string_view f = name_of(*event.f);
        if (model_.empty() && is_log_event(event)) {
            model_ = "log";
            return true;
        }
        if (f == "txn" || event.value->kind == Form::Kind::list) {
            const std::string_view model = model_of_value(*event.value);
            if (f == "txn" || !model.empty()) return decides_transaction(*event.value, model);
        }
        const std::optional<Verb> verb = verb_named(f);
        if (f == "append" && name_of(*event.type) != "ok") return false; // of kv, or of a log
        if (!verb) return find_function(f) != nullptr; // otherwise the reader names the bad event
        if (*verb == Verb::add) {
            // Without a read, a repeated value suggests a counter.
            const bool invokes = name_of(*event.type) == "invoke" && added_.size() < 100;
            if (invokes && !added_.insert(canonical(*event.value)).second) model_ = "counter";
            if (model_.empty()) model_ = "set";
        } else if (*verb != Verb::read) {
            model_ = *verb == Verb::transfer ? "bank" : "queue";
            return true;
        } else if (name_of(*event.type) == "invoke") {
            tuples_ = event.value->is_pair();
        } else if (name_of(*event.type) == "ok") {
            const Form& value = *event.value;
            const Form& result = tuples_ && value.is_pair() ? *value.first()->sibling() : value;
            if (!is_nil(result)) by_reads_ = result.is_collection() ? "set" : "counter";
        }
        if (model_.empty() || by_reads_.empty()) return false;
        model_ = by_reads_;
        return true;
    }

    bool decides_transaction(const Form& value, std::string_view model) {
        model_ = "list-append";
        if (model != register_transactions) return !model.empty();
        for (const Form* step = value.first(); step != value.sibling(); step = step->sibling()) {
            const Form& result = *step->first()->sibling()->sibling();
            if (name_of(*step->first()).starts_with('w') ||
                !(is_nil(result) || is_sequence(result)))
                model_ = "rw-register";
        }
        return model_ == "rw-register";
    }

    std::string_view model_{};
    std::string_view by_reads_{};
    std::unordered_set<std::string> added_{};
    bool tuples_ = false;
};

class WorkloadReader {
  public:
    WorkloadReader(Workload workload, bool typed, std::optional<Order> order, bool tuples)
        : order_(order), tuples_(tuples),
          times_(order), file_{.workload = workload, .values = ValueStore(typed)},
          none_(file_.values.number("")) {}

    Result<void> add(Event event) {
        if (event.process == &missing) event.process = event.client;
        const std::optional<std::uint64_t> time = number_of(*event.time);
        now_ = time.value_or(now_);
        const auto phase = history_phase_from(name_of(*event.type));
        if (is_nemesis(event) && (phase == HistoryPhase::info || !verb_named(name_of(*event.f)))) {
            if (time) nemesis_.add(name_of(*event.f), now_);
            return {};
        }
        // The examples of the Elle paper have one process, and do not name it.
        if (position_ == 0) anonymous_ = event.process == &missing && is_transactional();
        const auto process = anonymous_ && event.process == &missing
                                 ? std::optional<std::uint64_t>(0)
                                 : number_of(*event.process);
        if (!process) return bad_field(event, "process", *event.process, "a client's number");
        if (!phase) return bad_field(event, "type", *event.type, "invoke, ok, fail or info");
        if (*phase == HistoryPhase::info && !pending_.contains(*process)) { // a remark
            if (verb_of(event)) unpaired_.add(event.line);
            return {};
        }
        PROMTACT_TRY_ASSIGN(const Verb verb, verb_of(event));
        if (tuples_ && event.value->is_pair()) {
            event.key = event.value->first();
            event.value = event.key->sibling();
        } else if (tuples_ && (*phase == HistoryPhase::invoke || *phase == HistoryPhase::ok)) {
            return bad_field(event, "value", *event.value, "[key value], as in the other events");
        }
        file_.timed &= time.has_value();
        ++position_;
        if (order_ == Order::file) compare_time(event, time, *phase);
        if (*phase == HistoryPhase::invoke) return invoke(event, *process, verb);
        return complete(event, *process, verb, *phase);
    }

    WorkloadFile finish() && {
        for (Record& record : file_.records) {
            if (record.call.end != 0) continue;
            record.call.end = ++position_;
            record.end_ns = std::max(now_, record.begin_ns);
        }
        if (file_.timed) file_.faults = nemesis_.finish(now_);
        warn_about(unpaired_, "of type info without an invocation", file_.warnings);
        times_.warn(file_.warnings);
        if (order_ == Order::time) order_by_time();
        file_.contradiction_line = times_.contradiction_line();
        if (file_.contradiction_line != 0) {
            for (const Record& record : file_.records)
                file_.by_time.push_back({record.call.begin, record.call.end});
            file_.by_time = times_.ranks(file_.by_time);
        }
        return std::move(file_);
    }

  private:
    [[nodiscard]] bool is_transactional() const { return has_transactions(file_.workload); }

    void compare_time(const Event& event, std::optional<std::uint64_t> time, HistoryPhase phase) {
        if (event.time == &missing || phase == HistoryPhase::info) return;
        const std::optional<Stamp> stamp =
            time ? std::optional(static_cast<Stamp>(*time)) : parse_stamp(event.time->text);
        if (!stamp) return;
        if (phase == HistoryPhase::invoke) {
            file_.times_disagree |= *stamp < latest_completion_;
        } else {
            latest_completion_ = std::max(latest_completion_, *stamp);
        }
    }

    static bool is_marked_final(const Event& event) {
        return event.is_final->text == "true" || name_of(*event.f) == "final-read" ||
               name_of(*event.f) == "final-poll";
    }

    /// recorded() knows how to order events with equal times. `line` carries the index through it.
    void order_by_time() {
        std::vector<Operation> outlines;
        outlines.reserve(file_.records.size());
        for (const Interval& interval : times_.ranks({})) {
            outlines.push_back(
                {.client = file_.records[outlines.size()].call.client,
                 .begin_ns = interval.begin,
                 .end_ns = interval.end,
                 .line = outlines.size()});
        }
        for (const Operation& outline : recorded(std::move(outlines)).operations) {
            file_.records[outline.line].call.begin = outline.begin;
            file_.records[outline.line].call.end = outline.end;
        }
    }

    /// The `f` of a transaction varies between tests, and its steps say what it does.
    [[nodiscard]] Result<Verb> verb_of(const Event& event) const {
        if (is_transactional()) return Verb::txn;
        if (file_.workload == Workload::log) {
            using consistency::LogFunction;
            const std::optional<LogFunction> f = log_function_of(event);
            if (!f) return bad_field(event, "f", *event.f, "append, end, compact, watch or poll");
            return f == LogFunction::append || f == LogFunction::compact ? Verb::add : Verb::read;
        }
        constexpr std::array<std::string_view, 4> expected{
            "add or read", "add or read", "enqueue, dequeue or drain", "transfer or read"};
        const std::string_view names = expected[static_cast<std::size_t>(file_.workload)];
        const std::optional<Verb> verb = verb_named(name_of(*event.f));
        if (verb &&
            names.find(verb_names[static_cast<std::size_t>(*verb)]) != std::string_view::npos)
            return *verb;
        if (const FunctionName* const known = find_function(name_of(*event.f)); known && !verb) {
            return error_at(
                event.line, format_text(
                                "{} belongs to the model {}; expected {}", known->name,
                                to_string(known->model), names));
        }
        return bad_field(event, "f", *event.f, names);
    }

    Result<void> invoke(const Event& event, std::uint64_t process, Verb verb) {
        const auto [entry, added] = pending_.try_emplace(process, file_.records.size());
        if (!added) {
            return error_at(
                event.line,
                format_text(
                    "process {} invokes again before its operation of line {} completes", process,
                    file_.records[entry->second].line));
        }
        const bool keyed = !is_nil(*event.key);
        if (keyed && is_transactional())
            return bad_field(event, "key", *event.key, "none, because each step has its own");
        if (!file_.records.empty() && keyed != file_.keyed) {
            return error_at(
                event.line, format_text(
                                "this invocation has {} key, unlike the one on line {}",
                                keyed ? "a" : "no", file_.records.front().line));
        }
        file_.keyed = keyed;
        PROMTACT_TRY(times_.invoke(event));
        Record& record = file_.records.emplace_back(Record{
            .call = {.client = number_of(*event.client).value_or(process), .begin = position_},
            .verb = verb,
            .is_final = is_marked_final(event),
            .line = static_cast<std::uint32_t>(event.line),
            .begin_ns = now_,
            .key = keyed ? file_.values.number(*event.key) : none_,
            .node = text_of(*event.node),
            .error = none_});
        if (file_.workload == Workload::bank) {
            file_.balances.emplace_back();
            file_.transfers.push_back(transfer_of(*event.value));
        }
        if (is_transactional()) {
            PROMTACT_TRY(read_steps(event, false));
            file_.transactions.push_back({.steps = steps_});
        } else if (file_.workload == Workload::log) {
            PROMTACT_TRY_ASSIGN(
                auto operation, log_.invoke(event, record.key, record.call.client, file_.values));
            if (!operation.entries.empty()) record.value = *operation.entries[0].value;
            file_.log.push_back(std::move(operation));
        } else if (!is_query(verb)) {
            PROMTACT_TRY_ASSIGN(record.value, argument_of(event));
        }
        return {};
    }

    std::optional<consistency::Transfer> transfer_of(const Form& value) {
        if (value.kind != Form::Kind::map) return std::nullopt;
        std::optional<Value> from;
        std::optional<Value> to;
        std::optional<std::int64_t> amount;
        for (const Form* item = value.first(); item != value.sibling(); item = item->sibling()) {
            const std::string_view name = name_of(*std::exchange(item, item->sibling()));
            if (name == "from") from = file_.values.number(*item);
            if (name == "to") to = file_.values.number(*item);
            if (name == "amount") amount = number_of<std::int64_t>(*item);
        }
        if (!from || !to || !amount) return std::nullopt;
        return consistency::Transfer{*from, *to, *amount};
    }

    Value text_of(const Form& form) {
        return is_nil(form) ? none_ : file_.values.number(canonical(form));
    }

    Result<Value> argument_of(const Event& event) {
        if (is_nil(*event.value)) return bad_field(event, "value", *event.value, "the argument");
        if (file_.workload != Workload::counter) return file_.values.number(*event.value);
        const auto amount = number_of<std::int64_t>(*event.value);
        if (!amount) return bad_field(event, "value", *event.value, "a 64-bit integer");
        return *amount;
    }

    Result<void>
    complete(const Event& event, std::uint64_t process, Verb verb, HistoryPhase phase) {
        const auto entry = pending_.extract(process);
        if (entry.empty()) {
            return error_at(
                event.line, format_text("process {} has no invocation to complete", process));
        }
        Record& record = file_.records[entry.mapped()];
        if (verb != record.verb ||
            (!is_nil(*event.key) && file_.values.number(*event.key) != record.key)) {
            return differs(event, "f or key", record);
        }
        record.is_final |= is_marked_final(event);
        record.call.end = position_;
        record.end_ns = std::max(now_, record.begin_ns);
        record.error = text_of(*event.error);
        if (event.node != &missing) record.node = text_of(*event.node);
        if (verb == Verb::drain && phase != HistoryPhase::ok && is_sequence(*event.value))
            record.elements = file_.values.items(*event.value);
        const bool ok = phase == HistoryPhase::ok;
        if (phase != HistoryPhase::info) {
            PROMTACT_TRY(times_.complete(event, entry.mapped(), record.line));
            record.call.outcome = ok ? consistency::Outcome::ok : consistency::Outcome::fail;
        }
        if (file_.workload == Workload::log) {
            file_.log[entry.mapped()].call = record.call;
            return log_.complete(event, record.key, file_.log[entry.mapped()], file_.values);
        }
        if (!ok) return {};
        if (is_transactional()) return commit(event, entry.mapped());
        if (verb == Verb::transfer) return acknowledge_transfer(event, entry.mapped());
        return is_query(verb) ? read_result(event, entry.mapped()) : acknowledge(event, record);
    }

    static Error differs(const Event& event, std::string_view what, const Record& record) {
        return error_at(
            event.line,
            format_text("{} differs from the invocation on line {}", what, record.line));
    }

    /// An `ok` repeats the argument, or carries only an acknowledgement.
    Result<void> acknowledge(const Event& event, const Record& record) {
        const std::string_view word = name_of(*event.value);
        if (is_nil(*event.value)) return {};
        if (word == "ok" || word == "OK" || word == "true") return {};
        PROMTACT_TRY_ASSIGN(const Value value, argument_of(event));
        if (value != record.value) return differs(event, "value", record);
        return {};
    }

    /// Tests add fields of their own to the transfer, or answer with something else.
    Result<void> acknowledge_transfer(const Event& event, std::size_t index) {
        const std::optional<consistency::Transfer> done = transfer_of(*event.value);
        const std::optional<consistency::Transfer>& asked = file_.transfers[index];
        if (done && asked &&
            (done->from != asked->from || done->to != asked->to || done->amount != asked->amount))
            return differs(event, "the transfer", file_.records[index]);
        return {};
    }

    Result<void> read_result(const Event& event, std::size_t index) {
        Record& record = file_.records[index];
        const Form& value = *event.value;
        if (&value == &missing) return bad_field(event, "value", value, "the result, or nil");
        if (is_nil(value)) return {};
        if (file_.workload == Workload::bank) return read_balances(event, file_.balances[index]);
        if (file_.workload == Workload::counter) {
            PROMTACT_TRY_ASSIGN(record.value, argument_of(event));
        } else if (record.verb == Verb::dequeue) {
            record.elements = file_.values.single(value);
        } else if (is_sequence(value)) {
            record.elements = file_.values.items(value);
        } else {
            return bad_field(event, "value", value, "a list or set of elements");
        }
        return {};
    }

    Result<void> read_balances(const Event& event, std::vector<consistency::Balance>& balances) {
        const Form& value = *event.value;
        const bool is_map = value.kind == Form::Kind::map;
        if (!is_map && value.kind != Form::Kind::list)
            return bad_field(event, "value", value, "a map from account to balance");
        balances.reserve(is_map ? value.items / 2 : value.items);
        for (const Form* item = value.first(); item != value.sibling(); item = item->sibling()) {
            auto account = static_cast<Value>(balances.size());
            if (is_map) account = file_.values.number(*std::exchange(item, item->sibling()));
            balances.push_back({account, number_of<std::int64_t>(*item)});
            if (!balances.back().amount && !is_nil(*item))
                return bad_field(event, "a balance", *item, "a 64-bit integer");
        }
        return {};
    }

    Result<void> read_steps(const Event& event, bool results) {
        const Form& value = *event.value;
        if (value.kind != Form::Kind::list)
            return bad_field(event, "value", value, format_text("a list of {}", expected_steps()));
        steps_.clear();
        for (const Form* step = value.first(); step != value.sibling(); step = step->sibling())
            PROMTACT_TRY(read_step(event, *step, results));
        return {};
    }

    [[nodiscard]] std::string_view expected_steps() const {
        return file_.workload == Workload::list_append
                   ? "[:append key element] or [:r key list]"
                   : "[:w key value] with a value other than nil, or [:r key value]";
    }

    Result<void> read_step(const Event& event, const Form& step, bool results) {
        if (step.kind != Form::Kind::list || step.items < 2 || step.items > 3)
            return bad_field(event, "a step", step, expected_steps());
        const bool lists = file_.workload == Workload::list_append;
        const std::string_view f = name_of(*step.first());
        const Form& key = *step.first()->sibling();
        const Form& last = step.items == 3 ? *key.sibling() : missing;
        const bool is_read = f == "r" || f == "read";
        const bool is_write = f == "w" || f == "write";
        bool fits = !is_nil(last) && (lists ? f == "append" : is_write);
        if (is_read) fits = !lists || is_nil(last) || last.kind == Form::Kind::list;
        if (!fits || (!lists && results && &last == &missing))
            return bad_field(event, "a step", step, expected_steps());
        consistency::Step& added = steps_.emplace_back();
        added.is_read = is_read;
        added.key = file_.values.number(key);
        if (!is_read) added.element = file_.values.number(last);
        if (!is_read || !results || is_nil(last)) return {};
        added.list = lists ? file_.values.list(added.key, last) : file_.values.single(last);
        return {};
    }

    Result<void> commit(const Event& event, std::size_t index) {
        PROMTACT_TRY(read_steps(event, true));
        std::vector<consistency::Step>& invoked = file_.transactions[index].steps;
        const auto same = [](const consistency::Step& a, const consistency::Step& b) {
            return a.is_read == b.is_read && a.key == b.key && a.element == b.element;
        };
        if (!std::ranges::equal(invoked, steps_, same))
            return differs(event, "the list of steps", file_.records[index]);
        invoked = steps_;
        return {};
    }

    std::optional<Order> order_;
    bool tuples_;
    EventTimes times_;
    WorkloadFile file_;
    Value none_; // the empty text
    NemesisWindows nemesis_{};
    std::unordered_map<std::uint64_t, std::size_t> pending_{}; // by process: a record
    std::vector<consistency::Step> steps_{};
    LogEvents log_{};
    SkippedLines unpaired_{};
    std::uint64_t position_ = 0;
    std::uint64_t now_ = 0;
    Stamp latest_completion_ = std::numeric_limits<Stamp>::lowest();
    bool anonymous_ = false;
};

/// Says so if the cause of an error is that the file has another model.
Error explain_refusal(Error error, std::string_view text, Format format, Workload workload) {
    const std::string_view guess = WorkloadGuess().run(text, format);
    if (guess.empty()) return find_other_model(text, format).value_or(error);
    if (guess != workload_names[static_cast<std::size_t>(workload)])
        error.context += format_text("; this looks like a {0} history, so give --model {0}", guess);
    return error;
}

} // namespace

Result<WorkloadFile> read_workload(
    std::string_view text, Workload workload, bool typed_values, std::optional<Order> order) {
    const Format format = detect_format(text);
    const bool tuples =
        !has_transactions(workload) && workload != Workload::log && has_query_tuples(text, format);
    WorkloadReader reader(workload, typed_values, order, tuples);
    const Result<Skipped> skipped =
        for_each_event(text, format, [&](const Event& one) { return reader.add(one); });
    if (!skipped) return explain_refusal(skipped.error(), text, format, workload);
    WorkloadFile file = std::move(reader).finish();
    warn_about(*skipped, file.warnings);
    if (file.records.empty()) PROMTACT_TRY(require_empty_log(text, format));
    return file;
}

} // namespace detail

std::string_view detect_workload(std::string& text) {
    if (!detail::make_plain_text(text, "")) return {}; // the reader reports it
    return detail::WorkloadGuess().run(text, detail::detect_format(text));
}

} // namespace promtact::history
