// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Pairs events into operations, and settles the conventions that a file leaves open.
#include <algorithm>
#include <array>
#include <charconv>
#include <unordered_map>

#include <fmt/core.h>

#include <promtact/base/history.hpp>
#include <promtact/harness/word.hpp>
#include <promtact/history/read.hpp>

#include "encoding_internal.hpp"
#include "events_internal.hpp"

namespace promtact::history {
namespace detail {
namespace {

struct FunctionName {
    std::string_view name;
    Function function;
    Model model; // that the name suggests
};
constexpr std::array<FunctionName, 12> function_names{{
    {"read", Function::read, Model::cas_register},
    {"write", Function::write, Model::cas_register},
    {"cas", Function::cas, Model::cas_register},
    {"delete", Function::erase, Model::cas_register},
    {"erase", Function::erase, Model::cas_register},
    {"get", Function::read, Model::kv},
    {"put", Function::write, Model::kv},
    {"append", Function::append, Model::kv},
    {"acquire", Function::acquire, Model::mutex},
    {"release", Function::release, Model::mutex},
    {"lock", Function::acquire, Model::mutex},
    {"unlock", Function::release, Model::mutex},
}};

std::optional<std::uint64_t> number_of(const Form& form) {
    std::uint64_t number = 0;
    const char* const end = form.text.data() + form.text.size();
    const auto parsed = std::from_chars(form.text.data(), end, number);
    if (parsed.ec != std::errc{} || parsed.ptr != end) return std::nullopt;
    return number;
}

/// Converters from EDN to JSON may keep the colon of a keyword.
std::string_view name_of(const Form& form) {
    return form.text.substr(form.text.starts_with(':') ? 1 : 0);
}

std::optional<std::string> value_of(const Form& form) {
    if (form.kind == Form::Kind::nil) return std::nullopt;
    return canonical(form);
}

Error bad_field(
    const Event& event, std::string_view name, const Form& found, std::string_view expected) {
    const std::string text = &found == &missing ? "missing" : harness::shown(canonical(found));
    return error_at(event.line, fmt::format("{} is {}; expected {}", name, text, expected));
}

/// Whether values are [key value] tuples, as jepsen.independent writes them. The first invocation
/// that is not a write shows it.
bool has_key_tuples(std::string_view text, Format format) {
    bool tuples = false;
    const auto visit = [&](const Event& event) -> Result<void> {
        const std::string_view f = name_of(*event.f);
        if (name_of(*event.type) != "invoke" || name_of(*event.process) == "nemesis") return {};
        if (event.key == &missing && event.value->is_pair()) {
            if (f == "write" || f == "put" || f == "append") return {};
            const Form& key = *event.value->first();
            tuples = f == "cas" ? !key.text.empty() && key.sibling()->is_pair()
                                : key.sibling()->kind == Form::Kind::nil;
        }
        return Error{}; // ends the scan
    };
    static_cast<void>(for_each_event(text, format, visit)); // the real pass reports errors
    return tuples;
}

class Pairing {
  public:
    Pairing(std::string_view text, Format format, const ReadOptions& options)
        : options_(options), format_(format), tuples_(has_key_tuples(text, format)),
          model_(options.model) {
        // Growing the vector would double the peak memory.
        constexpr std::size_t reserved_max = 4'000'000;
        operations().reserve(std::min(text.size() / 64, reserved_max));
    }

    Result<void> add(Event event) {
        if (event.process == &missing) event.process = event.client;
        const std::optional<std::uint64_t> time = number_of(*event.time);
        now_ = time.value_or(now_);
        if (name_of(*event.process) == "nemesis" || event.process->text == "-1") {
            if (time) add_fault(name_of(*event.f));
            return {};
        }
        const auto process = number_of(*event.process);
        if (!process) return bad_field(event, "process", *event.process, "a number or nemesis");
        const auto phase = history_phase_from(name_of(*event.type));
        if (!phase) return bad_field(event, "type", *event.type, "invoke, ok, fail or info");
        if (*phase == HistoryPhase::info && !pending_.contains(*process)) return {}; // a remark
        PROMTACT_TRY_ASSIGN(const Function function, function_of(event));
        if (tuples_ && event.value->is_pair()) {
            event.key = event.value->first();
            event.value = event.key->sibling();
        } else if (tuples_ && (*phase == HistoryPhase::invoke || *phase == HistoryPhase::ok)) {
            return bad_field(event, "value", *event.value, "[key value], as in the other events");
        }
        file_.history.timed &= time.has_value();
        ++position_;
        if (*phase == HistoryPhase::invoke) return invoke(event, *process, function);
        return complete(event, *process, function, *phase);
    }

