#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: sqlite_reproducer.sh ext4|xfs [close|checkpoint]
# The disk under a new loop device refuses the writes of one commit, and that process exits. A
# second process commits 20 rows, and the power is cut. The controls: the first process closes the
# database, or the second starts with a checkpoint.
# Needs root, Python and xfs_io. Exits with 1 if a commit is lost, 2 on an error.
work=$(mktemp -d) && disk=$work/disk && pool=$work/pool && mkdir "$disk" "$pool" || exit 2
trap 'umount "$disk"; umount -l "$pool"; rm -r "$work"' EXIT
# A thinly provisioned disk: while its pool is full, writes to new blocks fail.
mount -t tmpfs -o size=128M pool "$pool" && truncate -s 320M "$pool/image" &&
    "mkfs.$1" -q "$pool/image" && mount -o loop "$pool/image" "$disk" || exit 2

client() {
    python3 -uc "import os, sqlite3
db = sqlite3.connect('$disk/db', isolation_level=None)
db.executescript('PRAGMA synchronous = EXTRA; PRAGMA journal_mode = WAL')
$1
os._exit(0)"
}

client "db.execute('CREATE TABLE t (v)')
os.system('sync -f $disk; cat /dev/zero >$pool/filler 2>/dev/null')
try:
    db.execute('INSERT INTO t VALUES (randomblob(500000))')
    os._exit(2)
except sqlite3.OperationalError as error:
    print('first process:', error.sqlite_errorname)
os.remove('$pool/filler')
if '$2' == 'close': db.close()" || exit 2
client "if '$2' == 'checkpoint': db.execute('PRAGMA wal_checkpoint(TRUNCATE)').fetchall()
for v in range(20): db.execute('INSERT INTO t VALUES (?)', [v])" || exit 2
# Stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk" && umount "$disk" && mount -o loop "$pool/image" "$disk" || exit 2
after=$(client "print(len(db.execute('SELECT v FROM t WHERE v < 20').fetchall()))") || exit 2
echo "the second process committed 20 rows, and $after are left after the cut"
[ "$after" = 20 ]
