// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <set>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/hash.hpp>

#include "tasks_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::Index;
using crash_model::mixed;
using crash_model::SyncFault;

// Other operations around a call hint at another place in a program whose stacks are all alike.
std::uint64_t hash_of_neighbours(const crash_model::Model& model, Index op, Index reach) {
    const Index end = std::min(model.size(), op + reach + 1);
    std::uint64_t hash = 0;
    for (Index index = op - std::min(op, reach); index < end; ++index)
        hash = mixed({hash, model.facts(index).site});
    return hash;
}

bool holds_no_data(const Scenario& base, Index op) {
    return base.earlier_lines.empty() && base.model.acknowledged(op) == 0;
}

Group group_at(Lane lane, const Fault& fault, Index op, std::uint64_t detail, std::uint64_t rank) {
    const crash_model::Model& model = fault.base->model;
    const std::uint64_t site = mixed({model.facts(op).site, model.facts(op).caller});
    const std::uint64_t kind = mixed(
        {site, detail, static_cast<std::uint64_t>(lane.work), holds_no_data(*fault.base, op)});
    return {lane, mixed({kind, op, fault.base->run}), site, kind, rank, 1, &model, op, {fault}};
}

void add_sync_faults(const Subject& subject, const Scenario& base, std::vector<Group>& groups) {
    const crash_model::Model& model = base.model;
    // Whether a write has filled a page, which the next append then does not repair.
    std::map<crash_model::Inode, bool> dirty;
    std::set<std::uint64_t> known; // kinds and sites
    std::uint64_t syncs = 0;
    std::uint64_t change = 0;
    for (Index index = 0; index < model.size(); ++index) {
        const crash_model::Op& op = model.op(index);
        if (op.mutates()) change = model.facts(index).shape;
        if (op.call == crash_model::Call::write)
            dirty[op.inode] |= crash_model::whole_pages(op.offset + 1) <= op.offset + op.length;
        if (op.call != crash_model::Call::sync) continue;
        const std::uint64_t number = syncs++;
        const Group kill = group_at(
            {Phase::after_kill, Work::kill}, {&base, {SyncFault::Kind::hold, number}}, index,
            change, 0);
        if (subject.restarts && known.insert(kill.kind).second) groups.push_back(kill);
        const auto file = dirty.extract(op.inode);
        if (!file || !subject.plan.failed_syncs) continue;
        if (!base.new_work.empty() && !base.new_work[index]) continue;
        // The first call of a site has the least to lose, so its second stands for it.
        const bool first = known.insert(kill.site).second;
        Group& group = groups.emplace_back(group_at(
            {Phase::after_failed_sync, Work::failed_sync}, {&base, {SyncFault::Kind::fail, number}},
            index, mixed({change, first, file.mapped(), hash_of_neighbours(model, index, 3)}),
            (holds_no_data(base, index) ? 4U : 0U) + (first ? 2U : 0U) +
                (file.mapped() ? 0U : 1U)));
        // A fixed stride could miss an error that is ignored periodically.
        if (!known.insert(group.kind).second) group.rank = mixed({subject.plan.seed, number}) | 8U;
    }
}

void add_errors(
    const Scenario& base, const std::vector<SimilarErrors>& errors, std::vector<Group>& groups) {
    std::map<std::uint64_t, std::uint64_t> alike;
    std::uint64_t rank = 0;
    for (const auto& [error, others] : errors) {
        const crash_model::CallFault& fault = error.fault;
        const Lane lane{
            Phase::after_io_error, fault.kind == crash_model::CallFault::Kind::io_error
                                       ? Work::failed_call
                                       : Work::full_disk};
        const std::uint64_t place = hash_of_neighbours(base.model, error.op, 1);
        Group& group = groups.emplace_back(group_at(
            lane, {&base, {}, error}, error.op,
            mixed(
                {place, static_cast<std::uint64_t>(fault.kind),
                 static_cast<std::uint64_t>(fault.call)}),
            rank++));
        group.key = group.kind = mixed({group.kind, alike[group.kind]++});
        for (const ErrorToInject& other : others)
            add_repeat(group, {&base, {}, other});
    }
}

std::vector<Group> all_faults(const Subject& subject, const FirstRun& first, const Scenario& base) {
    std::vector<Group> groups;
    if (!first.sound) return groups;
    add_sync_faults(subject, base, groups);
    if (subject.plan.io_errors.value_or(subject.plan.failed_syncs))
        add_errors(base, errors_to_inject(base.model, first.read), groups);
    return groups;
}

