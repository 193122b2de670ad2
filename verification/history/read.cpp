// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Pairs events into operations, and settles the conventions that a file leaves open.
#include <algorithm>
#include <unordered_map>

#include <promtact/base/history.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/history/read.hpp>

#include "errors_internal.hpp"
#include "events_internal.hpp"
#include "models_internal.hpp"
#include "pairing_internal.hpp"
#include "times_internal.hpp"
#include "value_types_internal.hpp"

namespace promtact::history {
namespace detail {
namespace {

std::optional<std::string> value_of(const Form& form) {
    if (form.kind == Form::Kind::nil) return std::nullopt;
    return canonical(form);
}

/// Whether values are [key value] tuples, as jepsen.independent writes them. The first invocation
/// that is not a write shows it, unless it is a read of [key dummy-value]: Knossos also copies the
/// result of a read into its invocation. Then the first result that differs from its invocation
/// does.
bool has_key_tuples(std::string_view text, Format format) {
    bool tuples = false;
    std::unordered_map<std::string, std::string> reads; // by process: the value of its invocation
    const auto visit = [&](const Event& event) -> Result<void> {
        if (is_nemesis(event)) return {};
        const std::string_view f = name_of(*event.f);
        const std::string process((event.process == &missing ? event.client : event.process)->text);
        if (name_of(*event.type) != "invoke") {
            const auto read = reads.extract(process);
            if (read.empty() || name_of(*event.type) != "ok") return {};
            tuples = canonical(*event.value) != read.mapped();
            if (!tuples) return {};
        } else if (event.key == &missing && event.value->is_pair()) {
            if (f == "write" || f == "put" || f == "append") return {};
            const Form& key = *event.value->first();
            tuples = f == "cas" ? !key.text.empty() && key.sibling()->is_pair()
                                : key.sibling()->kind == Form::Kind::nil;
            if (!tuples && (f == "read" || f == "get")) {
                reads[process] = canonical(*event.value);
                return {};
            }
        }
        return Error{}; // ends the scan
    };
    static_cast<void>(for_each_event(text, format, visit)); // the real pass reports errors
    return tuples;
}

/// The error of a completion. Old logs put it in place of the value.
std::string error_of(const Event& event, HistoryPhase phase, const Operation& operation) {
    if (event.error->kind != Form::Kind::nil) return canonical(*event.error);
    const ValueType type = type_of(*event.value);
    const bool is_word = type == ValueType::keyword || type == ValueType::string;
    if (phase == HistoryPhase::ok || !is_word || event.value->text == operation.value) return {};
    const bool numeric = event.value->text.find_first_of("0123456789") == 0; // a result, no code
    return numeric ? "" : std::string(name_of(*event.value));
}

/// Whether an `ok` claims to have written something else than its invocation. It may also carry
/// an acknowledgement, or a result of another type.
bool contradicts(const Form& value, const Operation& operation, const Spelling& spelling) {
    if (operation.function == Function::cas) {
        return value.is_pair() && (value_of(*value.first()) != operation.expected ||
                                   value_of(*value.first()->sibling()) != operation.value);
    }
    if (operation.function != Function::write || type_of(value) != spelling.value) return false;
    const std::string_view word = name_of(value);
    return value_of(value) != operation.value && word != "ok" && word != "OK" && word != "true" &&
           (!word.empty() || value.is_collection());
}

class Pairing {
  public:
    Pairing(std::string_view text, Format format, const ReadOptions& options)
        : options_(options), tuples_(has_key_tuples(text, format)), model_(options.model),
          times_(options.order) {
        // Growing the vector would double the peak memory.
        constexpr std::size_t reserved_max = 4'000'000;
        operations().reserve(std::min(text.size() / 64, reserved_max));
    }

    Result<void> add(Event event) {
        if (event.process == &missing) event.process = event.client;
        const std::optional<std::uint64_t> time = number_of(*event.time);
        now_ = time.value_or(now_);
        const bool is_operation = find_function(name_of(*event.f)) != nullptr;
        if (is_nemesis(event) && (!is_operation || name_of(*event.type) == "info")) {
            if (time) nemesis_.add(name_of(*event.f), now_);
            return {};
        }
        const auto process = number_of(*event.process);
        if (!process) return bad_field(event, "process", *event.process, "a client's number");
        const auto phase = history_phase_from(name_of(*event.type));
        if (!phase) return bad_field(event, "type", *event.type, "invoke, ok, fail or info");
        if (*phase == HistoryPhase::info && !pending_.contains(*process)) { // a remark
            if (is_operation) unpaired_.add(event.line);
            return {};
        }
        PROMTACT_TRY_ASSIGN(const Function function, function_of(event));
        if (tuples_ && event.value->is_pair()) {
            event.key = event.value->first();
            event.value = event.key->sibling();
        } else if (tuples_ && (*phase == HistoryPhase::invoke || *phase == HistoryPhase::ok)) {
            return bad_field(event, "value", *event.value, "[key value], as in the other events");
        }
        if (const auto model = model_of_value(*event.value); !model.empty())
            return other_model(event.line, "value is not that of a register", model);
        file_.history.timed &= time.has_value();
        ++position_;
        if (*phase == HistoryPhase::invoke) return invoke(event, *process, function);
        return complete(event, *process, function, *phase);
    }

