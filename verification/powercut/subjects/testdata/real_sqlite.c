// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// SQLite with synchronous=EXTRA, in the journal mode that the macro MODE names.
#include <sqlite3.h>

#include "real_workload.c"

static sqlite3* database;

// Runs the statement to its end, and returns its last value.
static const char* query(const char* text, const char* key, const char* value) {
    static char answer[VALUE_MAX + 2];
    sqlite3_stmt* statement;
    if (sqlite3_prepare_v2(database, text, -1, &statement, NULL) != SQLITE_OK)
        fail(text, sqlite3_errmsg(database));
    if (key) sqlite3_bind_text(statement, 1, key, -1, SQLITE_STATIC);
    if (value) sqlite3_bind_text(statement, 2, value, -1, SQLITE_STATIC);
    for (answer[0] = 0; sqlite3_step(statement) == SQLITE_ROW;)
        sqlite3_snprintf(sizeof answer, answer, "%s", sqlite3_column_text(statement, 0));
    if (sqlite3_finalize(statement) != SQLITE_OK) fail(text, sqlite3_errmsg(database));
    return answer;
}

static void expect(const char* text, const char* wanted) {
    const char* answer = query(text, NULL, NULL);
    if (strcmp(answer, wanted) != 0) fail(text, answer);
}

static void open_store(int checking) {
    if (sqlite3_open("db", &database) != SQLITE_OK) fail("open", sqlite3_errmsg(database));
    expect("PRAGMA synchronous=EXTRA", "");
    if (checking) {
        expect("BEGIN", "");
        expect("PRAGMA integrity_check", "ok");
    } else {
        expect("PRAGMA journal_mode=" MODE, MODE);
        expect("CREATE TABLE IF NOT EXISTS records (key TEXT PRIMARY KEY, value TEXT)", "");
    }
}

static void put(const char* key, const char* value) {
    query("INSERT INTO records VALUES (?, ?)", key, value);
}

static int holds(const char* key, const char* value) {
    return strcmp(query("SELECT value FROM records WHERE key = ?", key, NULL), value) == 0;
}

static void compact(void) {
    expect("PRAGMA wal_checkpoint", "0");
}

static void close_store(void) {
    if (sqlite3_close(database) != SQLITE_OK) fail("close", sqlite3_errmsg(database));
}
