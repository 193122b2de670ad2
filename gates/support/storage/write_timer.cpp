// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <utility>

#include <fcntl.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "write_timer_internal.hpp"

namespace promtact::gates {

void WriteTally::record(TimedWrite write) {
    latency.record(write.took_ns);
    cpu_wait.record(write.cpu_wait_ns);
    without_cpu_wait.record(write.took_ns - write.cpu_wait_ns);
    busy_ns += write.took_ns;
    if (write.took_ns > slowest.took_ns) slowest = write;
}

std::uint64_t WriteTally::per_second() const noexcept {
    return latency.count() * 1'000'000'000 / std::max<std::uint64_t>(1, busy_ns);
}

void WriteTally::add_cpu_wait(const std::string& prefix, std::vector<Measurement>& list) const {
    if (file_kind("/proc/self/schedstat") == FileKind::absent) return;
    list.push_back(
        {prefix + "cpu_wait_p99", "ns",
         "run-queue time of the gate's threads per write, from schedstat", Scalar{cpu_wait.p99()}});
    list.push_back(
        {prefix + "p99_without_cpu_wait", "ns", "each write's latency minus its run-queue time",
         Scalar{without_cpu_wait.p99()}});
}

void WriteTimer::find_threads(int ignored_thread) {
    threads_.clear();
    for (const std::string& thread : list_directory("/proc/self/task").value_or({})) {
        if (thread == std::to_string(ignored_thread)) continue;
        const std::string path = "/proc/self/task/" + thread + "/schedstat";
        if (UniqueFd file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)})
            threads_.push_back(std::move(file));
    }
    queued_ns_ = run_queue_ns();
}

std::uint64_t WriteTimer::run_queue_ns() const {
    std::uint64_t total = 0;
    for (const UniqueFd& thread : threads_) {
        std::array<char, 96> line{}; // "<running> <waiting> <time slices>"
        total += number_in_column(reread(thread.get(), line), 1).value_or(0);
    }
    return total;
}

void WriteTimer::start() {
    started_ = std::chrono::steady_clock::now();
}

TimedWrite WriteTimer::stop() {
    const std::chrono::nanoseconds elapsed = std::chrono::steady_clock::now() - started_;
    const auto took = static_cast<std::uint64_t>(elapsed.count());
    const std::uint64_t before = std::exchange(queued_ns_, run_queue_ns());
    // The sum falls when a worker exits, and two threads can wait at the same time.
    return {took, std::min(took, queued_ns_ - std::min(queued_ns_, before))};
}

} // namespace promtact::gates
