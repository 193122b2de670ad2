// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cstring>
#include <memory>

#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <promtact/base/os/pipe.hpp>
#include <promtact/base/text.hpp>
#include <promtact/engine/adapter_errors.hpp>
#include <promtact/sim/run.hpp>

#include "crash_probe_internal.hpp"
#include "processes_internal.hpp"
#include "program/failure_text_internal.hpp"
#include "step_watch_internal.hpp"

namespace promtact::sim {
namespace {

std::uint64_t probed_crashes = 0;

/// Shared memory that outlives the child. Pages are only allocated when they are written.
struct Tape {
    struct Slot {
        ObservedCall::Arguments arguments{};
        std::array<char, 256> words{};
    };
    static constexpr std::size_t slots_max = 1 << 16;

    std::atomic<std::uint64_t> heartbeat{0};
    bool survived = false;
    bool after_last_step = false;
    engine::RunPlace place{};
    std::uint64_t last_operation = 0;
    std::size_t used = 0;
    alignas(Slot) std::array<std::byte, slots_max * sizeof(Slot)> slots;

    Slot* slot(std::size_t i) { return reinterpret_cast<Slot*>(slots.data()) + i; }
};

class TapeWriter final : public EventSink, public engine::FateEditor {
  public:
    TapeWriter(Tape& tape, const EventSink* sink) : tape_(tape), sink_(sink) {}
    [[nodiscard]] bool wants_words() const override {
        return sink_ != nullptr && sink_->wants_words();
    }
    [[nodiscard]] bool wants_disk_activity() const override {
        return sink_ != nullptr && sink_->wants_disk_activity();
    }
    void on_event(const engine::Event& event, std::string_view words) override {
        engine::fold(trace_, event);
        tape_.place.event = event.sequence;
        tape_.place.trace = trace_.value();
        add(event, words);
    }
    void on_send(Step, std::uint64_t message) override { add(ObservedCall::Send{message}); }
    void on_client_request(const engine::ClientOperation& operation) override {
        tape_.last_operation = std::max(tape_.last_operation, operation.id);
        add(operation);
    }
    void on_client_answer(const engine::ClientAnswer& answer) override { add(answer); }
    void on_disk(NodeId node, DiskActivity activity, std::string_view words) override {
        add(ObservedCall::Disk{node, activity}, words);
    }
    void edit(const engine::FateKey& key, engine::Fate& fate) override {
        add(ObservedCall::Decision{key, fate});
    }

  private:
    void add(const ObservedCall::Arguments& arguments, std::string_view words = {}) {
        if (tape_.used == Tape::slots_max) return;
        auto* slot = new (tape_.slot(tape_.used)) Tape::Slot{arguments};
        words.copy(slot->words.data(), slot->words.size() - 1);
        ++tape_.used;
    }

    Tape& tape_;
    const EventSink* sink_;
    TraceHash trace_{};
};

/// The last line of stderr that identifies a crash. It tells one assertion from another, so it
/// must have no process id, address or other output of the protocol.
std::string cause_in(std::string_view output) {
    constexpr auto npos = std::string_view::npos;
    std::string cause;
    for (const std::string_view line : program::lines_of(output)) {
        if (const std::size_t at = line.find(": Assertion "); at != npos) {
            // "[program: ]file:line: function: Assertion `condition' failed."
            std::size_t end = line.find(": ");
            const std::size_t begin =
                line.substr(0, end).find(':') == npos && end < at ? end + 2 : 0;
            end = line.find(": ", begin);
            const std::string_view place = line.substr(begin, end - begin);
            cause = std::string(place.substr(place.rfind('/') + 1)).append(line.substr(at));
        } else if (
            line.starts_with("assertion failed: ") || line.starts_with("SUMMARY: ") ||
            line.starts_with("  what(): ")) {
            cause = strings::trimmed(line);
        }
    }
    return cause;
}

/// Reads until the child closes its stderr, and returns the end of it.
std::string last_output(int fd, const Tape& tape) {
    std::string output;
    std::array<char, 16 << 10> buffer;
    for (std::uint64_t heartbeat = 0;;) {
        pollfd polled{.fd = fd, .events = POLLIN, .revents = 0};
        const int ready = ::poll(&polled, 1, 100);
        const std::uint64_t now = tape.heartbeat;
        if (std::exchange(heartbeat, now) != now) StepWatch::note();
        if (ready <= 0) continue;
        const ssize_t got = ::read(fd, buffer.data(), buffer.size());
        if (got <= 0) return output;
        if (output.size() > 2 * buffer.size()) output.erase(0, buffer.size());
        output.append(buffer.data(), static_cast<std::size_t>(got));
    }
}

std::optional<Crash> probe(const std::function<void(Tape&)>& work) {
    void* memory = ::mmap(
        nullptr, sizeof(Tape), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE,
        -1, 0);
    if (memory == MAP_FAILED) return std::nullopt;
    const auto unmap = [](Tape* mapped) { ::munmap(mapped, sizeof(Tape)); };
    const std::unique_ptr<Tape, decltype(unmap)> tape(new (memory) Tape, unmap);
    Result<Pipe> pipe = open_pipe();
    if (!pipe) return std::nullopt;
    const pid_t child = fork_tied();
    if (child < 0) return std::nullopt;
    if (child == 0) {
        ::prctl(PR_SET_DUMPABLE, 0); // shrinking would leave thousands of core dumps
        ::dup2(pipe->write.get(), STDOUT_FILENO);
        ::dup2(pipe->write.get(), STDERR_FILENO);
        static_cast<void>(engine::thrown_by("the protocol", [&] { work(*tape); }));
        tape->survived = true;
        ::_exit(0);
    }
    pipe->write.reset();
    const std::string cause = cause_in(last_output(pipe->read.get(), *tape));
    const int status = wait_for_exit(child);
    if (tape->survived) return std::nullopt;
    ++probed_crashes;
    Crash crash{
        .text =
            std::string(crash_prefix) + how_it_ended(status) + (cause.empty() ? "" : ": " + cause),
        .place = tape->place,
        .after_last_step = tape->after_last_step,
        .last_operation = tape->last_operation};
    for (std::size_t i = 0; i < std::min(tape->used, Tape::slots_max); ++i)
        crash.calls.push_back({tape->slot(i)->arguments, tape->slot(i)->words.data()});
    return crash;
}

} // namespace

std::optional<Crash>
probe_run(const Protocol& protocol, const std::function<Case()>& plan, const EventSink* sink) {
    return probe([&](Tape& tape) {
        const Case run = plan();
        tape.place.seed = run.scenario.seed;
        const auto next_step = [&](const Session& session) {
            tape.used = 0;
            tape.place = session.place();
            tape.after_last_step = session.stop() || tape.place.step.value() >= run.scenario.steps;
            if (!tape.after_last_step) tape.place.step = tape.place.step + 1;
        };
        const Protocol watched{.start = [&](const Case& one) {
            auto session = protocol.start(one);
            next_step(*session);
            return session;
        }};
        const auto beat = [&tape] {
            ++tape.heartbeat;
            return false;
        };
        TapeWriter writer(tape, sink);
        static_cast<void>(run_case(
            watched, run,
            {.sink = &writer, .editor = &writer, .after_step = next_step, .interrupted = beat}));
    });
}

bool ends_process(const std::function<void()>& work) {
    return probe([&work](Tape&) { work(); }).has_value();
}

std::uint64_t crashes_probed() {
    return probed_crashes;
}

} // namespace promtact::sim
