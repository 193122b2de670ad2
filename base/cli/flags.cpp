// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Values, ranges and help of flags. argv.cpp has already split the words, because CLI11 refuses
// single-dash long flags and reads `-config=x` as `-c onfig=x`; CLI11 sees `--name=value` only.
#include <algorithm>
#include <cstdio>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <fmt/format.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/shell_word.hpp>
#include <promtact/base/text.hpp>
#include <promtact/harness/flags.hpp>
#include <promtact/harness/word.hpp>

#include "argv.hpp"
#include "correction.hpp"

namespace promtact::harness {

namespace {

constexpr std::size_t help_width = 96;
constexpr std::size_t help_indent = 6;

struct Flag {
    std::vector<std::string> names{}; // without dashes; the last one is the canonical name
    std::string shows{};              // "FILE", "" for a boolean
    std::string about{};              // sentence, range and default
    bool boolean = false;
    bool given = false;
    std::vector<std::string>* list = nullptr; // the target of a repeatable flag

    const std::string& name() const { return names.back(); }
    bool answers_to(std::string_view name) const {
        return std::ranges::find(names, name) != names.end();
    }
};

struct Positionals {
    std::string name{};
    std::string about{};
    std::vector<std::string>* target = nullptr;
    std::size_t min = 0;
    std::size_t max = 0;
};

std::vector<std::string> split_names(std::string_view names) {
    std::vector<std::string> out;
    while (true) {
        const std::size_t comma = names.find(',');
        out.emplace_back(names.substr(0, comma));
        PROMTACT_ASSERT(!out.back().empty());
        PROMTACT_ASSERT(out.back().front() != '-');
        if (comma == std::string_view::npos) return out;
        names.remove_prefix(comma + 1);
    }
}

/// Breaks a sentence at blanks so that no line passes help_width; later lines are indented.
std::string wrapped(std::string_view text, std::size_t indent) {
    std::string out(indent, ' ');
    std::size_t column = indent;
    while (!text.empty()) {
        const std::size_t blank = text.find(' ');
        const std::string_view word = text.substr(0, blank);
        if (column > indent && column + 1 + word.size() > help_width) {
            out += '\n';
            out.append(indent, ' ');
            column = indent;
        }
        if (column > indent) out += ' ', ++column;
        out += word;
        column += word.size();
        text.remove_prefix(blank == std::string_view::npos ? text.size() : blank + 1);
    }
    return out;
}

std::string help_entry(const Flag& flag) {
    std::string out;
    for (const std::string& name : flag.names)
        out += (out.empty() ? "  " : ", ") + dashed(name);
    if (!flag.shows.empty()) out += " " + flag.shows;
    return out + "\n" + wrapped(flag.about, help_indent) + "\n";
}

/// Removes the paragraph "examples:" from the text, and returns it with a blank line after it.
std::string take_examples(std::string& text) {
    const std::size_t begin = ("\n" + text).find("\nexamples:\n");
    if (begin == std::string::npos) return "";
    const std::size_t end = std::min(text.find("\n\n", begin), text.find_last_not_of('\n') + 1);
    const std::string examples = text.substr(begin, end - begin);
    text.erase(begin, examples.size() + 2);
    return examples + "\n\n";
}

/// The reason without the word itself, which the message already shows.
std::string_view why_no_number(std::string_view value, const Error& error) {
    if (error.code == Errc::out_of_range) return "which does not fit 64 bits";
    if (value.starts_with('-')) return "which is negative";
    if (error.context.find("leading zero") != std::string::npos)
        return "which has a leading zero: write 0o for octal, or drop the zero";
    return "which is not a whole number (decimal, or 0x, 0o, 0b)";
}

/// The range and default of a number. A bound that only the integer type sets is left out, and so
/// is a default that stands for "not given".
std::string range_and_default(std::uint64_t min, std::uint64_t max, std::uint64_t fallback) {
    const bool bounded = max < UINT32_MAX;
    std::string out;
    if (bounded) out = fmt::format(", {} to {}", min, max);
    if (!bounded && min > 1) out = fmt::format(", at least {}", min);
    if (fallback < min || fallback > max || (!bounded && fallback == max)) return out;
    return out + fmt::format(" (default {})", fallback);
}

/// A duration as a number of units, if it is a whole one.
std::optional<std::uint64_t> whole_units(std::string_view text, std::chrono::seconds unit) {
    if (text == "0") return 0;
    const Result<std::chrono::nanoseconds> time = parse_duration(text);
    if (!time || (*time % unit).count() != 0) return std::nullopt;
    return static_cast<std::uint64_t>(*time / unit);
}

/// Go's spellings of a boolean value.
std::optional<bool> parse_boolean(std::string_view text) {
    for (const std::string_view yes : {"1", "t", "T", "true", "TRUE", "True"})
        if (text == yes) return true;
    for (const std::string_view no : {"0", "f", "F", "false", "FALSE", "False"})
        if (text == no) return false;
    return std::nullopt;
}

} // namespace

struct FlagSet::State {
    CLI::App app{};
    std::string command{};
    std::string summary{};
    std::string footer{};
    std::vector<Flag> flags{};
    std::optional<Positionals> positionals{};
    std::string spelled{}; // the flag CLI11 is validating, as typed
    std::string problem{}; // what a validator of ours refused
    std::vector<Assignment> assignments{};
    std::vector<std::size_t> common{}; // indexes of flags
    std::vector<std::string> arguments{};
    std::optional<std::vector<std::string>> trailing_command{};

