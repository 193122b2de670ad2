// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// raft_group <directory>: three members of a replicated map in one process. Counts how often it was
// run, and lets a member miss so much that it needs a snapshot.
#include <array>
#include <cstdio>
#include <deque>
#include <string>
#include <vector>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/kv/command.hpp>

#include "member.hpp"

using promtact::Errc;
using promtact::Error;
using promtact::Result;

namespace kv = promtact::kv;
namespace raft = promtact::raft;

namespace {

using namespace std::chrono_literals;

/// A heartbeat is two ticks: well above a round trip and a sync of the disk.
constexpr std::chrono::nanoseconds tick = 10ms;
constexpr std::size_t count = 3;
constexpr int missed = 600; // commands

class Group {
  public:
    explicit Group(std::filesystem::path directory) : directory_(std::move(directory)) {}

    Result<void> open(std::size_t at, const std::optional<raft::Configuration>& first) {
        const raft::NodeId id = at + 1;
        PROMTACT_TRY_ASSIGN(members_[at], Member::open(directory_ / std::to_string(id), id, first));
        return {};
    }
    void stop(std::size_t at) { members_[at].reset(); }
    Member& member(std::size_t at) { return *members_[at]; }

    /// Everybody does what there is to do now.
    Result<void> work() {
        const std::chrono::nanoseconds now = clock_.now();
        const std::uint64_t ticks = static_cast<std::uint64_t>((now - ticked_) / tick);
        ticked_ += tick * static_cast<std::int64_t>(ticks);
        for (const auto& member : members_) {
            if (!member) continue;
            if (ticks > 0) member->core().tick(ticks); // all that have passed, also after a pause
            PROMTACT_TRY(member->turn([this](const raft::Message& m) { wire_.push_back(m); }));
        }
        for (std::size_t left = wire_.size(); left > 0; --left) {
            const auto& to = members_[wire_.front().to - 1];
            if (to) to->core().step(wire_.front());
            wire_.pop_front();
        }
        return {};
    }
    template <class Done>
    Result<void> until(Done done) {
        const auto end = clock_.now() + 60s;
        while (!done()) {
            if (clock_.now() > end) return Error{Errc::timeout, 0, "the group makes no progress"};
            PROMTACT_TRY(work());
        }
        return {};
    }
    /// Whoever leads now, waiting for one.
    Result<Member*> leader() {
        Member* found = nullptr;
        PROMTACT_TRY(until([&] {
            for (const auto& member : members_)
                if (member && member->core().role() == raft::Role::leader) found = member.get();
            return found != nullptr;
        }));
        return found;
    }
    /// Durable at two of three and carried out at the leader.
    Result<void> put(const std::string& key, const std::string& value) {
        std::vector<std::byte> command;
        kv::encode({.operation = kv::Operation::put, .key = key, .value = value}, command);
        while (true) {
            PROMTACT_TRY_ASSIGN(Member * at, leader());
            const raft::ProposeResult proposed = at->core().propose(command);
            if (!proposed.accepted()) { // not now: proposed.status says why
                PROMTACT_TRY(work());
                continue;
            }
            PROMTACT_TRY(until([&] {
                return at->machine().applied() >= proposed.index ||
                       at->core().term() != proposed.term;
            }));
            // With another term it may have been done or not: a put can be repeated, what can not
            // needs a session (raft/kv/README.md).
            if (at->core().term() == proposed.term) return {};
        }
    }
    /// What the group holds now: whoever is asked, it asks the leader how far it must be.
    Result<std::string> get(std::size_t at, const std::string& key) {
        Member& asked = *members_[at];
        for (std::uint64_t context = ++reads_;; context = ++reads_) {
            static_cast<void>(asked.core().read_index(context)); // fails while nobody leads
            const auto end = clock_.now() + 500ms;
            bool answered = false;
            PROMTACT_TRY(until([&] {
                answered = asked.take_read(context);
                return answered || clock_.now() > end;
            }));
            if (answered) return std::string(asked.machine().get(key).value_or(""));
        }
    }

  private:
    std::filesystem::path directory_;
    std::array<std::unique_ptr<Member>, count> members_{};
    std::deque<raft::Message> wire_{}; // between them; may lose, repeat and reorder
    promtact::MonotonicClock clock_{};
    std::chrono::nanoseconds ticked_ = clock_.now();
    std::uint64_t reads_ = 0;
};

Result<void> run(const std::filesystem::path& directory) {
    // Until all members have their files it is the first start, also after one that was cut short.
    const std::filesystem::path founded = directory / "founded";
    std::optional<raft::Configuration> first;
    if (!std::filesystem::exists(founded)) first = raft::make_configuration({1, 2, 3});
    Group group(directory);
    for (std::size_t at = 0; at < count; ++at)
        PROMTACT_TRY(group.open(at, first));
    PROMTACT_TRY(promtact::write_file_atomic(founded, ""));

    PROMTACT_TRY_ASSIGN(const std::string before, group.get(0, "runs"));
    PROMTACT_TRY_ASSIGN(const auto runs_before, promtact::parse_u64(before.empty() ? "0" : before));
    const std::string runs = std::to_string(runs_before + 1);
    PROMTACT_TRY(group.put("runs", runs));
    std::printf("run %s of this group\n", runs.c_str());

    group.stop(2);
    for (int i = 0; i < missed; ++i)
        PROMTACT_TRY(group.put("key " + std::to_string(i % 10), std::to_string(i)));
    PROMTACT_TRY(group.open(2, std::nullopt));
    PROMTACT_TRY_ASSIGN(const std::string value, group.get(2, "key 9"));
    std::printf(
        "member 3 missed %d commands, was sent %s and reads %s\n", missed,
        group.member(2).core().counters().snapshots_installed > 0 ? "a snapshot" : "entries",
        value.c_str());
    return {};
}

} // namespace

int main(int argc, char** argv) {
    if (argc != 2) {
        std::fputs("usage: raft_group <directory>\n", stderr);
        return 2;
    }
    const Result<void> result = run(argv[1]);
    if (result) return 0;
    std::fprintf(stderr, "%s\n", promtact::describe(result.error()).c_str());
    return 1;
}
