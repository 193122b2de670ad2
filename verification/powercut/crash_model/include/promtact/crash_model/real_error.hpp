// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Lets a program that runs on a real file system meet the I/O error of a recording. A seccomp
// filter holds its call, which is then made for it while the disk is full or unreadable. The
// program gets whatever the file system answers.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>

#include <promtact/base/result.hpp>
#include <promtact/crash_model/model.hpp>

namespace promtact::crash_model {

/// For one run of a program. Used by one thread, and serves the program from another.
class RealError {
  public:
    /// What became of the recorded call.
    enum class Answer : std::uint8_t {
        missed,    // the program did not make it, or made it in a way that is not seen
        succeeded, // the file system does not give that error
        similar,   // it failed, but with another range, or fewer calls failed after it
        same,
    };
    /// Makes the disk unreadable for a failed read, and otherwise full; or undoes that.
    using Fault = std::function<Result<void>(bool on)>;

    /// Whether the operation is a failed read call, or a full disk at a write or a fallocate.
    static bool can_repeat(const Op& op) noexcept;
    /// `data` is on the real file system. Requires: can_repeat() holds for the model's first error
    static Result<std::unique_ptr<RealError>>
    create(const Model& model, const std::filesystem::path& data, Fault fault);
    virtual ~RealError() = default;

    /// Call this in the child just before exec. It returns 0 or an errno, and is async-signal-safe.
    [[nodiscard]] virtual int watch() const noexcept = 0;
    /// Call this again and again, each time after reading the program's output. A program that has
    /// printed something does not get past the error, or a later write, until that was seen.
    virtual void proceed() noexcept = 0;
    /// Whether the program has come to the recorded call, and whether that has failed.
    [[nodiscard]] virtual bool reached() const noexcept = 0;
    [[nodiscard]] virtual bool fired() const noexcept = 0;
    /// Undoes the fault. Requires: the program has ended. Errors: those of the fault
    virtual Result<Answer> finish() = 0;
};

} // namespace promtact::crash_model
