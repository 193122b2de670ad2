// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdio>

#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/utsname.h>

#include <promtact/base/text/format.hpp>
#include <promtact/crash_model/model.hpp>
#include <promtact/trace/registers.hpp>

#include "handlers_internal.hpp"
#include "real_tree_internal.hpp"
#include "recorder/watched_calls_internal.hpp"

namespace promtact::crash_model {

struct TracedDirectory::State {
    State(std::array<int, 2> pipe, traced::Layout paths)
        : lines(pipe[0]), output(pipe[1]), layout(std::move(paths)) {}

    void dispatch(traced::Stop& stop, traced::SocketGuard& sockets, std::uint64_t& syncs) {
        using traced::Kind;
        if (stop.rule == nullptr) {
            recorder.fail(
                {Errc::unsupported, 0,
                 std::string("the program makes 32-bit system calls; ") + traced::use_fuse});
        } else if (
            stop.is(SYS_flock) ||
            (stop.is(SYS_fcntl) && traced::is_lock_command(stop.integer(1)))) {
            handle_lock(*boot, stop);
        } else if (stop.rule->kind == Kind::lookup) {
            handle_lookup(*boot, stop);
        } else if (stop.rule->kind < Kind::write) {
            handle_name_call(*boot, stop);
        } else if (stop.rule->kind < Kind::socket) {
            handle_data_call(*boot, stop, syncs);
        } else if (stop.rule->kind < Kind::signal) {
            sockets.handle(stop);
        } else {
            processes->handle(stop);
        }
        // A process that has just been killed looks hidden too.
        if (!stop.hidden || !process::Registers::at_entry(stop.thread)) return;
        recorder.fail(
            {Errc::unsupported, 0,
             format_text(
                 "the ptrace recorder cannot see the arguments of {}(). If the program changes its "
                 "user, run Promtact as that user, or with CAP_SYS_PTRACE",
                 stop.rule->name)});
    }

