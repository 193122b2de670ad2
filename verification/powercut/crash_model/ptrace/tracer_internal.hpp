// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs one command under ptrace, with all that it starts, and presents its calls one at a time.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>

#include <promtact/base/os/process.hpp>
#include <promtact/trace/ignored_signals.hpp>

#include "call_table_internal.hpp"

namespace promtact::crash_model::traced {

class Tracer;

/// A thread at the entry of a system call. Unless told otherwise, it then goes on with the call.
class Stop {
  public:
    using Arguments = std::array<std::uint64_t, 6>;

    Stop(Tracer& owner, int id) : tracer(owner), thread(id) {}

    [[nodiscard]] bool is(long number) const { return rule->number == number; }
    [[nodiscard]] std::uint64_t word(int index) const {
        return arguments.at(static_cast<std::size_t>(index));
    }
    [[nodiscard]] int integer(int index) const { return static_cast<int>(word(index)); }
    [[nodiscard]] int flags() const { return rule->flags < 0 ? 0 : integer(rule->flags); }

    /// Returns the number of bytes that could be read.
    std::size_t read(std::uint64_t address, void* into, std::size_t size);
    template <class T>
    std::optional<T> value_at(std::uint64_t address) {
        T value{};
        return read(address, &value, sizeof value) == sizeof value ? std::optional(value)
                                                                   : std::nullopt;
    }
    std::optional<std::string> text_at(std::uint64_t address);

    [[nodiscard]] bool write(std::uint64_t address, std::string_view bytes) const;

    /// Gives the thread memory for put(); a goroutine's stack has no room to spare. False if that
    /// took a call of its own. The handler must then return, and gets the present call again.
    [[nodiscard]] bool reserve_memory();
    /// Returns the address of a copy that lasts for this call. Requires: reserve_memory()
    std::uint64_t put(std::string_view bytes);
    /// The kernel gets this value. The program finds its own in the register afterwards.
    void replace(int index, std::uint64_t value) {
        replaced_.at(static_cast<std::size_t>(index)) = value;
    }

    /// Lets the kernel make the call, while no other stopped call proceeds. Returns a count or a
    /// negated errno. Empty if the thread was killed meanwhile: then only the files tell whether
    /// the call had an effect. Requires: the call waits for no other traced thread
    std::optional<std::int64_t> perform() { return perform_with(replaced_); }
    std::optional<std::int64_t> perform_with(const Arguments& changed);
    /// The call returns this errno, or 0. Before perform(), the kernel skips it.
    void answer(int error) { give(-error); }
    void give(std::int64_t result);
    /// The thread stays stopped until it is killed.
    void hold() { resumes_ = false; }
    /// The call is presented again after this time, with `deferred` set.
    void defer(std::chrono::microseconds time);

    Tracer& tracer;
    const int thread;
    const Rule* rule = nullptr; // null for a 32-bit call
    Arguments arguments{};
    bool deferred = false;
    bool hidden = false; // the kernel has denied us a look at the process

  private:
    friend class Tracer;
    Arguments replaced_{};
    std::size_t put_bytes_ = 0;
    bool performed_ = false;
    bool answered_ = false;
    bool resumes_ = true;
};

/// For one call of run(). The hooks never run at the same time.
class Tracer {
  public:
    struct Hooks {
        std::function<int()> confine;       // in the child, before exec; returns 0 or an errno
        std::function<bool(Stop&)> on_call; // on the tracer's thread; false ends the command
        std::function<void()> on_tick;
        std::function<void()> on_ignored_signal;
    };

    explicit Tracer(Hooks hooks) : hooks_(std::move(hooks)), ignored_(hooks_.on_ignored_signal) {}

    /// Returns the exit code, or nothing if `stop` or a hook has ended the command. All its
    /// processes are gone by then. Errors: unsupported without ptrace; those of Process::start()
    Result<std::optional<int>> run(process::Options options, const std::function<bool()>& stop);

    /// These two are for on_call.
    [[nodiscard]] const std::set<int>& threads() const noexcept { return threads_; }
    [[nodiscard]] bool owns(int thread) const;

  private:
    friend class Stop;
    using Clock = std::chrono::steady_clock;
    struct Event {
        int thread = 0; // 0: none is waiting; -1: no thread is left
        int status = 0;
    };

    int seize(int channel);
    void serve();
    static Event wait(int flags);
    void note(const Event& event);
    void handle(const Event& event);
    void present(int thread, bool deferred);
    bool present_trap(int thread);
    void resume(const Stop& stop);
    bool restore_arguments(const Event& event);
    bool await_exit(int thread);
    void kill_all();

    Hooks hooks_;
    std::atomic<bool> stopping_{false};
    std::mutex mutex_; // guards the rest, and the hooks
    process::IgnoredSignals ignored_;
    int first_ = 0;
    std::optional<int> code_{};
    std::set<int> threads_{};
    std::set<int> ended_{};
    std::deque<Event> queued_{};
    std::map<int, std::uint64_t> memory_{};      // see Stop::reserve_memory()
    std::map<int, Stop::Arguments> originals_{}; // of calls that run with others
    std::multimap<Clock::time_point, int> deferred_{};
};

} // namespace promtact::crash_model::traced
