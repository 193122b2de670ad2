// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>

#include <dirent.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/sandbox/cover.hpp>
#include <promtact/sandbox/machine.hpp>

#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace {

namespace fs = std::filesystem;

Result<void> checked(int status, const std::string& what) {
    if (status == 0) return {};
    return Error::from_errno(errno, what);
}

Result<UniqueFd> open_path(const fs::path& path, int flags) {
    UniqueFd fd(::open(path.c_str(), flags | O_CLOEXEC));
    if (!fd) return Error::from_errno(errno, "open " + path.string());
    return fd;
}

Result<void> bind_mount(const fs::path& from, const fs::path& to) {
    return checked(
        ::mount(from.c_str(), to.c_str(), nullptr, MS_BIND | MS_REC, nullptr),
        "bind " + to.string());
}

Result<void> mount_tmpfs(const fs::path& at, const char* mode) {
    return checked(
        ::mount("promtact", at.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, mode),
        "mount a private " + at.string());
}

bool is_below(const fs::path& path, const fs::path& directory) {
    return path.string().starts_with(directory.string() + "/");
}

// The entries of `directory` that the words name, as "--dir=/tmp/db/1" names /tmp/db.
std::vector<fs::path> named_in(const fs::path& directory, const std::vector<std::string>& words) {
    constexpr std::string_view separators = " \t\n\"'`=:;,|&<>()";
    const std::string prefix = directory.string() + "/";
    std::vector<fs::path> named;
    for (const std::string& word : words) {
        for (auto at = word.find(prefix); at != std::string::npos; at = word.find(prefix, at + 1)) {
            const bool starts = at == 0 || word[at - 1] == '/' ||
                                separators.find(word[at - 1]) != std::string_view::npos;
            const std::string rest = word.substr(at + prefix.size());
            const auto end = std::min(rest.find('/'), rest.find_first_of(separators));
            if (starts && end != 0 && !rest.empty())
                named.push_back(directory / rest.substr(0, end));
        }
    }
    return named;
}

// Copies a symbolic link, or creates an empty file or directory with the same owner and mode.
void imitate(const fs::path& from, const fs::path& to) {
    struct stat status {};
    if (::lstat(from.c_str(), &status) != 0) return;
    std::error_code ignored;
    if (S_ISLNK(status.st_mode)) return fs::copy_symlink(from, to, ignored);
    const int made =
        S_ISDIR(status.st_mode) ? ::mkdir(to.c_str(), 0) : ::mknod(to.c_str(), S_IFREG, 0);
    if (made == 0 && ::chown(to.c_str(), status.st_uid, status.st_gid) == 0)
        ::chmod(to.c_str(), status.st_mode & 07777U);
}

