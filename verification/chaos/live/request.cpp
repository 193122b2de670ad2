// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <charconv>
#include <cmath>
#include <ranges>

#include <promtact/base/durations.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>

#include "plan/zone_internal.hpp"
#include "request_internal.hpp"

namespace promtact::chaos::live {
namespace {

std::vector<std::string> parts_of(std::string_view text, char separator) {
    if (text.empty()) return {std::string()};
    return std::ranges::to<std::vector<std::string>>(std::views::split(text, separator));
}

std::vector<std::string> take_list(FaultFlags& flags, const std::string& name) {
    const auto text = take(flags, name);
    return text ? parts_of(*text, ',') : std::vector<std::string>{};
}

// Takes a number from the front of the text; NaN if there is none.
double take_decimal(std::string_view& text) {
    double number = std::nan("");
    const char* end = std::from_chars(text.data(), text.data() + text.size(), number).ptr;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return number;
}

// Also accepts a fraction, such as 1.5s, as Go's flags do.
Result<FaultDuration> read_time(std::string_view flag, std::string_view text) {
    std::string_view unit = text;
    double count = 1;
    auto length = parse_duration(text);
    if (!length) {
        count = take_decimal(unit);
        length = parse_duration(format_text("1{}", unit));
    }
    const double ns = length ? count * static_cast<double>(length->count()) : -1;
    if (!(ns >= 0 && ns <= 60e9))
        return bad_flag(flag, text, "a duration from 0 to 1m, such as 25ms");
    return FaultDuration{
        FaultDuration::Unit::nanoseconds, static_cast<std::uint64_t>(std::llround(ns))};
}

// Packets keep their order, since TCP would take reordering for loss.
Result<Setting> read_delay(const std::string& base, const std::optional<std::string>& jitter) {
    DelayParams delay{.shape = DelayShape::uniform, .keep_order = true};
    PROMTACT_TRY_ASSIGN(delay.base, read_time("delay", base));
    PROMTACT_TRY_ASSIGN(delay.jitter, read_time("jitter", jitter.value_or("0")));
    if (delay.jitter.count > delay.base.count)
        return misuse("--jitter " + *jitter + " needs a --delay that is at least as long");
    return Setting{
        {.kind = FaultKind::delay, .params = delay},
        delay.base.count == 0,
        "--delay " + base + (jitter ? " --jitter " + *jitter : "")};
}

// The units of tc, without "mbps": that means bytes there, and bits to most people.
Result<Setting> read_rate(const std::string& text) {
    const std::map<std::string, double> units{
        {"bit", 1}, {"kbit", 1e3}, {"mbit", 1e6}, {"gbit", 1e9}};
    std::string_view rest = text;
    const double count = take_decimal(rest);
    const std::string unit = folded_name(std::string(rest));
    const double bits = units.contains(unit) ? count * units.at(unit) : 0;
    if (text != "0" && !(bits >= 8 && bits <= 1e12))
        return bad_flag("rate", text, "0 or a rate from 8bit to 1000gbit, such as 10mbit");
    RateParams rate{static_cast<std::uint64_t>(std::llround(bits))};
    // 100 ms, so that TCP can fill a link with such a round trip; at least a scenario's default.
    rate.queue = Bytes{std::max<std::uint64_t>(rate.bits_per_second / 80, 65'536)};
    return Setting{{.kind = FaultKind::rate, .params = rate}, text == "0", "--rate " + text};
}

Result<Setting> read_cut_after(const std::string& text) {
    constexpr std::uint64_t bytes_max = 1'000'000'000; // sequence numbers wrap soon after
    const std::uint64_t bytes = parse_u64(text).value_or(UINT64_MAX);
    if (bytes > bytes_max)
        return bad_flag("cut-after", text, "a number of bytes from 0 to 1000000000");
    return Setting{
        .fault = {.kind = FaultKind::reset, .params = ResetParams{Ppm(Ppm::one)}},
        .flags = "--cut-after " + text,
        .reply_bytes = static_cast<std::uint32_t>(bytes)};
}

Result<void> apply_direction(const std::string& text, std::vector<Setting>& settings) {
    if (text != "requests" && text != "replies")
        return bad_flag("direction", text, "requests or replies");
    if (settings.empty()) return misuse("--direction needs a fault, such as --cut");
    for (Setting& one : settings) {
        if (one.reply_bytes && text == "requests")
            return misuse("--cut-after acts on replies, and excludes --direction requests");
        if (one.reply_bytes) continue;
        one.direction = text == "requests" ? Direction::requests : Direction::replies;
        one.flags += " --direction " + text;
    }
    return {};
}

Result<std::vector<Setting>> take_settings(FaultFlags& flags) {
    std::vector<Setting> all;
    const auto jitter = take(flags, "jitter");
    if (const auto delay = take(flags, "delay"); delay || jitter) {
        if (!delay) return misuse("--jitter needs --delay");
        PROMTACT_TRY_ASSIGN(all.emplace_back(), read_delay(*delay, jitter));
    }
    if (const auto loss = take(flags, "loss")) {
        PROMTACT_TRY_ASSIGN(const Ppm share, read_percent("loss", *loss));
        const Fault fault{.kind = FaultKind::loss, .params = LossParams{share}};
        all.push_back({fault, share == Ppm{}, "--loss " + *loss});
    }
    if (const auto rate = take(flags, "rate")) {
        PROMTACT_TRY_ASSIGN(all.emplace_back(), read_rate(*rate));
    }
    if (take(flags, "cut")) {
        all.emplace_back().fault.kind = FaultKind::split;
        all.back().flags.append("--cut");
    }
    if (take(flags, "reject")) {
        if (flags.contains("cut-after"))
            return misuse("--reject and --cut-after exclude each other");
        const Fault fault{.kind = FaultKind::reset, .params = ResetParams{Ppm(Ppm::one)}};
        all.push_back({fault, false, "--reject"});
    }
    if (const auto bytes = take(flags, "cut-after")) {
        PROMTACT_TRY_ASSIGN(all.emplace_back(), read_cut_after(*bytes));
    }
    if (const auto direction = take(flags, "direction"))
        PROMTACT_TRY(apply_direction(*direction, all));
    return all;
}

} // namespace

Error bad_flag(std::string_view flag, std::string_view text, std::string_view wanted) {
    return misuse(format_text("--{} \"{}\" is not {}", flag, text.substr(0, 80), wanted));
}

std::optional<std::string> take(FaultFlags& flags, const std::string& name) {
    auto entry = flags.extract(name);
    return entry ? std::optional(std::move(entry.mapped())) : std::nullopt;
}

Result<Ppm> read_percent(std::string_view flag, std::string_view text) {
    std::string_view rest = text;
    const double percent = take_decimal(rest);
    if (percent >= 0 && percent <= 100 && (rest.empty() || rest == "%"))
        return Ppm(static_cast<std::uint32_t>(std::lround(percent * 10'000)));
    return bad_flag(flag, text, "a percentage from 0 to 100");
}

Result<std::set<std::uint16_t>> take_ports(FaultFlags& flags, const std::string& name) {
    std::set<std::uint16_t> ports;
    for (const std::string& word : take_list(flags, name)) {
        const std::uint64_t port = parse_u64(word).value_or(0);
        if (port == 0 || port > UINT16_MAX) return bad_flag(name, word, "a port from 1 to 65535");
        ports.insert(static_cast<std::uint16_t>(port));
    }
    return ports;
}

Result<Request> read_request(Verb verb, FaultFlags flags) {
    Request request{.verb = verb, .from = take_list(flags, "from"), .to = take_list(flags, "to")};
    PROMTACT_TRY_ASSIGN(request.ports, take_ports(flags, "port"));
    if (verb == Verb::set) {
        PROMTACT_TRY_ASSIGN(request.settings, take_settings(flags));
    }
    if (!flags.empty()) return misuse("the run does not take --" + flags.begin()->first);
    return request;
}

std::string encode(Verb verb, const FaultFlags& flags) {
    std::string message(1, static_cast<char>(verb));
    for (const auto& [name, value] : flags)
        message.append(1, '\0').append(name).append(1, '\0').append(value);
    return message;
}

Result<Request> decode(std::string_view message) {
    const std::vector<std::string> words = parts_of(message, '\0');
    FaultFlags flags;
    for (std::size_t at = 2; at < words.size(); at += 2)
        flags[words[at - 1]] = words[at];
    for (const Verb verb : {Verb::set, Verb::heal, Verb::peer, Verb::begin, Verb::end})
        if (encode(verb, flags) == message) return read_request(verb, flags);
    return misuse("the run cannot read this request; use the promtact that started it");
}

std::string in_force(const std::vector<std::string>& faults) {
    return "in force: " + (faults.empty() ? "no network fault" : strings::joined(faults, "; "));
}

} // namespace promtact::chaos::live
