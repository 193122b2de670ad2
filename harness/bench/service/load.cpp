// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "bench/service/load.hpp"

#include <algorithm>
#include <array>

#include <sys/epoll.h>

#include <promtact/cli/long_run.hpp>

namespace promtact::harness::bench {
namespace {

using std::chrono::steady_clock;

class Generator {
  public:
    Generator(Service& service, const Load& load)
        : service_(service), load_(load), value_(load.value_bytes, 'v') {}

    Result<void> connect(const std::string& address) {
        address_ = address;
        if (load_.whole_snapshots) {
            PROMTACT_TRY_ASSIGN(snapshots_, service_.snapshots(address));
        }
        for (std::uint64_t index = 0; index < load_.clients; ++index) {
            PROMTACT_TRY_ASSIGN(auto channel, service_.connect(address, load_.depth > 1));
            slots_.push_back({std::move(channel)});
            PROMTACT_TRY(watch(index, EPOLL_CTL_ADD));
        }
        return {};
    }

    Result<LoadResult> run() {
        cpu_before_ = service_.usage().cpu;
        start_ = steady_clock::now();
        for (std::size_t index = 0; index < slots_.size(); ++index)
            PROMTACT_TRY(refill(index, load_.depth));
        std::array<epoll_event, 256> events{};
        for (auto sample = start_; answered_ < issued_;) {
            const int ready = ::epoll_wait(epoll_.get(), events.data(), events.size(), 30'000);
            if (InterruptGuard::seen()) return Error{Errc::cancelled, 0, "interrupted"};
            if (ready == 0) return Error{Errc::timeout, 0, "no response for 30 s"};
            for (int at = 0; at < ready; ++at)
                PROMTACT_TRY(serve(events[static_cast<std::size_t>(at)].data.u64));
            if (!client::expired(sample)) continue;
            result_.resident_peak =
                std::max(result_.resident_peak, service_.usage().resident_bytes);
            if (load_.whole_snapshots) PROMTACT_TRY(follow_snapshots());
            sample = client::after(std::chrono::milliseconds(100));
        }
        result_.elapsed = steady_clock::now() - start_;
        result_.server_cpu = service_.usage().cpu - cpu_before_;
        return result_;
    }

  private:
    struct Slot {
        std::unique_ptr<Channel> channel{};
        steady_clock::time_point sent{};
        bool flushed = true;
    };

    // Ends after two samples without a snapshot, so that the compaction after one is included too.
    // Large values may never leave such a gap.
    Result<void> follow_snapshots() {
        PROMTACT_TRY_ASSIGN(const Snapshots now, service_.snapshots(address_));
        const Snapshots before = std::exchange(snapshots_, now);
        const bool completed = before.newest != now.newest;
        result_.snapshot_cycles += completed ? 1 : 0;
        const bool quiet = !completed && !before.writing && !now.writing;
        if (steady_clock::now() >= start_ + load_.duration &&
            (quiet || result_.snapshot_cycles > 4))
            ended_ = true;
        return {};
    }

    Result<void> watch(std::size_t index, int operation) {
        const Slot& slot = slots_[index];
        epoll_event event{EPOLLIN | (slot.flushed ? 0U : std::uint32_t{EPOLLOUT}), {.u64 = index}};
        if (::epoll_ctl(epoll_.get(), operation, slot.channel->connection.fd(), &event) == 0)
            return {};
        return Error::from_errno(errno, "epoll_ctl");
    }

    Result<void> serve(std::size_t index) {
        Slot& slot = slots_[index];
        PROMTACT_TRY(slot.channel->connection.read());
        PROMTACT_TRY_ASSIGN(const Answers answers, slot.channel->collect());
        if (answers.done > 0 && load_.depth == 1) {
            result_.latency.record(
                static_cast<std::uint64_t>((steady_clock::now() - slot.sent).count()));
        }
        answered_ += answers.done + answers.overloaded;
        result_.done += answers.done;
        result_.overloaded += answers.overloaded;
        return refill(index, answers.done + answers.overloaded);
    }

    [[nodiscard]] bool wants_more(steady_clock::time_point now) const {
        if (load_.whole_snapshots) return !ended_;
        if (load_.duration.count() == 0) return issued_ < load_.keys;
        return now < start_ + load_.duration * (result_.done < load_.done_min ? 20 : 1);
    }

    Result<void> refill(std::size_t index, std::uint64_t count) {
        Slot& slot = slots_[index];
        const auto now = steady_clock::now();
        for (; count > 0 && wants_more(now); --count) {
            // Multiplying by a prime above the key count permutes the keys.
            const std::uint64_t key =
                (load_.first + issued_++) % load_.keys * 2'654'435'761 % load_.keys;
            slot.channel->send(load_.write, "key" + std::to_string(100'000'000 + key), value_);
            slot.sent = now;
        }
        PROMTACT_TRY_ASSIGN(const bool flushed, slot.channel->connection.flush());
        if (std::exchange(slot.flushed, flushed) == flushed) return {};
        return watch(index, EPOLL_CTL_MOD);
    }

    Service& service_;
    Load load_;
    std::string value_;
    UniqueFd epoll_{::epoll_create1(EPOLL_CLOEXEC)};
    std::vector<Slot> slots_{};
    steady_clock::time_point start_{};
    std::chrono::nanoseconds cpu_before_{};
    std::uint64_t issued_ = 0;
    std::uint64_t answered_ = 0;
    std::string address_{};
    Snapshots snapshots_{};
    bool ended_ = false;
    LoadResult result_{};
};

} // namespace

Result<Snapshots> Service::snapshots(const std::string& /*leader*/) {
    return Error{Errc::unsupported, 0, "the snapshots of this system cannot be followed"};
}

process::Usage Service::usage() {
    process::Usage all;
    for (const process::Process* member : members()) {
        const process::Usage one = member->usage().value_or({});
        all.cpu += one.cpu;
        all.resident_bytes = std::max(all.resident_bytes, one.resident_bytes);
    }
    return all;
}

std::uint64_t LoadResult::per_second() const {
    return elapsed.count() == 0
               ? 0
               : done * 1'000'000'000 / static_cast<std::uint64_t>(elapsed.count());
}

void LoadResult::merge(const LoadResult& other) {
    done += other.done;
    overloaded += other.overloaded;
    snapshot_cycles += other.snapshot_cycles;
    elapsed += other.elapsed;
    server_cpu += other.server_cpu;
    resident_peak = std::max(resident_peak, other.resident_peak);
    latency.merge(other.latency);
}

Result<LoadResult> run_load(Service& service, const Load& load) {
    PROMTACT_TRY_ASSIGN(const std::string leader, service.leader());
    Generator generator(service, load);
    PROMTACT_TRY(generator.connect(leader));
    PROMTACT_TRY_ASSIGN(LoadResult result, generator.run());
    // Either event would let the run succeed while measuring something else.
    if (!std::ranges::all_of(service.members(), &process::Process::running))
        return Error{Errc::system, 0, "a member exited during the run"};
    if (service.leader().value_or("") != leader)
        return Error{Errc::busy, 0, "the leader changed during the run"};
    return result;
}

} // namespace promtact::harness::bench