    /// What a validator or a conversion returns to CLI11 when it refuses; the sentence is kept,
    /// since CLI11 would prefix it with a spelling nobody typed.
    std::string refuse(std::size_t flag, std::string_view value, std::string_view rule) {
        const auto at = std::ranges::find(assignments, flag, &Assignment::flag);
        PROMTACT_ASSERT(at != assignments.end());
        problem = fmt::format("flag {} is {}, {}", shown(at->spelled), shown(value), rule);
        return problem;
    }

    std::size_t add(std::string_view names, Flag flag) {
        const std::size_t equals = names.find('=');
        if (equals != std::string_view::npos) flag.shows = names.substr(equals + 1);
        flag.names = split_names(names.substr(0, equals));
        for (const std::string& name : flag.names) {
            for (const Flag& other : flags)
                PROMTACT_ASSERT(!other.answers_to(name));
        }
        flags.push_back(std::move(flag));
        return flags.size() - 1;
    }

    /// Registers with CLI11. check: returns the refusal, or "" to accept; accept: stores.
    void connect(
        std::size_t flag, std::function<std::string(std::string&)> check,
        const std::function<void(const std::string&)>& accept) {
        app.add_option_function<std::string>("--" + flags[flag].name(), accept)
            ->check(CLI::Validator(std::move(check), "", flags[flag].name()));
    }

    std::vector<FlagName> names() const {
        std::vector<FlagName> out;
        for (std::size_t i = 0; i < flags.size(); ++i) {
            const bool multiline = flags[i].shows == "COMMAND";
            for (const std::string& name : flags[i].names)
                out.push_back({name, i, flags[i].boolean, flags[i].list != nullptr, multiline});
        }
        return out;
    }

    std::string usage_line() const {
        std::string out = fmt::format("usage: {}", command);
        if (!flags.empty()) out += " [flags]";
        if (positionals) {
            const std::string_view dots = positionals->max > 1 ? "..." : "";
            const std::string words = fmt::format("{}{}", positionals->name, dots);
            out += positionals->min == 0 ? " [" + words + "]" : " <" + words + ">";
        }
        if (trailing_command) out += " [-- COMMAND...]";
        return out + '\n';
    }

