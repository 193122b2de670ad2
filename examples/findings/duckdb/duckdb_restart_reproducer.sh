#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: duckdb_restart_reproducer.sh ext4|xfs [control]
# Commits 20 rows, kills DuckDB at the sync of a checkpoint's header, starts it again, commits 1 row
# and cuts the power of a new loop device. The control syncs the database before the second start.
# Needs root, duckdb, strace and xfs_io. Exits with 1 if a commit is lost, 2 on an error.
work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'umount "$disk"; rm -r "$work"' EXIT
truncate -s 320M "$work/image" && "mkfs.$1" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" || exit 2

duckdb "$disk/db" 'CREATE TABLE t (v INTEGER)' && sync -f "$disk" || exit 2
strace -f -o /dev/null -P "$disk/db" -e trace=fdatasync -e inject=fdatasync:signal=KILL:when=2 \
    duckdb "$disk/db" 'INSERT INTO t FROM range(20); CHECKPOINT'
[ $? = 137 ] || exit 2
[ "$2" != control ] || sync "$disk/db" || exit 2
# The pragma stands for a program that is still running at the cut.
before=$(duckdb -csv -noheader "$disk/db" 'PRAGMA disable_checkpoint_on_shutdown;
    INSERT INTO t VALUES (20); SELECT count(*) FROM t') || exit 2
# Stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk" && umount "$disk" && mount -o loop "$work/image" "$disk" || exit 2
after=$(duckdb -csv -noheader "$disk/db" 'SELECT count(*) FROM t')
echo "$before rows were committed, and ${after:-none} can be read after the cut"
[ "$after" = "$before" ]
