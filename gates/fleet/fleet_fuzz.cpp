// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as a stored verdict or summary, a gate's result and a host list. Whatever is accepted
// goes through every format.
#include <algorithm>

#include <promtact/fleet/fleet.hpp>
#include <promtact/gates/runner.hpp>

namespace promtact::gates {
namespace {

void render(std::vector<FleetHost> hosts) {
    const std::size_t count = hosts.size();
    const Fleet fleet = compare_hosts(std::move(hosts));
    PROMTACT_ASSERT(fleet.hosts.size() == count);
    PROMTACT_ASSERT(read_json(fleet_json(fleet), "").has_value());
    const std::string csv = fleet_csv(fleet);
    PROMTACT_ASSERT(static_cast<std::size_t>(std::ranges::count(csv, '\n')) == count + 1);
    PROMTACT_ASSERT(fleet_html(fleet, "").find("<script") == std::string::npos);
    for (const std::string& text :
         {fleet_text(fleet), fleet_prometheus(fleet), fleet_paths_csv(fleet)})
        PROMTACT_ASSERT(text.find('\x1b') == std::string::npos);
}

// A blank at the end of each line takes the histograms off the reader's fast path.
void fuzz_record(std::string_view text) {
    std::string padded;
    for (const char c : text)
        padded.append(c == '\n' ? " " : "").push_back(c);
    const Result<GateRecord> fast = gate_record_from_json(text, "");
    const Result<GateRecord> slow = gate_record_from_json(padded, "");
    PROMTACT_ASSERT(fast.has_value() == slow.has_value());
    if (!fast) return;
    PROMTACT_ASSERT(to_json(*fast).value_or("") == to_json(*slow).value_or(""));
    render({{.name = "a", .verdict = host_verdict({.records = {*fast}})}});
}

void fuzz(std::string_view text) {
    fuzz_record(text);
    if (const Result<StoredVerdict> stored = stored_verdict_from_json(text, "")) {
        const Result<StoredVerdict> again = stored_verdict_from_json(to_json(*stored), "");
        PROMTACT_ASSERT(again && *again == *stored);
        render(
            {{.name = "a", .verdict = stored->verdict},
             {.name = "b", .verdict = stored->verdict},
             {.name = "c", .verdict = stored->verdict}});
    }
    if (const Result<RunSummary> summary = run_summary_from_json(text, "")) {
        const Result<RunSummary> again = run_summary_from_json(to_json(*summary), "");
        PROMTACT_ASSERT(again && *again == *summary);
    }
    if (const auto listed = parse_host_list(text, "")) {
        std::vector<FleetHost> hosts;
        for (const ExpectedHost& host : *listed) {
            PROMTACT_ASSERT(!host.name.empty());
            hosts.push_back({.name = host.name, .address = host.address});
        }
        render(std::move(hosts));
    }
}

} // namespace
} // namespace promtact::gates

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    promtact::gates::fuzz({reinterpret_cast<const char*>(data), size});
    return 0;
}