// With nothing to lose, a call site does not stand for itself in a store that has data.
std::uint64_t place_of_fault(const Group& group) {
    return mixed(
        {group.site, static_cast<std::uint64_t>(group.lane.work),
         holds_no_data(*std::get<Fault>(group.tasks[0]).base, group.op)});
}

// Enough for the rest of the commit that meets an error, however many lines it has.
std::uint64_t lines_after_error(const crash_model::Model& model) {
    std::uint64_t most = 1;
    std::uint64_t in_a_row = 0;
    for (const crash_model::Op& op : model.recording().ops) {
        in_a_row = op.call == crash_model::Call::acknowledge ? in_a_row + 1 : 0;
        most = std::max(most, in_a_row);
    }
    return most + 3;
}

crash_model::RecordOptions options_for(const Fault& fault, bool survey) {
    const crash_model::Model& model = fault.base->model;
    return {
        .enough_lines = survey ? model.acknowledged(model.size()) + 1 : recorded_lines_max,
        .enough_operations = fault.stepped_stores > 0 ? fault.stepped_stores : UINT64_MAX,
        .races = true,
        .fault = fault.sync,
        .error = fault.error.fault,
        .stacks = fault.stacks || survey,
        .accesses = survey && fault.stepped_stores == 0,
        .stepped_stores = fault.stepped_stores};
}

Scenario repetition_of(const Scenario& base, crash_model::Recording recording, Executor& executor) {
    return {
        .model = {std::move(recording), base.model.sector_bytes()},
        .phase = base.phase,
        .run = base.run,
        .earlier_lines = base.earlier_lines,
        .parent = base.parent,
        .origin = base.origin,
        .outside = executor.take_outside(),
        .long_time = base.long_time};
}

} // namespace

void add_repeat(Group& group, const Fault& fault) {
    constexpr std::size_t tasks_max = 4096; // hours of runs
    ++group.total;
    if (group.tasks.size() == tasks_max) group.tasks.pop_back(); // the last call always stays
    group.tasks.emplace_back(fault);
}

std::vector<Group> recovery_errors_of(
    const Subject& subject, const FirstRun& first, const Scenario& recovery,
    const Schedule& known) {
    PROMTACT_ASSERT(recovery.parent != nullptr && recovery.origin_hazard == Hazard::kill);
    std::set<std::uint64_t> places;
    for (const auto& [key, group] : known.groups())
        if (group.lane.injects_errors()) places.insert(place_of_fault(group));
    std::vector<Group> fresh;
    for (Group& group : all_faults(subject, first, recovery)) {
        if (!group.lane.injects_errors() || recovery.model.acknowledged(group.op) > 0) continue;
        group.depth = Depth::kind; // two faults in a row are rarer than one
        if (places.insert(place_of_fault(group)).second) fresh.push_back(std::move(group));
    }
    return fresh;
}

std::vector<Group>
faults_in_new_work(const Subject& subject, const FirstRun& first, const Scenario& run) {
    std::vector<Group> groups = all_faults(subject, first, run);
    std::set<std::uint64_t> known;
    const crash_model::Model& model = first.scenario->model;
    for (Index index = first.scenario->first_line(); index < model.size(); ++index)
        known.insert(model.facts(index).site);
    std::erase_if(groups, [&](const Group& group) { return !run.new_work[group.op]; });
    for (Group& group : groups) {
        group.tasks.resize(1);
        std::get<Fault>(group.tasks[0]).stacks = true; // spares a second run
        if (known.contains(run.model.facts(group.op).site)) group.depth = Depth::kind;
    }
    return groups;
}

std::vector<Group> faults_of(const Subject& subject, const FirstRun& first) {
    std::vector<Group> all;
    std::set<std::uint64_t> kinds;
    std::map<std::pair<std::uint64_t, Work>, std::size_t> sites; // places in `all`
    for (const std::optional<Scenario>* run : {&first.scenario, &first.reopening}) {
        if (!*run) continue;
        const Scenario& base = **run;
        // After its first line, a reopened writer mostly repeats the first run.
        for (Group& group : all_faults(subject, first, base)) {
            const bool new_kind = kinds.insert(group.kind).second;
            const auto [site, new_site] =
                sites.try_emplace({group.site, group.lane.work}, all.size());
            const bool starting = base.model.acknowledged(group.op) == 0;
            if (base.parent == nullptr || new_site || (starting && new_kind)) {
                all.push_back(std::move(group));
            } else if (group.lane.injects_errors()) {
                for (const Task& task : group.tasks)
                    add_repeat(all[site->second], std::get<Fault>(task));
            }
        }
    }
    return all;
}

