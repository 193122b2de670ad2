// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "libc_caller.hpp"

#include <chrono>
#include <cstdlib>
#include <ctime>
#include <random>

#include <sys/random.h>
#include <sys/time.h>
#include <sys/times.h>
#include <unistd.h>

namespace promtact::sim::testing {

Readings read_clocks() {
    timespec monotonic{};
    ::clock_gettime(CLOCK_MONOTONIC, &monotonic);
    timespec date{};
    static_cast<void>(std::timespec_get(&date, TIME_UTC));
    timeval day{};
    ::gettimeofday(&day, nullptr);
    tms used{};
    return {
        {"time", std::time(nullptr)},
        {"clock_gettime", monotonic.tv_sec * 1'000'000'000 + monotonic.tv_nsec},
        {"timespec_get", date.tv_sec * 1'000'000'000 + date.tv_nsec},
        {"gettimeofday", day.tv_sec * 1'000'000 + day.tv_usec},
        {"clock", std::clock()},
        {"times", ::times(&used) * 100 / ::sysconf(_SC_CLK_TCK)},
        {"steady_clock", std::chrono::steady_clock::now().time_since_epoch().count()}};
}

// NOLINTBEGIN: these generators are the subject
Readings draw_numbers() {
    constexpr auto* c_rand = &std::rand;
    Readings numbers{
        {"rand", c_rand()},
        {"random", ::random()},
        {"lrand48", ::lrand48()},
        {"mrand48", ::mrand48()},
        {"drand48", static_cast<std::int64_t>(::drand48() * 1e15)},
        {"random_device", std::random_device()()}};
    if (::getrandom(&numbers["getrandom"], 8, 0) != 8) std::abort();
    if (::getentropy(&numbers["getentropy"], 8) != 0) std::abort();
#if __GLIBC_PREREQ(2, 36)
    numbers["arc4random"] = ::arc4random();
    numbers["arc4random_uniform"] = ::arc4random_uniform(4'000'000'000);
    ::arc4random_buf(&numbers["arc4random_buf"], 8);
#endif
    return numbers;
}
// NOLINTEND

} // namespace promtact::sim::testing
