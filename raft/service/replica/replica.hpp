// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Drives the Raft core, the store and the state, and answers requests. Design: ../README.md.
#pragma once

#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <promtact/raft/core.hpp>
#include <promtact/wire/client.hpp>
#include <promtact/wire/peer.hpp>

#include "disk/data_directory.hpp"
#include "disk/loss_record.hpp"
#include "disk/witness_file.hpp"
#include "replica/admission.hpp"
#include "replica/counters.hpp"
#include "replica/digest_watch.hpp"
#include "replica/execution.hpp"
#include "replica/fork_watch.hpp"
#include "replica/founding.hpp"
#include "replica/health.hpp"
#include "replica/log_watch.hpp"
#include "replica/node.hpp"
#include "replica/queues.hpp"
#include "replica/quota.hpp"
#include "replica/snapshots.hpp"
#include "replica/state_check.hpp"
#include "replica/witness.hpp"

namespace promtact::service {

class Replica final : public Node {
  public:
    /// Limit on commands waiting to be proposed, and again on those not yet committed.
    static constexpr std::size_t write_bytes_max = std::size_t{16} << 20;
    static constexpr std::string_view last_copy_advice =
        "the cluster has lost committed entries that this member holds, as after a rollback of "
        "another member; "
        "it may have the only copy of acknowledged writes, so stop it and run `backup create "
        "-data-dir` before you replace it";
    static constexpr std::string_view overtaken_advice =
        "another member has committed entries that this leader lacks; if that lasts, this one was "
        "rolled back, so stop it and run `backup create -data-dir` before you replace it";

    Replica(
        const ServerOptions& options, Network& network, DataDirectory directory,
        std::unique_ptr<Disk> disk, raft::Core core);
    Result<void> start(const raft::Recovered& recovered, bool copied);

    void on_request(ConnectionId client, const wire::Frame& frame) override;
    Result<std::uint64_t> on_hello(const wire::Frame& frame, std::uint64_t expected) override;
    Result<void> on_message(std::uint64_t member, const wire::Frame& frame) override;
    void on_peer_opened(ConnectionId connection, PeerOrigin origin) override;
    Result<void> on_peer_frame(ConnectionId connection, const wire::Frame& frame) override;
    void on_peer_closed(ConnectionId connection) override { admission_.on_closed(connection); }
    void on_partial_message(std::uint64_t member) override;
    void on_tick() override;
    void on_wal_event() override { disk_->wal_files().active = true; }
    void on_snapshot_event() override { disk_->snapshot_files().active = true; }
    void begin_shutdown() override;
    bool turn() override;
    [[nodiscard]] bool finished() const override;
    Result<void> close() override;
    [[nodiscard]] int wal_event_fd() const override { return disk_->wal_files().event_fd(); }
    [[nodiscard]] int snapshot_event_fd() const override {
        return disk_->snapshot_files().event_fd();
    }
    void write_hello(wire::Bytes& out) const override;
    [[nodiscard]] std::map<std::uint64_t, std::string> peers() const override;
    [[nodiscard]] wire::NodeStatus status() const override;
    [[nodiscard]] std::string_view why_not_ready() const override;
    [[nodiscard]] std::string metrics() const override;

  private:
    using Status = wire::Status;
    using Time = std::chrono::nanoseconds;

    struct Transfer {
        Caller caller{};
        raft::NodeId to = 0;
    };
    struct Refusal {
        Status status{};
        std::string why{};
    };
    struct Withheld {
        Caller caller{};
        wire::Response response{};
    };

    [[nodiscard]] Time now() const { return host_.now(); }
    [[nodiscard]] raft_store::WalStore& store() const { return disk_->store(); }
    [[nodiscard]] bool leads() const { return core_.role() == raft::Role::leader; }
    [[nodiscard]] bool is_sole_voter() const {
        const auto& voters = core_.configuration().voters;
        return voters.size() == 1 && voters.front() == options_.id;
    }
    [[nodiscard]] Time election_timeout() const { return cluster_.tick * cluster_.election_ticks; }

    /// A worker is copying the application's state, so entries and reads must wait.
    [[nodiscard]] bool state_is_lent() const {
        return state_.machine->capture() == HostedMachine::Capture::reading_state;
    }

    // replica.cpp
    Result<void> pump_store();
    Result<void> drive();
    Result<void> take_output();
    Result<bool> step_snapshots();
    [[nodiscard]] bool may_apply() const {
        return !execution_ ||
               !(state_is_lent() || check_->holds_entries() || last_snapshot_asked_ || diverged());
    }
    [[nodiscard]] bool has_entries_to_apply() const {
        return !unapplied_.empty() || state_.machine->may_catch_up();
    }
    /// The state is that of the applied index, which a passive member's is not.
    [[nodiscard]] bool has_state() const { return !execution_ || execution_->serves(); }
    Result<void> apply_committed();
    Result<void> apply(const raft::Entry& entry);
    /// Whether the requests in flight and the leadership have left this member.
    [[nodiscard]] bool drained() const;
    void send(const raft::Message& message);
    void observe_leader();
    void trim_heap_when_idle();
    void stop_on(const Result<void>& result);

