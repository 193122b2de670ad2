// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdio>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include <climits>

#include <promtact/base/seccomp_filter.hpp>
#include <promtact/sandbox/layer.hpp>

#include "file_call_internal.hpp"

namespace promtact::chaos {
namespace file_call {
namespace {

constexpr std::size_t absent = SIZE_MAX;

// The arguments that name a file: a descriptor, a path, or a path relative to a descriptor.
struct Name {
    std::size_t fd = absent;
    std::size_t path = absent;
};

enum class Opens : std::uint8_t { no, with_flags, with_how, always_anew };

struct Signature {
    std::uint32_t number = 0;
    EventKind kind = EventKind::write;
    Name name{};
    Name from{};
    Opens opens = Opens::no; // the flags follow the path
};

constexpr auto signatures = std::to_array<Signature>({
    {SYS_fsync, EventKind::fsync, {0}}, {SYS_fdatasync, EventKind::fsync, {0}},
        {SYS_write, EventKind::write, {0}}, {SYS_writev, EventKind::write, {0}},
        {SYS_pwrite64, EventKind::write, {0}}, {SYS_pwritev, EventKind::write, {0}},
        {SYS_pwritev2, EventKind::write, {0}}, {SYS_sendfile, EventKind::write, {0}},
        {SYS_splice, EventKind::write, {2}}, {SYS_copy_file_range, EventKind::write, {2}},
        {SYS_fallocate, EventKind::write, {0}}, {SYS_ftruncate, EventKind::write, {0}},
        {SYS_truncate, EventKind::write, {absent, 0}},
        {SYS_openat, EventKind::create, {0, 1}, {}, Opens::with_flags},
        {SYS_openat2, EventKind::create, {0, 1}, {}, Opens::with_how},
        {SYS_mkdirat, EventKind::create, {0, 1}}, {SYS_mknodat, EventKind::create, {0, 1}},
        {SYS_linkat, EventKind::create, {2, 3}}, {SYS_symlinkat, EventKind::create, {1, 2}},
        {SYS_renameat2, EventKind::rename, {2, 3}, {0, 1}},
        {SYS_unlinkat, EventKind::unlink, {0, 1}},
#if defined(SYS_renameat)
        {SYS_renameat, EventKind::rename, {2, 3}, {0, 1}},
#endif
#if defined(SYS_open) // arm64 has only the calls above
        {SYS_open, EventKind::create, {absent, 0}, {}, Opens::with_flags},
        {SYS_creat, EventKind::create, {absent, 0}, {}, Opens::always_anew},
        {SYS_mkdir, EventKind::create, {absent, 0}}, {SYS_mknod, EventKind::create, {absent, 0}},
        {SYS_link, EventKind::create, {absent, 1}}, {SYS_symlink, EventKind::create, {absent, 1}},
        {SYS_rename, EventKind::rename, {absent, 1}, {absent, 0}},
        {SYS_unlink, EventKind::unlink, {absent, 0}}, {SYS_rmdir, EventKind::unlink, {absent, 0}},
#endif
});

// Finds files as the calling thread does. It opens none, because a descriptor that another thread's
// fork() inherits would keep the disk busy in a power cut. An empty path stands for no file.
class Caller {
  public:
    explicit Caller(const FileCall& call)
        : call_(call), proc_("/proc/" + std::to_string(call.thread)) {}

    [[nodiscard]] std::string path_of(Name name, bool follow) const {
        const int fd = name.fd == absent ? AT_FDCWD : static_cast<int>(call_.arguments[name.fd]);
        if (name.path == absent) return descriptor(fd);
        std::array<char, PATH_MAX + 1> given{};
        read(name.path, given.data(), PATH_MAX);
        if (given[0] == '/') return resolve("", given.data(), follow);
        const std::string base = given[0] == 0 ? "" : descriptor(fd);
        return base.empty() ? base : resolve(base == "/" ? "" : base, given.data(), follow);
    }

