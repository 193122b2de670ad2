// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Files are matched by inode, because a server in a container knows them by other paths.
// Source: proc_pid_fd(5), proc_locks(5)
#include <algorithm>
#include <cstdio>
#include <deque>
#include <map>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <promtact/base/list_directory.hpp>

#include "disk_users_internal.hpp"
#include "host_text_internal.hpp"

namespace promtact::gates::disk_users {
namespace {

using FileId = std::pair<dev_t, std::uint64_t>;

constexpr std::size_t walked_max = 20'000;

struct OpenFile {
    std::string pid{};
    std::string fd{}; // empty if only its lock is visible
    FileId id{};
    bool pipe = false;
    bool reads = false;
    bool writes = false;
};

void add_descriptors(const std::string& pid, std::vector<OpenFile>& files) {
    const std::string folder = "/proc/" + pid + "/fd/";
    for (const std::string& fd : list_directory(folder).value_or({})) {
        const std::string path = folder + fd;
        struct stat link {};
        struct statx file {};
        // Cached attributes, so that a dead file server does not hold this up.
        if (::lstat(path.c_str(), &link) != 0 ||
            ::statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, &file) != 0)
            continue;
        if (!S_ISREG(file.stx_mode) && !S_ISFIFO(file.stx_mode)) continue;
        files.push_back(
            {pid,
             fd,
             {makedev(file.stx_dev_major, file.stx_dev_minor), file.stx_ino},
             S_ISFIFO(file.stx_mode),
             (link.st_mode & S_IRUSR) != 0,
             (link.st_mode & S_IWUSR) != 0});
    }
}

// Another user's descriptors are hidden, but databases lock their files.
void add_hidden_locks(std::vector<OpenFile>& files) {
    std::istringstream lines(read_fact("/proc/locks").value_or(""));
    for (std::string line; std::getline(lines, line);) {
        int pid = 0;
        unsigned high = 0;
        unsigned low = 0;
        unsigned long long inode = 0;
        if (std::sscanf(
                line.c_str(), "%*s %*s %*s WRITE %d %x:%x:%llu", &pid, &high, &low, &inode) != 4)
            continue;
        const FileId id{makedev(high, low), inode};
        if (std::ranges::count(files, id, &OpenFile::id) == 0)
            files.push_back({.pid = std::to_string(pid), .id = id, .reads = true, .writes = true});
    }
}

// What this process inherited, and the logs of those that started it or read its output, like tee.
std::set<FileId> own_output(const std::vector<OpenFile>& files) {
    std::error_code ignored;
    const std::string self = std::filesystem::read_symlink("/proc/self", ignored);
    std::set<std::string> relays;
    for (std::string pid = self; !pid.empty() && relays.insert(pid).second;) {
        pid = line_value(read_fact("/proc/" + pid + "/status").value_or(""), "PPid", ':')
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

// The names come from other users, and go into results and onto a terminal.
std::string writer_text(const OpenFile& file, const std::string& path) {
    const auto name = read_fact("/proc/" + file.pid + "/comm");
    std::string text = (name ? *name + " (pid " + file.pid + ")" : "another program") + " has " +
                       path + " open for writing";
    std::ranges::replace_if(
        text, [](unsigned char c) { return c < 0x20 || c >= 0x7f; }, '?');
    return text;
}

} // namespace

void walk_files(
    const std::filesystem::path& directory,
    const std::function<bool(const std::string& path, const struct stat& status)>& visit) {
    struct stat top {};
    if (::stat(directory.c_str(), &top) != 0) return;
    std::size_t walked = 0;
    for (std::deque<std::filesystem::path> folders{directory}; !folders.empty();
         folders.pop_front()) {
        if (folders.front() == "/var/log") continue;
        for (const std::string& name : list_directory(folders.front()).value_or({})) {
            if (++walked > walked_max) return;
            const std::string path = folders.front() / name;
            struct stat status {};
            if (::lstat(path.c_str(), &status) != 0) continue;
            if (S_ISDIR(status.st_mode) && status.st_dev == top.st_dev) folders.emplace_back(path);
            if (S_ISREG(status.st_mode) && visit(path, status)) return;
        }
    }
}

std::string find_writer(const std::filesystem::path& directory) {
    struct stat top {};
    if (::stat(directory.c_str(), &top) != 0) return {};
    std::vector<OpenFile> files;
    for (const std::string& pid : list_directory("/proc").value_or({}))
        if (parse_number(pid)) add_descriptors(pid, files);
    add_hidden_locks(files);
    const std::set<FileId> output = own_output(files);
    const std::string inside = directory / "";
    std::map<FileId, const OpenFile*> written;
    std::string found;
    const auto visit = [&](const std::string& path, const struct stat& status) {
        const auto writer = written.find({status.st_dev, status.st_ino});
        if (writer != written.end())
            found = writer_text(*writer->second, path.substr(inside.size()));
        return !found.empty();
    };
    for (const OpenFile& file : files) {
        if (!file.writes || file.pipe || output.contains(file.id)) continue;
        written[file.id] = &file;
        // The path finds a file that the walk would not reach.
        std::error_code gone;
        const std::string path =
            std::filesystem::read_symlink("/proc/" + file.pid + "/fd/" + file.fd, gone);
        struct stat status {};
        if (file.id.first == top.st_dev && path.starts_with(inside) &&
            !path.starts_with("/var/log/") && ::lstat(path.c_str(), &status) == 0 &&
            visit(path, status))
            return found;
    }
    if (!written.empty()) walk_files(directory, visit);
    return found;
}

} // namespace promtact::gates::disk_users
