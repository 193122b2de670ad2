#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: mariadb_rebuild_reproducer.sh ext4|xfs STATEMENT [syncdir]
# Cuts the power of a new loop device after a statement that rebuilds table t, and an INSERT, have
# returned. Reads t after the recovery, and again after a clean restart. `syncdir` is the control:
# it syncs the database's directory before the cut.
# Needs root, MariaDB and xfs_io. Exits with 1 if the table cannot be read, 2 on an error.
[ $# -ge 2 ] && work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'stop; umount -l "$disk"; rm -r "$work"' EXIT
options="--no-defaults --datadir=$disk/db --innodb-log-file-size=16M"

sql() { mariadb --no-defaults --socket="$work/socket" --user=root -N test -e "$1"; }
start() {
    : >"$work/log"
    # shellcheck disable=SC2086
    mariadbd $options --user=root --skip-networking --socket="$work/socket" 2>"$work/log" &
    server=$!
    until grep -q 'ready for conn' "$work/log"; do kill -0 $server && sleep 0.1 || exit 2; done
}
stop() {
    if [ -n "$server" ]; then kill "-${1:-KILL}" "$server" && wait; fi
    server=
}

truncate -s 320M "$work/image" && "mkfs.$1" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" || exit 2
# shellcheck disable=SC2086
mariadb-install-db $options --force --auth-root-authentication-method=normal >/dev/null || exit 2
# Stands for a redo log that has wrapped: it has no unwritten extents, whose first sync would
# commit the file system's journal.
dd if="$disk/db/ib_logfile0" of="$disk/db/ib_logfile0" bs=1M conv=notrunc,fsync status=none
start
sql 'CREATE TABLE t (a INT PRIMARY KEY, b INT); INSERT INTO t VALUES (1, 1)' || exit 2
stop TERM # the table is an old one, whose pages are on disk
start
sync -f "$disk"
sql "$2; INSERT INTO t VALUES (2, 2)" >/dev/null || exit 2
if [ "$3" = syncdir ]; then sync "$disk/db/test"; fi
# Stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk" || exit 2
stop
until umount "$disk" 2>/dev/null; do sleep 0.1; done # io_uring releases its files late
mount -o loop "$work/image" "$disk" || exit 2
start
echo "rows after the recovery: $(sql 'SELECT count(*) FROM t')"
stop TERM
start
rows=$(sql 'SELECT count(*) FROM t') && echo "rows after a clean restart: $rows" && exit 0
grep -m1 ERROR "$work/log"
exit 1
