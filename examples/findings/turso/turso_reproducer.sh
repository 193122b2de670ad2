#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: turso_reproducer.sh PREFIX ext4|xfs [control]
# Kills Turso at the first fsync of a new database, starts it again, commits 20 rows and cuts the
# power of a new loop device. PREFIX contains node_modules. The control omits the killed start.
# Needs root, Node.js, strace and xfs_io. Exits with 1 if a commit is lost, 2 on an error.
cd "$1" && work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'umount "$disk"; rm -r "$work"' EXIT
truncate -s 320M "$work/image" && "mkfs.$2" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" || exit 2

client='
import { connect } from "@tursodatabase/database"
const [file, inserts] = process.argv.slice(1)
const db = await connect(file)
await db.exec("PRAGMA synchronous = FULL; CREATE TABLE IF NOT EXISTS t (v)")
for (let row = 0; row < inserts; row++) await db.exec("INSERT INTO t VALUES (1)")
console.log((await (await db.prepare("SELECT * FROM t")).all()).length)
process.reallyExit(0) // without a checkpoint, like a server that is still running'

if [ "$3" != control ]; then
    strace -f -o /dev/null -P "$disk/db" -e trace=fsync -e inject=fsync:signal=KILL \
        node --input-type=module -e "$client" "$disk/db" 0
    [ $? = 137 ] || exit 2
fi
before=$(node --input-type=module -e "$client" "$disk/db" 20) || exit 2
# Stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk" && umount "$disk" && mount -o loop "$work/image" "$disk" || exit 2
(cd "$disk" && stat -c '%n has %s bytes' db*)
after=$(node --input-type=module -e "$client" "$disk/db" 0)
echo "$before rows were committed, and ${after:-none} can be read after the cut"
[ "$after" = "$before" ]