    // lost_log.cpp
    void watch_files();
    void record_loss();
    /// Whether this member must neither acknowledge nor vote.
    [[nodiscard]] bool abstains() const;
    /// For messages in both directions.
    [[nodiscard]] bool abstains_from(const raft::Message& message) const;

    // rollback.cpp
    void restore_witness(const raft::Recovered& recovered);
    void hear_witness(raft::NodeId peer, const wire::Report& report);
    void notice_rollback(raft::NodeId witness, const wire::Report& report);
    void update_witness(bool closing);
    /// If there is one, we must not be elected, even by the voters of an outdated configuration.
    /// Without a rollback we could not win anyway.
    [[nodiscard]] MemberAhead member_ahead() const;
    [[nodiscard]] bool sole_voter_must_wait() const;
    void accept_loss(const Caller& caller);
    void watch_location();
    void record_location();
    /// Such a leader neither serves nor replicates, and so loses its quorum.
    [[nodiscard]] bool overtaken() const { return leads() && member_ahead().id != raft::no_node; }

    // replies.cpp
    Result<void> start_application(const raft::Recovered& recovered);
    // These require execution_.
    void close_application();
    Result<void> hear_application(raft::NodeId member, const wire::Report& report);
    [[nodiscard]] ApplicationReport application_report() const;
    void send_brief(raft::NodeId to, const ApplicationReport* application, bool urgent);
    void send_digests();
    void compare_replies();
    void step_application();
    /// Whether a stale read may show a state that no quorum has confirmed, because there is none.
    [[nodiscard]] bool answers_alone() const;
    void respond_once_confirmed(const Caller& caller, wire::Response response);
    void release_responses();
    void drop_withheld(Time arrived_before);

    // requests.cpp
    void dispatch(const Caller& caller, wire::Request& request);
    /// Rejects the request if it returns false.
    bool machine_serves(const Caller& caller);
    /// Why this member takes no read or write now, if so.
    [[nodiscard]] std::optional<Refusal> refusal_to_queue() const;
    void write(const Caller& caller, const wire::Request& request);
    bool fits_quota(const Caller& caller, const kv::Command& command);
    /// The most that the state can take once every accepted write is applied.
    [[nodiscard]] std::uint64_t promised_bytes() const;
    void stage(const Caller& caller, wire::Bytes command);
    [[nodiscard]] bool may_propose() const;
    void propose_staged();
    void track(const Caller& caller, const raft::ProposeResult& result);
    void answer_write(const raft::Entry& entry, kv::Answer answer);
    void request_read_index();
    /// A follower's reads then wait for longer than the leader would take.
    [[nodiscard]] bool falls_behind() const;
    void settle_reads(std::uint64_t batch, Status status);
    [[nodiscard]] bool may_answer_reads() const {
        return reads_.has_confirmed() && !state_is_lent() && withheld_bytes_ < write_bytes_max;
    }
    void answer_reads();
    void answer_failures();
    void expire(Time arrived_before);
    void respond(const Caller& caller, wire::Response response);
    Snapshotter::Answer answer_to(const Caller& caller);
    void reject(const Caller& caller, Status status, std::string_view why = {});
    void reject(const Callers& callers, Status status, std::string_view why = {});
    void redirect(const Caller& caller);
    /// For a request that needs the state or an executing leader.
    void refuse_to_execute(const Caller& caller);

    // members.cpp
    void decide_admissions();
    Error stop_as_wiped(const std::string& witness);
    /// Returns the sender's settings without the type.
    Result<std::string> check_machine(const wire::Hello& hello) const;
    Result<void> check_instances(const wire::Hello& hello);
    Result<void> check_joining(const wire::Hello& hello);
    [[nodiscard]] wire::Member address_of(raft::NodeId id) const;
    [[nodiscard]] std::vector<raft::NodeId> outsiders_to_dial() const;
    Result<void> note_addresses(const std::vector<raft::Entries>& runs);
    Result<void> check_addition(const wire::Request& request) const;
    void change_members(const Caller& caller, const wire::Request& request);
    [[nodiscard]] std::optional<Refusal> refusal_to_promote(const wire::Request& request) const;
    [[nodiscard]] raft::NodeId best_successor() const;
    void transfer(const Caller& caller, raft::NodeId to);

