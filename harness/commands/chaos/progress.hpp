// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <thread>

namespace promtact::harness {

/// Prints lines of progress to standard error, and one of its own after each 8 s of silence.
/// Any thread may use it.
class ChaosProgress {
  public:
    void print(const std::string& line);
    /// What a run of a search has last done, for the lines in a silence. Empty: it has ended.
    void note(std::uint64_t run, const std::string& line);

  private:
    using Clock = std::chrono::steady_clock;
    void fill_silences(const std::stop_token& stop);

    const Clock::time_point began_ = Clock::now();
    std::mutex mutex_; // guards printed_, latest_ and the output
    std::condition_variable_any finished_;
    Clock::time_point printed_ = began_;
    std::map<std::uint64_t, std::string> latest_{};
    std::jthread thread_{[this](const std::stop_token& stop) { fill_silences(stop); }};
};

} // namespace promtact::harness
