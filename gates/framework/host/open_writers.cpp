// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Files are matched by device, because a server in a container knows them by other paths.
// Source: proc_pid_fd(5), proc_pid_fdinfo(5), proc_pid_map_files(5)
#include <algorithm>
#include <cerrno>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "disk_users_internal.hpp"

namespace promtact::gates::disk_users {
namespace {

using FileId = std::pair<DeviceNumber, std::uint64_t>;

constexpr ino_t first_pid_namespace = 0xEFFF'FFFC; // PROC_PID_INIT_INO

struct OpenFile {
    std::string pid{};
    std::string fd{}; // or the addresses of a mapping
    std::string link{};
    std::string path{};
    FileId id{}; // a block device has its own number here
    std::uint64_t mount = 0;
    bool pipe = false;
    bool raw = false;
    bool reads = false;
    bool writes = false;
    bool appends = false;
    bool locked = false;
};

// The file was closed, or its process has released its memory on the way out.
bool is_gone(int error) {
    return error == ENOENT || error == ESRCH;
}

// False if the file is hidden from this process.
bool add_file(OpenFile file, bool mapped, std::vector<OpenFile>& files) {
    struct stat link {};
    if (::lstat(file.link.c_str(), &link) != 0) return is_gone(errno);
    file.reads = (link.st_mode & S_IRUSR) != 0;
    file.writes = (link.st_mode & S_IWUSR) != 0;
    if (mapped && !file.writes) return true;
    struct statx status {};
    constexpr unsigned wanted = STATX_TYPE | STATX_INO | STATX_NLINK | STATX_MNT_ID;
    // Cached attributes, so that a dead file server does not hold this up.
    if (::statx(AT_FDCWD, file.link.c_str(), AT_STATX_DONT_SYNC, wanted, &status) != 0)
        return is_gone(errno);
    file.pipe = S_ISFIFO(status.stx_mode);
    file.raw = S_ISBLK(status.stx_mode);
    // A file without a name does not survive a restart, so it holds no durable data.
    const bool stored =
        (S_ISREG(status.stx_mode) || S_ISDIR(status.stx_mode)) && status.stx_nlink > 0;
    if (!stored && !file.pipe && !file.raw) return true;
    file.id = {{status.stx_dev_major, status.stx_dev_minor}, status.stx_ino};
    if (file.raw) file.id = {{status.stx_rdev_major, status.stx_rdev_minor}, 0};
    file.mount = status.stx_mnt_id;
    std::error_code closed;
    file.path = std::filesystem::read_symlink(file.link, closed);
    const std::string info = read_trimmed("/proc/" + file.pid + "/fdinfo/" + file.fd).value_or("");
    file.appends = (keyed_number(info, "flags", 8).value_or(0) & O_APPEND) != 0;
    file.locked = line_value(info, "lock", ':').has_value();
    if (file.pipe || file.path.starts_with('/')) files.push_back(std::move(file));
    return true;
}

// False if the process hides any of its files.
bool add_process(std::string pid, std::vector<OpenFile>& files) {
    // A main thread that has ended shows no files, but the other threads do.
    if (list_directory("/proc/" + pid + "/fd").value_or({}).empty()) {
        std::vector<std::string> threads = list_directory("/proc/" + pid + "/task").value_or({});
        std::erase(threads, pid);
        if (!threads.empty()) pid = threads.front();
    }
    const std::filesystem::path process = "/proc/" + pid;
    bool seen = true;
    for (const bool mapped : {false, true}) {
        const std::filesystem::path folder = process / (mapped ? "map_files" : "fd");
        auto names = list_directory(folder);
        seen = seen && names.has_value();
        for (const std::string& name : std::move(names).value_or({}))
            seen = add_file({pid, name, folder / name}, mapped, files) && seen;
    }
    return seen || file_kind(process) == FileKind::absent;
}

// Returns why the list may be incomplete, or nothing.
std::string add_processes(std::vector<OpenFile>& files) {
    bool seen = file_kind("/proc/1") == FileKind::directory; // hidepid hides whole processes
    // The host's init is a system service, and some hosts hide its files even from root.
    for (const std::string& pid : list_directory("/proc").value_or({}))
        if (parse_number(pid) > 1U) seen = add_process(pid, files) && seen;
    struct stat own {};
    if (::stat("/proc/self/ns/pid", &own) != 0 || own.st_ino != first_pid_namespace)
        return "programs outside this container cannot be seen";
    return seen ? "" : "this user cannot see the files of all programs";
}

// What this process inherited, and the logs of those that started it or read its output, like tee.
std::set<FileId> own_output(const std::vector<OpenFile>& files) {
    std::error_code ignored;
    const std::string self = std::filesystem::read_symlink("/proc/self", ignored);
    std::set<std::string> relays;
    for (std::string pid = self; !pid.empty() && relays.insert(pid).second;) {
        pid = line_value(read_trimmed("/proc/" + pid + "/status").value_or(""), "PPid", ':')
                  .value_or("");
    }
    std::set<FileId> output;
    for (bool grew = true; std::exchange(grew, false);) {
        for (const OpenFile& file : files) {
            if (file.pipe && file.fd == "0" && output.contains(file.id))
                grew = relays.insert(file.pid).second || grew;
            if (!file.writes || !relays.contains(file.pid)) continue;
            const bool log = !file.pipe && (!file.reads || file.pid == self);
            if (log || file.fd == "1" || file.fd == "2")
                grew = output.insert(file.id).second || grew;
        }
    }
    return output;
}

// Appending alone makes no log: Redis writes its data that way. Nor does the folder alone, where
// many installations of ZooKeeper keep their transactions.
bool is_log(const OpenFile& file) {
    if (file.raw || file.locked) return false;
    if (!file.reads && (file.fd == "1" || file.fd == "2")) return true;
    return file.path.find("/var/log/") != std::string::npos &&
           (file.appends || file.path.ends_with(".log"));
}

void keep_data_files(std::vector<OpenFile>& files) {
    std::set<FileId> harmless = own_output(files);
    const std::string self = std::to_string(::getpid());
    for (const OpenFile& file : files) {
        // The lock is that of a wrapper, such as flock(1).
        if (is_log(file) || (file.locked && file.pid == self)) harmless.insert(file.id);
    }
    std::erase_if(files, [&](const OpenFile& file) {
        return file.pipe || !(file.writes || file.locked) || harmless.contains(file.id);
    });
}

bool may_lie_on(const OpenFile& file, const std::string& device) {
    if (const auto own = read_block_device(file.id.first)) return share_a_disk(own->name, device);
    // A process in a chroot does not list the mount of its root.
    for (const std::string& pid : {file.pid, std::string("self")}) {
        const std::string table = read_trimmed("/proc/" + pid + "/mountinfo").value_or("");
        for (const Mount& mount : parse_mounts(table).value_or({})) {
            if (mount.id == file.mount || mount.device == file.id.first)
                return may_write_to(mount, file.link, device);
        }
    }
    return may_write_to({}, file.link, device);
}

// The names come from other users, and go into results and onto a terminal.
std::string writer_text(const OpenFile& file) {
    std::string text = read_trimmed("/proc/" + file.pid + "/comm").value_or("a program") +
                       " (pid " + file.pid + ") has " + file.path.substr(file.path.rfind('/') + 1) +
                       (file.writes ? " open for writing" : " locked");
    std::ranges::replace_if(
        text, [](unsigned char c) { return c < 0x20 || c >= 0x7f; }, '?');
    return text;
}

} // namespace

bool shows_its_files(int pid) {
    std::vector<OpenFile> files;
    return add_process(std::to_string(pid), files);
}

Writers find_writers(
    const std::filesystem::path& directory, const std::optional<BlockDeviceFacts>& device) {
    std::vector<OpenFile> files;
    Writers writers{.reason = add_processes(files)};
    if (!device) writers.reason = "the disk and its other users cannot be seen";
    keep_data_files(files);
    std::map<DeviceNumber, bool> shared;
    struct stat own {};
    if (::stat(directory.c_str(), &own) == 0) shared[device_number(own.st_dev)] = true;
    for (const OpenFile& file : files) {
        const auto [known, added] = shared.try_emplace(file.id.first);
        if (added) known->second = device && may_lie_on(file, device->name);
        if (!known->second) continue;
        if (writers.files.empty()) {
            writers.reason = writer_text(file);
            if (file.id.first != device_number(own.st_dev))
                writers.reason += ", on another filesystem that may share the disk";
        }
        writers.files.push_back(file.link);
    }
    return writers;
}

} // namespace promtact::gates::disk_users
