# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: duckdb_subject.py setup DATA | write DATA RUN [checkpoint] | check DATA

Uses libduckdb's C API with default settings. Only setup and `checkpoint` write a checkpoint."""

import ctypes
import os
import sys

import records


class DuckDB:
    def __init__(self, data: str) -> None:
        self.api = ctypes.CDLL("libduckdb.so")
        self.api.duckdb_result_error.restype = ctypes.c_char_p
        self.api.duckdb_value_varchar.restype = ctypes.c_char_p
        self.connection = ctypes.c_void_p()
        database, error = ctypes.c_void_p(), ctypes.c_char_p()
        if self.api.duckdb_open_ext(f"{data}/test.db".encode(), ctypes.byref(database), None,
                                    ctypes.byref(error)):
            sys.exit((error.value or b"cannot open the database").decode())
        if self.api.duckdb_connect(database, ctypes.byref(self.connection)):
            sys.exit("cannot connect to the database")

    def query(self, text: str) -> str:
        """Returns the first value of the result."""
        result = ctypes.create_string_buffer(256)  # larger than a duckdb_result
        if self.api.duckdb_query(self.connection, text.encode(), result):
            sys.exit(self.api.duckdb_result_error(result).decode())
        value = self.api.duckdb_value_varchar(result, ctypes.c_uint64(0), ctypes.c_uint64(0))
        self.api.duckdb_destroy_result(result)
        return (value or b"").decode()


if __name__ == "__main__":
    duckdb = DuckDB(sys.argv[2])
    if sys.argv[1] == "setup":
        duckdb.query("CREATE TABLE records (key TEXT, value TEXT); CHECKPOINT")
    elif sys.argv[1] == "write":
        for key in records.keys(sys.argv[3]):
            value = records.value_of(key).decode()
            duckdb.query(f"INSERT INTO records VALUES ('{key}', '{value}')")
            records.acknowledge(key)
            if sys.argv[4:] == ["checkpoint"]:
                duckdb.query("CHECKPOINT")
    else:
        words = duckdb.query("SELECT string_agg(key || ' ' || value, ' ') FROM records").split()
        rows = dict(zip(words[::2], map(str.encode, words[1::2])))
        records.check("commits", rows.get)
    os._exit(0)  # DuckDB's threads are still running
