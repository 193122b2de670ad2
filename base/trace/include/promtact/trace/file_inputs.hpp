// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The files on which a traced program depends: what it executes, maps or opens, and what it looks
// for without finding it, such as a module earlier in a search path.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <map>
#include <string>

#include <promtact/base/trace_hash.hpp>
#include <promtact/trace/clock_tracer.hpp>

namespace promtact::process {

/// The state of each input at its first use, by absolute path. The path of a directory whose
/// names the program could read ends in a slash.
using FileInputs = std::map<std::string, Digest128>;

/// Changes when that input is written, replaced, created or removed.
Digest128 input_state(const std::string& path);

/// Lies in shared memory. The tracer writes it, and its parent may read it at any time.
class FileInputLog {
  public:
    FileInputLog() noexcept;

    void add(const std::string& path, const Digest128& state);
    /// The program has an input that cannot be listed, such as a socket.
    void give_up() { complete_ = false; }
    /// False if the list is not complete, or `all` has one of the inputs in another state.
    [[nodiscard]] bool merge_into(FileInputs& all) const;

  private:
    std::atomic<bool> complete_ = true;
    std::atomic<std::size_t> size_ = 0;
    std::array<char, 4 << 20> records_; // each is a state, a path and a zero byte
};

/// The filter for the function below.
trace::SeccompProgram input_filter();
/// fork_under_clock_tracer(), with a tracer that also lists the inputs. It leaves out /proc and
/// /sys, which differ between processes.
int fork_under_input_tracer(
    TracedClock& clock, FileInputLog& log, const trace::SeccompProgram& filter);

} // namespace promtact::process