    Result<HistoryFile> finish() && {
        PROMTACT_TRY(check_collections());
        for (Operation& operation : operations()) {
            if (operation.end != 0) continue;
            operation.end = ++position_;
            operation.end_ns = std::max(now_, operation.begin_ns);
        }
        if (file_.history.timed) file_.faults = nemesis_.finish(now_);
        file_.history.model = model_.value_or(Model::cas_register);
        file_.history.nil_reads_match_any = options_.nil_reads_match_any.value_or(false);
        if (options_.initial != "nil") file_.history.initial = options_.initial;
        file_.options = options_;
        warn_about(unpaired_, "of type info without an invocation", file_.warnings);
        settle_unexplained_failures();
        if (options_.typed_values) distinguish_types(file_.history, file_.spellings);
        times_.finish(file_);
        return std::move(file_);
    }

  private:
    /// A register returns a collection only if one was written to it.
    [[nodiscard]] Result<void> check_collections() const {
        if (collection_line_ == 0) return {};
        if (has_appends_) {
            return other_model(
                collection_line_, "append works on strings, but this read has a list",
                "list-append");
        }
        if (has_scalar_reads_ || writes_collections_ || options_.initial) return {};
        return other_model(
            collection_line_, "reads return collections that no operation writes",
            collection_is_map_ ? "bank" : "set or bank");
    }

    /// Most tests fail a cas without an error only when its comparison fails. That cannot be
    /// assumed of one that names its mismatches, or fails other operations without an error too.
    void settle_unexplained_failures() {
        if (!options_.failed_cas_is_mismatch.value_or(!has_other_failures_)) return;
        for (std::size_t i = 0; i < operations().size(); ++i)
            if (file_.spellings[i].unexplained) operations()[i].outcome = Outcome::mismatch;
    }

    std::vector<Operation>& operations() { return file_.history.operations; }

    Result<Function> function_of(const Event& event) {
        const FunctionName* const known = find_function(name_of(*event.f));
        if (known == nullptr) {
            return bad_field(
                event, "f", *event.f,
                "read, write, cas, delete, get, put, append, acquire or release");
        }
        const bool widens = model_ == Model::cas_register && known->model == Model::kv;
        if (!model_ || (widens && !options_.model)) model_ = known->model;
        has_appends_ |= known->function == Function::append;
        if ((model_ == Model::mutex) != (known->model == Model::mutex) ||
            (has_appends_ && model_ != Model::kv)) {
            return error_at(
                event.line, format_text(
                                "{} belongs to the model {}, not to {}", known->name,
                                to_string(known->model), to_string(*model_)));
        }
        return known->function;
    }

    Result<void> invoke(const Event& event, std::uint64_t process, Function function) {
        const auto [entry, added] = pending_.try_emplace(process, operations().size());
        if (!added) {
            return error_at(
                event.line,
                format_text(
                    "process {} invokes again before its operation of line {} completes", process,
                    operations()[entry->second].line));
        }
        const bool keyed = event.key->kind != Form::Kind::nil;
        if (!operations().empty() && keyed != keyed_) {
            return error_at(
                event.line, format_text(
                                "this invocation has {} key, unlike the one on line {}",
                                keyed ? "a" : "no", operations().front().line));
        }
        keyed_ = keyed;
        PROMTACT_TRY(times_.invoke(event));
        Spelling& spelling = file_.spellings.emplace_back();
        spelling.key = type_of(*event.key);
        Operation& operation = operations().emplace_back();
        operation.client = number_of(*event.client).value_or(process);
        operation.function = function;
        operation.key = value_of(*event.key).value_or("");
        operation.node = event.node->text;
        operation.begin = position_;
        operation.begin_ns = now_;
        operation.line = event.line;
        if (function == Function::cas) {
            if (!event.value->is_pair())
                return bad_field(event, "value", *event.value, "[old new]");
            operation.expected = value_of(*event.value->first());
            spelling.expected = type_of(*event.value->first());
            set_value(operations().size() - 1, *event.value->first()->sibling());
        } else if (function == Function::write || function == Function::append) {
            if (event.value == &missing) return bad_field(event, "value", missing, "the argument");
            set_value(operations().size() - 1, *event.value);
        }
        return {};
    }

