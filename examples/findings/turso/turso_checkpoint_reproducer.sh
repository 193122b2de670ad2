#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: turso_checkpoint_reproducer.sh PREFIX ext4|xfs TRUNCATE|RESTART|PASSIVE
# Commits 20 rows, fails the fsync of a checkpoint, commits to another table and cuts the power of
# a new loop device. PREFIX contains node_modules. PASSIVE is the control.
# Needs root, Node.js, strace and xfs_io. Exits with 1 if a commit is lost, 2 on an error.
[ $# = 3 ] && cd "$1" && work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'umount "$disk"; rm -r "$work"' EXIT
truncate -s 320M "$work/image" && "mkfs.$2" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" || exit 2

client='
import { connect } from "@tursodatabase/database"
const [file, ...statements] = process.argv.slice(1)
const db = await connect(file)
for (const sql of ["PRAGMA synchronous = FULL", ...statements])
  for (const row of await (await db.prepare(sql)).all()) console.log(JSON.stringify(row))
process.reallyExit(0) // without a checkpoint, like a server that is still running'

node --input-type=module -e "$client" "$disk/db" "CREATE TABLE t (v)" "CREATE TABLE u (v)" \
    "PRAGMA wal_checkpoint(TRUNCATE)" >/dev/null || exit 2
strace -f -o "$work/calls" -P "$disk/db" -e trace=fsync -e inject=fsync:error=EIO:when=1 \
    node --input-type=module -e "$client" "$disk/db" "INSERT INTO t VALUES ($(seq -s '),(' 20))" \
    "PRAGMA wal_checkpoint($3)" "INSERT INTO u VALUES (1)" && grep -q INJECTED "$work/calls" ||
    exit 2
# Stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk" && umount "$disk" && mount -o loop "$work/image" "$disk" || exit 2
after=$(node --input-type=module -e "$client" "$disk/db" \
    "SELECT (SELECT count(*) FROM t) AS t, (SELECT count(*) FROM u) AS u") || exit 2
echo "committed 20 rows to t and then 1 to u; after the cut: $after"
[ "$after" = '{"t":20,"u":1}' ]
