// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <sstream>

#include <sys/mount.h>
#include <sys/stat.h>

#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/sandbox/root.hpp>
#include <promtact/sandbox/rootless.hpp>

#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace rooted {
namespace {

namespace fs = std::filesystem;

// In the machine's private /run.
constexpr const char* stage = "/run/promtact-root";
constexpr const char* merged = root_mount_point;
constexpr std::size_t shares_max = 53;
// Packages that were only extracted lack the links from / to these directories of /usr.
constexpr std::array<const char*, 4> usr_links{"bin", "sbin", "lib", "lib64"};

// /proc is last, so that no other target resolves through its links to the host's files.
std::vector<Share> with_system_files(std::vector<Share> shares) {
    for (const char* path : {"/etc/hosts", "/etc/hostname", "/sys", "/dev", "/proc"}) {
        if (::access(path, F_OK) == 0) shares.push_back({path, path, true});
    }
    PROMTACT_ASSERT(shares.size() <= shares_max);
    return shares;
}

// The runner's own variables describe the host, so none is inherited.
std::vector<std::string> variables_in(const Root& root, std::span<const std::string> own) {
    std::vector<std::string> all{
        "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"};
    const auto set = [&all](const std::string& variable) {
        const std::string name = variable.substr(0, variable.find('=')) + "=";
        std::erase_if(all, [&name](const std::string& one) { return one.starts_with(name); });
        all.push_back(variable);
    };
    std::ranges::for_each(root.environment, set);
    for (const char* variable : {"no_proxy=*", "NO_PROXY=*"})
        set(variable);
    std::ranges::for_each(own, set);
    return all;
}

std::vector<std::string>
candidates_for(const std::string& name, std::span<const std::string> variables) {
    if (name.find('/') != std::string::npos) return {fs::path(root_scenario_directory) / name};
    std::vector<std::string> all;
    for (const std::string& variable : variables) {
        if (!variable.starts_with("PATH=")) continue;
        std::istringstream directories(variable.substr(variable.find('=') + 1));
        for (std::string directory; std::getline(directories, directory, ':');)
            all.push_back(fs::path(directory.empty() ? "." : directory) / name);
    }
    return all;
}

std::vector<char*> pointers_to(std::vector<std::string>& words) {
    std::vector<char*> pointers(words.size() + 1);
    std::ranges::transform(words, pointers.begin(), [](std::string& one) { return one.data(); });
    return pointers;
}

UniqueFd open_inside(const Root& root, const fs::path& path) {
    const UniqueFd top(::open(root.directory.c_str(), O_PATH | O_CLOEXEC));
    return open_confined(top.get(), path, O_PATH, RESOLVE_IN_ROOT);
}

bool is_program(const UniqueFd& file) {
    struct stat status {};
    return ::fstat(file.get(), &status) == 0 && S_ISREG(status.st_mode) &&
           (status.st_mode & 0111U) != 0;
}

// Removes what no boot finds, and our links, which could hide the directories of another root.
bool reuse_stage(const KeptLayer& kept) {
    if (::move_mount(kept.mount.get(), "", AT_FDCWD, stage, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        return false;
    const fs::path upper = kept.files();
    std::error_code ignored;
    for (const fs::path path : {"run", "var/run", "var/lock"})
        if (resolve_inside(upper, path) == path) fs::remove_all(upper / path, ignored);
    for (const fs::path link : usr_links) {
        if (fs::read_symlink(upper / link, ignored) == "usr" / link)
            fs::remove(upper / link, ignored);
    }
    return ::chdir(stage) == 0;
}

Result<void> mount_overlay(const Root& root, KeptLayer* kept) {
    const std::string what = "mount the root " + root.source.string();
    // By descriptor, because the options of overlayfs give a meaning to "," and ":".
    const UniqueFd lower(::open(root.directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!lower) return Error::from_errno(errno, what);
    ::mkdir(stage, 0755);
    ::umount2(stage, MNT_DETACH); // the machine's previous root, if any
    const bool staged = kept != nullptr && kept->mount
                            ? reuse_stage(*kept)
                            : ::mount("promtact", stage, "tmpfs", 0, "mode=700") == 0 &&
                                  ::chdir(stage) == 0 && ::mkdir("upper", 0755) == 0 &&
                                  ::mkdir("work", 0755) == 0 && ::mkdir(merged, 0755) == 0;
    if (!staged) return Error::from_errno(errno, what);
    if (kept != nullptr) {
        kept->mount = UniqueFd(::open_tree(AT_FDCWD, stage, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC));
        if (!kept->mount) return Error::from_errno(errno, what);
    }
    const std::string layers = "lowerdir=" + descriptor_path(lower).string() +
                               ",upperdir=upper,workdir=work,index=off,metacopy=off";
    if (root.grafted ? ::mount(root.directory.c_str(), merged, nullptr, MS_BIND, nullptr) == 0
                     : ::mount("promtact", merged, "overlay", 0, layers.c_str()) == 0) {
        return {};
    }
    if (errno == ENODEV) return Error{Errc::unsupported, ENODEV, "a root needs CONFIG_OVERLAY_FS"};
    return Error::from_errno(errno, what);
}

// Requires: the thread's root is the overlay
Result<void> create_mount_point(const fs::path& path, bool directory) {
    std::error_code error;
    const fs::file_status status = fs::symlink_status(path, error);
    if (directory ? fs::is_directory(status) : fs::is_regular_file(status)) return {};
    fs::remove_all(path, error);
    fs::create_directories(directory ? path : path.parent_path(), error);
    const int code = error
                         ? error.value()
                         : (directory || ::mknod(path.c_str(), S_IFREG | 0644, 0) == 0 ? 0 : errno);
    if (code == 0) return {};
    if (code == EACCES && is_rootless()) {
        return Error{
            Errc::denied, 0,
            "a root directory of another user needs root; use an archive or a copy of it"};
    }
    return Error::from_errno(code, "create " + path.string() + " in the root");
}

} // namespace
} // namespace rooted

std::filesystem::path KeptLayer::files() const {
    return descriptor_path(mount) / "upper";
}

Result<std::string> Root::read(const std::string& file) const {
    const UniqueFd fd = rooted::open_inside(*this, file);
    const std::string what = "read " + file + " in " + source.string();
    if (!fd) return Error::from_errno(errno, what);
    if (file_kind(descriptor_path(fd)) != FileKind::regular) return Error::from_errno(EINVAL, what);
    return read_text_file(descriptor_path(fd), Bytes{16U << 20});
}

Result<void> Root::check_program(
    const std::string& name, std::span<const std::string> variables,
    const std::filesystem::path& scenario) const {
    const Error missing{
        Errc::not_found, 0, "executable \"" + name + "\" in the root " + source.string()};
    if (!name.starts_with('/') && name.find('/') != std::string::npos) {
        if (process::find_program(scenario / name)) return {};
        return Error{Errc::not_found, 0, "executable \"" + name + "\" in " + scenario.string()};
    }
    for (const std::string& path :
         rooted::candidates_for(name, rooted::variables_in(*this, variables))) {
        if (rooted::is_program(rooted::open_inside(*this, path))) return {};
        for (const std::string link : rooted::usr_links) {
            if (path.starts_with("/" + link + "/") && !rooted::open_inside(*this, link) &&
                rooted::is_program(rooted::open_inside(*this, "/usr" + path))) {
                return {};
            }
        }
    }
    return missing;
}

Result<void> Root::mount(
    const Machine& machine, const netns::Namespace& where, std::span<const Share> shares,
    KeptLayer* kept) const {
    const std::vector<Share> all = rooted::with_system_files({shares.begin(), shares.end()});
    return machine.run(where, [&]() -> Result<void> {
        ::umask(0);
        PROMTACT_TRY(rooted::mount_overlay(*this, kept));
        if (::chroot(rooted::merged) != 0 || ::chdir("/") != 0)
            return Error::from_errno(errno, "enter the root " + source.string());
        ::mkdir("/tmp", 01777);
        ::umask(022);
        for (const std::string link : rooted::usr_links) {
            std::error_code exists;
            if (file_kind("/usr/" + link) == FileKind::directory)
                std::filesystem::create_symlink("usr/" + link, link, exists);
        }
        std::error_code ignored;
        std::filesystem::create_directories(image.working_directory, ignored);
        for (const Share& share : all) {
            const bool file = share.to == "/etc/hosts" || share.to == "/etc/hostname" ||
                              share.to == "/etc/resolv.conf";
            PROMTACT_TRY(rooted::create_mount_point(share.to, !file));
        }
        return {};
    });
}

RootProgram::RootProgram(
    const Root& root, process::Options& options, std::vector<Share> shares,
    std::filesystem::path working_directory)
    : source_(root.source), shares_(rooted::with_system_files(std::move(shares))),
      working_directory_(std::move(working_directory)), words_(options.argv),
      variables_(rooted::variables_in(root, options.environment)),
      candidates_(rooted::candidates_for(words_.at(0), variables_)),
      argv_(rooted::pointers_to(words_)), envp_(rooted::pointers_to(variables_)) {
    options.program = "/proc/self/exe"; // must exist on the host, but exec() comes first
}

// The shares are mounted for each process, since a mount that outlived the processes would keep a
// disk busy after its power cut.
int RootProgram::enter() const noexcept {
    std::array<UniqueFd, rooted::shares_max> trees;
    for (std::size_t i = 0; i < shares_.size(); ++i) {
        const unsigned flags =
            OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | (shares_[i].with_mounts ? AT_RECURSIVE : 0);
        trees[i] = UniqueFd(::open_tree(AT_FDCWD, shares_[i].from.c_str(), flags));
        if (!trees[i]) return errno;
    }
    if (::chroot(rooted::merged) != 0 || ::chdir("/") != 0) return errno;
    for (std::size_t i = 0; i < shares_.size(); ++i) {
        const char* target = shares_[i].to.c_str();
        if (::move_mount(trees[i].get(), "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) != 0)
            return errno;
    }
    return ::chdir(working_directory_.c_str()) == 0 ? 0 : errno;
}

int RootProgram::exec() const noexcept {
    restore_descriptor_limit();
    int error = ENOENT;
    for (const std::string& path : candidates_) {
        ::execvpe(path.c_str(), argv_.data(), envp_.data());
        if (errno != ENOENT && errno != ENOTDIR) error = errno;
    }
    return error;
}

Error RootProgram::explain(Error error) const {
    const char* or_loader = error.sys_errno == ENOENT ? ", or its interpreter," : "";
    error.context = "run " + words_[0] + or_loader + " in the root " + source_.string();
    return error;
}

} // namespace promtact::sandbox