    void set_value(std::size_t index, const Form& value) {
        operations()[index].value = value_of(value);
        file_.spellings[index].value = type_of(value);
        if (operations()[index].function != Function::read)
            writes_collections_ |= value.is_collection();
    }

    Result<void>
    complete(const Event& event, std::uint64_t process, Function function, HistoryPhase phase) {
        const auto entry = pending_.extract(process);
        if (entry.empty()) {
            return error_at(
                event.line, format_text("process {} has no invocation to complete", process));
        }
        Operation& operation = operations()[entry.mapped()];
        const std::optional<std::string> key = value_of(*event.key);
        if (function != operation.function || (key && *key != operation.key)) {
            return error_at(
                event.line,
                format_text("f or key differs from the invocation on line {}", operation.line));
        }
        operation.end = position_;
        operation.end_ns = std::max(now_, operation.begin_ns);
        operation.error = error_of(event, phase, operation);
        if (event.node != &missing) operation.node = event.node->text;
        if (phase == HistoryPhase::info) return {};
        PROMTACT_TRY(times_.complete(event, entry.mapped(), operation.line));
        if (phase == HistoryPhase::ok) return succeed(event, entry.mapped());
        operation.outcome = Outcome::fail;
        observe_error(operation);
        if (operation.error.empty() && function == Function::cas) {
            file_.spellings[entry.mapped()].unexplained = true;
        } else if (operation.error.empty() || operation.outcome == Outcome::mismatch) {
            has_other_failures_ = true;
        }
        return {};
    }

    Result<void> succeed(const Event& event, std::size_t index) {
        Operation& operation = operations()[index];
        const Form& value = *event.value;
        const bool refused = operation.function == Function::cas && value.text == "false";
        operation.outcome = refused ? Outcome::mismatch : Outcome::ok;
        has_other_failures_ |= refused;
        if (operation.function == Function::read) {
            if (&value == &missing)
                return bad_field(event, "value", missing, "the result of the read, or nil");
            has_scalar_reads_ |= value.kind != Form::Kind::nil && !value.is_collection();
            if (value.is_collection() && collection_line_ == 0) {
                collection_line_ = event.line;
                collection_is_map_ = value.kind == Form::Kind::map;
            }
            set_value(index, value);
        } else if (operation.function == Function::write && !operation.value) {
            set_value(index, value); // a client may choose it only when it runs the operation
        } else if (contradicts(value, operation, file_.spellings[index])) {
            return error_at(
                event.line,
                format_text("value differs from the invocation on line {}", operation.line));
        }
        return {};
    }

    const ReadOptions& options_;
    bool tuples_;
    std::optional<Model> model_;
    EventTimes times_;
    HistoryFile file_{};
    std::unordered_map<std::uint64_t, std::size_t> pending_{}; // by process: an operation
    SkippedLines unpaired_{};
    std::uint64_t position_ = 0;
    std::uint64_t now_ = 0;
    bool keyed_ = false;
    bool has_appends_ = false;
    std::uint64_t collection_line_ = 0; // of a read that returned a collection
    bool collection_is_map_ = false;
    bool has_scalar_reads_ = false;
    bool writes_collections_ = false;
    bool has_other_failures_ = false; // see settle_unexplained_failures()
    NemesisWindows nemesis_{};
};

Result<HistoryFile> read_text(std::string_view text, const ReadOptions& options) {
    const Format format = detect_format(text);
    Pairing pairing(text, format, options);
    const Result<Skipped> skipped =
        for_each_event(text, format, [&](const Event& one) { return pairing.add(one); });
    if (!skipped) return find_other_model(text, format).value_or(skipped.error());
    PROMTACT_TRY_ASSIGN(HistoryFile file, std::move(pairing).finish());
    warn_about(*skipped, file.warnings);
    if (file.history.operations.empty()) PROMTACT_TRY(require_empty_log(text, format));
    return file;
}

} // namespace
} // namespace detail

Result<HistoryFile>
read_history(std::string text, std::string_view name, const ReadOptions& options) {
    PROMTACT_TRY(detail::make_plain_text(text, name));
    Result<HistoryFile> file = detail::read_text(text, options);
    if (!file) return Error{Errc::format, 0, format_text("{}:{}", name, file.error().context)};
    file->name = name;
    return file;
}

} // namespace promtact::history
