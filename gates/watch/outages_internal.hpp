// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// From the results of probes to outages. An outage lasts from the start of a probe that fails or is
// late until one succeeds. Pure; all times count from the start of the watch.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "activity_internal.hpp"
#include "rules_internal.hpp"

namespace promtact::gates::stalls {

struct ProbeTimes {
    std::uint64_t timeout_ns = second_ns;
    std::uint64_t interval_ns = second_ns / 2; // from the end of one probe to the next
};

/// Each probe has `began`, perhaps `late`, and then one of the others.
struct ProbeEvent {
    enum Kind : std::uint32_t {
        began,
        late,
        succeeded,
        abandoned,
        exit_code,
        http_status, // 0 for what is not HTTP
        connection,  // with an errno
        not_started, // with an errno
    };
    Kind kind = began;
    int code = 0;
    std::uint64_t at_ns = 0;

    /// "exited with code 1"
    [[nodiscard]] std::string text() const;
};

struct Outage {
    std::uint64_t at_ns = 0;
    std::uint64_t took_ns = 0;
    ProbeEvent failure{}; // the first
    Explanation server{};
    bool unfinished = false;

    /// What the server did, in sentences.
    [[nodiscard]] std::string text() const;
};

struct ProbeTotals {
    ProbeTimes times{};
    std::uint64_t probes = 0; // that have ended
    std::uint64_t successes = 0;
    std::uint64_t slowest_ns = 0;
    std::uint64_t missed = 0; // periods without a probe
    std::uint64_t outages = 0;
    std::array<std::uint64_t, doing_names.size()> by_doing{};
    std::array<std::uint64_t, waits.size()> by_wait{}; // with the hangs that no probe noticed
    Split host_ns{};                     // the outages in which the server waited for the host
    std::vector<Outage> longest{};       // descending
    std::optional<ProbeEvent> failure{}; // the first since the last success
};

class Outages {
  public:
    /// A server that is `starting` together with the watch may not listen yet.
    Outages(ProbeTimes times, bool starting) : starting_(starting) { totals_.times = times; }

    /// What the watch has seen since the last update.
    struct Seen {
        const Circumstances& known;
        std::span<const Stall> ended{};
        std::span<const Stall> open{}; // needed only if an outage ends
    };
    /// Returns the outages that ended. Requires: the events were read before `seen`
    std::vector<Outage> update(std::span<const ProbeEvent> events, const Seen& seen);
    /// Counts a hang that has ended in `by_wait`, unless an outage or another hang covers it.
    void note_hang(const Stall& stall, Wait wait);
    /// Counts the outage in progress, when the watch ends.
    void finish(const Seen& seen);

    /// True if it is time for sample(). It never is while the server answers promptly.
    [[nodiscard]] bool wants_sample(std::uint64_t now_ns) const;
    void sample(Threads threads, std::uint64_t now_ns);

    /// The age of the outage in progress, or 0. A probe that has always failed at once may be
    /// mistyped, so that is an outage only if it succeeds or hangs later.
    [[nodiscard]] std::uint64_t open_ns(std::uint64_t now_ns) const;
    /// Requires: open_ns(to_ns) > 0
    [[nodiscard]] Outage so_far(std::uint64_t to_ns, const Seen& seen) const;
    [[nodiscard]] const ProbeTotals& totals() const { return totals_; }

  private:
    [[nodiscard]] bool in_outage() const {
        return totals_.failure && (hung_ || totals_.successes > 0);
    }
    std::optional<Outage> take(const ProbeEvent& event, const Seen& seen);
    void note_silence(std::uint64_t until_ns);
    void count(const Outage& outage);

    ProbeTotals totals_{};
    Activity activity_{}; // since the first probe after the last success began
    bool starting_;
    bool in_flight_ = false;
    bool hung_ = false; // a probe was late since then
    std::uint64_t began_ns_ = 0;
    std::uint64_t heard_ns_ = 0;
    std::uint64_t counted_ns_ = 0; // the end of the last outage or hang
    std::uint64_t restarts_ = 0;   // at the last success
    std::uint64_t troubles_ = 0;   // the same for failed calls, crashes and blind time
};

} // namespace promtact::gates::stalls