    UniqueFd lines;
    UniqueFd output;
    traced::Layout layout;
    traced::Overlay overlay{layout.work, layout.shared};
    UniqueFd landlock = landlock_rules(layout);
    Recorder recorder{lines.get()};
    traced::RealTree files{layout.disk};
    traced::Boot::Delay delay{};
    std::optional<traced::Boot> boot{};
    std::optional<traced::ProcessGuard> processes{};
    bool shown = false;
    bool test = false;
    bool reads_boot_id = false; // in any recording
};

TracedDirectory::TracedDirectory(std::unique_ptr<State> state) noexcept
    : state_(std::move(state)) {}
TracedDirectory::TracedDirectory(TracedDirectory&& other) noexcept = default;
TracedDirectory::~TracedDirectory() = default;

Result<TracedDirectory>
TracedDirectory::create(const std::string& work, std::vector<std::string> shared) {
    utsname kernel{};
    std::pair<int, int> version;
    ::uname(&kernel);
    if (std::sscanf(kernel.release, "%d.%d", &version.first, &version.second) != 2 ||
        version < std::pair(5, 3) || !can_watch_calls() || ::getpagesize() != page_bytes) {
        return Error{
            Errc::unsupported, 0,
            "the ptrace recorder needs Linux 5.3 with seccomp and pages of 4 KiB, on x86-64 or "
            "arm64"};
    }
    if (traced::link_target(AT_FDCWD, "/proc/self") != std::to_string(::getpid())) {
        return Error{
            Errc::unsupported, 0, "the ptrace recorder needs the /proc of its own PID namespace"};
    }
    std::array<int, 2> pipe{};
    if (::pipe2(pipe.data(), O_CLOEXEC) != 0) return Error::from_errno(errno, "create a pipe");
    ::fcntl(pipe[0], F_SETFL, O_NONBLOCK);
    ::fchmod(pipe[1], 0666); // a writer that has dropped its privileges may open /dev/stdout
    const std::string output =
        traced::link_target(AT_FDCWD, format_text("/proc/self/fd/{}", pipe[1]).c_str());
    return TracedDirectory(std::make_unique<State>(
        pipe, traced::Layout{work, work + "/disk", std::move(shared), output}));
}

void TracedDirectory::begin(Image start, const RecordOptions& options) {
    State& state = *state_;
    constexpr dev_t no_device = ~dev_t{0}; // every binary can be read where it is
    if (options.stacks) state.recorder.stacks.start(no_device, "");
    state.recorder.begin(std::move(start), options);
    state.processes.reset();
    state.processes.emplace(
        state.boot.emplace(state.layout, state.overlay, state.recorder, state.delay));
    state.shown = state.test = false;
}

void TracedDirectory::await_test() {
    PROMTACT_ASSERT(!state_->shown);
    state_->recorder.await_test(state_->layout.disk);
    state_->test = true;
}

Result<TracedRun> TracedDirectory::run(
    const process::Options& command, Tracing tracing, const std::function<bool()>& stop) {
    State& state = *state_;
    Recorder& recorder = state.recorder;
    PROMTACT_ASSERT(recorder.active());
    PROMTACT_ASSERT(tracing.lookups || state.overlay.is_empty());
    if (!state.shown) PROMTACT_TRY(state.files.show(recorder.tree()));
    state.shown = true;
    const auto watches = [&](Call call) {
        return recorder.options().accesses || recorder.options().error.call == call;
    };
    state.boot->extras = {
        .reads = tracing.reads || state.reads_boot_id || watches(Call::read),
        .opens = watches(Call::open),
        .closes = watches(Call::close),
        .listings = state.test,
        .lookups = tracing.lookups};
    const trace::SeccompProgram filter = traced::filter_for(state.boot->extras);
    traced::SocketGuard sockets(*state.boot);
    std::uint64_t syncs = 0;
    traced::Tracer tracer(
        {.confine = [&] { return traced::confine(state.landlock, filter); },
         .on_call =
             [&](traced::Stop& call) {
                 state.dispatch(call, sockets, syncs);
                 return !recorder.status().ended &&
                        (tracing.lookups || !state.boot->run.used_overlay);
             },
         .on_tick = [&] { recorder.read_lines(); },
         .on_ignored_signal = [&] { recorder.differs(Difference::ignored_signal); }});
    PROMTACT_TRY_ASSIGN(state.boot->run.code, tracer.run(command, stop));
    recorder.disarm_hold();
    state.boot->end_command();
    state.reads_boot_id = state.reads_boot_id || state.boot->read_boot_id;
    recorder.read_lines();
    return std::exchange(state.boot->run, {});
}

Result<Recording> TracedDirectory::end() {
    State& state = *state_;
    Result<Recording> recording = state.recorder.end();
    if (!recording || !state.shown) return recording;
    const Tree& tree = state.recorder.tree();
    for (const auto& [name, inode] : tree[root_inode].entries) {
        if (!state.recorder.test().is_channel(inode)) continue; // whose lines are not in the tree
        const std::string path = (state.layout.disk + "/").append(name.text);
        const UniqueFd emptied(::open(path.c_str(), O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC));
    }
    PROMTACT_TRY(state.files.verify({tree, recording->start.arenas}, state.boot->written));
    return recording;
}

PrivateChanges TracedDirectory::take_private_changes() {
    PrivateChanges& changes = state_->boot->private_changes;
    return changes == PrivateChanges::by_stores ? changes
                                                : std::exchange(changes, PrivateChanges::none);
}

traced::Overlay& TracedDirectory::overlay() noexcept {
    return state_->overlay;
}

bool TracedDirectory::test_said_done() {
    return state_->recorder.test().said_done();
}

int TracedDirectory::output() const noexcept {
    return state_->output.get();
}

Status TracedDirectory::status() const noexcept {
    return state_->recorder.status();
}

std::chrono::nanoseconds TracedDirectory::stack_delay() const noexcept {
    return state_->recorder.stacks.delay() + state_->delay.load();
}

std::set<Difference> TracedDirectory::differences() const {
    return state_->recorder.differences();
}

void TracedDirectory::add(Call call, std::string_view line) {
    PROMTACT_ASSERT(call == Call::acknowledge || call == Call::kill);
    state_->recorder.attempt({.call = call, .data = line}, 0);
    state_->recorder.drop_partial_line();
}

std::string TracedDirectory::lines() {
    return lines_of(state_->recorder.ops());
}

} // namespace promtact::crash_model
