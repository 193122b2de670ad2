// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs clients concurrently, one thread each, and records what they observe. Every written value
// is unique, which keeps the linearizability check fast and its explanations exact.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <thread>

#include <promtact/base/units.hpp>
#include <promtact/workload/client.hpp>
#include <promtact/workload/generator.hpp>
#include <promtact/workload/padding.hpp>

namespace promtact::workload {
namespace detail {
class LogGenerator;
class UpdateProbe;
} // namespace detail

/// What one client does. Times count from Driver::begin().
struct Mix {
    std::uint32_t keys = 1;
    Ppm reads{};
    Ppm deletes{};                 // of the writes that are not compare-and-sets
    Ppm compare_and_sets{};        // of the writes
    std::uint64_t interval_ns = 0; // between the starts of two operations, at least
    std::uint64_t start_ns = 0;
    std::uint64_t end_ns = UINT64_MAX;
    std::uint64_t completed_min = 0; // after finish(), the client continues until it has this many
    bool read_only = false;          // not even the write that proves recovery; `reads` is 100 %
    /// If not 0, the client also writes fresh keys, once each, with at least this time between two.
    std::uint64_t fresh_interval_ns = 0;
    /// The store may have a fixed set of keys, so a fresh key is written only if it reads as
    /// absent.
    bool checks_fresh_keys = false;
    /// This many operations follow each other at once, and a pause then makes up for the intervals.
    std::uint64_t burst = 1;
};

/// Whether it is one of the keys that a client writes only once.
bool is_fresh_key(std::string_view key) noexcept;

/// A node that claims to be the leader.
struct Claim {
    std::uint64_t term = 0;
    std::uint64_t order = 0; // higher for a claim that was first seen later
    std::uint32_t node = 0;
    friend auto operator<=>(const Claim&, const Claim&) = default;
};

/// A time in which a node answered every status request with "leader": from the first such answer
/// to the sending of the last such request.
struct Tenure {
    std::uint32_t node = 0;
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
};

/// A client and the node that it talks to.
struct Connection {
    std::unique_ptr<Client> client{};
    std::uint32_t node = 0;
};

/// An update after the read-back that was acknowledged, and that no read then showed.
struct UnseenUpdate {
    std::uint32_t node = 0;
    std::string text{};
};

/// Threads run in the network namespace of the thread that adds them.
class Driver {
  public:
    explicit Driver(std::uint64_t seed) : seed_(seed) {}
    ~Driver() { stop(); }

    /// Runs this workload instead of registers. Requires: no client was added
    void use(const Spec& spec);
    /// Pads the updates of the load. Requires: no client was added
    void pad(const ValueSizes& sizes) { padding_.set(sizes); }
    /// The bytes of the padded values that were sent so far.
    [[nodiscard]] std::uint64_t padded_bytes() const { return padding_.used(); }
    /// The client repeats an unrecorded read until it succeeds, then waits for begin().
    /// It takes turns between nodes, with one operation in flight.
    /// Requires: there is at least one connection
    void add_client(std::vector<Connection> connections, const Mix& mix);
    /// Keeps asking the node whether it leads.
    void add_observer(std::unique_ptr<Client> client, std::uint32_t node);

    /// Tests on the calling thread whether the store takes new keys and keeps them apart, if a
    /// client has Mix::checks_fresh_keys. `go_on` is asked after each request. Requires: begin()
    /// was not called, and waiting_for() is empty Errors: unsupported, with the reason; corrupt if
    /// the store kept only some of the keys. The store and the client are then unfit for a run.
    Result<void>
    try_fresh_keys(std::chrono::nanoseconds patience, const std::function<bool()>& go_on);
    /// Instead of try_fresh_keys(), on a store where that has failed. If the store has outlived
    /// the nodes' data, the trial's values may be under the workload's keys. This records them.
    void record_trial_values(std::chrono::nanoseconds patience, const std::function<bool()>& go_on);
    /// Tests whether a padded value comes back through every node, or whether the clients of the
    /// other workloads store `pad`. Requires: as for try_fresh_keys()
    /// Errors: unsupported, with the reason. The store and the client are then unfit for a run.
    Result<void> try_padding(const std::function<bool()>& go_on);
    /// Starts the clock and the load.
    void begin();
    /// From now on Mix::start_ns and Mix::end_ns refer to this time, which must not outrun the
    /// clock.
    void set_load_time(std::uint64_t ns) noexcept { load_time_ns_ = ns; }
    /// Says that acknowledged writes may be lost about now. So that no write hides that, each key
    /// is read before it is next overwritten, and before every overwrite in the next second.
    void expect_loss();
    /// Clients send no updates until as many calls of resume_updates(). They go on reading.
    void withhold_updates() noexcept { ++withholding_; }
    void resume_updates() noexcept { --withholding_; }
    /// The number of updates that were not sent for that reason.
    [[nodiscard]] std::uint64_t withheld() const noexcept { return withheld_; }
    /// The node is out of service: it gets no more requests, and finish() does not wait for it.
    void give_up_on(std::uint32_t node);
    /// Undoes give_up_on(). Requires: finish() was not called
    void take_back(std::uint32_t node);
    /// Ends the load. Every key that was written is then read back through every node.
    void finish();
    /// After the read-back each client sends an unrecorded update. With this, it then reads until
    /// the update shows. Requires: finish() was not called
    void verify_recovery() noexcept { verifies_recovery_ = true; }
    /// The same, with this time between two reads instead of 100 ms.
    void verify_recovery(std::uint64_t pause_ns) noexcept {
        recovery_pause_ns_ = pause_ns;
        verify_recovery();
    }
    /// The first such update that did not.
    [[nodiscard]] std::optional<UnseenUpdate> unseen_update();
    /// Like finish(), but the clients send nothing after their load.
    void finish_without_read_back();
    /// Joins the threads, after their current requests.
    void stop();