    Result<HistoryFile> finish() && {
        if (has_appends_ && collection_line_ != 0)
            return error_at(collection_line_, "append works on strings, but this read has a list");
        for (Operation& operation : operations()) {
            if (operation.end != 0) continue;
            operation.end = ++position_;
            operation.end_ns = std::max(now_, operation.begin_ns);
        }
        if (fault_open_) file_.faults.back().end_ns = now_;
        if (!file_.history.timed) file_.faults.clear();
        file_.history.model = model_.value_or(Model::cas_register);
        file_.history.nil_reads_match_any = options_.nil_reads_match_any.value_or(false);
        if (options_.initial != "nil") file_.history.initial = options_.initial;
        file_.may_follow_knossos = (format_ == Format::edn || format_ == Format::json_array) &&
                                   model_ == Model::cas_register && !keyed_ && !options_.initial;
        return std::move(file_);
    }

  private:
    struct Invocation {
        std::uint64_t ns = 0;
        std::uint64_t line = 0;
    };
    struct Pending {
        std::size_t index = 0;
        Invocation predecessor{}; // the latest one that completed earlier in the file
    };

    /// Loggers stamp neighbouring events slightly out of order, but one clock cannot put two whole
    /// operations in the opposite order to the file. Concatenated client logs do.
    Result<void> check_order(const Operation& operation, Invocation predecessor) {
        if (file_.history.timed && operation.end_ns < predecessor.ns) {
            return error_at(
                operation.line,
                fmt::format(
                    "by its time, this operation ended before the one on line {} began; sort the "
                    "events by time, or remove time if the file's order is right",
                    predecessor.line));
        }
        if (operation.begin_ns > latest_completed_.ns)
            latest_completed_ = {operation.begin_ns, operation.line};
        return {};
    }

    std::vector<Operation>& operations() { return file_.history.operations; }

    Result<Function> function_of(const Event& event) {
        const auto* const known =
            std::ranges::find(function_names, name_of(*event.f), &FunctionName::name);
        if (known == function_names.end()) {
            return bad_field(
                event, "f", *event.f,
                "read, write, cas, delete, get, put, append, acquire or release (transactions, "
                "sets, counters and queues are not supported)");
        }
        const bool widens = model_ == Model::cas_register && known->model == Model::kv;
        if (!model_ || (widens && !options_.model)) model_ = known->model;
        has_appends_ |= known->function == Function::append;
        if ((model_ == Model::mutex) != (known->model == Model::mutex) ||
            (has_appends_ && model_ != Model::kv)) {
            return error_at(
                event.line, fmt::format(
                                "{} belongs to the model {}, not to {}", known->name,
                                to_string(known->model), to_string(*model_)));
        }
        return known->function;
    }

    Result<void> invoke(const Event& event, std::uint64_t process, Function function) {
        const auto [entry, added] =
            pending_.try_emplace(process, Pending{operations().size(), latest_completed_});
        if (!added) {
            return error_at(
                event.line,
                fmt::format(
                    "process {} invokes again before its operation of line {} completes", process,
                    operations()[entry->second.index].line));
        }
        keyed_ |= event.key != &missing;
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
            operation.value = value_of(*event.value->first()->sibling());
        } else if (function == Function::write || function == Function::append) {
            if (event.value == &missing) return bad_field(event, "value", missing, "the argument");
            operation.value = value_of(*event.value);
        }
        return {};
    }

    Result<void>
    complete(const Event& event, std::uint64_t process, Function function, HistoryPhase phase) {
        const auto entry = pending_.extract(process);
        if (entry.empty()) {
            return error_at(
                event.line, fmt::format("process {} has no invocation to complete", process));
        }
        Operation& operation = operations()[entry.mapped().index];
        const std::optional<std::string> key = value_of(*event.key);
        if (function != operation.function || (key && *key != operation.key)) {
            return error_at(
                event.line,
                fmt::format("f or key differs from the invocation on line {}", operation.line));
        }
        operation.end = position_;
        operation.end_ns = std::max(now_, operation.begin_ns);
        operation.error = value_of(*event.error).value_or("");
        if (event.node != &missing) operation.node = event.node->text;
        if (phase == HistoryPhase::info) return {};
        PROMTACT_TRY(check_order(operation, entry.mapped().predecessor));
        operation.outcome = phase == HistoryPhase::ok ? Outcome::ok : Outcome::fail;
        if (function == Function::cas && is_mismatch(event, phase))
            operation.outcome = Outcome::mismatch;
        if (phase != HistoryPhase::ok) return {};
        if (function == Function::read) {
            if (event.value == &missing)
                return bad_field(event, "value", missing, "the result of the read, or nil");
            if (event.value->is_collection()) collection_line_ = event.line;
        }
        // A client may choose what to write only when it runs the operation.
        if (function == Function::read || (function == Function::write && !operation.value))
            operation.value = value_of(*event.value);
        return {};
    }

