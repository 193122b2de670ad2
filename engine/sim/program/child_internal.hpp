// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One process of a node program, which answers each line with a line.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/os/process.hpp>
#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/trace/clock_tracer.hpp>
#include <promtact/trace/file_inputs.hpp>

#include "confinement_internal.hpp"

namespace promtact::sim::program {

/// A process with `shifted` clocks runs under a tracer, which makes each read of a clock slow.
/// With `audited`, the tracer also lists the files that it uses.
enum class ClockKind : std::uint8_t { host, shifted, audited };

/// Belongs to the process that started it: after a fork the copy can only be destroyed. Its whole
/// process group is killed when it is destroyed, or when its owner ends in any way. Main thread.
class Child {
  public:
    struct Reply {
        enum class Kind : std::uint8_t { line, ended, silent };
        Kind kind = Kind::line;
        std::string text{};   // the line, or what the program did instead: "exited with status 1"
        std::string target{}; // of a call that was refused; it may differ between two processes
    };

    /// seconds: how long it may take over one line; 0: no limit. Errors: of Process::start()
    /// confines: whether the program gets a Confinement if it asks for one
    static Result<std::unique_ptr<Child>> start(
        const std::vector<std::string>& argv, std::uint64_t seconds, ClockKind clocks,
        bool confines);
    explicit Child(std::uint64_t seconds);
    Child(const Child&) = delete;
    Child& operator=(const Child&) = delete;
    ~Child();

    /// After any other reply than a line, the process is gone.
    Reply ask(std::string_view line);
    /// The next reply, after ask() was given several lines.
    Reply next_reply();
    /// Advances its clocks by a step of at most `most`, ends its waits, and lets its threads react.
    /// False if they do not all block within the time for a line. Requires: its clocks are shifted
    [[nodiscard]] bool pass_time(std::chrono::nanoseconds most);
    /// Before it is killed, it will get the end of its input, and the time for a line to exit.
    void await_exit_at_end() { exits_ = true; }
    /// Ends it, after a moment in which it may finish what it is writing to stderr.
    void dismiss();
    /// What it wrote to stderr since the last call of ask() began; at most the last 64 KiB.
    [[nodiscard]] const std::string& errors() const { return errors_; }
    [[nodiscard]] bool usable() const;
    /// Whether it fell silent before its first line, and not because it was computing.
    [[nodiscard]] bool may_lack_flush() const { return may_lack_flush_; }
    [[nodiscard]] const Confinement& confinement() const { return confinement_; }
    /// Null unless its clocks are shifted.
    [[nodiscard]] process::TracedClock* clock() {
        return traced_ == nullptr ? nullptr : &traced_->clock;
    }
    /// Requires: its clocks are `audited`
    [[nodiscard]] const process::FileInputLog& inputs() const { return traced_->inputs; }

  private:
    friend void end_children();
    friend std::chrono::nanoseconds children_cpu_time();

    struct Traced {
        process::TracedClock clock;
        process::FileInputLog inputs;
    };

    /// Waits until the program reads, writes or ends. False if it does not within the time.
    bool exchange(std::chrono::milliseconds time);
    void collect_errors(std::chrono::milliseconds time);
    [[nodiscard]] std::chrono::nanoseconds cpu_time() const;
    static void sample_descendants();
    Reply ended();
    Reply silent();
    Reply escaped();
    void end();

    int owner_;
    bool may_lack_flush_ = true;
    bool exits_ = false;
    std::chrono::seconds limit_;
    Traced* traced_ = nullptr; // a mapping that is shared with the tracer
    std::chrono::nanoseconds step_ = std::chrono::seconds(1);
    std::chrono::nanoseconds descendants_time_{}; // their CPU time at the last sample
    std::optional<process::Process> process_{};
    Confinement confinement_{};
    UniqueFd input_{};
    UniqueFd input_reader_{}; // held, so that writing to a dead program raises no SIGPIPE
    UniqueFd output_{};
    UniqueFd error_output_{};
    UniqueFd lifeline_reader_{};
    UniqueFd lifeline_{};
    std::string unsent_{};
    std::string received_{};
    std::string errors_{};
};

/// Keeps this process and the programs that it starts on one CPU. They take turns anyway, and
/// waking another CPU costs as much as an event. Workers are spread over the CPUs, and left to the
/// scheduler if there are several, but fewer than CPUs.
void pin_worker(std::uint32_t worker, std::uint32_t workers);
/// The same for a lone process, on the CPU that it is running on.
void pin_here();

/// Kills and reaps all children of this process. Call it before _exit(), which leaves zombies.
void end_children();
/// Of those that are running, with their descendants; getrusage() counts the others.
std::chrono::nanoseconds children_cpu_time();

} // namespace promtact::sim::program
