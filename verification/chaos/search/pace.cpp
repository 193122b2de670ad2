// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "moments_internal.hpp"

namespace promtact::chaos {
namespace {

// When the cluster had replaced the node. Without a reported leader, the end of an outage shows it.
std::uint64_t replaced_ns(const Report& report, const FaultReport& fault, const std::string& node) {
    bool led = false;
    for (const history::LeaderChange& change : report.leaders) {
        if (change.time_ns <= fault.begin_ns) {
            led = change.node == node;
        } else if (led && !change.node.empty() && change.node != node) {
            return change.time_ns;
        }
    }
    if (!report.leaders.empty() || !report.outage) return UINT64_MAX;
    const Outage& outage = *report.outage;
    const bool caused =
        fault.begin_ns < outage.end_ns && outage.begin_ns < fault.begin_ns + outage.length_ns() / 4;
    return caused ? outage.end_ns + outage.length_ns() / 8 : UINT64_MAX;
}

} // namespace

void PaceMeter::learn(const Report& report) {
    const auto undisturbed =
        [&report](const FaultReport& own, std::uint64_t from, std::uint64_t to) {
            return std::ranges::none_of(report.faults, [&](const FaultReport& one) {
                return &one != &own && one.fired > 0 && one.begin_ns < to && one.end_ns > from;
            });
        };
    for (const FaultReport& fault : report.faults) {
        const bool total = fault.fault.params.index() == 0 && fault.fault.kind != FaultKind::link &&
                           !fault.detail && !fault.only_thread;
        if (fault.fired == 0 || fault.fault.a.size() != 1 || !total) continue;
        const std::string node = std::to_string(fault.fault.a[0].value());
        const std::uint64_t replaced = replaced_ns(report, fault, node);
        if (replaced < fault.end_ns && undisturbed(fault, fault.begin_ns, replaced))
            reactions_.push_back(replaced - fault.begin_ns);
        if (fault.fault.kind != FaultKind::crash && fault.fault.kind != FaultKind::restart)
            continue;
        const auto served = std::ranges::find_if(report.history.operations, [&](const auto& one) {
            return one.begin_ns > fault.end_ns && one.completed() && one.node == node;
        });
        if (served != report.history.operations.end() &&
            undisturbed(fault, fault.end_ns, served->end_ns))
            recoveries_.push_back(served->end_ns - fault.end_ns);
    }
    std::ranges::sort(reactions_);
    std::ranges::sort(recoveries_);
}

// Peers may notice a kill at once, and a partition only by a timeout, so the slower cases count.
// A slow recovery has mostly waited for an election, so there the faster ones do.
Pace PaceMeter::pace() const {
    const auto typical = [this](const std::vector<std::uint64_t>& times, std::size_t thirds) {
        if (times.empty()) return run_ns_ / 10;
        const std::uint64_t least = std::min<std::uint64_t>(run_ns_ / 32, 100'000'000);
        return std::clamp(times[(times.size() - 1) * thirds / 3], least, run_ns_);
    };
    return {typical(reactions_, 2), std::min(typical(recoveries_, 1), run_ns_ / 2), run_ns_};
}

} // namespace promtact::chaos