    [[nodiscard]] bool is_mismatch(const Event& event, HistoryPhase phase) const {
        if (phase == HistoryPhase::ok) return event.value->text == "false";
        if (event.error->kind != Form::Kind::nil) return name_of(*event.error) == "mismatch";
        // Old logs put the error in place of the value.
        return event.value->text.empty() &&
               options_.failed_cas_is_mismatch.value_or(format_ == Format::log);
    }

    /// The nemesis logs each action twice, when it begins and when it is done.
    void add_fault(std::string_view action) {
        const bool repeated = action == last_action_;
        last_action_ = action;
        if (fault_open_) file_.faults.back().end_ns = now_;
        if (repeated) return;
        const bool restarts = action == "start" && fault_open_; // after a kill
        fault_open_ = !restarts && !action.starts_with("stop") && !action.starts_with("heal") &&
                      !action.starts_with("resume");
        if (fault_open_) file_.faults.push_back({fmt::format("nemesis {}", action), now_, now_});
    }

    const ReadOptions& options_;
    Format format_;
    bool tuples_;
    std::optional<Model> model_;
    HistoryFile file_{};
    std::unordered_map<std::uint64_t, Pending> pending_{}; // by process
    Invocation latest_completed_{};
    std::uint64_t position_ = 0;
    std::uint64_t now_ = 0;
    bool keyed_ = false;
    bool has_appends_ = false;
    std::uint64_t collection_line_ = 0; // of a read that returned a collection
    std::string last_action_{};
    bool fault_open_ = false;
};

Result<HistoryFile> read_text(std::string_view text, const ReadOptions& options) {
    if (text.substr(0, 64).find('\0') != std::string_view::npos)
        return error_at(1, "the file is binary; decompress it, or export the history as EDN");
    const Format format = detect_format(text);
    Pairing pairing(text, format, options);
    PROMTACT_TRY(for_each_event(text, format, [&](const Event& one) { return pairing.add(one); }));
    PROMTACT_TRY_ASSIGN(HistoryFile file, std::move(pairing).finish());
    FormReader start(text, false);
    if (format == Format::log && file.history.operations.empty() && !start.rest().empty()) {
        return error_at(
            start.line(), "not a history; expected EDN maps, JSON objects or Jepsen log lines");
    }
    return file;
}

} // namespace
} // namespace detail

Result<HistoryFile>
read_history(std::string text, std::string_view name, const ReadOptions& options) {
    detail::normalize_encoding(text);
    Result<HistoryFile> file = detail::read_text(text, options);
    if (!file) return Error{Errc::format, 0, fmt::format("{}:{}", name, file.error().context)};
    return file;
}

Analysis check_file(HistoryFile& file, const lin::CheckOptions& options) {
    History& history = file.history;
    Analysis strict = check(history, options);
    if (strict.verdict != lin::Verdict::violation || !file.may_follow_knossos) return strict;
    const auto expects_nil = [](const Operation& one) {
        return one.function == Function::cas && !one.expected;
    };
    const auto sees_zero = [](const Operation& one) {
        return one.function == Function::read ? one.value == "0" : one.expected == "0";
    };
    if (std::ranges::none_of(history.operations, expects_nil) &&
        std::ranges::any_of(history.operations, sees_zero)) {
        history.initial = "0";
        Analysis from_zero = check(history, options);
        from_zero.warning = "this verdict assumes that the register starts at 0, as in Knossos; "
                            "with --initial nil it is a violation: " +
                            strict.summary;
        if (from_zero.verdict != lin::Verdict::violation) return from_zero;
        history.initial.reset();
    }
    if (!history.nil_reads_match_any && strict.summary.find("read nil") != std::string::npos) {
        strict.warning =
            "Knossos lets a read of nil match any value; --nil-reads any does the same";
    }
    return strict;
}

} // namespace promtact::history