    /// Describes a client that has not completed its first read or, after finish(), its last.
    /// Empty if there is none.
    [[nodiscard]] std::string waiting_for();
    /// The number of operations that have had a definite result.
    [[nodiscard]] std::uint64_t completed() const noexcept { return completed_; }
    [[nodiscard]] std::vector<Claim> claims();
    /// Those that reach beyond begin(). Requires: stop() was called
    [[nodiscard]] std::vector<Tenure> tenures() const;
    /// Whether only the leader answers reads, so that the other nodes are not read back.
    [[nodiscard]] bool followers_refuse();
    /// The first error of any client.
    Result<void> status();
    [[nodiscard]] std::uint64_t now_ns() const noexcept;
    /// When the read-back began; UINT64_MAX until then. No other operation is in flight during it.
    [[nodiscard]] std::uint64_t read_back_ns() const noexcept { return read_back_ns_; }
    /// Requires: stop() was called
    std::vector<history::Operation> take_operations();
    /// The same after use().
    std::vector<Call> take_calls();

  private:
    enum class Phase : std::uint8_t { warming_up, running, finishing, stopped };
    struct FreshKeys {
        std::uint64_t used = 0;
        std::uint64_t answers = 0; // to other operations, since the last fresh key
        std::uint64_t next_ns = 0;
        bool any_written = false;
    };
    using Clock = std::chrono::steady_clock;
    // A node whose latest status says that it does not lead.
    struct Follower {
        Clock::time_point since{};
        bool read = false; // it has answered one that was sent after `since`
        bool updated = false;
        std::optional<Clock::time_point> refusing{}; // since then, although there was a leader
    };
    struct Worker {
        std::vector<Connection> connections{};
        std::uint64_t id = 0;
        Mix mix{};
        std::vector<history::Operation> operations{};
        std::vector<Call> calls{}; // instead of operations, after use()
        std::map<std::string, std::optional<std::string>> last_seen{};
        FreshKeys fresh{};
        std::set<std::size_t> writable{}; // the connections that have acknowledged an update
        std::size_t turn = 0;             // the connection in use
        bool waiting = true;
        bool idle = false; // in rendezvous()
        std::string last_error = "no answer";
    };
    void spawn(std::string name, std::function<Result<void>()> body);
    void enter(Phase phase);
    void sleep(Phase during, std::uint64_t ns);
    Result<void> work(Worker& worker);
    Result<void> load(Worker& worker);
    Result<std::uint64_t> perform_next(Worker& worker);
    Result<void> read_back(Worker& worker);
    bool has_given_up(const Worker& worker);
    /// Takes the first turn, from this one on, whose node is in service. False if there is none.
    bool take_served_turn(Worker& worker, std::size_t turn);
    void rendezvous(Worker& worker);
    void take_turn(Worker& worker, std::size_t turn);
    Result<void> retry_until_answered(Worker& worker, history::Operation operation);
    [[nodiscard]] std::string unique_value(const Worker& worker) const;
    Result<bool> perform(Worker& worker, history::Operation operation);
    Result<void> observe(Client& client, std::uint32_t node);
    history::Operation generate(Worker& worker) const;
    void stop_waiting(Worker& worker);
    [[nodiscard]] std::vector<std::uint64_t> clients_of(std::uint32_t node) const;

