// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <mutex>
#include <utility>

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "disk_internal.hpp"

namespace promtact::block {
namespace {

struct Namespaces {
    std::mutex mutex; // guards the two descriptors
    UniqueFd outer{};
    UniqueFd inner{};
};

Namespaces& namespaces() {
    static Namespaces both;
    return both;
}

UniqueFd current_namespace() {
    return UniqueFd(::open("/proc/thread-self/ns/mnt", O_RDONLY | O_CLOEXEC));
}

bool same_file(const UniqueFd& one, const UniqueFd& other) {
    struct stat first {};
    struct stat second {};
    return one && other && ::fstat(one.get(), &first) == 0 && ::fstat(other.get(), &second) == 0 &&
           first.st_ino == second.st_ino;
}

bool stop_propagation(const UniqueFd& inner) {
    const auto make_slave = [] { return ::mount("none", "/", "none", MS_REC | MS_SLAVE, nullptr); };
    if (make_slave() == 0) return true;
    // In a chroot, "/" is usually not a mount point. Joining our own namespace moves us to its
    // root for the one call.
    const UniqueFd root(::open("/", O_PATH | O_CLOEXEC));
    const UniqueFd here(::open(".", O_PATH | O_CLOEXEC));
    if (!root || !here || ::setns(inner.get(), CLONE_NEWNS) != 0) return false;
    const bool done = make_slave() == 0;
    const bool back = ::fchdir(root.get()) == 0 && ::chroot(".") == 0 && ::fchdir(here.get()) == 0;
    PROMTACT_ASSERT(back);
    return done;
}

} // namespace

Result<void> isolate_mounts() {
    Namespaces& both = namespaces();
    const std::lock_guard lock(both.mutex);
    UniqueFd outer = current_namespace();
    if (!outer) return Error{Errc::unsupported, errno, "open /proc/thread-self: mount /proc"};
    // Other threads may have made namespaces of their own since this one did.
    thread_local UniqueFd own;
    if (same_file(outer, own) || same_file(outer, both.inner)) return {};
    if (::unshare(CLONE_NEWNS) != 0)
        return Error{Errc::denied, errno, "create a mount namespace, which needs root"};
    UniqueFd inner = current_namespace();
    if (!stop_propagation(inner))
        return Error{Errc::denied, errno, "make a mount namespace private"};
    if (!both.outer) both.outer = std::move(outer);
    both.inner = std::move(inner);
    own = current_namespace();
    return {};
}

int outer_mounts() {
    const std::lock_guard lock(namespaces().mutex);
    return namespaces().outer.get();
}

} // namespace promtact::block
