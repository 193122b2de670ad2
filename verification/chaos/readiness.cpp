// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "readiness_internal.hpp"

namespace promtact::chaos {

Result<bool> ReadyCommand::poll(
    const netns::Namespace& where, const process::Options& program,
    std::chrono::nanoseconds timeout, const std::function<int()>& inside) {
    constexpr int attempts_max = 8;
    for (auto attempt = attempts_.begin(); attempt != attempts_.end();) {
        const std::optional<int> code = attempt->process.exit_code();
        if (code == 0) {
            attempts_.clear();
            return true;
        }
        if (code) last_exit_ = code;
        attempt = code ? attempts_.erase(attempt) : std::next(attempt);
    }
    const auto now = std::chrono::steady_clock::now();
    if (!attempts_.empty() && now - attempts_.back().began < timeout / attempts_max) return false;
    if (std::ssize(attempts_) == attempts_max) attempts_.pop_front();
    PROMTACT_TRY_ASSIGN(Sandbox started, Sandbox::start(where, program, -1, inside));
    attempts_.push_back({std::move(started), now});
    return false;
}

std::string ReadyCommand::outcome() const {
    return last_exit_ ? describe_exit(*last_exit_) : "has not finished";
}

} // namespace promtact::chaos
