// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts from which generator.py assembles a store. Each is correct if it gets NONE.
// A record is its key, repeated over RECORD bytes, so that any damage shows.
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum Design { LOG, INDEXED, SNAPSHOT, FILES };
enum Bug {
    NONE,
    NO_SYNC,
    NO_DIRECTORY_SYNC,
    LATE_SYNC,
    EARLY_ACK,
    IN_PLACE,
    UNLINK_FIRST,
    IGNORED_SYNC,
    RETRIED_SYNC,
    IGNORED_WRITE,
    DELETES_ON_ERROR,
    REJECTS_TORN_END, // the rest is for extended_parts.c
    READ_ERROR_IS_END,
    COUNT_FIRST,
    REJECTS_BUSY,
    OPEN_ERROR_IS_EMPTY
};
enum { KEY = 32 };
struct Table {
    const char* name;
    const char* values; // the second file of an INDEXED table
    enum Design design;
};

static char buffer[64 << 20], record[RECORD];
static int directory, run, keys;

static void must(int ok) {
    if (!ok) exit(3);
}

static void fill(char* to, const char* key) {
    for (int at = 0; at < RECORD; at += KEY)
        memcpy(memset(to + at, 0, KEY), key, strnlen(key, KEY));
}

static long load(const char* name, char* to) {
    const int file = open(name, O_RDONLY);
    must(file >= 0 || errno == ENOENT);
    long size = 0;
    for (long got; file >= 0 && (got = read(file, to + size, 1 << 20)) != 0; size += got)
        must(got > 0);
    close(file);
    return size;
}

static void flush(int file, const char* name, enum Bug bug) {
    if (bug == NO_SYNC || fdatasync(file) == 0 || bug == IGNORED_SYNC) return;
    if (bug == DELETES_ON_ERROR) unlink(name);
    must(bug == RETRIED_SYNC && fdatasync(file) == 0);
}

static void replace(const char* name, const char* bytes, long size, enum Bug bug) {
    const int file = open(bug == IN_PLACE ? name : "new", O_WRONLY | O_CREAT | O_TRUNC, 0644);
    must(file >= 0 && (write(file, bytes, size) == size || bug == IGNORED_WRITE));
    if (bug != LATE_SYNC) flush(file, name, bug);
    if (bug == UNLINK_FIRST) must(unlink(name) == 0);
    if (bug != IN_PLACE) must(rename("new", name) == 0);
    if (bug == LATE_SYNC) flush(file, name, bug);
    must(close(file) == 0 && (bug == NO_DIRECTORY_SYNC || fsync(directory) == 0));
}

static int append(const char* name, enum Bug bug) {
    const int file = open(name, O_WRONLY);
    must(file >= 0);
    const long end = (lseek(file, 0, SEEK_END) + RECORD - 1) / RECORD * RECORD;
    must(pwrite(file, record, RECORD, end) == RECORD || bug == IGNORED_WRITE);
    if (bug != LATE_SYNC) flush(file, name, bug);
    return file;
}

static void put(const struct Table* table, enum Bug bug) {
    char key[KEY];
    must(snprintf(key, KEY, "%s-%d-%d", table->name, run, ++keys) < KEY);
    fill(record, key);
    if (bug == EARLY_ACK) dprintf(1, "%s\n", key);
    if (table->design == LOG) {
        must(close(append(table->name, bug)) == 0);
    } else if (table->design == INDEXED) {
        const int values = append(table->values, bug);
        must(close(append(table->name, NONE)) == 0);
        if (bug == LATE_SYNC) flush(values, table->values, bug);
        must(close(values) == 0);
    } else if (table->design == SNAPSHOT) {
        const long size = load(table->name, buffer);
        fill(buffer + size, key);
        replace(table->name, buffer, size + RECORD, bug);
    } else {
        replace(key, record, RECORD, bug);
    }
    if (bug != EARLY_ACK) dprintf(1, "%s\n", key);
}

static void compact(const struct Table* table, enum Bug bug) {
    replace(table->name, buffer, load(table->name, buffer), bug);
}

static void format(const struct Table* unused, enum Bug bug) {
    fill(record, "format");
    replace("format", record, RECORD, bug);
}

// The sync also covers what a killed run has left.
static void open_tables(const struct Table* tables) {
    directory = open(".", O_RDONLY);
    for (const struct Table* table = tables; table->name; ++table) {
        must(close(open(table->name, O_WRONLY | O_CREAT, 0644)) == 0);
        if (table->design == INDEXED)
            must(close(open(table->values, O_WRONLY | O_CREAT, 0644)) == 0);
    }
    must(fsync(directory) == 0);
}

static void expect(const char* bytes, long size, const char* key) {
    fill(record, key);
    for (long at = 0; at + RECORD <= size; at += RECORD)
        if (memcmp(bytes + at, record, RECORD) == 0) return;
    printf("%.32s is missing or damaged\n", key);
    exit(1);
}

static int check(const struct Table* tables) {
    static char acknowledged[100000][KEY];
    int count = 0;
    while (count < 100000 && scanf("%31s", acknowledged[count]) == 1)
        ++count;
    if (count > 0 || access("format", F_OK) == 0) expect(buffer, load("format", buffer), "format");
    for (const struct Table* table = tables; table->name; ++table) {
        const long size = load(table->name, buffer);
        for (int i = 0; i < count; ++i) {
            const char* key = acknowledged[i];
            if (strncmp(key, table->name, strlen(table->name)) == 0)
                expect(buffer, table->design == FILES ? load(key, buffer) : size, key);
        }
        if (table->design != INDEXED) continue;
        const long values = load(table->values, buffer + size);
        for (long at = 0; at + RECORD <= size; at += RECORD)
            if (buffer[at] != 0) expect(buffer + size, values, buffer + at);
    }
    return 0;
}