    std::string help() const {
        std::string rest = footer;
        std::string out =
            fmt::format("{}: {}\n\n{}{}", command, summary, take_examples(rest), usage_line());
        if (positionals) out += "\n" + wrapped(positionals->about, 2) + "\n";
        if (!flags.empty()) out += "\nflags (--name value or --name=value; one dash works too):\n";
        for (const std::size_t flag : common)
            out += help_entry(flags[flag]);
        for (std::size_t flag = 0; flag < flags.size(); ++flag)
            if (std::ranges::count(common, flag) == 0) out += help_entry(flags[flag]);
        if (!rest.empty()) out += "\n" + rest;
        if (out.back() != '\n') out += '\n';
        return out;
    }

    /// A line that offers the corrected command, or "".
    std::string correction() const {
        const std::vector<FlagName> known = names();
        const bool lacks_program = trailing_command ? trailing_command->empty()
                                                    : positionals && positionals->name == "command";
        auto words =
            corrected_words(arguments, {known, positionals ? positionals->max : 0, lacks_program});
        if (!words) return "";
        if (trailing_command && !trailing_command->empty()) {
            words->emplace_back("--");
            words->insert(words->end(), trailing_command->begin(), trailing_command->end());
        }
        std::string line = command;
        for (const std::string& word : *words)
            line += " " + shell_word(word);
        return printable(line) == line ? "did you mean: " + line + "\n" : "";
    }

    Outcome refused(std::string_view why, std::string_view hint = "") const {
        return {
            2, "",
            fmt::format(
                "{0}: {1}\n{2}{3}run `{0} --help` for its flags\n", command, why, hint,
                usage_line())};
    }

    std::optional<std::string> check_positionals(const std::vector<std::string>& words) const {
        if (!positionals) {
            if (words.empty()) return std::nullopt;
            return fmt::format("unexpected word {}", shown(words.front())) + boolean_hint(words);
        }
        const std::string_view plural = positionals->max > 1 ? "s" : "";
        if (words.size() < positionals->min) {
            return fmt::format(
                "needs {}{} <{}>", positionals->min < positionals->max ? "at least " : "",
                positionals->min, positionals->name);
        }
        if (words.size() > positionals->max) {
            return fmt::format(
                "unexpected word {}: takes at most {} word{}", shown(words[positionals->max]),
                positionals->max, plural);
        }
        return std::nullopt;
    }

    /// `-keep false` leaves "false" behind as a word; say how to write it.
    std::string boolean_hint(const std::vector<std::string>& words) const {
        if (words.empty() || !parse_boolean(words.front())) return "";
        for (const Assignment& assignment : assignments) {
            if (flags[assignment.flag].boolean)
                return fmt::format("; write {}={}", assignment.spelled, words.front());
        }
        return "";
    }

