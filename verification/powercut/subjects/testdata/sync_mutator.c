// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A preloaded library that changes the syncs of one call site. A site is the two innermost return
// addresses, because programs sync through a wrapper. These variables control it:
//
//   SYNC_LIST=1       print "sync-site SITE CALL FUNCTIONS FILE" to standard error at each sync
//   SYNC_SKIP=SITE    return 0 without syncing, or open without O_DSYNC
//   SYNC_IGNORE=SITE  sync, and return 0 whatever happened
//   SYNC_EXIT=SITE    exit there, so that the next start has to recover
#define _GNU_SOURCE
#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum Change { KEEP, SKIP, IGNORE };

static int names(const char* variable, const char* site) {
    return getenv(variable) && strcmp(getenv(variable), site) == 0;
}

// Called directly by the function that the program called. `path` may be a link to the file.
__attribute__((noinline)) static enum Change change_of(const char* call, const char* path) {
    void* stack[4];
    Dl_info inner, outer;
    if (backtrace(stack, 4) != 4 || !dladdr(stack[2], &inner) || !dladdr(stack[3], &outer)) abort();
    char site[40], file[4096] = "";
    snprintf(
        site, sizeof site, "%tx-%tx", (char*)stack[2] - (char*)inner.dli_fbase,
        (char*)stack[3] - (char*)outer.dli_fbase);
    if (getenv("SYNC_LIST")) {
        dprintf(
            2, "sync-site %s %s %s<%s %s\n", site, call, inner.dli_sname ? inner.dli_sname : "?",
            outer.dli_sname ? outer.dli_sname : "?",
            basename(readlink(path, file, sizeof file - 1) > 0 ? file : path));
    }
    if (names("SYNC_EXIT", site)) _exit(3);
    if (names("SYNC_SKIP", site)) return SKIP;
    return names("SYNC_IGNORE", site) ? IGNORE : KEEP;
}

__attribute__((always_inline)) static inline int sync_as(const char* call, long number, int file) {
    char link[40];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    const enum Change change = change_of(call, link);
    return change == SKIP || syscall(number, file) == 0 || change == IGNORE ? 0 : -1;
}

int fsync(int file) {
    return sync_as("fsync", SYS_fsync, file);
}

int fdatasync(int file) {
    return sync_as("fdatasync", SYS_fdatasync, file);
}

int open(const char* path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    const int mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, int) : 0;
    va_end(rest);
    if ((flags & O_DSYNC) && change_of("O_DSYNC", path) == SKIP) flags &= ~O_SYNC;
    return openat(AT_FDCWD, path, flags, mode);
}

int open64(const char* path, int flags, ...) __attribute__((alias("open")));
