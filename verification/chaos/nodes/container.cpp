// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <ranges>

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <linux/capability.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/sandbox/file_tree.hpp>

#include "container_internal.hpp"

namespace promtact::chaos {
namespace containers {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t points_max = 44;
constexpr std::uint64_t copied_bytes_max = 1U << 30;
constexpr std::uint64_t copied_entries_max = 200'000;

// Only this mount, and not its file system.
bool make_read_only(const char* path) noexcept {
    return ::mount(path, path, nullptr, MS_BIND | MS_REC, nullptr) == 0 &&
           ::mount(nullptr, path, nullptr, MS_BIND | MS_REMOUNT | MS_RDONLY, nullptr) == 0;
}

// A sysfs lists the interfaces of the network in which it was mounted. Where the kernel allows no
// new one, the host's stays. Runtimes read their limits from the cgroups, so those move along.
bool show_own_interfaces() noexcept {
    constexpr const char* path = "/sys/fs/cgroup";
    const UniqueFd cgroups(
        ::open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE));
    if (::mount("sysfs", "/sys", "sysfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) != 0)
        return true;
    return !cgroups ||
           ::move_mount(cgroups.get(), "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH) == 0;
}

// Creates `path` as a program whose root is `top` would, and returns where it is.
Result<fs::path> create_inside(fs::path top, const fs::path& path, bool directory) {
    const std::string what = "create the mount point " + path.string();
    const std::optional<fs::path> resolved = sandbox::resolve_inside(top, path);
    if (!resolved) return Error::from_errno(errno, what);
    for (const fs::path& part : directory ? *resolved : resolved->parent_path()) {
        if (::mkdir((top /= part).c_str(), 0755) == 0) ::chmod(top.c_str(), 0755);
    }
    if (!directory) ::mknod((top /= resolved->filename()).c_str(), S_IFREG | 0644, 0);
    const int error = errno;
    if (file_kind(top) == (directory ? FileKind::directory : FileKind::regular)) return top;
    if (error != EEXIST) return Error::from_errno(error, what);
    return misuse(what + ": a file and a directory cannot replace each other");
}

Result<void> copy_mount(const ContainerMount& mount, const fs::path& to, const fs::path& image) {
    if (mount.from.empty()) {
        PROMTACT_TRY(write_file_atomic(to, mount.text));
        if (::chown(to.c_str(), mount.user, mount.group) == 0 &&
            ::chmod(to.c_str(), mount.mode) == 0) {
            return {};
        }
        return Error::from_errno(errno, "set the owner and mode of " + mount.target);
    }
    std::uint64_t bytes = 0;
    std::uint64_t entries = 0;
    std::error_code ignored;
    const auto wanted = [&](const fs::path& path) -> Result<bool> {
        // A project's directory often contains its images, and the output of runs.
        if (entries > 0 && (image.native() + ":").starts_with(path.native() + ":")) return false;
        for (const char* marker : {".promtact-chaos", ".promtact-chaos-search"})
            if (file_kind(path / marker) == FileKind::regular) return false;
        if (fs::is_regular_file(fs::symlink_status(path, ignored)))
            bytes += fs::file_size(path, ignored);
        if (bytes <= copied_bytes_max && ++entries <= copied_entries_max) return true;
        return misuse(
            "the mount " + mount.from.string() + " has more than 1 GiB or 200000 files to copy");
    };
    return sandbox::copy_files(fs::weakly_canonical(mount.from, ignored), to, wanted);
}

} // namespace
} // namespace containers

void apply_container(const Container& container, sandbox::ImageDefaults& image) {
    if (container.entry_point) image.arguments.clear(); // they were meant for the image's
    image.entry_point = container.entry_point.value_or(image.entry_point);
    image.arguments = container.arguments.value_or(image.arguments);
    image.user = container.user.value_or(image.user);
    image.stop_signal = container.stop_signal.value_or(image.stop_signal);
    if (container.working_directory) image.working_directory = *container.working_directory;
}

int confine_container() noexcept {
    if (!containers::show_own_interfaces()) return errno;
    for (const char* path : {"/proc/sys/net", "/sys", "/sys/fs/cgroup", "/dev"})
        if (!containers::make_read_only(path) && errno != ENOENT) return errno;
    // Docker's defaults.
    constexpr std::array kept{
        CAP_AUDIT_WRITE, CAP_CHOWN,   CAP_DAC_OVERRIDE,     CAP_FOWNER,    CAP_FSETID,
        CAP_KILL,        CAP_MKNOD,   CAP_NET_BIND_SERVICE, CAP_NET_RAW,   CAP_SETFCAP,
        CAP_SETGID,      CAP_SETPCAP, CAP_SETUID,           CAP_SYS_CHROOT};
    for (int capability = 0; capability < 64; ++capability) {
        if (std::ranges::count(kept, capability) > 0) continue;
        if (::prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) != 0 && errno != EINVAL) return errno;
    }
    // A container gets its limit from the engine, and images count on more than a shell's.
    restore_descriptor_limit();
    if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = std::clamp<rlim_t>(8192, files.rlim_cur, files.rlim_max);
        ::setrlimit(RLIMIT_NOFILE, &files);
    }
    return 0;
}

