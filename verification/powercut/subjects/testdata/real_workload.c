// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The writer (arguments DATA RUN) and the checker (DATA) of a real store. real_sqlite.c,
// real_lmdb.c and real_redis.c include it. It is in C because an interpreter would be most of a
// state's cost.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { COMMITS = 60, VALUE_MAX = 5000 };

// Each exits on any error.
static void open_store(int checking);
static void put(const char* key, const char* value);
static int holds(const char* key, const char* value);
static void compact(void);
static void close_store(void);

static void fail(const char* what, const char* why) {
    fprintf(stderr, "%s: %s\n", what, why);
    exit(1);
}

// Some values span several sectors, so that a write can tear.
static const char* value_of(const char* key) {
    static const size_t sizes[] = {40, 300, 100, 700, VALUE_MAX};
    static char value[VALUE_MAX + 1];
    const size_t length = strlen(key), size = sizes[key[length - 1] % 5];
    for (size_t at = 0; at < size; ++at)
        value[at] = key[at % length];
    value[size] = 0;
    return value;
}

int main(int count, char** words) {
    char key[32];
    if (count < 2 || chdir(words[1]) != 0) fail("usage", "DATA [RUN]");
    open_store(count == 2);
    if (count == 2) {
        while (scanf("%31s", key) == 1)
            if (!holds(key, value_of(key))) fail(key, "is missing or damaged");
        return 0;
    }
    for (int number = 1; number <= COMMITS; ++number) {
        snprintf(key, sizeof key, "%s-%d", words[2], number);
        put(key, value_of(key));
        dprintf(1, "%s\n", key);
        if (number == COMMITS / 2) compact();
    }
    close_store();
}