    // In followers.cpp.
    Result<std::optional<std::uint64_t>> ask_status(Client& client, std::uint32_t node);
    /// These two require that the mutex is held.
    void note_answer(std::uint32_t node, const history::Operation& sent, bool updates);
    bool refuses_reads(std::uint32_t node);
    bool refuses_updates(std::uint32_t node);
    Result<void> read_back_until_complete(Worker& worker);
    // In fresh_keys.cpp.
    static bool is_trial_value(std::string_view value);
    Result<std::uint64_t> write_fresh_key(Worker& worker);
    Result<std::string> write_padded_value(const std::function<bool()>& go_on);
    void record_trial_write(Worker& worker, const std::string& key, const std::string& value);

    // In driver_calls.cpp.
    Result<void> warm_up_calls(Worker& worker);
    Result<std::uint64_t> perform_next_call(Worker& worker);
    Result<void> read_back_calls(Worker& worker);
    Result<void> perform_final_call(Worker& worker, const Call& call);
    Result<void> drain(Worker& worker);
    Result<bool>
    lock_and_unlock(Worker& worker, const Call& acquire, const std::function<void()>& while_held);
    Result<bool>
    await_lock(Worker& worker, std::uint64_t key, const std::function<void()>& while_held);
    Call new_acquire(std::uint64_t key);
    void hold_lock();
    Result<bool> send_until_answered(Worker& worker, const Call& call);
    Result<void> send(Worker& worker, Call call);

    // In recovery.cpp.
    Result<void> prove_recovery(Worker& worker);
    Result<void> contest_locks(Worker& worker);
    Result<void> contest_lock(Worker& worker, const Worker& holder, std::size_t turn);
    Result<void> update_through_each_node(Worker& worker);
    Result<void> update_through_node(Worker& worker, bool& updated);
    Result<bool> try_update(Worker& worker);
    Result<bool> try_write(Worker& worker);
    Result<bool> try_call(Worker& worker);
    Result<std::optional<Call>> read_state(Worker& worker, const detail::UpdateProbe& probe);
    Result<void> await_update(
        Worker& worker, const std::string& update, const std::function<Result<bool>()>& shows);

    // In driver_log.cpp.
    Result<void> read_back_log(Worker& worker);
    Result<bool> catch_up(Worker& worker, std::uint64_t number);

    std::uint64_t seed_;
    std::chrono::steady_clock::time_point origin_ = std::chrono::steady_clock::now();
    std::atomic<Phase> phase_ = Phase::warming_up;
    std::atomic<std::uint64_t> completed_ = 0;
    std::atomic<std::uint64_t> read_back_ns_ = UINT64_MAX;
    std::atomic<bool> setup_claimed_ = false;
    std::atomic<std::uint32_t> withholding_ = 0;
    std::atomic<std::uint64_t> withheld_ = 0;
    Padding padding_{};
    std::deque<Worker> workers_{};
    std::vector<std::unique_ptr<Client>> observers_{};
    std::vector<std::thread> threads_{};
    std::mutex mutex_; // guards the members below, and each worker's from `turn` on
    std::condition_variable phase_changed_;
    std::map<std::uint32_t, Claim> claims_{};
    std::uint64_t claims_seen_ = 0;
    std::map<std::uint64_t, Tenure> tenures_{}; // by Claim::order; times are of the steady clock
    std::map<std::string, std::uint64_t> written_{}; // by key: when it was last known to be intact
    std::optional<std::uint64_t> loss_ns_{};         // the last call of expect_loss()
    std::set<std::uint32_t> given_up_{};
    std::map<std::uint32_t, Follower> followers_{};
    bool leader_only_ = false; // a follower refused to read at startup, and none has read since
    bool followers_read_ = false;
    bool followers_update_ = false;
    std::set<std::uint32_t> skipped_{};     // by has_given_up(), since the last rendezvous()
    std::atomic<bool> all_skipped_ = false; // before that one, every node was
    std::uint64_t meetings_ = 0;            // completed rounds of rendezvous()
    Result<void> status_{};
    std::optional<Generator> generator_{};        // its Spec never changes, and needs no lock
    std::shared_ptr<detail::LogGenerator> log_{}; // shared only because its type is incomplete
    std::atomic<std::uint64_t> load_time_ns_ = UINT64_MAX;
    std::atomic<bool> reads_back_ = true;
    std::atomic<bool> verifies_recovery_ = false;
    std::optional<UnseenUpdate> unseen_{};
    std::atomic<std::uint64_t> recovery_pause_ns_ = 100'000'000;
    std::set<std::uint32_t> recovered_{}; // the nodes that have taken an update after the load
    // These belong to the client whose turn it is in prove_recovery().
    std::uint64_t probes_ = 0;
    std::optional<std::string> last_recovered_{}; // the value of the last acknowledged write
};

} // namespace promtact::workload
