// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// An append-only journal for causes_test.py: journal BUG DIRECTORY [RUN]. Without a run, it prints
// its keys. A record repeats its key, so any damage shows.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { words = 750 };
static int record[words];
static const char* bug;

static int has(const char* name) {
    return strcmp(bug, name) == 0;
}

static int append(int file) {
    const char* rest = (const char*)record;
    for (size_t left = sizeof record; left > 0;) {
        const ssize_t count = write(file, rest, left);
        if (count < 0) return 0;
        left -= has("ignores-count") ? left : (size_t)count;
        if (!has("repeats-start")) rest += count;
    }
    return 1;
}

static void append_unsynced(int file) {
    if (write(file, record, sizeof record) != sizeof record) exit(1);
}

static void append_last(int file) {
    if (write(file, record, sizeof record) < (ssize_t)sizeof record) exit(2);
}

static off_t recover(int file, int prints) {
    for (off_t end = 0;; end += sizeof record) {
        const ssize_t count = pread(file, record, sizeof record, end);
        if (count < 0 && !prints) exit(1);
        if (count != sizeof record) return end;
        for (int i = 0; i < words; ++i)
            if (record[0] == 0 || record[i] != record[0] + i) return end;
        if (prints) {
            printf("%d\n", record[0]);
        } else if (
            !has("trusts-cache") && pwrite(file, record, sizeof record, end) != sizeof record) {
            exit(1);
        }
    }
}

int main(int argc, char** argv) {
    bug = argv[1];
    const int directory = open(argv[2], O_RDONLY);
    const int file = openat(directory, "journal", argc == 3 ? O_RDONLY : O_RDWR | O_CREAT, 0600);
    const off_t end = recover(file, argc == 3);
    if (argc == 3) return 0;
    if (!has("keeps-tail") && ftruncate(file, end) != 0) return 1;
    if (lseek(file, 0, SEEK_END) < 0 || fsync(file) != 0 || fsync(directory) != 0) return 1;
    for (int n = 1; n <= 8; ++n) {
        for (int i = 0; i < words; ++i)
            record[i] = (argv[3][0] + 256 * argv[3][1]) * 100 + n + i;
        if (has("two-places") && n % 4 == 0) {
            n == 4 ? append_unsynced(file) : append_last(file);
        } else if (!append(file)) {
            if (has("goes-on")) continue;
            return 1;
        } else if (fsync(file) != 0) {
            return 1;
        }
        dprintf(STDOUT_FILENO, "%d\n", record[0]);
    }
    return 0;
}
