#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Stops a checkpoint of DuckDB after the first 4 KiB of its write to block 0, as a power cut can.
# A limit on file sizes makes the kernel cut that write short. Needs `duckdb` on PATH, and no root.
# Exits with 1 if the database cannot be read afterwards, and with 2 if the control fails.
trap 'rm -rf "$work"' EXIT
work=$(mktemp -d) && duckdb --version || exit 2

# The argument is the offset at which writes stop. Block 0 starts at 12,288.
crash_at() {
    db=$work/$1.db
    duckdb "$db" 'CREATE TABLE t AS SELECT 42 AS answer' || exit 2
    (cd "$work" && ulimit -f $(($1 / 512)) &&
        exec duckdb "$db" 'CREATE TABLE u (i INT); CHECKPOINT')
    echo "after a crash at offset $1:"
    duckdb -csv "$db" 'SELECT * FROM t'
}

crash_at 12288 || exit 2 # the control: none of the block is written
crash_at 16384 || exit 1
