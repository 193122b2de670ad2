// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "progress.hpp"

#include <promtact/base/text.hpp>
#include <promtact/cli/fail.hpp>

#include "chaos.hpp"

namespace promtact::harness {

void ChaosProgress::print(const std::string& line) {
    const std::lock_guard lock(mutex_);
    print_lines(stderr, line);
    printed_ = Clock::now();
}

void ChaosProgress::note(std::uint64_t run, const std::string& line) {
    const std::lock_guard lock(mutex_);
    latest_[run] = strings::trimmed(line);
    if (line.empty()) latest_.erase(run);
}

void ChaosProgress::fill_silences(const std::stop_token& stop) {
    constexpr std::chrono::seconds silence_max(8);
    std::unique_lock lock(mutex_);
    const auto done = [&stop] { return stop.stop_requested(); };
    while (!finished_.wait_until(lock, stop, printed_ + silence_max, done)) {
        if (Clock::now() < printed_ + silence_max) continue;
        printed_ = Clock::now();
        const auto seconds = (printed_ - began_) / std::chrono::seconds(1);
        std::string text = "still running after " + std::to_string(seconds) + " s";
        for (const auto& [run, line] : latest_)
            text += "; run " + std::to_string(run) + ": " + line;
        print_lines(stderr, text);
    }
}

} // namespace promtact::harness
