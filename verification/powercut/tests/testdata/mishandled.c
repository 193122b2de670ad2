// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Programs for io_errors_test.py: mishandled WORDS [DIRECTORY RUN]. The words choose how it gets
// its space, and which errors it mishandles. It replaces the file f, or with a run appends to a
// log.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/uio.h>
#include <unistd.h>

enum { SIZE = 16384, RECORD = 16 };
static char bytes[1 << 20];
static const char* words;

static int has(const char* word) {
    return strstr(words, word) != NULL;
}

static void must(int ok) {
    if (!ok) exit(3);
}

static void publish(const char* name) {
    must(fsync(open("t", O_RDONLY)) == 0 && rename("t", name) == 0);
    must(fsync(open(".", O_RDONLY)) == 0);
}

static void replace(void) {
    memset(bytes, 'n', SIZE);
    if (has("reads")) {
        const int old = open("f", O_RDONLY);
        must(old < 0 ? has("ignores-open") : read(old, bytes, 9) >= 0 || has("ignores-read"));
    }
    if (has("fields")) {
        const int old = open("f", O_RDONLY);
        for (int field = 0; field < 5; ++field)
            must(read(old, bytes + field, 1) == 1);
        const int sixth = read(old, bytes + 5, 1) == 1;
        must(sixth || has("ignores-sixth"));
        must(!sixth || read(old, bytes + 6, 99) > 0);
    }
    if (has("deletes")) must(unlink("spare") == 0);
    if (has("recycles")) must(rename("spare", "t") == 0);
    const int file = open("t", O_WRONLY | O_CREAT, 0600);
    struct statfs disk;
    must(fstatfs(file, &disk) == 0);
    const int on_ext4 = disk.f_type == 0xef53;
    if (has("sizes")) must(ftruncate(file, SIZE) == 0);
    if (has("reserves") || (on_ext4 && has("ext4-space")))
        must(fallocate(file, FALLOC_FL_KEEP_SIZE, 0, SIZE) == 0);
    if (has("punches"))
        must(fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 8192, 4096) == 0);
    if (has("ignores-fallocate") && fallocate(file, FALLOC_FL_KEEP_SIZE, 0, SIZE) != 0) return;
    const struct iovec parts[] = {{bytes, 100}, {bytes + 100, SIZE - 100}};
    const long count = writev(file, parts, 2);
    must(count == SIZE || (count > 0 && has("ignores-count") && !(on_ext4 && has("ext4-care"))));
    if (has("syncs")) must(fsync(file) == 0);
    if (close(file) != 0 && !has("ignores-close")) exit(has("cleans-up") ? 3 + unlink("f") : 3);
    publish("f");
}

// An error at the first record always stops it.
static long load(int careless) {
    const int file = open("log", O_RDONLY);
    long size = 0, got;
    while ((got = read(file, bytes + size, RECORD)) == RECORD)
        size += RECORD;
    must(got >= 0 || (careless && size > 0));
    close(file);
    return size;
}

static void compact(void) {
    const long size = load(has("careless-compaction"));
    const int file = creat("t", 0600);
    must(write(file, bytes, size) == size && close(file) == 0);
    publish("log");
}

int main(int count, char** arguments) {
    words = arguments[1];
    if (count == 2) return replace(), 0;
    must(chdir(arguments[2]) == 0 && truncate("log", load(has("careless-start"))) == 0);
    for (int n = 1; n <= 4; ++n) {
        if (n == 4) compact();
        const int file = open("log", O_WRONLY | O_APPEND);
        must(snprintf(bytes, sizeof bytes, "\n%12s-%d\n", arguments[3], n) == RECORD);
        must(write(file, bytes, RECORD) == RECORD && fsync(file) == 0 && close(file) == 0);
        must(write(1, bytes + 1, RECORD - 1) > 0);
    }
    return 0;
}
