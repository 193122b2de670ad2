// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <atomic>

#include <promtact/base/private_outputs.hpp>
#include <promtact/harness/long_run.hpp>
#include <promtact/harness/outputs.hpp>

namespace promtact::harness {
namespace {

std::atomic<bool> interrupted = false; // the workers of a search read it too
static_assert(std::atomic<bool>::is_always_lock_free);
void on_interrupt(int) {
    interrupted = true;
    static_cast<void>(std::signal(SIGINT, SIG_DFL));
    static_cast<void>(std::signal(SIGTERM, SIG_DFL));
}

} // namespace

InterruptGuard::InterruptGuard()
    : before_(std::signal(SIGINT, on_interrupt)), before_term_(std::signal(SIGTERM, on_interrupt)),
      before_pipe_(std::signal(SIGPIPE, SIG_IGN)) {}
InterruptGuard::~InterruptGuard() {
    static_cast<void>(std::signal(SIGINT, before_));
    static_cast<void>(std::signal(SIGTERM, before_term_));
    static_cast<void>(std::signal(SIGPIPE, before_pipe_));
}
bool InterruptGuard::seen() noexcept {
    return interrupted;
}

Result<void>
may_write(const std::vector<OutputFile>& files, std::span<const std::filesystem::path> read) {
    note_inputs(read);
    std::vector<Output> outputs;
    outputs.reserve(files.size());
    for (const OutputFile& file : files)
        outputs.push_back({file.path, marked_with(file.mark)});
    return check_outputs(outputs, {.read = {read.begin(), read.end()}});
}

} // namespace promtact::harness