    /// Hands the split words to CLI11. Returns the refusal, if any.
    std::optional<std::string> convert() {
        std::vector<std::string> normal;
        for (const Assignment& assignment : assignments) {
            const Flag& flag = flags[assignment.flag];
            if (flag.list == nullptr) normal.push_back("--" + flag.name() + "=" + assignment.value);
        }
        std::ranges::reverse(normal); // CLI11 takes words from the back
        try {
            app.parse(std::move(normal));
        } catch (const CLI::Error& error) {
            return problem.empty() ? std::string(error.what()) : problem;
        }
        for (const Assignment& assignment : assignments) {
            Flag& flag = flags[assignment.flag];
            flag.given = true;
            if (flag.list != nullptr) flag.list->push_back(assignment.value);
        }
        return std::nullopt;
    }
};

FlagSet::FlagSet(std::string_view command, std::string_view summary)
    : state_(std::make_unique<State>()) {
    PROMTACT_ASSERT(!command.empty());
    state_->command = command;
    state_->summary = summary;
    state_->app.set_help_flag(); // help is ours
}

FlagSet::~FlagSet() = default;

void FlagSet::text(std::string_view name, std::string& target, std::string_view help) {
    const std::string fallback = target.empty() ? "" : fmt::format(" (default {})", target);
    const std::size_t flag =
        state_->add(name, {.shows = "TEXT", .about = std::string(help) + fallback});
    state_->connect(
        flag, [](std::string&) { return std::string(); },
        [&target](const std::string& value) { target = value; });
}

void FlagSet::texts(
    std::string_view name, std::vector<std::string>& target, std::string_view help) {
    state_->add(
        name, {.shows = "TEXT", .about = std::string(help) + " (repeatable)", .list = &target});
}

void FlagSet::number(
    std::string_view name, std::uint64_t& target, std::uint64_t min, std::uint64_t max,
    std::string_view help) {
    PROMTACT_ASSERT(min <= max);
    const std::string about = std::string(help) + range_and_default(min, max, target);
    const std::size_t flag = state_->add(name, {.shows = "NUMBER", .about = about});
    state_->connect(
        flag,
        [state = state_.get(), flag, min, max](std::string& value) {
            const Result<std::uint64_t> number = parse_u64(value);
            if (number && *number >= min && *number <= max) return std::string();
            const std::string_view why =
                number ? "which is outside" : why_no_number(value, number.error());
            return state->refuse(flag, value, fmt::format("{}; allowed: {} to {}", why, min, max));
        },
        [&target](const std::string& value) { target = parse_u64(value).value_or(target); });
}

void FlagSet::duration(
    std::string_view names, std::uint64_t& target, std::chrono::seconds unit, std::uint64_t min,
    std::uint64_t max, std::string_view help) {
    const std::vector<std::string> both = split_names(names);
    PROMTACT_ASSERT(both.size() == 2);
    PROMTACT_ASSERT(min <= max);
    const auto text = [unit](std::uint64_t count) {
        return count == 0 ? "0" : format_duration(unit * static_cast<std::int64_t>(count));
    };
    const std::string range = fmt::format("{} to {} in steps of {}", text(min), text(max), text(1));
    const std::string about = fmt::format(
        "{}; {} (default {}); --{} takes a plain number", help, range, text(target), both[1]);
    const std::size_t flag = state_->add(names, {.shows = "DURATION", .about = about});
    state_->connect(
        flag,
        [=, &target, state = state_.get()](std::string& value) {
            const auto given = std::ranges::find(state->assignments, flag, &Assignment::flag);
            const bool plain = given->spelled.ends_with(both[1]);
            std::optional<std::uint64_t> count = whole_units(value, unit);
            if (plain) {
                const Result<std::uint64_t> number = parse_u64(value);
                count = number ? std::optional(*number) : std::nullopt;
            }
            if (!count || *count < min || *count > max) {
                const std::string allowed = plain ? fmt::format("a number from {} to {}", min, max)
                                                  : "a duration from " + range;
                return state->refuse(flag, value, "but must be " + allowed);
            }
            target = *count;
            return std::string();
        },
        [](const std::string&) {});
}

void FlagSet::flag(std::string_view name, bool& target, std::string_view help) {
    const std::string fallback = target ? " (default true)" : "";
    const std::size_t flag =
        state_->add(name, {.about = std::string(help) + fallback, .boolean = true});
    state_->connect(
        flag,
        [state = state_.get(), flag](std::string& value) {
            if (parse_boolean(value)) return std::string();
            return state->refuse(flag, value, "but must be true or false");
        },
        [&target](const std::string& value) { target = parse_boolean(value).value_or(target); });
}

void FlagSet::choice(
    std::string_view name, std::string& target, std::vector<std::string> allowed,
    std::string_view help) {
    PROMTACT_ASSERT(!allowed.empty());
    const std::string fallback = target.empty() ? "" : fmt::format(" (default {})", target);
    std::string shows = fmt::format("<{}>", strings::joined(allowed, "|"));
    std::string about(help);
    // Only the description is wrapped, so a list that would overflow the line goes there.
    if (name.size() + shows.size() > 94) {
        shows = "NAME";
        about += fmt::format(": {}", strings::joined(allowed, ", "));
    }
    const std::size_t flag = state_->add(name, {.shows = shows, .about = about + fallback});
    state_->connect(
        flag,
        [state = state_.get(), flag, allowed = std::move(allowed)](std::string& value) {
            if (std::ranges::find(allowed, value) != allowed.end()) return std::string();
            const std::vector<std::string_view> candidates(allowed.begin(), allowed.end());
            const auto meant = nearest(value, candidates);
            std::string rule =
                fmt::format("but must be one of: {}", strings::joined(allowed, ", "));
            if (meant) rule += fmt::format("; did you mean {}?", *meant);
            return state->refuse(flag, value, rule);
        },
        [&target](const std::string& value) { target = value; });
}

void FlagSet::positionals(
    std::string_view name, std::vector<std::string>& target, std::size_t min, std::size_t max,
    std::string_view help) {
    PROMTACT_ASSERT(!state_->positionals.has_value());
    PROMTACT_ASSERT(max >= 1);
    PROMTACT_ASSERT(min <= max);
    state_->positionals = Positionals{std::string(name), std::string(help), &target, min, max};
}

void FlagSet::footer(std::string_view text) {
    state_->footer = text;
}

void FlagSet::common(std::initializer_list<std::string_view> names) {
    const std::vector<FlagName> known = state_->names();
    for (const std::string_view name : names) {
        const auto found = std::ranges::find(known, name, &FlagName::name);
        PROMTACT_ASSERT(found != known.end());
        state_->common.push_back(found->flag);
    }
}

void FlagSet::trailing_command(std::span<const std::string> given) {
    state_->trailing_command.emplace(given.begin(), given.end());
}

FlagSet::Outcome FlagSet::evaluate(std::span<const std::string> arguments) {
    State& state = *state_;
    const std::vector<FlagName> names = state.names();
    const bool command_follows = state_->positionals && state_->positionals->name == "COMMAND";
    ParsedArgv parsed = parse_argv(arguments, names, command_follows);
    if (parsed.help) return {0, state.help(), ""};
    state.arguments.assign(arguments.begin(), arguments.end());
    if (parsed.problem) {
        // A problem that the correction removes was among the words of the program.
        const std::string hint = state.correction();
        return state.refused(hint.empty() ? *parsed.problem : "a command must follow --", hint);
    }
    state.assignments = std::move(parsed.assignments);
    if (const auto problem = state.check_positionals(parsed.positionals)) {
        // `true` and `false` are programs too.
        const bool is_value = !state.boolean_hint(parsed.positionals).empty();
        return state.refused(*problem, is_value ? "" : state.correction());
    }
    if (const auto problem = state.convert()) return state.refused(*problem);
    if (state.positionals) *state.positionals->target = std::move(parsed.positionals);
    return {};
}

std::optional<int> FlagSet::parse(std::span<const std::string> arguments) {
    const Outcome outcome = evaluate(arguments);
    std::fputs(outcome.out.c_str(), stdout);
    std::fputs(outcome.err.c_str(), stderr);
    return outcome.exit;
}

int FlagSet::suggest_correction(int exit) const {
    if (exit == 2) std::fputs(state_->correction().c_str(), stderr);
    return exit;
}

bool FlagSet::given(std::string_view name) const {
    for (const Flag& flag : state_->flags)
        if (flag.answers_to(name)) return flag.given;
    PROMTACT_UNREACHABLE(); // asked for a flag that was never registered
}

std::optional<std::string>
FlagSet::given_besides(std::initializer_list<std::string_view> names) const {
    for (const Assignment& assignment : state_->assignments) {
        const Flag& flag = state_->flags[assignment.flag];
        const auto named = [&flag](std::string_view name) { return flag.answers_to(name); };
        if (std::ranges::none_of(names, named)) return assignment.spelled;
    }
    return std::nullopt;
}

} // namespace promtact::harness
