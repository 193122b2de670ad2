// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The README's headline results. results/headlines.json chooses and words them; every number comes
// from a result file.
#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include <promtact/base/counted.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/report_words.hpp>
#include <promtact/gates/text_table.hpp>

#include "evidence_files_internal.hpp"
#include "evidence_pages_internal.hpp"
#include "record/record_parts_internal.hpp"

namespace promtact::gates {
namespace {

constexpr const char* headlines_file = "results/headlines.json";
constexpr std::string_view headlines_schema = "promtact.headlines/1";
constexpr std::size_t headlines_max = 5;
constexpr std::size_t excerpt_id_width = 20;

/// A row of a benchmark with a target: the measurements NAME_ratio and NAME_ratio_min.
struct Row {
    std::string name{};
    std::uint64_t ratio = 0; // ppm, as the next
    std::uint64_t target = 0;
    std::uint64_t high = 0; // the end of the ratio's interval, or the ratio if it has none
};

std::vector<Row> rows_of(const GateRecord& record, std::string_view start) {
    constexpr std::string_view suffix = "_ratio";
    std::vector<Row> rows;
    for (const Measurement& one : record.measurements) {
        if (!one.name.starts_with(start) || !one.name.ends_with(suffix)) continue;
        const auto* target = measured_as<Scalar>(record.measurements, one.name + "_min");
        const auto* ratio = std::get_if<Scalar>(&one.value);
        if (ratio == nullptr || target == nullptr || target->value == 0) continue;
        const auto* high = measured_as<Scalar>(record.measurements, one.name + "_high");
        rows.push_back(
            {one.name.substr(0, one.name.size() - suffix.size()), ratio->value, target->value,
             (high == nullptr ? ratio : high)->value});
    }
    return rows;
}

std::string share_text(std::uint64_t ppm, bool rounded) {
    return rounded ? std::to_string((ppm + 5000) / 10'000) + " %" : value_text(ppm, "ppm");
}

// Whole per cents, and ratios with 1 decimal, or 2 below 1.
std::string rounded_text(const Measurement& measurement) {
    const auto* scalar = std::get_if<Scalar>(&measurement.value);
    if (scalar != nullptr && measurement.unit == "ppm") return share_text(scalar->value, true);
    const auto* ratio = std::get_if<Ratio>(&measurement.value);
    if (ratio == nullptr || ratio->denominator == 0) return measurement_text(measurement);
    const double value =
        static_cast<double>(ratio->numerator) / static_cast<double>(ratio->denominator);
    std::array<char, 32> text{};
    const auto end =
        std::to_chars(text.begin(), text.end(), value, std::chars_format::fixed, value < 1 ? 2 : 1);
    return {text.data(), end.ptr};
}

/// "worst:PREFIX", "lowest:PREFIX" and "missed:PREFIX", over the rows whose names begin with it.
std::optional<std::string>
rows_value(const GateRecord& record, std::string_view name, bool rounded) {
    const std::size_t colon = name.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const std::vector<Row> rows = rows_of(record, name.substr(colon + 1));
    if (rows.empty()) return std::nullopt;
    const Row& worst = *std::ranges::min_element(rows, {}, &Row::ratio);
    if (name.starts_with("lowest:")) return share_text(worst.ratio, rounded);
    if (name.starts_with("worst:"))
        return share_text(worst.ratio, rounded) + " (" + worst.name + ")";
    if (!name.starts_with("missed:")) return std::nullopt;
    const auto missed =
        std::ranges::count_if(rows, [](const Row& one) { return one.high < one.target; });
    return format_text("{} of {}", missed, rows.size());
}

std::optional<std::string>
named_value(const StandingResult& result, const std::string& name, bool rounded) {
    const GateRecord& record = result.record();
    if (auto value = rows_value(record, name, rounded)) return value;
    if (const Measurement* found = find_measurement(record.measurements, name); found != nullptr)
        return rounded ? rounded_text(*found) : measurement_text(*found);
    for (const Parameter& parameter : record.parameters)
        if (parameter.name == name) return parameter_text(parameter);
    for (const PeerRecord& peer : record.peers)
        if (peer.name == name) return peer.version;
    if (name == "cpus") return std::to_string(result.accepted->campaign.facts.machine.cpus);
    return std::nullopt;
}

// A benchmark fails by missing a speed target. The README keeps "fail" for wrong behaviour.
bool missed_its_target(const Evidence& evidence, const StandingResult& result) {
    return result.later == nullptr && result.record().verdict == Verdict::fail &&
           std::ranges::any_of(evidence.headlines, [&](const Headline& one) {
               return one.result == result.record().id && one.neutral;
           });
}

// The text of most headlines describes a pass, so any other verdict shows its reason instead.
Result<std::string> headline_cell(const Evidence& evidence, const StandingResult& result) {
    if (result.latest().record().verdict == Verdict::pass) return headline_text(evidence, result);
    if (missed_its_target(evidence, result)) {
        if (const auto text = headline_text(evidence, result)) return "**below target**: " + *text;
    }
    return standing_cell(result) + ": " + standing_reason(result);
}

// Names every result that did not pass, so that the choice of headlines cannot hide one.
std::string host_link(const Evidence& evidence, const HostEvidence& host) {
    std::vector<std::string> others;
    for (const StandingResult& result : host.results) {
        const GateRecord& record = result.latest().record();
        if (record.verdict == Verdict::pass) continue;
        const bool slow = missed_its_target(evidence, result);
        others.push_back(
            "`" + record.id + "` (" + (slow ? "below target" : verdict_cell(record)) + ")");
    }
    if (others.empty() && !has_gates(host)) return {};
    const std::string& name = host.newest().host;
    const HostVerdict verdict = accepted_verdict(host.campaigns);
    const bool fit = verdict.overall().answer == Fitness::yes;
    return "\n[" + name + "](results/hosts/" + name + "/README.md)" + (fit ? " is qualified" : "") +
           ": all pass" + (others.empty() ? "" : " but " + strings::joined(others)) + "." +
           (fit || !has_gates(host) ? "" : " " + verdict_sentence(verdict));
}

// As host_link(), but a benchmark does not change the tally of the gates.
std::string host_tally(const Evidence& evidence, const HostEvidence& host) {
    std::size_t gates = 0;
    std::size_t passed = 0;
    std::size_t slow = 0;
    std::vector<std::string> others;
    for (const StandingResult& result : host.results) {
        const GateRecord& record = result.latest().record();
        const std::size_t is_gate = record.kind == RecordKind::gate ? 1 : 0;
        gates += is_gate;
        if (record.verdict == Verdict::pass) {
            passed += is_gate;
        } else if (is_gate == 0 && missed_its_target(evidence, result)) {
            ++slow;
        } else {
            others.push_back("`" + record.id + "` (" + verdict_cell(record) + ")");
        }
    }
    PROMTACT_ASSERT(gates > 0);
    const std::string& name = host.newest().host;
    const HostVerdict verdict = accepted_verdict(host.campaigns);
    const bool fit = verdict.overall().answer == Fitness::yes;
    const std::string waiver =
        verdict.waived.empty() ? "" : " (" + markdown_escaped(verdict.waived_text()) + ")";
    std::string text = format_text(
        "\nThe host [{}](results/hosts/{}/README.md) {}passes {} of {}.", name, name,
        fit ? "is qualified" + waiver + ", and " : "", passed, strings::counted(gates, "gate"));
    if (fit && verdict.load) text += " It " + verdict.load->text() + ".";
    if (!others.empty()) text += " It does not pass " + strings::joined(others) + ".";
    if (slow > 0) {
        text +=
            " Promtact misses a speed target in " + strings::counted(slow, "benchmark") + " there.";
    }
    return fit ? text : text + " " + verdict_sentence(verdict);
}

const StandingResult*
find_standing(const std::vector<StandingResult>& results, std::string_view id) {
    for (const StandingResult& result : results)
        if (result.record().id == id) return &result;
    return nullptr;
}

} // namespace

Result<void> load_headlines(const std::filesystem::path& root, Evidence& evidence) {
    std::vector<Headline> headlines;
    if (file_kind(root / headlines_file) == FileKind::absent) return {};
    PROMTACT_TRY_ASSIGN(
        const std::string text, read_text_file(root / headlines_file, document_bytes_max));
    JsonProblems problems;
    const std::optional<JsonValue> json = parse_json(text, problems);
    if (!json.has_value()) return problems.to_error(headlines_file);
    require_printable(*json, problems);
    ObjectReader reader(*json, problems);
    require_schema(reader, headlines_schema);
    for (const JsonValue& item : children_of(reader.require_array("headlines"))) {
        ObjectReader fields(item, problems);
        headlines.push_back(
            {.result = fields.require_string("result"),
             .label = fields.require_string("label"),
             .text = fields.optional_string("text").value_or(""),
             .neutral = fields.optional_bool("neutral").value_or(false)});
        fields.finish();
    }
    evidence.count_gates = reader.optional_bool("count_gates").value_or(false);
    reader.finish();
    if (!problems.empty()) return problems.to_error(headlines_file);
    evidence.headlines = std::move(headlines);
    return {};
}

Result<std::string> headline_text(const Evidence& evidence, const StandingResult& result) {
    const GateRecord& record = result.record();
    const auto headline = std::ranges::find(evidence.headlines, record.id, &Headline::result);
    if (headline == evidence.headlines.end() || headline->text.empty())
        return markdown_escaped(record.summary);
    std::string text;
    std::string_view rest = headline->text;
    for (auto open = rest.find('{'); open != std::string_view::npos; open = rest.find('{')) {
        const std::size_t close = rest.find('}', open);
        const std::string name(rest.substr(open + 1, close - open - 1));
        if (close == std::string_view::npos)
            return Error{Errc::format, 0, std::string(headlines_file) + ": unclosed {" + name};
        const std::optional<std::string> value = named_value(result, name, headline->neutral);
        if (!value.has_value()) {
            return Error{
                Errc::format, 0,
                std::string(headlines_file) + ": " + record.id + " has no measurement " + name};
        }
        text += std::string(rest.substr(0, open)) + *value;
        rest.remove_prefix(close + 1);
    }
    return markdown_escaped(text + std::string(rest));
}

std::vector<Headline>
shown_headlines(const Evidence& evidence, const std::vector<StandingResult>& results) {
    std::vector<Headline> headlines = evidence.headlines;
    if (headlines.empty()) {
        for (const StandingResult& result : results)
            headlines.push_back({.result = result.record().id, .label = result.record().title});
    }
    std::erase_if(headlines, [&](const Headline& headline) {
        return find_standing(results, headline.result) == nullptr;
    });
    headlines.resize(std::min(headlines.size(), headlines_max));
    return headlines;
}

std::string excerpt_block(const Evidence& evidence) {
    const std::vector<StandingResult> results = across_hosts(hosts_of(evidence));
    const std::vector<Headline> headlines = shown_headlines(evidence, results);
    if (headlines.empty()) return std::string(nothing_yet);
    const AcceptedCampaign* run = find_standing(results, headlines[0].result)->latest().accepted;
    std::string lines;
    for (const Headline& headline : std::span(headlines).first(std::min(headlines.size(), 3UZ))) {
        for (const GateRecord& record : run->campaign.records)
            if (record.id == headline.result) lines += result_line(record, excerpt_id_width) + "\n";
    }
    return format_text(
        "```text\n{}…\n{}\n```\n\nThese lines are from [a recorded run](results/hosts/{}/{}).\n",
        lines, accepted_verdict({&run, 1}).closing_line(), run->campaign.host, run->campaign.name);
}

Result<std::string> headline_block(const Evidence& evidence) {
    const std::vector<HostEvidence> hosts = hosts_of(evidence);
    if (hosts.empty()) return std::string(nothing_yet);
    for (const HostEvidence& host : hosts) { // EVIDENCE.md uses the texts that the README omits
        for (const StandingResult& result : host.results)
            PROMTACT_TRY(headline_cell(evidence, result));
    }
    const std::vector<StandingResult> results = across_hosts(hosts);
    TextTable table({"Check", "Result", "Recorded"});
    for (const Headline& headline : shown_headlines(evidence, results)) {
        const StandingResult* found = find_standing(results, headline.result);
        const GateRecord& record = found->latest().record();
        const Campaign& campaign = found->latest().accepted->campaign;
        PROMTACT_TRY_ASSIGN(const std::string outcome, headline_cell(evidence, *found));
        table.row(
            {markdown_escaped(headline.label),
             outcome + (record.sample == "quick" ? " (quick run)" : ""),
             "[" + date_and_commit(record) + "](results/hosts/" + campaign.host + "/" +
                 campaign.name + "/" + record.id + ".json)"});
    }
    std::string text = table.markdown();
    for (const HostEvidence& host : hosts) {
        text += evidence.count_gates && has_gates(host) ? host_tally(evidence, host)
                                                        : host_link(evidence, host);
    }
    return text + "\n";
}

} // namespace promtact::gates