std::function<int()> in_container(
    const sandbox::Root& root, const std::optional<sandbox::Account>& account,
    std::vector<sandbox::Share> shares, process::Options& options) {
    const auto sets_home = [](const std::string& one) { return one.starts_with("HOME="); };
    if (account && std::ranges::none_of(root.environment, sets_home))
        options.environment.insert(options.environment.begin(), "HOME=" + account->home);
    std::string& name = options.argv.at(0);
    if (name.find('/') != std::string::npos) name = root.image.working_directory / name;
    // Shared, because a std::function must be copyable and a RootProgram is not.
    const auto program = std::make_shared<sandbox::RootProgram>(
        root, options, std::move(shares), root.image.working_directory);
    return [program, account] {
        int error = program->enter();
        if (error == 0) error = confine_container();
        if (error == 0 && account) error = account->become();
        return error != 0 ? error : program->exec();
    };
}

Result<ContainerMounts> ContainerMounts::open(
    const Container& container, const sandbox::Root& root, const sandbox::Volumes& volumes,
    Stores stores) {
    namespace fs = std::filesystem;
    const auto resolved = [&root](const fs::path& path) {
        return "/" / sandbox::resolve_inside(root.directory, path).value_or(path);
    };
    ContainerMounts all;
    all.working_directory_ = resolved(root.image.working_directory);
    for (sandbox::Share& volume : volumes.shares(stores.volumes))
        all.share(std::move(volume));
    std::error_code ignored;
    all.image_ = fs::weakly_canonical(root.source, ignored);
    fs::create_directories(stores.read_only.parent_path(), ignored);
    // The directories above the originals may be all that protects them.
    if (::mkdir(stores.read_only.c_str(), 0700) != 0)
        return Error::from_errno(errno, "create " + stores.read_only.string());
    const std::vector<std::string> volume_paths = volumes.paths();
    for (const ContainerMount& mount : container.mounts) {
        const fs::path target = resolved(mount.target);
        if (mount.tmpfs) {
            const fs::path store = stores.read_only.native() + "-tmpfs";
            ::mkdir(store.c_str(), 0700);
            all.add({.share = {store / std::to_string(all.points_.size()), target}, .tmpfs = true});
            continue;
        }
        const bool directory = file_kind(mount.from) == FileKind::directory;
        if (directory && !mount.read_only &&
            std::ranges::count(volume_paths, target.string()) > 0) {
            all.writable_[stores.volumes / target.relative_path()] = mount;
            continue;
        }
        const fs::path copy = (mount.read_only ? stores.read_only : stores.writable) /
                              ("mount-" + std::to_string(all.points_.size()));
        if (mount.read_only) PROMTACT_TRY(containers::copy_mount(mount, copy, all.image_));
        if (!mount.read_only) all.writable_[copy] = mount;
        all.add({{copy, target}, directory});
    }
    all.stores_ = std::move(stores);
    return all;
}

