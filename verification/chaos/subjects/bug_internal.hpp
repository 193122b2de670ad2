// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The planted bug: a condition on what the server notices, and the symptom that follows.
// README.md explains the values.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::subject {

using Millis = std::chrono::milliseconds;

template <class Clock = std::chrono::steady_clock>
Millis read_clock() {
    return std::chrono::duration_cast<Millis>(Clock::now().time_since_epoch());
}

inline constexpr Millis tick{50};

enum class Fault : std::uint8_t {
    none,
    crash,
    power,
    pause,
    isolation,
    peer_loss,
    partial_partition,
    one_way,
    latency,
    reset,
    slow_disk,
    disk_error,
    clock_forward,
    clock_back
};
enum class Moment : std::uint8_t {
    any,
    elected,
    restarted,
    installed,
    idle,
    append,
    vote,
    snapshot_write,
    snapshot_receive,
    snapshot_rename,
    log_switch
};
enum class Role : std::uint8_t { any, leader, follower };
enum class Symptom : std::uint8_t { none, lost_write, stale_read, crash, no_recovery };

/// What a node is doing. Several moments can hold at once.
struct Situation {
    bool leads = false;
    std::uint32_t moments = 1; // a bit for each Moment

    void add(Moment moment) { moments |= 1U << static_cast<unsigned>(moment); }
    [[nodiscard]] bool has(Moment moment) const {
        return (moments >> static_cast<unsigned>(moment) & 1U) != 0;
    }
    friend bool operator==(const Situation&, const Situation&) = default;
};

struct Observation {
    Fault fault = Fault::none;
    Situation situation{}; // when the fault began
    Millis length{};       // so far; of a clock jump, its size
    Millis onset{};        // monotonic; 0 if it was before this start
};

class Bug {
  public:
    /// `marker` is the file that is created when the symptom shows.
    static Result<Bug> parse(std::string_view json, std::string marker);

    void notice(const Observation& seen);
    /// Whether the caller must misbehave in this way now.
    bool shows(Symptom symptom);

    /// The first of two faults has happened. The disk keeps this across restarts.
    bool latent = false;

  private:
    Fault fault_ = Fault::none;
    Fault second_ = Fault::none;
    Role role_ = Role::any;
    Moment moment_ = Moment::any;
    Symptom symptom_ = Symptom::none;
    Millis least_{};
    Millis second_least_{};
    std::string marker_{};
    std::optional<Millis> latent_since_{}; // only if that was in this incarnation
    bool triggered_ = false;
    bool marked_ = false;
};

void log_line(const std::string& line);

} // namespace promtact::subject