    [[nodiscard]] bool exists(const std::string& path) const {
        struct stat status {};
        return !path.empty() && ::lstat((proc_ + "/root" + path).c_str(), &status) == 0;
    }

    [[nodiscard]] std::uint64_t open_flags(const Signature& signature) const {
        std::uint64_t flags = O_CREAT | O_TRUNC;
        if (signature.opens == Opens::with_flags) flags = call_.arguments[signature.name.path + 1];
        if (signature.opens == Opens::with_how) read(signature.name.path + 1, &flags, sizeof flags);
        return flags;
    }

  private:
    // It stops at the first page that is not mapped.
    void read(std::size_t argument, void* into, std::size_t size) const {
        const iovec ours{into, size};
        const iovec theirs{reinterpret_cast<void*>(call_.arguments[argument]), size};
        ::process_vm_readv(call_.thread, &ours, 1, &theirs, 1, 0);
    }

    [[nodiscard]] std::string link(const std::string& below) const {
        std::array<char, PATH_MAX> target{};
        const ssize_t size = ::readlink((proc_ + below).c_str(), target.data(), target.size());
        return {target.data(), size < 0 ? 0 : static_cast<std::size_t>(size)};
    }

    [[nodiscard]] std::string descriptor(int fd) const {
        constexpr std::string_view removed = " (deleted)";
        std::string path = link(fd == AT_FDCWD ? "/cwd" : "/fd/" + std::to_string(fd));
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

int stop_at_file_calls(CallTraps::Stops stops) {
    using Stops = CallTraps::Stops;
    process::SeccompFilter filter(SECCOMP_RET_TRACE | file_call_mark);
    for (const file_call::Signature& call : file_call::signatures) {
        if (call.kind == EventKind::write && stops != Stops::all) continue;
        if (call.kind != EventKind::fsync && stops == Stops::syncs) continue;
        if (call.opens == file_call::Opens::with_flags) {
            filter.trace(
                call.number, {{.index = call.name.path + 1, .min = 1, .mask = O_CREAT | O_TRUNC}});
        } else {
            filter.trace(call.number);
        }
    }
    filter.trace(SYS_ptrace);
    return filter.install_with(SECCOMP_FILTER_FLAG_SPEC_ALLOW) == 0 ? 0 : errno;
}

std::optional<Event>
event_of(const FileCall& call, const NodePlaces& places, const CallTraps& traps) {
    using file_call::signatures;
    const auto* const known =
        std::ranges::find(signatures, call.number, &file_call::Signature::number);
    if (known == signatures.end()) return std::nullopt;
    const bool opens = known->opens != file_call::Opens::no;
    if (!traps.cares(places.node, known->kind) &&
        !(opens && traps.cares(places.node, EventKind::write)))
        return std::nullopt;
    const file_call::Caller caller(call);
    const std::string path = caller.path_of(known->name, opens || known->kind == EventKind::write);
    Event event{known->kind, places.node, file_call::subject_of(path, places)};
    if (event.subject.empty()) return std::nullopt;
    bool changes = true;
    if (opens) {
        const std::uint64_t flags = caller.open_flags(*known);
        const bool old = caller.exists(path);
        if (old) event.kind = EventKind::write;
        changes = old ? (flags & (O_TRUNC | O_EXCL)) == O_TRUNC : (flags & O_CREAT) != 0;
    } else if (event.kind == EventKind::rename) {
        const std::string from = caller.path_of(known->from, false);
        const bool keeps =
            call.number == SYS_renameat2 && (call.arguments[4] & RENAME_NOREPLACE) != 0;
        event.from = file_call::subject_of(from, places);
        changes = caller.exists(from) && !(keeps && caller.exists(path));
    } else if (known->name.path != file_call::absent) {
        changes = caller.exists(path) != (event.kind == EventKind::create);
    }
    if (!changes) return std::nullopt;
    return event;
}

} // namespace promtact::chaos
