#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: turso_wal_reproducer.sh PREFIX ext4|xfs [checkpoint]
# The disk under a new loop device refuses the writes of one commit. A second process commits 20
# rows, and the power is cut. PREFIX contains node_modules. In the control, the second process
# starts with a checkpoint.
# Needs root, Node.js and xfs_io. Exits with 1 if a commit is lost, 2 on an error.
[ $# -ge 2 ] && cd "$1" && work=$(mktemp -d) && disk=$work/disk && pool=$work/pool &&
    mkdir "$disk" "$pool" || exit 2
trap 'umount "$disk"; umount -l "$pool"; rm -r "$work"' EXIT
# A thinly provisioned disk: while its pool is full, writes to new blocks fail.
mount -t tmpfs -o size=128M pool "$pool" && truncate -s 320M "$pool/image" &&
    "mkfs.$2" -q "$pool/image" && mount -o loop "$pool/image" "$disk" || exit 2

client() {
    node --input-type=module -e '
import { connect } from "@tursodatabase/database"
import { execSync } from "child_process"
const [file, ...statements] = process.argv.slice(1)
const db = await connect(file)
for (const sql of ["PRAGMA synchronous = FULL", ...statements])
  if (sql[0] == "!") execSync(sql.slice(1))
  else for (const row of await (await db.prepare(sql)).raw(true).all()) console.log(row.join())
process.reallyExit(0) // without a checkpoint, like a server that is still running
' "$disk/db" "$@"
}

client "CREATE TABLE t (v)" "!sync -f $disk; ! cat /dev/zero >$pool/filler 2>/dev/null" \
    "INSERT INTO t VALUES (randomblob(500000))" 2>"$work/log" && exit 2
rm "$pool/filler" && grep -m1 'Error: ' "$work/log" || exit 2
client ${3:+"PRAGMA wal_checkpoint(TRUNCATE)"} "INSERT INTO t VALUES ($(seq -s '),(' 20))" \
    >/dev/null || exit 2
# Stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk" && umount "$disk" && mount -o loop "$pool/image" "$disk" || exit 2
after=$(client "SELECT count(*) FROM t WHERE v <= 20") || exit 2
echo "the second process committed 20 rows, and $after are left after the cut"
[ "$after" = 20 ]
