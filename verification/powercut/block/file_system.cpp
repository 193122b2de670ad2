// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What differs between file systems: how to make, recover and mount them.
#include <array>
#include <sstream>
#include <vector>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/os/process.hpp>
#include <promtact/base/text.hpp>

#include "volume_internal.hpp"

namespace promtact::block {
namespace {

struct Recipe {
    std::string_view name;
    const char* type;
    const char* package;
    const char* mkfs_flags;
    const char* mount_options;
};

// Distribution defaults, except for background work that would cost time and memory: discards and
// the zeroing of a disk that is zero already. An error must never panic the host.
constexpr std::array<Recipe, 4> recipes{{
    {"ext4", "ext4", "e2fsprogs", "-b 4096 -m 0 -E nodiscard,lazy_itable_init,lazy_journal_init",
     "noinit_itable,errors=remount-ro"},
    {"ext4-nojournal", "ext4", "e2fsprogs",
     "-b 4096 -m 0 -O ^has_journal -E nodiscard,lazy_itable_init",
     "noinit_itable,errors=remount-ro"},
    {"xfs", "xfs", "xfsprogs", "-K", "nouuid"},
    {"btrfs", "btrfs", "btrfs-progs", "-K", "nodiscard"},
}};

const Recipe& recipe_of(FileSystem kind) {
    return recipes[static_cast<std::size_t>(kind)];
}

// /usr/sbin is missing from some PATHs.
Result<std::filesystem::path> find_tool(const std::string& name, const Recipe& recipe) {
    for (const char* directory : {"", "/usr/sbin/", "/sbin/"})
        if (auto found = process::find_program(directory + name)) return found;
    return Error{
        Errc::unsupported, 0, name + " is not installed: apt-get install " + recipe.package};
}

Result<process::Output> run_tool(
    const std::string& name, const Recipe& recipe, const std::string& flags,
    const std::string& device) {
    PROMTACT_TRY_ASSIGN(const std::filesystem::path program, find_tool(name, recipe));
    std::vector<std::string> argv{program.string()};
    std::istringstream words(flags);
    for (std::string word; words >> word;)
        argv.push_back(word);
    argv.push_back(device);
    return process::run(
        {.argv = argv, .environment = {"LC_ALL=C"}}, {.timeout = std::chrono::minutes(5)});
}

std::string output_of(const process::Output& output) {
    return std::string(strings::trimmed(output.out + output.err));
}

Result<void> check_node(const std::string& path, const std::string& module) {
    if (UniqueFd(::open(path.c_str(), O_RDWR | O_CLOEXEC))) return {};
    if (errno == EACCES || errno == EPERM)
        return Error{Errc::denied, 0, "no permission to open " + path};
    return Error{Errc::unsupported, 0, path + " is not available: modprobe " + module};
}

} // namespace

std::string_view to_string(FileSystem kind) noexcept {
    return recipe_of(kind).name;
}

std::optional<FileSystem> file_system_named(std::string_view name) noexcept {
    for (std::size_t i = 0; i < recipes.size(); ++i)
        if (recipes[i].name == name) return static_cast<FileSystem>(i);
    return std::nullopt;
}

Keep survivable(FileSystem kind, Keep keep) noexcept {
    // Without a journal, part of a rename or of a directory's growth destroys synced files.
    if (kind == FileSystem::ext4_nojournal) return Keep::nothing;
    // XFS cannot replay its log onto a torn directory block, nor btrfs mount a torn superblock.
    return kind != FileSystem::ext4 && keep == Keep::sectors_512 ? Keep::sectors_4096 : keep;
}

Result<void> check_host(FileSystem kind) {
    const Recipe& recipe = recipe_of(kind);
    const std::string type = recipe.type;
    const UniqueFd context(::fsopen(recipe.type, FSOPEN_CLOEXEC)); // loads the module
    if (!context && errno == EPERM)
        return Error{Errc::denied, 0, "a modelled disk needs root (CAP_SYS_ADMIN)"};
    if (!context) return Error{Errc::unsupported, errno, "this kernel cannot mount " + type};
    PROMTACT_TRY(check_node("/dev/fuse", "fuse"));
    PROMTACT_TRY(check_node("/dev/loop-control", "loop"));
    PROMTACT_TRY(find_tool("mkfs." + type, recipe));
    if (kind == FileSystem::ext4_nojournal) PROMTACT_TRY(find_tool("e2fsck", recipe));
    return {};
}

Result<void> format_device(FileSystem kind, const std::string& device) {
    const Recipe& recipe = recipe_of(kind);
    const std::string name = std::string("mkfs.") + recipe.type;
    PROMTACT_TRY_ASSIGN(
        const auto output, run_tool(name, recipe, std::string("-q ") + recipe.mkfs_flags, device));
    if (output.exit_code != 0) return Error{Errc::io, 0, name + " failed: " + output_of(output)};
    return {};
}

Result<std::string> repair_device(FileSystem kind, const std::string& device) {
    if (kind != FileSystem::ext4_nojournal) return std::string(); // the others recover at mount
    PROMTACT_TRY_ASSIGN(const auto output, run_tool("e2fsck", recipe_of(kind), "-fy", device));
    if (output.exit_code < 4) return output.out; // 1 and 2 mean repaired
    return Error{Errc::corrupt, 0, "e2fsck could not repair the disk: " + output_of(output)};
}

Result<void>
mount_device(FileSystem kind, const std::string& device, const std::filesystem::path& where) {
    const Recipe& recipe = recipe_of(kind);
    constexpr unsigned long flags = MS_NODEV | MS_NOSUID;
    if (::mount(device.c_str(), where.c_str(), recipe.type, flags, recipe.mount_options) == 0)
        return {};
    const Errc code = errno == EPERM || errno == EACCES ? Errc::denied : Errc::corrupt;
    return Error{code, errno, "mount the " + std::string(recipe.name) + " disk"};
}

Result<void>
commit_metadata(FileSystem kind, const std::string& device, const std::filesystem::path& where) {
    // BTRFS_IOC_START_SYNC and BTRFS_IOC_WAIT_SYNC. <linux/btrfs.h> includes <linux/fs.h>, which
    // conflicts with <sys/mount.h> under some C libraries.
    constexpr unsigned long start_commit = _IOR(0x94, 24, std::uint64_t);
    constexpr unsigned long wait_for_commit = _IOW(0x94, 22, std::uint64_t);
    // Without a journal, the metadata is in the device's page cache, and file data is not.
    const std::string path = kind == FileSystem::ext4_nojournal ? device : where.string();
    const UniqueFd opened(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!opened) return Error::from_errno(errno, "open " + path);
    std::uint64_t transaction = 0;
    bool done = false;
    switch (kind) {
    case FileSystem::ext4:
    case FileSystem::xfs: // the journal is sequential, so our change takes all earlier ones along
        done = ::futimens(opened.get(), nullptr) == 0 && ::fsync(opened.get()) == 0;
        break;
    case FileSystem::ext4_nojournal:
        done = ::fsync(opened.get()) == 0;
        break;
    case FileSystem::btrfs:
        done = ::ioctl(opened.get(), start_commit, &transaction) == 0 &&
               ::ioctl(opened.get(), wait_for_commit, &transaction) == 0;
        break;
    }
    if (done) return {};
    return Error::from_errno(errno, "commit the journal of " + where.string());
}

} // namespace promtact::block
