// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include <promtact/sim/protocol.hpp>

#include "directory_tree_internal.hpp"
#include "disk_internal.hpp"

namespace promtact::sim::detail {
namespace {

constexpr Purpose latency_purpose = user_purpose(7);
constexpr std::size_t idle_files_max = 64; // kept open without a request in flight

bool overlaps(const AsyncRequest& write, std::uint64_t offset, std::uint64_t size) {
    return write.offset < offset + size && offset < write.offset + write.bytes.size();
}

} // namespace

NodeDisk::NodeDisk(disk::Pool& pool, const Scenario& scenario, NodeId node)
    : disk_(
          pool, {.seed = scenario.seed,
                 .node = node,
                 .limits = {.atomic_bytes = 512, .depth = in_flight_max + 1},
                 .tick_ns = scenario.tick_ns}),
      latencies_(scenario.seed, latency_purpose, node.value()),
      steps_max_(setting_of(scenario, std::string(async_steps_setting), 3)) {}

void NodeDisk::crash() {
    for (Flight& flight : flights_)
        if (!flight.submitted) submit(flight, 0);
    if (std::exchange(keeps_power_, false)) {
        disk_.hurry();
        reap();
        PROMTACT_ASSERT(disk_.in_flight() == 0);
    } else {
        disk_.crash_and_repair([this](disk::Image& left) {
            if (holds_tree_) drop_orphans(model(), left);
        });
    }
    forget_requests();
}

void NodeDisk::forget_requests() {
    flights_.clear();
    open_.clear();
    reaped_.clear();
    result_.reset();
    blocking_change_ = false;
}

void NodeDisk::lose_unsynced() {
    disk_.crash_and_repair(
        [this](disk::Image& left) { model().crash(left, [](std::size_t) { return false; }); });
    forget_requests();
}

std::string NodeDisk::stamp_of(const std::string& name) const {
    const auto found = stamps_.find(model().lookup(name));
    return found == stamps_.end() ? "" : found->second;
}

void NodeDisk::stamp(const std::string& name, std::string text) {
    const std::uint32_t inode = model().lookup(name);
    if (inode != disk::DiskModel::npos) stamps_[inode] = std::move(text);
}

std::int64_t NodeDisk::call(const IoOp& op) {
    std::array<IoDone, 1> done{};
    const bool completed = disk_.submit(op) && disk_.wait(done, 0) == 1;
    PROMTACT_ASSERT(completed);
    return done[0].result;
}

void NodeDisk::submit_after(const IoOp& op, std::uint64_t steps) {
    const bool taken = disk_.submit_slow(op, steps);
    PROMTACT_ASSERT(taken);
    if (op.kind != IoKind::sync_dir || op.name.empty()) return;
    const std::set<disk::Ticket> covered = changes_of_directory(model(), op.name);
    disk_.narrow_last_sync([&covered](disk::Ticket one) { return covered.contains(one); });
}

void NodeDisk::submit(const IoOp& op, std::uint64_t steps) {
    blocking_change_ = op.kind == IoKind::write || op.kind == IoKind::truncate;
    submit_after(op, steps);
}

void NodeDisk::reap() {
    std::array<IoDone, 8> done{};
    for (std::size_t count = done.size(); count == done.size();) {
        count = disk_.poll(done);
        for (const IoDone& one : std::span(done).first(count)) {
            if (one.id != 0) {
                reaped_.push_back(one);
                continue;
            }
            result_ = one.result;
            blocking_change_ = false;
        }
    }
}

std::optional<std::int64_t> NodeDisk::take_result() {
    reap();
    return std::exchange(result_, std::nullopt);
}

bool NodeDisk::must_wait(const std::string& name, const IoOp& op) const {
    if (flights_.empty() || (op.kind != IoKind::write && op.kind != IoKind::truncate)) return false;
    const std::uint32_t inode = model().lookup(name);
    return std::ranges::any_of(flights_, [&](const Flight& flight) {
        return flight.request.kind == IoKind::write && flight.inode == inode &&
               (flight.submitted || op.kind == IoKind::truncate ||
                overlaps(flight.request, op.offset, op.data.size()));
    });
}

std::optional<std::uint32_t> NodeDisk::number_of(const std::string& name) const {
    const std::uint32_t inode = model().lookup(name);
    for (std::uint32_t i = 0; i < open_.size(); ++i)
        if (open_[i].inode == inode && open_[i].name == name) return i + 1;
    return std::nullopt;
}

std::uint32_t NodeDisk::reserve_number(const std::string& name) {
    const OpenFile file{name, model().lookup(name)};
    for (std::uint32_t i = 0; open_.size() >= idle_files_max && i < open_.size(); ++i) {
        if (std::ranges::count(flights_, i + 1, &Flight::file) > 0) continue;
        open_[i] = file;
        return i + 1;
    }
    open_.push_back(file);
    return static_cast<std::uint32_t>(open_.size());
}

void NodeDisk::issue(AsyncRequest request) {
    const std::uint64_t id = ++issued_;
    const std::uint64_t steps = steps_max_ == 0 ? 0 : latencies_.between({id}, 1, steps_max_);
    flights_.push_back({.request = std::move(request), .id = id, .due = now_ + steps});
    Flight& flight = flights_.back();
    if (flight.request.kind != IoKind::sync_dir) {
        flight.file = number_of(flight.request.name).value_or(0);
        PROMTACT_ASSERT(flight.file != 0);
        flight.inode = open_[flight.file - 1].inode;
    }
    if (flight.request.kind != IoKind::write) submit(flight, steps);
}

void NodeDisk::submit(Flight& flight, std::uint64_t steps) {
    flight.submitted = true;
    submit_after(
        {.id = flight.id,
         .kind = flight.request.kind,
         .file = flight.file,
         .offset = flight.request.offset,
         .data = std::as_writable_bytes(std::span(flight.request.bytes)),
         .name = flight.request.name},
        steps);
}

bool NodeDisk::may_submit(const Flight& write) const {
    if (write.submitted || write.due > now_ || blocking_change_) return false;
    return std::ranges::none_of(flights_, [&](const Flight& other) {
        if (other.request.kind != IoKind::write || other.inode != write.inode) return false;
        return other.submitted ||
               (other.id < write.id &&
                overlaps(other.request, write.request.offset, write.request.bytes.size()));
    });
}

bool NodeDisk::progress(const std::function<void(std::function<void()>)>& completed) {
    while (true) {
        reap();
        for (const IoDone& done : std::exchange(reaped_, {})) {
            const auto flight = std::ranges::find(flights_, done.id, &Flight::id);
            AsyncRequest request = std::move(flight->request);
            flights_.erase(flight);
            if (done.result >= 0) {
                completed(std::move(request.done));
                continue;
            }
            if (!request.failed) return false;
            const std::error_code error(static_cast<int>(-done.result), std::generic_category());
            completed([failed = std::move(request.failed), error] { failed(error); });
        }
        const auto next =
            std::ranges::find_if(flights_, [this](const Flight& one) { return may_submit(one); });
        if (next == flights_.end()) return true;
        submit(*next, 0);
    }
}

} // namespace promtact::sim::detail
