// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which reads and closes fail. Tracing them slows a program down, so a run of its own lists them.
#include <algorithm>
#include <map>
#include <set>

#include <promtact/posix/hash.hpp>

#include "explore/tasks_internal.hpp"

namespace promtact::durability {
namespace {

class AccessFaults {
  public:
    void add_calls(const Scenario& base, const posix::Model& survey) {
        posix::Index synced_all = survey.size();
        while (synced_all > 0 && survey.op(synced_all - 1).call != posix::Call::sync_all)
            --synced_all;
        for (const posix::Access& access : survey.recording().accesses) {
            // The write-back that a program leaves to sync() never fails, here as elsewhere.
            if (access.unsynced && access.point < synced_all) continue;
            const bool read = access.call == posix::Call::read;
            const std::uint64_t starting = survey.acknowledged(access.point) == 0 ? base.run : 0;
            const std::uint64_t caller = posix::mixed({read, access.caller, access.unsynced});
            const std::uint64_t next =
                access.point < survey.size() ? survey.facts(access.point).site : 0;
            // After a sync, only the handling of the error can do harm.
            const bool loses = read || access.unsynced;
            add({&base,
                 {},
                 {{io_error, access.call, access.name, access.skipped, read},
                  access.skipped_on_any_file}},
                caller,
                loses ? posix::mixed({access.name, starting, access.continues, next}) : starting,
                loses ? 0 : unlikely_rank);
        }
    }

    // Those that are read through a mapping, io_uring or copy_file_range().
    void add_files(const Scenario& base, const posix::Recording& survey) {
        std::set<posix::Inode> files = survey.read;
        for (const posix::Access& access : survey.accesses)
            if (access.call == posix::Call::read) files.erase(access.inode);
        for (const posix::Inode inode : files) {
            const posix::Node& file = survey.start.tree[inode];
            const std::uint64_t name = posix::name_key(file.name);
            if (file.content.size() > 0)
                add({&base, {}, {{io_error, posix::Call::read, name}}}, 0, name, 0);
        }
    }

    std::vector<Group> groups{};

  private:
    static constexpr posix::CallFault::Kind io_error = posix::CallFault::Kind::io_error;
    static constexpr std::uint64_t unlikely_rank = 1000;

    void add(const Fault& fault, std::uint64_t caller, std::uint64_t context, std::uint64_t rank) {
        std::set<std::uint64_t>& known = contexts_[caller];
        if (!known.insert(context).second) return;
        const std::uint64_t kind = posix::mixed({caller, context});
        groups.push_back(
            {.lane = {Phase::after_io_error, Work::failed_call},
             .key = kind,
             .site = posix::mixed({caller, fault.error.fault.name}),
             .kind = kind,
             .rank = rank + known.size() - 1,
             .total = 1,
             .tasks = {fault}});
    }

    std::map<std::uint64_t, std::set<std::uint64_t>> contexts_{}; // by call stack
};

} // namespace

Result<std::vector<Group>>
access_faults_of(Station& station, const Subject& subject, const FirstRun& first, Report& report) {
    const Plan& plan = subject.plan;
    const bool wanted = first.sound && plan.io_errors.value_or(plan.failed_syncs) &&
                        is_wanted(plan, Hazard::disk_errors);
    AccessFaults faults;
    // The reopening has more to lose.
    for (const std::optional<Scenario>* base : {&first.reopening, &first.scenario}) {
        if (!wanted || !*base) continue;
        PROMTACT_TRY_ASSIGN(const auto survey, record_fault(station, subject, first, {&**base}));
        if (!survey) continue;
        const posix::Model& traced = survey->scenario.model;
        if (2 * traced.acknowledged(traced.size()) <
            (*base)->model.acknowledged((*base)->model.size())) {
            report.warnings.emplace_back(
                "the program ended early or timed out while its reads and closes were traced, so "
                "the later ones got no error; a longer --timeout may help");
        }
        faults.add_calls(**base, traced);
        faults.add_files(**base, traced.recording());
    }
    return std::move(faults.groups);
}

} // namespace promtact::durability
