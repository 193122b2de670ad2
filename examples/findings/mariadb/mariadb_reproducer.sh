#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: mariadb_reproducer.sh ext4|xfs [syncdir]
# Cuts the power of a new loop device after ALTER TABLE and an INSERT have returned. `syncdir` is
# the control: it syncs the database's directory first.
# Needs root, MariaDB and xfs_io. Exits with 1 if the table cannot be read, 2 on an error.
work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'stop; umount "$disk"; rm -r "$work"' EXIT
options="--no-defaults --datadir=$disk/db --innodb-log-file-size=16M"

sql() { mariadb --no-defaults --socket="$work/socket" --user=root test -e "$1"; }
start() {
    : >"$work/log"
    # shellcheck disable=SC2086
    mariadbd $options --user=root --skip-networking --socket="$work/socket" 2>"$work/log" &
    server=$!
    until grep -q 'ready for conn' "$work/log"; do kill -0 $server && sleep 0.1 || exit 2; done
}
stop() {
    if [ -n "$server" ]; then kill -KILL "$server" && wait; fi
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
sql 'CREATE TABLE t (a INT PRIMARY KEY) ENGINE=InnoDB; INSERT INTO t VALUES (1)' || exit 2
sync -f "$disk"
sql 'ALTER TABLE t ADD COLUMN b INT; INSERT INTO t VALUES (2, 2)' || exit 2
if [ "$2" = syncdir ]; then sync "$disk/db/test"; fi
# Stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk" || exit 2
stop
until umount "$disk" 2>/dev/null; do sleep 0.1; done # io_uring releases its files late
mount -o loop "$work/image" "$disk" || exit 2
start
ls "$disk/db/test"
sql 'SELECT * FROM t' && exit 0
grep -m1 columns "$work/log"
exit 1
