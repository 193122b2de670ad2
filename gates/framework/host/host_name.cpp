// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/host_facts.hpp>

namespace promtact::gates {
namespace {

constexpr std::size_t name_length_max = 253;

bool is_lower(char c) noexcept {
    return c >= 'a' && c <= 'z';
}
bool is_digit(char c) noexcept {
    return c >= '0' && c <= '9';
}

// The model's words in lower case, joined by hyphens, without marketing noise.
std::string slug_of(std::string_view model) {
    std::string slug;
    bool gap = false;
    for (const char c : model.substr(0, model.find('@'))) {
        const char lower = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
        if (!is_lower(lower) && !is_digit(lower)) {
            gap = !slug.empty();
            continue;
        }
        if (gap) slug += '-';
        gap = false;
        slug += lower;
    }
    for (const std::string_view noise : {"-r", "-tm", "-cpu", "-processor"}) {
        for (auto at = slug.find(noise); at != std::string::npos; at = slug.find(noise, at + 1)) {
            const std::size_t end = at + noise.size();
            if (end == slug.size() || slug[end] == '-') slug.erase(at, noise.size());
        }
    }
    return slug.substr(0, 40);
}

} // namespace

Result<void> check_host_name(std::string_view name) {
    constexpr std::string_view rule =
        "a host name has 1 to 253 letters, digits, dots, hyphens and underscores";
    const auto bad = [&](std::string_view what) {
        return Error{
            Errc::invalid_argument, 0,
            "host name \"" + std::string(name.substr(0, 80)) + "\" " + std::string(what) + ": " +
                std::string(rule)};
    };
    if (name.empty()) return bad("is empty");
    if (name.size() > name_length_max) return bad("is too long");
    const auto is_plain = [](char c) {
        return is_lower(c) || is_digit(c) || (c >= 'A' && c <= 'Z');
    };
    if (!is_plain(name.front()) || !is_plain(name.back()))
        return bad("must begin and end with a letter or a digit");
    for (const char c : name) {
        if (!is_plain(c) && c != '-' && c != '.' && c != '_')
            return bad("has a character that is not allowed");
    }
    return {};
}

std::string default_host_name(const MachineFacts& machine) {
    const std::string kind = machine.container != "none" && machine.container != "unknown"
                                 ? "container"
                             : machine.hypervisor != "none" ? "vm"
                                                            : "metal";
    std::string cpu(strings::trimmed(slug_of(machine.cpu_model), "-"));
    if (cpu.empty()) cpu = "unknown";
    return format_text("{}-{}-{}cpu", kind, cpu, machine.cpus);
}

} // namespace promtact::gates
