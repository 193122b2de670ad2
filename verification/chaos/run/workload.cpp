// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <utility>

#include <promtact/base/text/format.hpp>

#include "plan/mixes_internal.hpp"
#include "plan/roles_internal.hpp"
#include "records/violations_internal.hpp"
#include "workload_internal.hpp"

namespace promtact::chaos {

Result<void> RunWorkload::add_clients(ContactWatch& contact) {
    const std::uint32_t count = run_.plan.scenario.nodes;
    for (std::uint32_t id = 1; id <= count; ++id) {
        if (has_status(run_.plan.cluster, id))
            run_.driver.add_observer(contact.without(run_.nodes.status_client(id), id), id);
    }
    if (!run_.options.command.empty()) return {};
    if (run_.plan.workload) run_.driver.use(*run_.plan.workload);
    run_.driver.pad(value_sizes_of(run_.plan));
    const std::vector<workload::Mix> mixes = mixes_of(run_.plan);
    const auto clients = static_cast<std::uint32_t>(mixes.size());
    const std::vector<ClientSeat> seats = client_seats(run_.plan);
    for (std::uint32_t client = 0; client < clients; ++client) {
        std::vector<workload::Connection> connections;
        for (const std::uint32_t id : seats[client].nodes) {
            std::string name = "client-" + std::to_string(client);
            if (!connections.empty()) name += "-node-" + std::to_string(id);
            connections.push_back({run_.nodes.client(id, name, seats[client].arguments), id});
        }
        run_.driver.add_client(std::move(connections), mixes[client]);
    }
    run_.report.completed.resize(clients);
    return {};
}

bool RunWorkload::try_fresh_keys(const std::function<bool()>& healthy) {
    if (run_.report.key_trial != KeyTrialResult::no_objection) {
        run_.driver.record_trial_values(run_.plan.cluster.ready_timeout, healthy);
        return healthy();
    }
    const Result<void> tried = run_.driver.try_fresh_keys(run_.plan.cluster.ready_timeout, healthy);
    if (tried) return true;
    if (run_.options.interrupted() || !run_.report.violations.empty()) return healthy();
    run_.report.key_trial = tried.error().code == Errc::corrupt ? KeyTrialResult::lost_write
                                                                : KeyTrialResult::fixed_keys;
    run_.report.no_fresh_keys = tried.error().context;
    return false;
}

bool RunWorkload::try_padding(const std::function<bool()>& healthy) {
    const Result<void> tried = run_.driver.try_padding(healthy);
    if (tried) return true;
    if (run_.options.interrupted()) return healthy();
    run_.report.no_padding = format_text(
        "values of {} bytes do not work even without faults: {}", run_.plan.load.value_bytes,
        tried.error().context);
    run_.report.add(Verdict::error, run_.report.no_padding + "; lower workload.valueBytes");
    return false;
}

void RunWorkload::note_violations(std::uint64_t now_ns) {
    if (const auto lost = run_.driver.unseen_update()) {
        add_violation(run_.report, {ViolationKind::recovery, "", lost->text, lost->node, now_ns});
    }
    for (Violation& violation : run_.nodes.reported_violations()) {
        // A client reports each name once, so one without a name would hide the next.
        const auto& accepts = run_.options.accepts_violation;
        if (!violation.name.empty() && accepts && accepts(violation)) continue;
        violation.time_ns = now_ns;
        add_violation(run_.report, std::move(violation));
    }
}

void RunWorkload::read_back(const Await& await) {
    run_.driver.verify_recovery();
    finish_clients(await);
}

void RunWorkload::excuse_nodes(Coverage& coverage) const {
    coverage.followers_refuse = run_.driver.followers_refuse();
}

bool RunWorkload::finish_clients(const Await& await) {
    run_.driver.finish();
    return await([this]() -> Result<std::string> {
        PROMTACT_TRY(run_.nodes.start_missing());
        return run_.driver.waiting_for();
    });
}

} // namespace promtact::chaos
