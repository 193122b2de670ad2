// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A store whose bugs share one file and one function: pages DATA [BUGS RUN]
// Its file has a header, and then a value and a commit record for each key.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PAGE = 4096 };
static int file;
static char bytes[PAGE];

static void put(int page, int letter, int size, int sync) {
    memset(bytes, letter, size);
    if (pwrite(file, bytes, size, page * PAGE) != size || (sync && fsync(file))) exit(3);
}

static int letter_of(int page, int size) {
    const long got = pread(file, bytes, size, page * PAGE);
    if (got == 0) return 0;
    return got == size && memcmp(bytes, bytes + 1, size - 1) == 0 ? bytes[0] : -1;
}

int main(int count, char** words) {
    if (chdir(words[1]) || (file = open("db", O_RDWR)) < 0) return 3;
    if (count == 2) {
        for (int key; scanf("%d", &key) == 1;)
            if (letter_of(2 * key, 1) != 'c') return 1;
        for (int key = 1; key < 40; ++key)
            if (letter_of(2 * key, 1) == 'c' && letter_of(2 * key - 1, 1) != 'v') return 1;
        return letter_of(0, PAGE) < 0;
    }
    const char* bugs = words[2];
    const int run = words[3][0] - '0';
    if (strstr(bugs, "creates") && lseek(file, 0, SEEK_END) == 0) put(0, 'h', PAGE, 1);
    if (strstr(bugs, "reopens") && run > 1) put(0, 'r' + run, PAGE, 1);
    for (int key = 4 * run; key < 4 * run + 4; ++key) {
        if (strstr(bugs, "overwrites") && key == 6) put(0, 'o', PAGE, 1);
        put(2 * key - 1, 'v', 1, !strstr(bugs, "reorders"));
        put(2 * key, 'c', 1, !strstr(bugs, "forgets") || key != 6);
        dprintf(1, "%d\n", key);
    }
    return 0;
}
