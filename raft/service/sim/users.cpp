// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim/users.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include <promtact/sim/clients.hpp>

#include "disk/backup_file.hpp"
#include "sim/oracles/durability.hpp"

namespace promtact::service_sim {

client::Options client_options(const World& world, NodeId first) {
    client::Options options{
        .timeout = world.steps(6 * election_steps), .attempt_timeout = world.steps(election_steps)};
    for (std::uint32_t n = 0; n < world.machines; ++n) {
        const NodeId machine((first.value() - 1 + n) % world.machines + 1);
        options.addresses.push_back(address_of(machine, client_port));
    }
    return options;
}

client::Options local_options(const World& world, NodeId machine) {
    client::Options options = client_options(world, machine);
    options.addresses.resize(1);
    options.follow_leader = false;
    return options;
}

client::Options user_options(const World& world, NodeId machine, std::uint64_t n) {
    client::Options options = client_options(world, machine);
    // Some stay with a follower for their reads, some outwait the server, and some give up.
    options.follow_leader = n % 3 != 1;
    if (n % 3 == 2) options.attempt_timeout = world.steps(4 * election_steps);
    if (n % 4 == 3) options.timeout = world.steps(election_steps);
    return options;
}

void RequestTally::end(const client::Reply& reply, bool succeeded) {
    const bool unknown = reply.outcome == client::Outcome::unknown;
    if (succeeded) ++answered;
    if (!succeeded) ++failures[unknown ? "unknown" : wire::to_string(reply.status)];
}

sim::RequestsReport RequestTally::report() const {
    sim::RequestsReport all{.asked = asked, .answered = answered, .open = asked - answered};
    for (const auto& [word, count] : failures) {
        all.failed.push_back({std::string(word), count});
        all.open -= count;
    }
    return all;
}

Users::Users(const World& world, std::deque<Machine>& machines) : world_(world) {
    for (std::uint64_t n = 0; n < world.clients; ++n) {
        Machine& machine = machines[n % machines.size()];
        const client::Options options = user_options(world, machine.id(), n);
        callers_.emplace_back(machine.id(), &machine.add_caller(options, n + 1));
    }
    if (world.varied) {
        ballast_machine_ = machines.back().id();
        ballast_.emplace(
            world, machines.back().add_caller(client_options(world, ballast_machine_)));
    }
    if (!world.readers) return;
    for (Machine& machine : machines) {
        client::Options options = local_options(world, machine.id());
        options.timeout = world.steps(2 * steps_per_tick);
        readers_.emplace_back(&machine, &machine.add_caller(options));
    }
}

/// Other clients soon leave a member that is cut off, or wait there for a write.
void Users::read_locally(Draws& draws, const Runs& runs) {
    for (const auto& [machine, caller] : readers_) {
        const wire::NodeStatus* node = machine->status();
        if (node == nullptr || node->leader == 0 || !runs(machine->id()) || !caller->idle())
            continue;
        if (!draws.one_in(node->leader == node->id ? 2 : 8)) continue;
        const std::string key = std::to_string(draws.between(1, world_.keys));
        call(*caller, invoke("read", key), {.op = wire::Op::get, .key = key});
    }
}

void Users::command(std::uint64_t number, const Runs& runs) {
    Draws draws(world_.seed, Draws::Stream::command, number);
    read_locally(draws, runs);
    if (ballast_ && number % 4 == 0 && runs(ballast_machine_) && ballast_->idle())
        ballast_->command(number);
    const auto& client = callers_[draws.between(0, callers_.size() - 1)];
    if (!runs(client.first) || !client.second->idle()) return;
    wire::Request request{
        .op = wire::Op::get, .key = std::to_string(draws.between(1, world_.keys))};
    const std::uint64_t kind = draws.between(0, 19);
    std::uint64_t id = 0;
    if (kind < 9) {
        id = invoke("read", request.key);
    } else if (kind == 9) {
        request.op = wire::Op::remove;
        id = invoke("erase", request.key);
        const std::uint64_t read = invoke("read", request.key);
        open_[id].read = read;
    } else if (kind < 16) {
        request.op = wire::Op::put;
        request.value = std::to_string(number);
        id = invoke("write", request.key + " " + request.value);
    } else {
        request.op = wire::Op::compare_and_set;
        request.value = std::to_string(number);
        if (latest_.contains(request.key)) request.expected = latest_[request.key];
        id =
            invoke("cas", request.key + " " + request.expected.value_or("-") + " " + request.value);
    }
    call(*client.second, id, request);
}

void Users::call(Caller& caller, std::uint64_t id, const wire::Request& request) {
    ++counts_.asked;
    caller.call(
        request, [this, id, request](const client::Reply& reply) { on_reply(id, request, reply); });
}

void Users::on_reply(std::uint64_t id, const wire::Request& request, const client::Reply& reply) {
    const bool mismatch = reply.answered && reply.status == wire::Status::mismatch;
    const bool reads = request.op == wire::Op::get;
    counts_.end(reply, reply.ok() || mismatch);
    // A delete also reads the value that it removes. If there was none, it changed nothing.
    if (const std::uint64_t read = open_.at(id).read) {
        if (reply.ok()) note_seen(reply.value);
        complete(read, reply.ok() ? HistoryPhase::ok : HistoryPhase::fail, reply.value);
        if (reply.ok() && reply.value.empty() && !open_.at(id).spans)
            return complete(id, HistoryPhase::fail);
    }
    if (reply.outcome == client::Outcome::unknown) return complete(id, HistoryPhase::info);
    if (!reply.ok() && !request.value.empty()) {
        if (!mismatch) world_.reach(goal::no_effect);
        refused_.insert(request.value);
        if (seen_.contains(request.value)) note_seen(request.value);
    }
    if (!reply.ok() && !mismatch) return complete(id, HistoryPhase::fail);
    if (reads || mismatch) note_seen(reply.value);
    const std::string& value = reads || mismatch ? reply.value : request.value;
    latest_[request.key] = value;
    if (value.empty()) latest_.erase(request.key);
    if (!reads && !mismatch) {
        world_.reach(goal::written);
        last_write_ = std::max(last_write_, open_.at(id).began);
    }
    const std::string swapped = mismatch ? "false" : "true";
    complete(id, HistoryPhase::ok, request.op == wire::Op::compare_and_set ? swapped : reply.value);
}

void Users::note_seen(const std::string& value) {
    seen_.insert(value);
    if (!refused_.contains(value)) return;
    world_.violate(
        "a write that failed has no effect",
        "the write of " + value + " was reported as failed, and the value was read");
}

/// A backup counts as a read of every key that lasts as long as the download.
std::vector<std::uint64_t> Users::read_every_key() {
    std::vector<std::uint64_t> reads;
    for (std::uint64_t key = 1; key <= world_.keys; ++key)
        reads.push_back(invoke("read", std::to_string(key)));
    backup_reads_.insert(reads.begin(), reads.end());
    return reads;
}

void Users::take_backup(Caller& caller, const std::function<void(const std::string&)>& done) {
    caller.call(
        {.op = wire::Op::backup},
        [this, done, reads = read_every_key(), history = histories_](const client::Reply& reply) {
            const std::string digest = on_backup(reads, reply, history == histories_);
            if (done) done(digest);
        });
}

void Users::take_stale_backup(Caller& caller) {
    caller.call(
        {.op = wire::Op::backup, .stale = true},
        [this, history = histories_](const client::Reply& reply) {
            on_backup({}, reply, history == histories_);
        });
}

void Users::take_offline_backup(const std::string& file) {
    client::Reply reply;
    reply.outcome = client::Outcome::success;
    reply.value = file;
    on_backup(read_every_key(), reply, false); // its last entries need not be committed
}

void Users::read_ballast() {
    if (ballast_) ballast_->read_all();
}

bool Users::idle() const {
    return open_.empty() && (!ballast_ || ballast_->idle());
}

void Users::check_damaged_copy(std::string file) const {
    Draws draws(world_.seed, Draws::Stream::command, ~world_.now());
    const std::size_t at = draws.between(0, draws.one_in(2) ? 63 : file.size() - 1);
    if (draws.one_in(2)) {
        file.resize(at);
    } else {
        file[at] = static_cast<char>(file[at] ^ 1);
    }
    if (service::parse_backup(std::as_bytes(std::span(file))))
        world_.violate("a damaged backup is refused", "at byte " + std::to_string(at));
}

/// With `compare`, the backup must equal the replicas at its index.
std::string Users::on_backup(
    const std::vector<std::uint64_t>& reads, const client::Reply& reply, bool compare) {
    const auto parsed = service::parse_backup(std::as_bytes(std::span(reply.value)));
    if (reply.ok() && !parsed) world_.violate("a backup can be read", parsed.error().context);
    if (!reply.ok() || !parsed) {
        for (const std::uint64_t id : reads)
            complete(id, HistoryPhase::fail);
        return {};
    }
    world_.reach(goal::backup);
    check_damaged_copy(reply.value);
    if (!backup_ || backup_->file != reply.value)
        check_restore(world_, "a backup can be restored", reply.value, parsed->info.digest);
    if (compare) world_.note_state(parsed->info.index, parsed->info.digest, 0);
    backup_ = Backup{.file = reply.value};
    for (const auto& item : parsed->state.machine->table().items())
        backup_->values.emplace(item.key(), item.value());
    for (const std::uint64_t id : reads) {
        const std::string key = open_.at(id).arguments;
        const auto stored = parsed->state.machine->table().get(key);
        const std::string value = stored ? std::string(*stored) : "";
        note_seen(value);
        complete(id, HistoryPhase::ok, value);
    }
    return parsed->info.digest;
}

std::uint64_t Users::invoke(std::string function, std::string arguments) {
    const std::uint64_t id = ++last_id_;
    open_[id] = {std::move(function), std::move(arguments), world_.now()};
    record(id, HistoryPhase::invoke, open_[id].arguments);
    return id;
}

void Users::complete(std::uint64_t id, HistoryPhase phase, std::string value) {
    // Either cluster may have given the answer.
    if (open_.at(id).spans && phase == HistoryPhase::ok) phase = HistoryPhase::info;
    record(id, phase, std::move(value));
    open_.erase(id);
}

void Users::record(std::uint64_t id, HistoryPhase phase, std::string value) {
    history_.push_back({id, id, phase, world_.now(), open_.at(id).function, std::move(value)});
}

void Users::begin_history(const Values& values) {
    check_history();
    history_.clear();
    ++histories_;
    if (ballast_) ballast_->reset(values);
    for (const auto& [key, value] : values) {
        if (BulkClient::owns(key)) continue;
        complete(invoke("write", (key + " ").append(value)), HistoryPhase::ok);
    }
    for (auto& [id, call] : open_) {
        call.spans = true;
        record(id, HistoryPhase::invoke, call.arguments);
    }
}

void Users::check_history() {
    using Verdict = sim::HistoryReport::Verdict;
    const sim::HistoryReport report = sim::judge_history(history_);
    if (report.verdict == Verdict::budget_exhausted)
        world_.violate("the history can be checked", report.text);
    if (report.verdict != Verdict::broken) return;
    const bool by_backup = std::ranges::any_of(
        report.conflict, [this](std::uint64_t id) { return backup_reads_.contains(id); });
    world_.violate(
        by_backup ? "a backup holds every earlier write" : "what clients saw is linearizable",
        report.text);
}

} // namespace promtact::service_sim
