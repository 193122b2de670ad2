// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// LMDB with its default flags.
#include <lmdb.h>

#include "real_workload.c"

static MDB_env* environment;
static MDB_txn* transaction;
static MDB_dbi table;

static void must(int code) {
    if (code != 0) fail("LMDB", mdb_strerror(code));
}

static void begin(unsigned flags) {
    must(mdb_txn_begin(environment, NULL, flags, &transaction));
    must(mdb_dbi_open(transaction, NULL, 0, &table));
}

static void open_store(int checking) {
    must(mdb_env_create(&environment));
    must(mdb_env_set_mapsize(environment, 1 << 28));
    must(mdb_env_open(environment, ".", 0, 0644));
    if (checking) begin(MDB_RDONLY);
}

static void put(const char* key, const char* value) {
    MDB_val name = {strlen(key), (void*)key}, bytes = {strlen(value), (void*)value};
    begin(0);
    must(mdb_put(transaction, table, &name, &bytes, 0));
    must(mdb_txn_commit(transaction));
}

static int holds(const char* key, const char* value) {
    MDB_val name = {strlen(key), (void*)key}, found;
    return mdb_get(transaction, table, &name, &found) == 0 && found.mv_size == strlen(value) &&
           memcmp(found.mv_data, value, found.mv_size) == 0;
}

static void compact(void) {} // it reuses free pages in every commit

static void close_store(void) {
    mdb_env_close(environment);
}
