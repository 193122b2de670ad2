// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Decides which calls of a recording fail. docs/powercut/model.md states the rules.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include <promtact/crash_model/mount.hpp>

namespace promtact::crash_model {

/// A program may try until it succeeds.
inline constexpr std::uint64_t failed_reads_max = 64;

class ErrorInjector {
  public:
    struct Refusal {
        int error = 0;             // 0 for a short write
        std::uint64_t written = 0; // of this request
    };

    ErrorInjector() = default;
    explicit ErrorInjector(const CallFault& fault)
        : fault_(fault),
          state_(fault.kind == CallFault::Kind::none ? State::over : State::waiting) {}

    /// Sees each operation once, before it is applied. A write that `continues` looks like the rest
    /// of a call that the kernel has split.
    std::optional<Refusal> refusal(const Op& op, const Tree& tree, bool continues, int thread);
    bool refuses_read(const Op& read, const Tree& tree);
    /// Whether the kernel's read of a mapped file includes the page that gets no block.
    [[nodiscard]] bool refuses_page(const Op& read, const Tree& tree) const;

  private:
    enum class State : std::uint8_t { waiting, full, shut_down, over };

    bool is_due(const Op& op, const Tree& tree, bool continues);
    [[nodiscard]] std::optional<Refusal>
    on_full_disk(const Op& op, const Tree& tree, bool continues) const;

    CallFault fault_{};
    State state_ = State::over;
    Inode unreadable_ = 0;
    std::uint64_t seen_ = 0;
    std::uint64_t refused_ = 0;
    std::chrono::steady_clock::time_point full_since_{};
};

} // namespace promtact::crash_model
