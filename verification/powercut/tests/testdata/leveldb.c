// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// leveldb DATA [RUN]: synced writes of 100 bytes to a LevelDB with default options. Without RUN it
// checks the keys of its input. The declarations spare the test LevelDB's headers.
#include <stdio.h>
#include <string.h>

void* leveldb_options_create(void);
void* leveldb_readoptions_create(void);
void* leveldb_writeoptions_create(void);
void leveldb_options_set_create_if_missing(void*, unsigned char);
void leveldb_writeoptions_set_sync(void*, unsigned char);
void* leveldb_open(void*, const char*, char**);
void leveldb_free(void*);
void leveldb_put(void*, void*, const char*, size_t, const char*, size_t, char**);
char* leveldb_get(void*, void*, const char*, size_t, size_t*, char**);

int main(int count, char** words) {
    char* error = NULL;
    char key[100] = {0};
    void* options = leveldb_options_create();
    void* reads = leveldb_readoptions_create();
    void* writes = leveldb_writeoptions_create();
    leveldb_options_set_create_if_missing(options, 1);
    leveldb_writeoptions_set_sync(writes, 1);
    void* db = leveldb_open(options, words[1], &error);
    for (long number = 1; error == NULL && count == 3; ++number) {
        snprintf(key, sizeof key, "%s-%014ld", words[2], number);
        leveldb_put(db, writes, key, strlen(key), key, sizeof key, &error);
        if (error == NULL) dprintf(1, "%s\n", key);
    }
    for (size_t size = 0; error == NULL && scanf("%99s", key) == 1;) {
        char* value = leveldb_get(db, reads, key, strlen(key), &size, &error);
        if (error == NULL && (size != sizeof key || strcmp(value, key) != 0)) error = "lost";
        leveldb_free(value);
    }
    if (error != NULL) fprintf(stderr, "%s %s\n", error, key);
    return error != NULL;
}