// Packages expect the directories that the boot process creates for them, like /run/postgresql.
// Every crash state pays for this, so it makes few calls, with short paths.
void imitate_directories(int parent, const char* name, const std::string& to, int depth) {
    UniqueFd from(depth > 0 ? ::openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1);
    DIR* entries = from ? ::fdopendir(from.get()) : nullptr;
    if (entries == nullptr) return;
    while (const dirent* entry = ::readdir(entries)) { // NOLINT(concurrency-mt-unsafe): our stream
        const std::string copy = to + "/" + entry->d_name;
        struct stat status {};
        if (entry->d_type == DT_REG || copy.ends_with("/.") || copy.ends_with("/..") ||
            ::fstatat(from.get(), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        if (S_ISLNK(status.st_mode)) imitate(sandbox::descriptor_path(from) / entry->d_name, copy);
        if (!S_ISDIR(status.st_mode) || ::mkdir(copy.c_str(), 0) != 0) continue;
        if (::chown(copy.c_str(), status.st_uid, status.st_gid) == 0)
            ::chmod(copy.c_str(), status.st_mode & 07777U);
        imitate_directories(from.get(), entry->d_name, copy, depth - 1);
    }
    static_cast<void>(from.release());
    ::closedir(entries);
}

// Covers `directory` with a tmpfs, except for the `visible` paths below it.
// Requires: `visible` is sorted
Result<void>
make_private(const fs::path& directory, const std::vector<fs::path>& visible, int imitated_depth) {
    std::error_code ignored;
    if (!fs::is_directory(fs::symlink_status(directory, ignored))) return {};
    if (std::ranges::count(visible, directory) > 0) return {};
    PROMTACT_TRY_ASSIGN(const UniqueFd covered, open_path(directory, O_PATH));
    const mode_t mode = static_cast<mode_t>(fs::status(directory, ignored).permissions());
    PROMTACT_TRY(mount_tmpfs(directory, (mode & S_IWOTH) != 0 ? "mode=1777" : "mode=755"));
    imitate_directories(covered.get(), ".", directory, imitated_depth);
    fs::path bound = "-";
    for (const fs::path& path : visible) {
        if (!is_below(path, directory) || path == bound || is_below(path, bound)) continue;
        fs::path relative;
        for (const fs::path& part : path.lexically_relative(directory)) {
            relative /= part;
            imitate(sandbox::descriptor_path(covered) / relative, directory / relative);
        }
        if (fs::is_symlink(path, ignored)) continue;
        const Result<void> made = bind_mount(sandbox::descriptor_path(covered) / relative, path);
        // Other programs replace their temporary files at any time, and may mount anything there.
        if (!made && made.error().sys_errno == ENOSPC) return made.error();
        bound = path;
    }
    return {};
}

// The run's /tmp shows the host's files and directories, but not how its servers are reached.
Result<void> make_tmp_private(const HostFiles& files, std::vector<fs::path> visible) {
    const fs::path tmp = "/tmp";
    std::error_code ignored;
    if (std::ranges::count(visible, tmp) > 0) return {};
    // A command that names another entry may create, replace or remove it for the user to see.
    for (const fs::path& named : named_in(tmp, files.words)) {
        const auto holds = [&](const fs::path& path) {
            return fs::is_directory(named, ignored) && (path == named || is_below(path, named));
        };
        if (!belongs_to_a_server(named) && std::ranges::none_of(visible, holds)) return {};
    }
    for (const std::string& name : list_directory(tmp).value_or({}))
        if (!belongs_to_a_server(tmp / name)) visible.push_back(tmp / name);
    std::ranges::sort(visible);
    return make_private(tmp, visible, 0);
}

// A user namespace may mount /proc only while some other mount of it has no covered file. A
// sandbox's /proc hides this one from programs.
Result<void> keep_an_uncovered_proc() {
    return checked(
        ::mount("proc", "/proc/fs", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr),
        "mount a second /proc");
}

} // namespace

Result<void> cover_files(const std::vector<Cover>& covers) {
    std::vector<UniqueFd> targets;
    for (const Cover& cover : covers) {
        targets.emplace_back();
        // A link into /run, as /etc/resolv.conf often is, leads nowhere here, and is covered
        // itself.
        const bool regular = file_kind(cover.file) == FileKind::regular;
        if (std::error_code ignored; !regular && !fs::is_symlink(cover.file, ignored)) continue;
        PROMTACT_TRY_ASSIGN(
            targets.back(), open_path(cover.file, O_PATH | (regular ? 0 : O_NOFOLLOW)));
    }
    const fs::path scratch = "/dev"; // any directory will do, for a moment
    PROMTACT_TRY(mount_tmpfs(scratch, "mode=755"));
    for (std::size_t i = 0; i < covers.size(); ++i) {
        if (!targets[i]) continue;
        const fs::path source = scratch / covers[i].file.filename();
        const UniqueFd file(::open(source.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0));
        PROMTACT_TRY(checked(file ? ::fchmod(file.get(), 0644) : -1, "create " + source.string()));
        PROMTACT_TRY(write_all(file.get(), bytes_of(covers[i].text), source.native()));
        PROMTACT_TRY(bind_mount(source, sandbox::descriptor_path(targets[i])));
    }
    return checked(::umount2(scratch.c_str(), MNT_DETACH), "unmount a tmpfs from /dev");
}

bool belongs_to_a_server(const fs::path& path) {
    std::error_code ignored;
    const bool lock = path.extension() == ".lock";
    return fs::is_socket(lock ? path.parent_path() / path.stem() : path, ignored) ||
           path.filename().string().starts_with("hsperfdata_");
}

std::string host_name(std::uint32_t host) {
    return "promtact-" + (host == netns::Fabric::clients ? "clients" : std::to_string(host));
}

Result<Machine> Machine::for_clients(const netns::Fabric& fabric, const HostFiles& files) {
    Machine machine;
    machine.name_ = host_name(netns::Fabric::clients);
    std::error_code ignored;
    std::vector<fs::path> used = named_in("/dev/shm", files.words);
    std::erase_if(
        used, [](const fs::path& path) { return file_kind(path) != FileKind::directory; });
    used.insert(used.end(), files.used.begin(), files.used.end());
    for (const fs::path& path : used)
        machine.visible_.push_back(fs::canonical(path, ignored));
    std::ranges::sort(machine.visible_);
    std::string hosts;
    for (std::uint32_t host = 0; host <= fabric.nodes(); ++host)
        hosts += netns::Fabric::address(host).text() + " " + host_name(host) + "\n";
    hosts += read_text_file("/etc/hosts", Bytes{16U << 20}).value_or("127.0.0.1 localhost\n");
    const auto build = [&]() -> Result<void> {
        PROMTACT_TRY(machine.unshare());
        PROMTACT_TRY(cover_files({{"/etc/hosts", hosts}}));
        PROMTACT_TRY(keep_an_uncovered_proc());
        PROMTACT_TRY(make_tmp_private(files, machine.visible_));
        return machine.boot();
    };
    PROMTACT_TRY(netns::run_inside(fabric.host(netns::Fabric::clients), build));
    return machine;
}

Result<Machine> Machine::for_node(const netns::Fabric& fabric, std::uint32_t id) const {
    Machine machine;
    machine.name_ = host_name(id);
    machine.visible_ = visible_;
    const auto build = [&]() -> Result<void> {
        PROMTACT_TRY(machine.unshare());
        return machine.boot();
    };
    PROMTACT_TRY(run(fabric.host(id), build));
    return machine;
}

Result<void>
Machine::run(const netns::Namespace& where, const std::function<Result<void>()>& body) const {
    return netns::run_inside(where, [&]() -> Result<void> {
        // A thread cannot change its mount namespace while it shares its root with others.
        PROMTACT_TRY(checked(::unshare(CLONE_FS), "unshare the root directory"));
        if (const int error = enter(); error != 0)
            return Error::from_errno(error, "enter " + name_);
        return body();
    });
}

// Moves the calling thread, which ends soon, into new namespaces.
Result<void> Machine::unshare() {
    if (::unshare(CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWUTS) != 0) {
        if (errno != EINVAL) return Error::from_errno(errno, "create the namespaces of " + name_);
        return Error{Errc::unsupported, EINVAL, "nodes need CONFIG_IPC_NS and CONFIG_UTS_NS"};
    }
    PROMTACT_TRY_ASSIGN(mounts_, open_path("/proc/thread-self/ns/mnt", O_RDONLY));
    PROMTACT_TRY_ASSIGN(ipc_, open_path("/proc/thread-self/ns/ipc", O_RDONLY));
    PROMTACT_TRY_ASSIGN(uts_, open_path("/proc/thread-self/ns/uts", O_RDONLY));
    PROMTACT_TRY_ASSIGN(root_, open_path("/", O_PATH));
    // No mount may propagate to the host. The root of a chroot need not be a mount point, so
    // this is done at the root of our copy of the mounts, where setns() puts the thread.
    const std::string what = "detach the mounts of " + name_;
    PROMTACT_TRY(checked(::setns(mounts_.get(), CLONE_NEWNS), what));
    PROMTACT_TRY(checked(::mount("none", "/", "none", MS_REC | MS_SLAVE, nullptr), what));
    if (const int error = enter(); error != 0) return Error::from_errno(error, what);
    return {};
}

Result<void> Machine::boot() const {
    PROMTACT_TRY(checked(::sethostname(name_.data(), name_.size()), "set the host name"));
    // The kernel makes a new UUID for each read, in the format of boot_id.
    PROMTACT_TRY_ASSIGN(const auto boot_id, read_kernel_file("/proc/sys/kernel/random/uuid"));
    PROMTACT_TRY(cover_files({{"/etc/hostname", name_ + "\n"}, {boot_id_file, boot_id}}));
    for (const char* directory : {"/run", "/var/run", "/var/lock"})
        PROMTACT_TRY(make_private(directory, visible_, 2));
    PROMTACT_TRY(make_private("/dev/shm", visible_, 0));
    if (file_kind("/dev/mqueue") != FileKind::directory) return {};
    const int mounted = ::mount("mqueue", "/dev/mqueue", "mqueue", MS_NOSUID | MS_NODEV, nullptr);
    return checked(mounted != 0 && errno == ENODEV ? 0 : mounted, "mount /dev/mqueue");
}

// Async-signal-safe. Returns 0 or an errno.
int Machine::enter() const noexcept {
    const bool entered = ::setns(ipc_.get(), CLONE_NEWIPC) == 0 &&
                         ::setns(uts_.get(), CLONE_NEWUTS) == 0 &&
                         ::setns(mounts_.get(), CLONE_NEWNS) == 0 && ::fchdir(root_.get()) == 0 &&
                         ::chroot(".") == 0;
    return entered ? 0 : errno;
}

void Machine::place(process::Options& program) const {
    std::error_code ignored;
    const fs::path directory =
        program.directory.empty() ? fs::current_path(ignored) : program.directory;
    program.environment.push_back("HOSTNAME=" + name_);
    program.before_exec = [this, directory] {
        if (const int error = enter(); error != 0) return error;
        return ::chdir(directory.c_str()) == 0 ? 0 : errno;
    };
}

} // namespace promtact::sandbox
