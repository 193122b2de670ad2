// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What unwinding and reports need from an ELF file.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <promtact/crash_model/stack.hpp>

namespace promtact::crash_model {

#if defined(__aarch64__)
inline constexpr bool on_arm64 = true;
#else
inline constexpr bool on_arm64 = false;
#endif

/// How to get from a frame to its caller's. The canonical frame address (CFA) is the stack pointer
/// before the call.
struct FrameRule {
    std::uint64_t begin = 0;         // the rule holds from this address on
    bool from_frame_pointer = false; // the CFA is `offset` above it, or above the stack pointer
    std::uint64_t offset = 0;
    std::uint64_t return_address_below = 0; // how far below the CFA it is saved
    std::uint64_t frame_pointer_below = 0;  // the same for the caller's; 0 if it is unchanged
    std::uint64_t saved_bytes = 0;          // down to the lowest saved register of x86-64
};

/// Any thread may use it. Addresses are those of the file, without a load offset.
class Binary {
  public:
    /// Looks for `path` and its debug files below the directory `root`, and nowhere else. Null if
    /// it is no 64-bit ELF file for this host, or why_no_stacks() has a reason.
    static std::shared_ptr<Binary> open(int root, const std::string& path); // shared by stacks
    Binary() = default;
    Binary(const Binary&) = delete;
    Binary& operator=(const Binary&) = delete;
    virtual ~Binary() = default;

    /// Equal for all copies of the file.
    [[nodiscard]] virtual std::uint64_t identity() const = 0;
    /// As the program sees it.
    [[nodiscard]] virtual const std::string& path() const = 0;
    /// The address of a dynamic symbol that the file defines, or 0.
    virtual std::uint64_t exported(const std::string& name) = 0;
    [[nodiscard]] virtual std::optional<std::uint64_t> address_of(std::uint64_t offset) const = 0;
    /// Exactly `size` bytes, with zeros where the file has no code.
    virtual std::string code(std::uint64_t address, std::size_t size) = 0;
    /// Empty for the outermost frame, and without call frame information.
    virtual std::optional<FrameRule> rule(std::uint64_t address) = 0;
    /// At least one entry.
    virtual std::vector<SourceLine> lines(std::uint64_t address) = 0;
};

} // namespace promtact::crash_model
