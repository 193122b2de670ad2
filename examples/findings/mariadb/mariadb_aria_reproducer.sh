#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: mariadb_aria_reproducer.sh ext4|xfs [control]
# Cuts the power of a new loop device while Aria syncs a log that has grown, and kills the server
# once more after its recovery. The control lets that sync finish.
# Needs root, MariaDB, strace and xfs_io. Exits with 1 if the server does not start, 2 on an error.
work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'stop; umount "$disk"; rm -r "$work"' EXIT
log=$disk/db/aria_log.00000001

sql() { mariadb --no-defaults --socket="$work/socket" --skip-column-names -e "$1"; }
start() {
    : >"$work/errors"
    mariadbd --no-defaults --datadir="$disk/db" --skip-innodb --default-storage-engine=Aria \
        --skip-grant-tables --skip-networking --user=root --socket="$work/socket" 2>"$work/errors" &
    server=$!
    until grep -q 'ready for conn' "$work/errors"; do
        kill -0 $server 2>/dev/null || { server= && return 1; }
        sleep 0.5
    done
}
stop() {
    if [ -n "$server" ]; then kill -KILL "$server" && wait; fi
    server=
}

truncate -s 320M "$work/image" && "mkfs.$1" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" && mkdir "$disk/db" && start || exit 2
sql 'CREATE DATABASE d; CREATE TABLE d.t (k INT PRIMARY KEY, v BLOB) ENGINE=Aria TRANSACTIONAL=1;
     INSERT INTO d.t VALUES (1, REPEAT("x", 5000))' || exit 2
strace -f -o /dev/null -P "$log" -e inject=fdatasync:signal=KILL -p "$server" 2>"$work/strace" &
until grep -qs attached "$work/strace"; do kill -0 $! && sleep 0.1 || exit 2; done
sync -f "$disk"
# This row's record continues on a new page of the log. The server dies as it calls fdatasync.
if sql 'INSERT INTO d.t VALUES (2, REPEAT("x", 5000))' 2>/dev/null; then exit 2; fi
wait
server=
if [ "$2" = control ]; then sync "$log"; fi
# Does the first half of fdatasync: it writes the pages, and does not commit the file's new size.
xfs_io -x -c 'sync_range -w 0 0' -c 'sync_range -a 0 0' -c shutdown "$log" || exit 2
umount "$disk" && mount -o loop "$work/image" "$disk" && start || exit 2

before=$(cksum <"$log")
sql 'INSERT INTO d.t VALUES (3, "x")' || exit 2
if [ "$(cksum <"$log")" = "$before" ]; then echo "an INSERT succeeded without a write to the log"; fi
stop
if ! start; then
    grep -e checkpoint -e 'recovery failed' "$work/errors" && exit 1
    exit 2
fi
sql 'SELECT GROUP_CONCAT(k) FROM d.t'
