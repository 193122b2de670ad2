#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: mariadb_full_disk_reproducer.sh ext4|xfs create|truncate [room|shutdown]
# A statement fails on a full loop device, and succeeds once there is space. The server is then
# killed and started. The controls: the disk is never full, or the server shuts down cleanly.
# Needs root and MariaDB. Exits with 1 if the server does not start, 2 on an error.
case $2 in
create) statement='CREATE TABLE u (a INT PRIMARY KEY)' ;;
truncate) statement='TRUNCATE TABLE t' ;;
*) echo "usage: $0 ext4|xfs create|truncate [room|shutdown]" >&2 && exit 2 ;;
esac
work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'stop KILL; umount -l "$disk"; rm -r "$work"' EXIT

sql() { mariadb --no-defaults --skip-ssl --socket="$work/socket" --user=root test -e "$1"; }
start() {
    : >"$work/log"
    mariadbd --no-defaults --datadir="$disk/db" --user=root --skip-networking --skip-ssl \
        --socket="$work/socket" 2>"$work/log" &
    server=$!
    until grep -q 'ready for conn' "$work/log"; do
        kill -0 $server 2>/dev/null || { server= && return 1; }
        sleep 0.1
    done
}
stop() {
    if [ -n "$server" ]; then kill "-$1" "$server" && wait; fi
    server=
}

truncate -s 320M "$work/image" && "mkfs.$1" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" || exit 2
mariadb-install-db --no-defaults --datadir="$disk/db" --force \
    --auth-root-authentication-method=normal >/dev/null 2>&1 && start || exit 2
sql 'CREATE TABLE t (a INT PRIMARY KEY); INSERT INTO t VALUES (1)' || exit 2
if [ "$3" != room ]; then
    size=0
    for step in 16777216 1048576 65536 4096; do
        while fallocate -o $size -l $step "$disk/filler" 2>/dev/null; do size=$((size + step)); done
    done
fi
# Small steps pass the point where there is room for a .frm file and not for a tablespace.
until sql "$statement" 2>>"$work/errors"; do
    [ $((tries += 1)) -lt 200 ] && truncate -s -8K "$disk/filler" && sync -f "$disk" || exit 2
done
[ "$3" = room ] || [ -n "$tries" ] || { echo "the statement did not fail" >&2 && exit 2; }
grep ERROR "$work/errors" | tail -1
: >"$disk/filler" && sync -f "$disk" && sql 'INSERT INTO t VALUES (2)' || exit 2
if [ "$3" = shutdown ]; then stop TERM; else stop KILL; fi
if start; then sql 'SELECT * FROM t' && exit 0 || exit 2; fi
grep -m2 ERROR "$work/log"
exit 1