    // reports.cpp
    Result<void> on_report(std::uint64_t member, const wire::Frame& frame);
    void send_reports();
    void send_report(raft::NodeId to, const wire::Report& report);
    /// Only the applied index and the digest, or neither unless has_state().
    [[nodiscard]] wire::Report brief_report() const;
    [[nodiscard]] wire::Report own_report() const;
    void watch_quota();
    Result<void> learn_identity(const Identity& identity);
    void compare_digests();
    [[nodiscard]] bool diverged() const {
        return directory_.identity().diverged_at != 0 || !outvoted_.empty() ||
               (check_ && !check_->difference().empty());
    }
    /// Empty while clients may be served.
    [[nodiscard]] std::string_view why_state_is_suspect() const;

    // status.cpp
    [[nodiscard]] bool lacks_synced_entries() const;
    [[nodiscard]] std::string_view role() const;
    /// A fault that Raft does not notice, and that hurts more on the leader. Empty if there is
    /// none.
    [[nodiscard]] std::string_view why_unfit_to_lead() const;

    const ServerOptions& options_;
    const wire::ClusterFile& cluster_;
    Network& network_;
    Host& host_;
    DataDirectory directory_;
    std::unique_ptr<Disk> disk_;
    raft::Core core_;
    Health health_{election_timeout()};
    LogWatch log_watch_{directory_, *disk_};
    std::optional<LossRecord> loss_{};
    std::optional<raft::Durable> proof_{}; // that the core has not been given yet
    const std::uint64_t process_ = core_.options().seed | 1U; // see wire::Report
    Admission admission_{process_, cluster_.election_ticks};
    State state_{};
    Snapshotter snapshots_;
    raft::Output output_{};
    // What the core has handed out, and an application has yet to get to.
    std::deque<raft::Entries> unapplied_{};
    std::deque<raft::ReadyRead> unsettled_{};
    std::optional<Error> failure_{};
    std::optional<Time> shutdown_deadline_{};
    raft::NodeId successor_ = 0; // at shutdown
    bool drained_ = false;
    bool last_snapshot_asked_ = false;

    raft::LogPosition synced_{};     // how far a damaged log had reached; from recovery
    raft::LogPosition known_loss_{}; // the same, or the floor if that is later
    std::optional<raft::LogPosition> given_up_{}; // by accept_loss(), up to here
    bool may_be_older_copy_ = false;
    bool location_due_ = true; // this process has yet to record it
    ForkWatch forks_{core_, state_};
    Witness witness_{core_, process_};
    WitnessFile witness_file_{directory_};
    Time witness_due_{};
    Founding founding_{};
    std::set<raft::NodeId> disowned_by_{}; // nodes of the file that knew us with other data
    DigestWatch digests_{};
    std::optional<Execution> execution_{}; // only for an application, as the next
    std::optional<StateCheck> check_{};
    ApplicationReport published_{};          // to all members
    raft::Index confirmed_ = 0;              // a quorum has our replies up to here
    raft::Index doubted_ = 0;                // a peer's digest differed here
    std::string outvoted_{};                 // why, while no quorum can confirm its replies
    std::set<raft::NodeId> brief_readers_{}; // see wire::Report::wants_brief
    raft::Index reported_ = 0;               // to them
    raft::Index reported_confirmed_ = 0;
    /// A ReadIndex round that counts for readiness once the replies up to its index are confirmed.
    std::optional<std::pair<raft::Index, Time>> probe_{};
    Quota quota_{};
    std::set<raft::NodeId> unfit_{}; // members that report why_unfit_to_lead()
    AddressBook addresses_{};        // also from entries that are not committed yet
    std::map<raft::NodeId, std::string> advertised_{};     // client addresses from hellos
    std::map<raft::NodeId, raft::Index> commit_awaited_{}; // by a follower's reads
    raft::NodeId known_leader_ = 0;
    std::uint64_t ticks_ = 0;
    std::uint64_t activity_ = 0; // changes whenever the log does
    Time trim_at_{};
    std::optional<Time> quorum_seen_{}; // when the last ReadIndex round that succeeded began

    std::size_t in_flight_ = 0; // requests without an answer; bounds all queues below
    WriteQueue writes_{};
    ReadQueue reads_{};
    std::map<std::uint64_t, Time> rounds_begun_{}; // the ReadIndex rounds in flight
    std::size_t answered_bytes_ = 0; // large values returned by the writes of this turn
    std::deque<Withheld> withheld_{};
    std::size_t withheld_bytes_ = 0;
    std::optional<Transfer> transfer_{};

    std::deque<std::pair<std::uint64_t, Time>> batches_begun_{};
    Counters counters_{};
    bool disk_was_full_ = false;
};

} // namespace promtact::service
