// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <vector>

#include <promtact/base/counted.hpp>
#include <promtact/base/text.hpp>

#include "declarations_internal.hpp"
#include "framework/limits/checklist_internal.hpp"
#include "hardware_health/rules_internal.hpp"
#include "support/storage/direct_target_internal.hpp"

namespace promtact::gates {
namespace hardware_health {
namespace {

constexpr std::string_view qualified[] = {"base"};

GateReport report_of(std::span<const Check> checks) {
    GateReport report = checklist_report(checks);
    std::vector<std::string> parts;
    std::size_t unread = 0;
    for (const Check& check : checks) {
        if (check.result >= CheckResult::warning) parts.push_back(check.title + ": " + check.value);
        if (check.result == CheckResult::not_run) ++unread;
    }
    if (unread == checks.size()) {
        report.verdict = Verdict::unsupported;
        report.reason = "this host shows nothing of its hardware";
        return report;
    }
    if (parts.empty())
        parts.push_back("no fault in " + strings::counted(checks.size() - unread, "reading"));
    if (unread > 0) parts.push_back(std::to_string(unread) + " not run");
    report.summary = strings::joined(parts, "; ");
    return report;
}

} // namespace
} // namespace hardware_health

const GateInfo hardware_health_info{
    .id = "hardware_health",
    .revision = 2,
    .tier = Tier::storage,
    .title = "The hardware reports no fault that can lose or refuse a write",
    .qualifies = hardware_health::qualified,
    .budget = std::chrono::seconds{15},
    .establishes = "when they were asked, no drive below the directory reported itself failing, no "
                   "array refused writes, and no thin pool was short of space, as far as this user "
                   "could see",
    .does_not_establish = "the health of hardware behind a RAID controller or a hypervisor, or at "
                          "any later time",
    .control = "failing_drive",
    .control_breaks = "a drive's report is replaced by one of a failed power-loss backup",
    .remedy = "follow the checklist's advice for each failed row",
    .tasks = 2,
    .descriptors = 16};

Result<GateReport> run_hardware_health(const GateContext& context) {
    namespace health = hardware_health;
    context.step("ask the hardware");
    if (context.sabotaged()) {
        const health::Drive injected{
            .name = "injected", .report = nvme::Health{nvme::Health::backup_failed}};
        return health::report_of(health::check_hardware({.drives = {injected}}));
    }
    health::Hardware hardware = health::read_hardware(inspect_storage(target_directory(context)));
    hardware.links = health::read_links(health::addresses_of(context.options().peers));
    GateReport report =
        health::report_of(health::check_hardware(hardware, context.options().profile));
    report.parameters.append_range(health::unread_drive_parameters(hardware));
    return report;
}

} // namespace promtact::gates
