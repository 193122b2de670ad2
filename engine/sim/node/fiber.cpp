// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <utility>
#include <vector>

#include <sys/mman.h>

#include <promtact/base/assert.hpp>

#include "fiber_internal.hpp"

// Null unless AddressSanitizer is linked in, which must know of each change of stack.
[[gnu::weak]] void promtact_start_switch(void** saved, const void* stack, std::size_t size) __asm__(
    "__sanitizer_start_switch_fiber");
[[gnu::weak]] void promtact_finish_switch(
    void* saved, const void** old_stack,
    std::size_t* old_size) __asm__("__sanitizer_finish_switch_fiber");

namespace promtact::sim::detail {
namespace {

constexpr std::size_t fiber_stack_bytes = std::size_t{8} << 20; // as a main thread has
constexpr std::size_t fiber_guard_bytes = std::size_t{1} << 20;

thread_local Fiber* entered_fiber = nullptr;

std::vector<std::unique_ptr<Fiber>>& idle_fibers() {
    thread_local std::vector<std::unique_ptr<Fiber>> idle;
    return idle;
}

void* stack_of(void* mapping) {
    return static_cast<std::byte*>(mapping) + fiber_guard_bytes;
}

} // namespace

std::unique_ptr<Fiber> Fiber::acquire() {
    if (idle_fibers().empty()) return std::make_unique<Fiber>();
    std::unique_ptr<Fiber> fiber = std::move(idle_fibers().back());
    idle_fibers().pop_back();
    return fiber;
}

void Fiber::release(std::unique_ptr<Fiber> fiber) {
    PROMTACT_ASSERT(!fiber->suspended());
    idle_fibers().push_back(std::move(fiber));
}

Fiber::Fiber()
    : mapping_(::mmap(
          nullptr, fiber_guard_bytes + fiber_stack_bytes, PROT_NONE,
          MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0)) {
    // Out of memory ends the process, as it does for any other allocation.
    const bool has_stack =
        mapping_ != MAP_FAILED &&
        ::mprotect(stack_of(mapping_), fiber_stack_bytes, PROT_READ | PROT_WRITE) == 0;
    PROMTACT_ASSERT(has_stack);
    prepare_context();
}

#ifdef PROMTACT_FIBER_SWITCHES_ITSELF

// Saves the registers that the System V ABI preserves across calls. It leaves by a jump, because a
// return to another caller would misalign the processor's prediction of all later returns.
void promtact_switch_stack(void** saved, void* next) __asm__("promtact_switch_stack");
__asm__(R"(
    .pushsection .text
    .globl promtact_switch_stack
    .hidden promtact_switch_stack
    .type promtact_switch_stack, @function
promtact_switch_stack:
    .irp register, rbp, rbx, r12, r13, r14, r15
    push %\register
    .endr
    mov %rsp, (%rdi)
    mov %rsi, %rsp
    .irp register, r15, r14, r13, r12, rbx, rbp, rcx
    pop %\register
    .endr
    jmp *%rcx
    .size promtact_switch_stack, . - promtact_switch_stack
    .popsection
)");

void Fiber::prepare_context() {
    // A new mapping is zero: 6 registers, the entry, and a return address that ends backtraces.
    constexpr std::size_t words = fiber_stack_bytes / sizeof(void*);
    auto** top = static_cast<void**>(stack_of(mapping_)) + words;
    top[-2] = reinterpret_cast<void*>(&serve);
    own_ = top - 8;
}

void Fiber::switch_context(Context& saved, Context& next) {
    promtact_switch_stack(&saved, next);
}

#else

void Fiber::prepare_context() {
    ::getcontext(&own_);
    own_.uc_stack.ss_sp = stack_of(mapping_);
    own_.uc_stack.ss_size = fiber_stack_bytes;
    ::makecontext(&own_, serve, 0);
    own_.uc_stack = {}; // or AddressSanitizer clears its shadow on every switch
}

void Fiber::switch_context(Context& saved, Context& next) {
    ::swapcontext(&saved, &next);
}

#endif

Fiber::~Fiber() {
    ::munmap(mapping_, fiber_guard_bytes + fiber_stack_bytes);
}

void Fiber::serve() {
    Fiber& self = *entered_fiber;
    if (promtact_finish_switch != nullptr)
        promtact_finish_switch(nullptr, &self.caller_stack_, &self.caller_stack_size_);
    while (self.task_) {
        try {
            self.task_();
        } catch (...) {
            self.thrown_ = std::current_exception();
        }
        self.task_ = nullptr;
        self.suspend();
    }
    PROMTACT_UNREACHABLE();
}

std::exception_ptr Fiber::start(std::function<void()> task) {
    PROMTACT_ASSERT(!task_);
    task_ = std::move(task);
    return resume();
}

std::exception_ptr Fiber::resume() {
    PROMTACT_ASSERT(suspended());
    entered_fiber = this;
    running_ = true;
    void* saved = nullptr;
    if (promtact_start_switch != nullptr)
        promtact_start_switch(&saved, stack_of(mapping_), fiber_stack_bytes);
    switch_context(caller_, own_);
    if (promtact_finish_switch != nullptr) promtact_finish_switch(saved, nullptr, nullptr);
    running_ = false;
    return std::exchange(thrown_, nullptr);
}

void Fiber::suspend() {
    PROMTACT_ASSERT(running_);
    void* saved = nullptr;
    if (promtact_start_switch != nullptr)
        promtact_start_switch(&saved, caller_stack_, caller_stack_size_);
    switch_context(own_, caller_);
    if (promtact_finish_switch != nullptr)
        promtact_finish_switch(saved, &caller_stack_, &caller_stack_size_);
}

} // namespace promtact::sim::detail
