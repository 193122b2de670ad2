// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <system_error>

#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/capability_advice.hpp>
#include <promtact/gates/host_facts.hpp>
#include <promtact/gates/resource_limits.hpp>
#include <promtact/gates/runner.hpp>

namespace promtact::gates {
namespace {

bool has_capability(std::string_view name) {
    return std::ranges::contains(effective_capabilities(), name);
}

// Nothing when the need is met.
Result<void> check_need(const Need& need) {
    const std::string name(need.name);
    switch (need.kind) {
    case Need::Kind::capability:
        if (has_capability(need.name)) return {};
        // CAP_SYS_ADMIN includes it, and before Linux 5.8 not even root has it.
        if (need.name == "CAP_BPF" && has_capability("CAP_SYS_ADMIN")) return {};
        return Error{Errc::denied, 0, "needs " + name};
    case Need::Kind::kconfig: {
        const std::string value = kconfig_value(need.name);
        if (value != "not set" && value != "n") return {};
        return Error{Errc::unsupported, 0, "needs " + name + ", which this kernel lacks"};
    }
    case Need::Kind::path: {
        std::error_code error;
        if (std::filesystem::exists(need.name, error)) return {};
        return Error{Errc::unsupported, 0, "needs " + name + ", which is not there"};
    }
    }
    PROMTACT_UNREACHABLE();
}

// A gate's own remedy for a capability is to become root.
std::string remedy_for(const Need& need, const GateInfo& info) {
    if (need.kind != Need::Kind::capability || ::geteuid() != 0) return std::string(need.remedy);
    std::vector<std::string_view> lacking;
    for (const Need& other : info.needs)
        if (other.kind == need.kind && !check_need(other)) lacking.push_back(other.name);
    return capability_advice(lacking);
}

} // namespace

std::vector<MissingNeed> missing_needs(const GateInfo& info) {
    // Without it, neither capabilities nor mount options can be read.
    if (::access("/proc/self", F_OK) != 0) {
        return {
            {Error{Errc::unsupported, 0, "/proc is not mounted"}, "mount /proc, /sys and /dev"}};
    }
    std::vector<MissingNeed> missing;
    for (const Need& need : info.needs) {
        if (Result<void> met = check_need(need); !met)
            missing.push_back({std::move(met).error(), remedy_for(need, info)});
    }
    if (Result<void> met = require_descriptors(info.descriptors); !met)
        missing.push_back({std::move(met).error(), "raise ulimit -n (systemd: LimitNOFILE)"});
    if (Result<void> met = require_tasks(info.tasks); !met) {
        missing.push_back(
            {std::move(met).error(),
             "raise ulimit -u or pids.max (systemd: TasksMax; Docker: --pids-limit)"});
    }
    return missing;
}

Verdict verdict_of(const Error& error) noexcept {
    if (error.code == Errc::unsupported) return Verdict::unsupported;
    return error.code == Errc::denied ? Verdict::denied : Verdict::error;
}

std::optional<GateReport> find_obstacle(
    const GateInfo& info, const GateOptions& options, std::span<const GateRecord> earlier) {
    // What the gate itself lacks says more than that another did not pass.
    if (const std::vector<MissingNeed> missing = missing_needs(info); !missing.empty()) {
        GateReport report{.verdict = verdict_of(missing.front().error)};
        for (const MissingNeed& one : missing) {
            report.reason += (report.reason.empty() ? "" : "; ") + one.error.context;
            if (report.remedy.find(one.remedy) == std::string::npos)
                report.remedy += (report.remedy.empty() ? "" : "; ") + one.remedy;
        }
        return report;
    }
    for (const std::string_view needed : info.requires_gates) {
        const auto past = std::ranges::find(earlier, needed, &GateRecord::id);
        PROMTACT_ASSERT(past != earlier.end());
        if (past->verdict == Verdict::pass) continue;
        return GateReport{
            .verdict = Verdict::blocked,
            .reason = "requires " + past->id + ", which ended in " +
                      std::string(to_string(past->verdict)),
            .remedy = "make the required gate pass first"};
    }
    if (info.preflight == nullptr) return std::nullopt;
    const Result<void> ready = info.preflight(options);
    if (ready) return std::nullopt;
    const Error& error = ready.error();
    // Without an errno, "system error" adds nothing to the context.
    const bool bare = error.code == Errc::system && error.sys_errno == 0 && !error.context.empty();
    return GateReport{
        .verdict = verdict_of(error), .reason = bare ? error.context : describe(error)};
}

} // namespace promtact::gates
