// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The program's definition of a function takes precedence over the C library's, also for calls
// from shared libraries such as std::chrono's. These count the call and forward it. They are weak,
// so a program that has its own keeps them.
#include <cstdlib>
#include <ctime>
#include <utility>

#include <dlfcn.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/times.h>
#include <unistd.h>

#include <promtact/sim/shifted_clocks.hpp>

#include "host_inputs_internal.hpp"

namespace promtact::sim {
namespace {

thread_local std::uint64_t reads = 0;
thread_local ClockShift* active_shift = nullptr;

} // namespace

std::uint64_t host_reads() noexcept {
    return reads;
}

// Odd, and 1 modulo 3, 5 and 7 for every seed, so that time() % n differs for the usual n.
ClockShift::ClockShift(std::uint64_t seed) noexcept
    : seconds(34'567'891 + 210 * static_cast<std::int64_t>(seed * 7919 % 100'003)) {}

ShiftedClocks::ShiftedClocks(ClockShift* shift) noexcept
    : before_(std::exchange(active_shift, shift)) {}

ShiftedClocks::~ShiftedClocks() {
    active_shift = before_;
}

void with_shifted_clocks(std::uint64_t seed, const std::function<void()>& function) {
    ClockShift shift(seed);
    const ShiftedClocks shifted(&shift);
    function();
}

OwnClockReads::OwnClockReads() noexcept : reads_before_(reads) {}

OwnClockReads::~OwnClockReads() {
    reads = reads_before_;
}

namespace {

constexpr std::int64_t second_ns = 1'000'000'000;

template <class Function>
Function* next_definition(const char* name) noexcept {
    return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

/// Null before it is initialised, and in a static executable. Looking it up at the first call could
/// recurse, because dlsym() allocates and some allocators read a clock.
auto* const libc_clock_gettime = next_definition<int(clockid_t, timespec*)>("clock_gettime");

/// Counts a reading, and returns what to add to it.
timespec next_shift() noexcept {
    ++reads;
    if (active_shift == nullptr) return {};
    const timespec shift{.tv_sec = active_shift->seconds, .tv_nsec = active_shift->nanoseconds};
    constexpr std::int64_t seconds_max = 3'000'000'000; // nanoseconds since 1970 still fit 63 bits
    if (active_shift->seconds < seconds_max) {
        active_shift->nanoseconds += 1'001'001;
        active_shift->seconds += 61 + active_shift->nanoseconds / second_ns;
        active_shift->nanoseconds %= second_ns;
    }
    return shift;
}

int read_clock(clockid_t clock, timespec* now) noexcept {
    if (libc_clock_gettime != nullptr) return libc_clock_gettime(clock, now);
    return static_cast<int>(::syscall(SYS_clock_gettime, clock, now));
}

} // namespace

void count_host_read() noexcept {
    ++reads;
}

int read_host_clock(clockid_t clock, timespec* now) noexcept {
    const int result = read_clock(clock, now);
    const timespec shift = next_shift();
    if (result != 0 || shift.tv_sec == 0) return result;
    now->tv_nsec += shift.tv_nsec;
    now->tv_sec += shift.tv_sec + now->tv_nsec / second_ns;
    now->tv_nsec %= second_ns;
    return 0;
}

} // namespace promtact::sim

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define PROMTACT_SANITIZER_HAS_CLOCKS
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer) ||                         \
    __has_feature(memory_sanitizer)
#define PROMTACT_SANITIZER_HAS_CLOCKS
#endif
#endif

#if defined(__GLIBC__) && defined(__LP64__) && !defined(PROMTACT_SANITIZER_HAS_CLOCKS)

#pragma GCC visibility push(default)
extern "C" {

[[gnu::weak]] int clock_gettime(clockid_t clock, timespec* now) noexcept {
    return promtact::sim::read_host_clock(clock, now);
}

[[gnu::weak]] time_t time(time_t* out) noexcept {
    timespec now{};
    promtact::sim::read_clock(CLOCK_REALTIME_COARSE, &now);
    now.tv_sec += promtact::sim::next_shift().tv_sec;
    if (out != nullptr) *out = now.tv_sec;
    return now.tv_sec;
}

// glibc declares the first argument as never null, but accepts null.
[[gnu::weak]] int promtact_gettimeofday(timeval* out, void* zone) noexcept asm("gettimeofday");
int promtact_gettimeofday(timeval* out, void* zone) noexcept {
    if (zone != nullptr && ::syscall(SYS_gettimeofday, nullptr, zone) != 0) return -1;
    timespec now{};
    const int result = promtact::sim::read_host_clock(CLOCK_REALTIME, &now);
    if (out != nullptr) *out = {.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return result;
}

[[gnu::weak]] int timespec_get(timespec* now, int base) noexcept {
    return base == TIME_UTC && promtact::sim::read_host_clock(CLOCK_REALTIME, now) == 0 ? base : 0;
}

[[gnu::weak]] clock_t clock() noexcept {
    timespec now{};
    if (promtact::sim::read_host_clock(CLOCK_PROCESS_CPUTIME_ID, &now) != 0) return -1;
    return now.tv_sec * CLOCKS_PER_SEC + now.tv_nsec / (promtact::sim::second_ns / CLOCKS_PER_SEC);
}

[[gnu::weak]] clock_t times(tms* out) noexcept {
    const timespec shift = promtact::sim::next_shift();
    const clock_t ticks = shift.tv_sec * 101;
    const clock_t result = ::syscall(SYS_times, out);
    if (result == -1) return result;
    if (out != nullptr) out->tms_utime += ticks;
    return result + ticks;
}

// These differ between the twins by themselves, and are only counted. glibc's rand is random.
[[gnu::weak]] int promtact_rand() noexcept asm("rand");
int promtact_rand() noexcept {
    ++promtact::sim::reads;
    return static_cast<int>(::random());
}

#if defined(__GLIBCXX__)
// The call operator of std::random_device. A static libstdc++ replaces this definition.
[[gnu::weak]] unsigned promtact_random_device(void* device) asm("_ZNSt13random_device9_M_getvalEv");
unsigned promtact_random_device(void* device) {
    static auto* const next =
        promtact::sim::next_definition<unsigned(void*)>("_ZNSt13random_device9_M_getvalEv");
    ++promtact::sim::reads;
    return next(device);
}
#endif

} // extern "C"
#pragma GCC visibility pop

#endif
