// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Fills a FileInputLog from the system calls that take a path.
#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <sstream>

#include <fcntl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <climits>

#include <promtact/base/file_inputs.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/base/seccomp_filter.hpp>

#include "forked_tracer_internal.hpp"
#include "tracee_internal.hpp"

namespace promtact::process {

namespace {

enum class InputUse : std::uint8_t {
    open, // the clock's tracer stops these, too
    look,
    socket,
    connect,
    unlisted, // it reaches other processes, or changes what paths mean
};

struct InputCall {
    std::uint32_t number = 0;
    InputUse use = InputUse::look;
    std::size_t path = 0; // which argument; if 1, argument 0 is its directory
};

constexpr auto input_calls = std::to_array<InputCall>({
    {old_open, InputUse::open},
    {SYS_openat, InputUse::open, 1},
    {SYS_openat2, InputUse::open, 1},
    {SYS_execve},
    {old_stat},
    {old_lstat},
    {old_access},
    {old_readlink},
    {SYS_chdir},
    {SYS_getxattr},
    {SYS_lgetxattr},
    {SYS_execveat, InputUse::look, 1},
    {SYS_newfstatat, InputUse::look, 1},
    {SYS_statx, InputUse::look, 1},
    {SYS_faccessat, InputUse::look, 1},
    {SYS_faccessat2, InputUse::look, 1},
    {SYS_readlinkat, InputUse::look, 1},
    {SYS_socket, InputUse::socket},
    {SYS_connect, InputUse::connect},
    {SYS_bind, InputUse::unlisted},
    {SYS_shmat, InputUse::unlisted},
    {SYS_chroot, InputUse::unlisted},
    {SYS_pivot_root, InputUse::unlisted},
    {SYS_mount, InputUse::unlisted},
    {SYS_move_mount, InputUse::unlisted},
    {SYS_setns, InputUse::unlisted},
    {SYS_open_by_handle_at, InputUse::unlisted},
});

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
        const auto call = std::ranges::find(input_calls, registers.number, &InputCall::number);
        if (call == input_calls.end()) return false;
        if (call->use == InputUse::unlisted) {
            log_.give_up();
        } else if (call->use == InputUse::socket) {
            if (static_cast<int>(registers.arguments[0]) != AF_UNIX) log_.give_up();
        } else if (call->use == InputUse::connect) {
            note_peer(thread, registers.arguments[1]);
        } else {
            const int directory =
                call->path == 0 ? AT_FDCWD : static_cast<int>(registers.arguments[0]);
            note(thread, directory, path_at(thread, registers.arguments[call->path]), call->use);
        }
        if (call->use == InputUse::open) return false;
        ::ptrace(PTRACE_CONT, thread, nullptr, nullptr);
        return true;
    }

  private:
    std::string path_at(pid_t thread, std::uint64_t address) {
        std::string path;
        if (address == 0) return path;
        // Aligned pieces do not cross into a page that is not mapped.
        for (std::array<char, 256> piece{}; path.size() < PATH_MAX;) {
            const std::uint64_t next = address + path.size();
            const std::size_t skipped = next % piece.size();
            if (!read_from(thread, next - skipped, piece)) break;
            const auto end = std::find(piece.begin() + skipped, piece.end(), '\0');
            path.append(piece.begin() + skipped, end);
            if (end != piece.end()) return path;
        }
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
        if (!path.starts_with('/')) {
            const std::string link =
                directory == AT_FDCWD ? "cwd" : "fd/" + std::to_string(directory);
            std::error_code ignored;
            const auto base = std::filesystem::read_symlink(proc_entry(thread, link), ignored);
            if (!base.is_absolute()) return log_.give_up();
            path = base / path;
        }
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

int fork_under_input_tracer(TracedClock& clock, FileInputLog& log) {
    InputTracer guest(log);
    if (const int error = fork_under_shared_tracer(clock, &guest); error != 0) return error;
    SeccompFilter filter;
    for (const InputCall& call : input_calls)
        filter.trace(call.number);
    return filter.install();
}

} // namespace promtact::process
