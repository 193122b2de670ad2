// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Fills a FileInputLog from the system calls that take a path.
#include <algorithm>
#include <cerrno>
#include <set>
#include <sstream>

#include <fcntl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <climits>

#include <promtact/base/os/read_file.hpp>
#include <promtact/trace/file_inputs.hpp>
#include <promtact/trace/shared_tracer.hpp>
#include <promtact/trace/system_calls.hpp>

#include "unshifted_time_internal.hpp"

namespace promtact::process {

namespace {

enum class InputUse : std::uint8_t {
    open, // the clock's tracer stops these, too
    look,
    socket,
    connect,
    unlisted, // it reaches other processes, or changes what paths mean
};

std::optional<InputUse> use_of(std::uint64_t number) {
    constexpr auto unlisted = std::to_array<std::uint64_t>(
        {SYS_bind, SYS_shmat, SYS_chroot, SYS_pivot_root, SYS_mount, SYS_move_mount, SYS_setns,
         SYS_open_by_handle_at});
    if (std::ranges::count(unlisted, number) > 0) return InputUse::unlisted;
    if (number == SYS_socket) return InputUse::socket;
    if (number == SYS_connect) return InputUse::connect;
    const trace::SystemCall* const call = trace::find_system_call(number);
    if (call == nullptr || call->file.path < 0) return std::nullopt;
    if (opens_to_read(*call)) return InputUse::open;
    if (call->kind == trace::CallKind::lookup) return InputUse::look;
    return std::nullopt;
}

std::string proc_entry(pid_t thread, const std::string& name) {
    return "/proc/" + std::to_string(thread) + "/" + name;
}

/// A descriptor was listed when it was opened.
bool names_own_descriptor(std::string_view path) {
    const std::string_view folder = path.substr(0, path.rfind('/'));
    return folder == "/dev/fd" || folder == "/proc/self/fd" || path == "/dev/fd" ||
           path == "/dev/stdin" || path == "/dev/stdout" || path == "/dev/stderr";
}

bool may_leave_proc(std::string_view path) {
    return std::ranges::any_of(std::array{"/cwd/", "/root/", "/fd/", "/../"}, [&](auto part) {
        return path.find(part) != std::string_view::npos;
    });
}

class InputTracer final : public TracerGuest {
  public:
    explicit InputTracer(FileInputLog& log) : log_(log) {}

    void before_wait() override {}
    bool take(int thread, int status) override {
        const int event = WIFSTOPPED(status) ? status >> 16 : 0;
        if (event == PTRACE_EVENT_EXEC) note_image(thread);
        const auto entry =
            event == PTRACE_EVENT_SECCOMP ? Registers::at_entry(thread) : std::nullopt;
        if (!entry) return false;
        const Registers& registers = *entry;
        const std::optional<InputUse> use = use_of(registers.number);
        if (!use) return false;
        if (use == InputUse::unlisted) {
            log_.give_up();
        } else if (use == InputUse::socket) {
            if (static_cast<int>(registers.arguments[0]) != AF_UNIX) log_.give_up();
        } else if (use == InputUse::connect) {
            note_peer(thread, registers.arguments[1]);
        } else {
            const trace::FileArgument file = trace::find_system_call(registers.number)->file;
            const auto argument = [&](int index) {
                return registers.arguments[static_cast<std::size_t>(index)];
            };
            const int directory = file.fd < 0 ? AT_FDCWD : static_cast<int>(argument(file.fd));
            note(thread, directory, path_at(thread, argument(file.path)), *use);
        }
        if (use == InputUse::open) return false;
        ::ptrace(PTRACE_CONT, thread, nullptr, nullptr);
        return true;
    }

  private:
    std::string path_at(pid_t thread, std::uint64_t address) {
        if (address == 0) return {};
        const std::optional<std::string> path = trace::read_path(thread, address);
        if (path && path->size() < PATH_MAX) return *path;
        log_.give_up();
        return {};
    }

    /// Shells look up their user, for which the C library tries nscd.
    void note_peer(pid_t thread, std::uint64_t address) {
        sa_family_t family = 0;
        if (!read_from(thread, address, family) || family != AF_UNIX) return log_.give_up();
        const std::string path = path_at(thread, address + offsetof(sockaddr_un, sun_path));
        if (!path.ends_with("/nscd/socket")) log_.give_up();
    }

    /// The kernel itself opens the loader, and the interpreter that it puts before the arguments.
    void note_image(pid_t thread) {
        constexpr Bytes most{4U << 20U};
        const auto maps = read_text_file(proc_entry(thread, "maps"), most);
        const auto command = read_text_file(proc_entry(thread, "cmdline"), most);
        if (!maps || !command) return log_.give_up();
        std::istringstream lines(*maps);
        for (std::string line; std::getline(lines, line);) {
            if (const std::size_t path = line.find('/'); path != std::string::npos)
                note(thread, AT_FDCWD, line.substr(path), InputUse::look);
        }
        note(thread, AT_FDCWD, command->substr(0, command->find('\0')), InputUse::look);
    }

    void note(pid_t thread, int directory, std::string path, InputUse use) {
        if (path.empty()) return;
        path = trace::full_path(thread, directory, path);
        if (!path.starts_with('/')) return log_.give_up();
        if (names_own_descriptor(path)) return;
        if (path.starts_with("/proc/") || path.starts_with("/sys/") ||
            path.starts_with("/dev/fd/")) {
            if (may_leave_proc(path)) log_.give_up();
            return;
        }
        struct stat file {};
        if (use == InputUse::open && ::stat(path.c_str(), &file) == 0) {
            if (S_ISFIFO(file.st_mode) || S_ISBLK(file.st_mode)) return log_.give_up();
            if (S_ISDIR(file.st_mode)) path += '/';
        }
        if (seen_.insert(path).second) log_.add(path, input_state(path));
    }

    FileInputLog& log_;
    std::set<std::string> seen_{};
};

} // namespace

trace::SeccompProgram input_filter() {
    trace::SeccompFilter filter = all_clock_rules();
    for (const trace::SystemCall& call : trace::system_calls())
        if (use_of(call.number)) filter.trace(call.number);
    filter.trace(SYS_move_mount); // the table lacks it
    return filter.compile();
}

int fork_under_input_tracer(
    TracedClock& clock, FileInputLog& log, const trace::SeccompProgram& filter) {
    InputTracer guest(log);
    return fork_under_shared_tracer(clock, &guest, filter);
}

} // namespace promtact::process
