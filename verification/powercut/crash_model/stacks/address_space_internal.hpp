// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The memory and the binaries of a recorded thread, read without stopping or tracing it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <sys/types.h>

#include "binary_internal.hpp"

namespace promtact::crash_model {

/// Used by one thread, which must not be the FUSE server's.
class AddressSpace {
  public:
    /// Binaries on the device `recorded` are left alone, since its server waits for us. The
    /// directory `copies` may have them under the same names.
    AddressSpace(dev_t recorded, std::string copies)
        : recorded_(recorded), copies_(std::move(copies)) {}

    /// The other calls refer to this thread from now on, as it is now.
    void select(int thread);
    /// Empty if the address is unaligned or unmapped.
    std::optional<std::uint64_t> word(std::uint64_t address);
    /// The call that returns to this address. Empty if that is in no binary. Unless the address is
    /// `guessed`, an unknown one makes it look for new mappings.
    std::optional<StackFrame> frame_before(std::uint64_t address, bool guessed = false);
    /// Where the process has a symbol that the binary exports, or 0.
    /// Requires: frame_before() has returned that binary since select()
    std::uint64_t symbol(Binary& binary, const std::string& name) const;
    /// Whether a call that needs the process's mmap lock is in flight. Any thread may ask.
    [[nodiscard]] bool needs_lock() const noexcept { return needs_lock_; }

  private:
    struct Mapping {
        std::uint64_t begin = 0;
        std::uint64_t end = 0;
        std::uint64_t offset = 0;
        std::string path{};               // until it has been opened
        std::shared_ptr<Binary> binary{}; // shared with stacks
    };
    struct Layout {
        std::string auxv{}; // changes with each exec
        std::chrono::steady_clock::time_point read_at{};
        std::vector<Mapping> code{};
    };

    std::string process_file(const char* name);
    void read_mappings();
    void open_binary(Mapping& mapping);

    dev_t recorded_;
    std::string copies_;
    std::map<const Binary*, std::uint64_t> load_offsets_{};
    int thread_ = 0;
    bool fresh_ = false;                         // the mappings were read since select()
    std::map<int, Layout> layouts_{};            // by thread
    std::set<std::shared_ptr<Binary>> opened_{}; // shared, and kept for later processes
    std::uint64_t window_at_ = 0;
    std::vector<std::uint64_t> window_{};
    std::atomic<bool> needs_lock_{false};
};

/// The stack of the selected thread, which waits in a system call with these registers. It ends
/// early at code without call frame information.
Stack unwind(AddressSpace& space, std::uint64_t pc, std::uint64_t sp);
/// If that stack passes through CPython, appends the script's frames, innermost first.
void add_python_frames(AddressSpace& space, int thread, std::uint64_t sp, Stack& stack);

/// How many lines after its function's first one is the instruction at byte `offset`, in Python
/// 3.`minor`. The table may be any bytes.
std::int64_t python_line_delta(std::uint64_t minor, std::string_view table, std::uint64_t offset);

} // namespace promtact::crash_model