void ContainerMounts::share(sandbox::Share directory) {
    add({std::move(directory), true});
}

void ContainerMounts::add(Point point) {
    const auto later = [&point](const Point& one) { return one.share.to > point.share.to; };
    const auto place = std::ranges::find_if(points_, later);
    points_.insert(place, std::move(point));
}

// The innermost mount that contains the path; null for the root.
const ContainerMounts::Point* ContainerMounts::around(const std::filesystem::path& path) const {
    const Point* found = nullptr;
    for (const Point& one : points_)
        if (path.native().starts_with(one.share.to.native() + "/")) found = &one;
    return found;
}

Result<void> ContainerMounts::fill(const std::function<Result<void>()>& seed_volumes) const {
    for (const auto& [copy, mount] : writable_) {
        std::filesystem::path to = copy;
        if (copy.parent_path() != stores_.writable) {
            // The copy of an outer mount may have put files or links in the way.
            ::mkdir(stores_.volumes.c_str(), 0700);
            const auto above = copy.parent_path().lexically_relative(stores_.volumes);
            PROMTACT_TRY_ASSIGN(to, containers::create_inside(stores_.volumes, above, true));
            std::error_code error;
            std::filesystem::remove_all(to /= copy.filename(), error);
            if (error) return Error::from_errno(error.value(), "replace " + to.string());
        }
        PROMTACT_TRY(containers::copy_mount(mount, to, image_));
    }
    PROMTACT_TRY(seed_volumes());
    return empty_tmpfs({});
}

Result<void> ContainerMounts::empty_tmpfs(std::span<const sandbox::Share> others) const {
    namespace fs = std::filesystem;
    for (const Point& point : points_) {
        if (!point.tmpfs) continue;
        std::error_code error;
        fs::remove_all(point.share.from, error);
        if (!error) fs::create_directory(point.share.from, error);
        if (!error)
            fs::permissions(point.share.from, fs::perms::all | fs::perms::sticky_bit, error);
        if (error) return Error::from_errno(error.value(), "empty " + point.share.to.string());
    }
    std::vector<Point> needed = points_;
    needed.push_back({{{}, working_directory_}, true});
    for (const sandbox::Share& share : others | std::views::drop(points_.size()))
        needed.push_back({share});
    for (const Point& point : needed) {
        const Point* outer = around(point.share.to);
        if (outer == nullptr || (!others.empty() && !outer->tmpfs)) continue;
        const auto inner = point.share.to.lexically_relative(outer->share.to);
        PROMTACT_TRY(containers::create_inside(outer->share.from, inner, point.directory));
    }
    return {};
}

Result<void> ContainerMounts::attach() const {
    if (points_.size() > containers::points_max)
        return Error{Errc::invalid_argument, 0, "a container has more than 44 mounts and volumes"};
    for (const Point& point : points_) {
        if (around(point.share.to) != nullptr) continue;
        PROMTACT_TRY(
            containers::create_inside(sandbox::root_mount_point, point.share.to, point.directory));
    }
    // As in Docker, any account may bind any port. The setting belongs to the network namespace.
    const UniqueFd ports(
        ::open("/proc/sys/net/ipv4/ip_unprivileged_port_start", O_WRONLY | O_CLOEXEC));
    if (ports && ::write(ports.get(), "0", 1) != 1)
        return Error::from_errno(errno, "allow ports below 1024");
    if (containers::make_read_only(stores_.read_only.c_str())) return {};
    return Error::from_errno(errno, "mount " + stores_.read_only.string() + " read-only");
}

std::vector<sandbox::Share> ContainerMounts::shares() const {
    std::vector<sandbox::Share> all(points_.size());
    std::ranges::transform(points_, all.begin(), &Point::share);
    return all;
}

} // namespace promtact::chaos
