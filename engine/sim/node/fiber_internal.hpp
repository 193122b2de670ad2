// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A second stack, on which a handler can stop in the middle and go on later.
#pragma once

#include <cstddef>
#include <exception>
#include <functional>
#include <memory>

#include <ucontext.h>

// swapcontext() makes a system call for the signal mask, which costs more than most handlers.
// Shadow stacks need it all the same.
#if defined(__x86_64__) && !defined(__CET__)
#define PROMTACT_FIBER_SWITCHES_ITSELF
#endif

namespace promtact::sim::detail {

/// Used only by the thread that acquired it.
class Fiber {
  public:
    /// Mapping a stack costs more than a short run, so each thread keeps those that it has used.
    static std::unique_ptr<Fiber> acquire();
    /// Requires: it is not suspended
    static void release(std::unique_ptr<Fiber> fiber);

    Fiber();
    ~Fiber();
    Fiber(const Fiber&) = delete;
    Fiber& operator=(const Fiber&) = delete;

    /// Both run the task until it returns or calls suspend(), and give back what it threw.
    [[nodiscard]] std::exception_ptr start(std::function<void()> task);
    [[nodiscard]] std::exception_ptr resume();
    /// Requires: running()
    void suspend();

    [[nodiscard]] bool running() const { return running_; }
    [[nodiscard]] bool suspended() const { return task_ && !running_; }

  private:
    static void serve();

#ifdef PROMTACT_FIBER_SWITCHES_ITSELF
    using Context = void*; // the stack pointer
#else
    using Context = ucontext_t;
#endif
    void prepare_context();
    static void switch_context(Context& saved, Context& next);

    void* mapping_;
    Context own_{};
    Context caller_{};
    const void* caller_stack_ = nullptr; // for AddressSanitizer, as the next
    std::size_t caller_stack_size_ = 0;
    std::function<void()> task_{};
    std::exception_ptr thrown_{};
    bool running_ = false;
};

} // namespace promtact::sim::detail
