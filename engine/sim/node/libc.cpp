// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact::sim_libc: the C library's clocks and random numbers, virtual and seeded while a node's
// code runs. A program's definitions take precedence over the C library's, also for calls from
// shared libraries. Outside of nodes these forward the call, as the weak ones of host_inputs.cpp
// do. The assembler names avoid the headers' declarations, which differ between versions of glibc.
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <span>

#include <dlfcn.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/times.h>
#include <unistd.h>

#include "determinism/host_inputs_internal.hpp"

namespace promtact::sim::libc {
namespace {

constexpr std::uint64_t second_ns = 1'000'000'000;
constexpr std::uint64_t date_at_start = 1'704'067'200; // 2024-01-01 00:00:00 UTC
constexpr std::uint64_t uptime_at_start = 1'000;       // so that "a minute ago" is positive

int read_clock(clockid_t clock, timespec* now) noexcept {
    if (virtual_host == nullptr) return read_host_clock(clock, now);
    const bool date = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ||
                      clock == CLOCK_REALTIME_ALARM || clock == CLOCK_TAI;
    const std::uint64_t ns = virtual_host->elapsed_ns();
    now->tv_sec = static_cast<time_t>((date ? date_at_start : uptime_at_start) + ns / second_ns);
    now->tv_nsec = static_cast<long>(ns % second_ns);
    return 0;
}

clock_t in_units(const timespec& time, clock_t per_second) noexcept {
    return time.tv_sec * per_second + time.tv_nsec / (static_cast<long>(second_ns) / per_second);
}

template <class Result, class... Arguments>
Result forward(const char* name, Arguments... arguments) {
    count_host_read();
    return reinterpret_cast<Result (*)(Arguments...)>(::dlsym(RTLD_NEXT, name))(arguments...);
}

/// A number of `bits` random bits, or the result of the C library's function.
template <class Result, class... Arguments>
Result draw(int bits, const char* name, Arguments... arguments) {
    if (virtual_host == nullptr) return forward<Result>(name, arguments...);
    return static_cast<Result>(virtual_host->random_bits() >> (64 - bits));
}

void fill(void* buffer, std::size_t size) noexcept {
    for (std::byte& byte : std::span(static_cast<std::byte*>(buffer), size))
        byte = static_cast<std::byte>(virtual_host->random_bits());
}

} // namespace

#pragma GCC visibility push(default)

void linked() __asm__("promtact_sim_libc");
void linked() {}

int virtual_clock_gettime(clockid_t clock, timespec* now) __asm__("clock_gettime");
int virtual_clock_gettime(clockid_t clock, timespec* now) {
    return read_clock(clock, now);
}

time_t virtual_time(time_t* out) __asm__("time");
time_t virtual_time(time_t* out) {
    timespec now{};
    read_clock(CLOCK_REALTIME_COARSE, &now);
    if (out != nullptr) *out = now.tv_sec;
    return now.tv_sec;
}

int virtual_gettimeofday(timeval* out, struct timezone* zone) __asm__("gettimeofday");
int virtual_gettimeofday(timeval* out, struct timezone* zone) {
    if (zone != nullptr) *zone = {};
    timespec now{};
    const int result = read_clock(CLOCK_REALTIME, &now);
    if (out != nullptr) *out = {.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return result;
}

int virtual_timespec_get(timespec* now, int base) __asm__("timespec_get");
int virtual_timespec_get(timespec* now, int base) {
    return base == TIME_UTC && read_clock(CLOCK_REALTIME, now) == 0 ? base : 0;
}

clock_t virtual_clock() __asm__("clock");
clock_t virtual_clock() {
    timespec now{};
    return read_clock(CLOCK_PROCESS_CPUTIME_ID, &now) == 0 ? in_units(now, CLOCKS_PER_SEC) : -1;
}

clock_t virtual_times(tms* out) __asm__("times");
clock_t virtual_times(tms* out) {
    timespec now{};
    read_clock(CLOCK_MONOTONIC, &now);
    const clock_t ticks = in_units(now, ::sysconf(_SC_CLK_TCK));
    if (out == nullptr) return ticks;
    if (virtual_host == nullptr) return ::syscall(SYS_times, out) == -1 ? -1 : ticks;
    *out = {.tms_utime = ticks, .tms_stime = 0, .tms_cutime = 0, .tms_cstime = 0};
    return ticks;
}

int seeded_rand() __asm__("rand");
int seeded_rand() {
    return draw<int>(31, "rand");
}

long seeded_random() __asm__("random");
long seeded_random() {
    return draw<long>(31, "random");
}

long seeded_lrand48() __asm__("lrand48");
long seeded_lrand48() {
    return draw<long>(31, "lrand48");
}

long seeded_mrand48() __asm__("mrand48");
long seeded_mrand48() {
    return static_cast<std::int32_t>(draw<long>(32, "mrand48"));
}

double seeded_drand48() __asm__("drand48");
double seeded_drand48() {
    if (virtual_host == nullptr) return forward<double>("drand48");
    return std::ldexp(static_cast<double>(virtual_host->random_bits() >> 16), -48);
}

std::uint32_t seeded_arc4random() __asm__("arc4random");
std::uint32_t seeded_arc4random() {
    return draw<std::uint32_t>(32, "arc4random");
}

std::uint32_t seeded_arc4random_uniform(std::uint32_t bound) __asm__("arc4random_uniform");
std::uint32_t seeded_arc4random_uniform(std::uint32_t bound) {
    if (virtual_host == nullptr) return forward<std::uint32_t>("arc4random_uniform", bound);
    return bound == 0 ? 0 : static_cast<std::uint32_t>(virtual_host->random_bits() % bound);
}

void seeded_arc4random_buf(void* buffer, std::size_t size) __asm__("arc4random_buf");
void seeded_arc4random_buf(void* buffer, std::size_t size) {
    if (virtual_host == nullptr) return forward<void>("arc4random_buf", buffer, size);
    fill(buffer, size);
}

ssize_t seeded_getrandom(void* buffer, std::size_t size, unsigned flags) __asm__("getrandom");
ssize_t seeded_getrandom(void* buffer, std::size_t size, unsigned flags) {
    if (virtual_host == nullptr) return forward<ssize_t>("getrandom", buffer, size, flags);
    fill(buffer, size);
    return static_cast<ssize_t>(size);
}

int seeded_getentropy(void* buffer, std::size_t size) __asm__("getentropy");
int seeded_getentropy(void* buffer, std::size_t size) {
    if (virtual_host == nullptr) return forward<int>("getentropy", buffer, size);
    fill(buffer, size);
    return 0;
}

#if defined(__GLIBCXX__)
// The call operator of std::random_device.
unsigned seeded_random_device(void* device) __asm__("_ZNSt13random_device9_M_getvalEv");
unsigned seeded_random_device(void* device) {
    return draw<unsigned>(32, "_ZNSt13random_device9_M_getvalEv", device);
}
#endif

#pragma GCC visibility pop

} // namespace promtact::sim::libc