Result<std::optional<FaultRun>>
record_fault(Executor& executor, const Subject& subject, const FirstRun& first, Fault fault) {
    using crash_model::Call;
    const Scenario& base = *fault.base;
    const Plan& plan = subject.plan;
    const bool kill = fault.sync.kind == SyncFault::Kind::hold;
    const bool survey = fault.sync.kind == SyncFault::Kind::none &&
                        fault.error.fault.kind == crash_model::CallFault::Kind::none;
    // A slower run must still get as far as the last call of the recorded one.
    Enough enough{
        base.model.acknowledged(base.model.size()) * 5 / 4 + 4, first.enough.least,
        first.enough.most + first.enough.grace + plan.timeout};
    enough.lines_after_error = lines_after_error(base.model);
    crash_model::RecordOptions options = options_for(fault, survey);
    allow_long_run(base, options, enough);
    executor.usual_answer = first.answer_time;
    executor.patient = fault.patient;
    const std::uint64_t ended_waits = executor.ended_waits;
    Backend& backend = executor.backend();
    const bool reopens = base.parent != nullptr;
    // After a failed sync of a directory, the file system needs a new backend.
    const bool restarts = subject.restarts && (kill || plan.io_errors.value_or(true)) &&
                          fault.error.fault.call != Call::sync;
    bool booted = false;
    const Result<Outcome> outcome = executor.repeatably([&]() -> Result<Outcome> {
        booted = false;
        PROMTACT_TRY(executor.boot(
            reopens ? base.model.image({}) : subject.start,
            reopens ? base.parent->outside.layers.at(base.origin.point) : subject.after_setup,
            options, !survey && base.outside.layers.empty()));
        booted = true;
        Result<Outcome> ended = subject.runs_once()
                                    ? executor.run(Role::command, base.run)
                                    : executor.write(
                                          base.run, base.earlier_lines, enough,
                                          kill ? fault.sync.kind : SyncFault::Kind::fail);
        if (ended && subject.runs_once() && !ended->failed() && !plan.test)
            backend.add(Call::acknowledge, success_line);
        if (!ended || !restarts || !backend.status().fault_fired) return ended;
        backend.add(Call::kill, {});
        return executor.write(base.run + 1, base.earlier_lines + backend.lines(), few_lines(plan));
    });
    if (!booted) return outcome.error();
    PROMTACT_TRY_ASSIGN(crash_model::Recording recording, executor.shut_down());
    if (!outcome) return outcome.error();
    // A test that the error has ended may have cleaned up without reaching its mark.
    if (first.said_done && !backend.test_said_done()) {
        while (!recording.ops.empty() && recording.ops.back().call == Call::unlink)
            recording.ops.pop_back();
    }
    const auto at = std::ranges::find_if(recording.ops, [](const crash_model::Op& op) {
        return op.failed || op.call == Call::kill || op.call == Call::error;
    });
    if (!survey && at == recording.ops.end()) {
        crash_model::CallFault& wider = fault.error.fault;
        if (wider.name == 0 && wider.inode == 0) return std::optional<FaultRun>();
        wider.name = wider.inode = 0;
        wider.skipped = fault.error.skipped_on_any_file;
        return record_fault(executor, subject, first, fault);
    }
    const auto point = static_cast<Index>(at - recording.ops.begin());
    Scenario run = repetition_of(base, std::move(recording), executor);
    if (survey) return std::optional(FaultRun{std::move(run)});
    run.phase = run.model.op(point).failed ? Phase::after_failed_sync : Phase::after_io_error;
    if (kill) run.phase = Phase::after_kill;
    if (restarts) ++run.run;
    run.first = point;
    return std::optional(FaultRun{
        std::move(run), restarts && outcome->failed(), executor.ended_waits > ended_waits});
}

// A time, a random name or a race also gives other bytes, but does not follow the error as it is
// turned off and on.
Result<void> find_altered_files(
    Executor& executor, const Subject& subject, const FirstRun& first, const Fault& fault,
    Scenario& run) {
    if (!subject.files || run.model.acknowledged(run.model.size()) == 0) return {};
    constexpr int repeats = 12;
    std::set<std::string> paths = subject.files->unusual_files(run);
    for (int repeat = 0; repeat < repeats && !paths.empty(); ++repeat) {
        const bool fails = repeat % 2 == 1;
        PROMTACT_TRY_ASSIGN(
            const auto again,
            record_fault(executor, subject, first, fails ? fault : Fault{fault.base}));
        if (!again) return {};
        keep_equal_files(
            paths, again->scenario.model.end(),
            fails ? run.model.end() : subject.files->fresh.tree);
    }
    run.altered = std::move(paths);
    return {};
}

} // namespace promtact::powercut
