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
    ChaosProgress() = default;
    ChaosProgress(const ChaosProgress&) = delete;
    ChaosProgress& operator=(const ChaosProgress&) = delete;
    ~ChaosProgress();

    void print(const std::string& line);
    /// What a run of a search has last done, for the lines in a silence. Empty: it has ended.
    void note(std::uint64_t run, const std::string& line);

  private:
    using Clock = std::chrono::steady_clock;
    void fill_silences();

    const Clock::time_point began_ = Clock::now();
    std::mutex mutex_; // guards printed_, done_, latest_ and the output
    std::condition_variable finished_;
    Clock::time_point printed_ = began_;
    bool done_ = false;
    std::map<std::uint64_t, std::string> latest_{};
    std::thread thread_{&ChaosProgress::fill_silences, this};
};

} // namespace promtact::harness
