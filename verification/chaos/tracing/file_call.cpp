// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdio>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <climits>

#include <promtact/sandbox/layer.hpp>
#include <promtact/trace/system_calls.hpp>
#include <promtact/trace/tracee.hpp>

#include "file_call_internal.hpp"

namespace promtact::chaos {
namespace file_call {
namespace {

using trace::CallKind;

std::optional<EventKind> event_kind_of(const trace::SystemCall& call) {
    switch (call.kind) {
    case CallKind::fsync:
        return EventKind::fsync;
    case CallKind::write:
    case CallKind::copy:
    case CallKind::fallocate:
    case CallKind::truncate:
        return EventKind::write;
    case CallKind::open:
    case CallKind::mkdir:
    case CallKind::mknod:
    case CallKind::link:
    case CallKind::symlink:
        return EventKind::create;
    case CallKind::rename:
        return EventKind::rename;
    case CallKind::unlink:
    case CallKind::rmdir:
        return EventKind::unlink;
    default:
        return std::nullopt;
    }
}

// Finds files as the calling thread does. It opens none, because a descriptor that another thread's
// fork() inherits would keep the disk busy in a power cut. An empty path stands for no file.
class Caller {
  public:
    explicit Caller(const FileCall& call)
        : call_(call), proc_("/proc/" + std::to_string(call.thread)) {}

    [[nodiscard]] std::string path_of(trace::FileArgument name, bool follow) const {
        const int fd = name.fd < 0 ? AT_FDCWD : static_cast<int>(argument(name.fd));
        if (name.path < 0) return descriptor(fd);
        const std::string given = trace::read_path(call_.thread, argument(name.path)).value_or("");
        if (given.starts_with('/')) return resolve("", given, follow);
        const std::string base = given.empty() ? "" : descriptor(fd);
        return base.empty() ? base : resolve(base == "/" ? "" : base, given, follow);
    }

    [[nodiscard]] bool exists(const std::string& path) const {
        struct stat status {};
        return !path.empty() && ::lstat((proc_ + "/root" + path).c_str(), &status) == 0;
    }

    [[nodiscard]] std::uint64_t argument(int index) const {
        return call_.arguments[static_cast<std::size_t>(index)];
    }

  private:
    [[nodiscard]] std::string link(const std::string& below) const {
        std::array<char, PATH_MAX> target{};
        const ssize_t size = ::readlink((proc_ + below).c_str(), target.data(), target.size());
        return {target.data(), size < 0 ? 0 : static_cast<std::size_t>(size)};
    }

    [[nodiscard]] std::string descriptor(int fd) const {
        constexpr std::string_view removed = " (deleted)";
        std::string path = trace::full_path(call_.thread, fd, "");
        if (!path.starts_with('/')) return {}; // a socket or a pipe
        if (path.ends_with(removed)) path.resize(path.size() - removed.size());
        const std::string root = link("/root");
        if (root == "/") return path;
        if (path == root) return "/";
        return path.starts_with(root + "/") ? path.substr(root.size()) : "";
    }

    // The kernel would follow an absolute link from our root, and not from the caller's.
    [[nodiscard]] std::string resolve(std::string path, std::string rest, bool follow) const {
        constexpr int links_max = 40;
        for (int links = 0; !rest.empty();) {
            const std::string part = rest.substr(0, rest.find('/'));
            rest.erase(0, rest.find_first_not_of('/', part.size()));
            if (part == ".." && !path.empty()) path.erase(path.rfind('/'));
            if (part.empty() || part == "." || part == "..") continue;
            path.append("/").append(part);
            const std::string target = follow || !rest.empty() ? link("/root" + path) : "";
            if (target.empty()) continue;
            if (++links > links_max) return {};
            path.erase(target.starts_with('/') ? 0 : path.rfind('/'));
            rest = target + "/" + rest;
        }
        return path;
    }

    const FileCall& call_;
    std::string proc_;
};

// As an event names it. Empty if it is not among the node's files.
std::string subject_of(const std::string& path, const NodePlaces& places) {
    for (const std::string& top : places.data)
        if (sandbox::is_within(path, top)) return path == top ? "." : path.substr(top.size() + 1);
    const auto has_it = [&](const std::string& top) { return sandbox::is_within(path, top); };
    constexpr std::array not_of_root{"/dev", "/proc", "/sys", "/run/promtact-node"};
    if (places.root) return std::ranges::none_of(not_of_root, has_it) ? path : "";
    return std::ranges::any_of(places.volumes, has_it) ? path : "";
}

} // namespace
} // namespace file_call

trace::SeccompProgram file_call_filter(CallTraps::Stops stops) {
    using Stops = CallTraps::Stops;
    trace::SeccompFilter filter(SECCOMP_RET_TRACE | file_call_mark);
    for (const trace::SystemCall& call : trace::system_calls()) {
        const std::optional<EventKind> kind = file_call::event_kind_of(call);
        if (!kind || (kind == EventKind::write && stops != Stops::all)) continue;
        if (kind != EventKind::fsync && stops == Stops::syncs) continue;
        if (call.kind == trace::CallKind::open && call.flags >= 0) {
            const auto flags = static_cast<std::size_t>(call.flags);
            filter.trace(call.number, {trace::argument_has_any(flags, O_CREAT | O_TRUNC)});
        } else {
            filter.trace(call.number);
        }
    }
    filter.trace(SYS_ptrace);
    return filter.compile();
}

std::optional<Event>
event_of(const FileCall& call, const NodePlaces& places, const CallTraps& traps) {
    const trace::SystemCall* const known = trace::find_system_call(call.number);
    const auto kind = known != nullptr ? file_call::event_kind_of(*known) : std::nullopt;
    if (!kind) return std::nullopt;
    const bool opens = known->kind == trace::CallKind::open;
    if (!traps.cares(places.node, *kind) && !(opens && traps.cares(places.node, EventKind::write)))
        return std::nullopt;
    const file_call::Caller caller(call);
    const std::string path =
        caller.path_of(trace::affected_file(*known), opens || kind == EventKind::write);
    Event event{*kind, places.node, file_call::subject_of(path, places)};
    if (event.subject.empty()) return std::nullopt;
    bool changes = true;
    if (opens) {
        const std::uint64_t flags =
            trace::open_flags(call.thread, *known, caller.argument(known->file.path + 1));
        const bool old = caller.exists(path);
        if (old) event.kind = EventKind::write;
        changes = old ? (flags & (O_TRUNC | O_EXCL)) == O_TRUNC : (flags & O_CREAT) != 0;
    } else if (event.kind == EventKind::rename) {
        const std::string from = caller.path_of(known->file, false);
        const bool keeps =
            call.number == SYS_renameat2 && (call.arguments[4] & RENAME_NOREPLACE) != 0;
        event.from = file_call::subject_of(from, places);
        changes = caller.exists(from) && !(keeps && caller.exists(path));
    } else if (known->file.path >= 0) {
        changes = caller.exists(path) != (event.kind == EventKind::create);
    }
    if (!changes) return std::nullopt;
    return event;
}

} // namespace promtact::chaos
