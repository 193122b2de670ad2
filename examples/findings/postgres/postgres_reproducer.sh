#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: postgres_reproducer.sh BINDIR ext4|xfs [remount]
# The disk under a new loop device refuses the first commit of a WAL segment. The server recovers,
# commits a row and shuts down cleanly. A new mount then stands for a reboot. The control also
# mounts anew before the recovery.
# Needs root and PostgreSQL. Exits with 1 if the server does not start, 2 on an error.
[ $# -ge 2 ] && bin=$1 && work=$(mktemp -d) && disk=$work/disk && pool=$work/pool &&
    mkdir "$disk" "$pool" && cd / || exit 2
trap 'pg pg_ctl -s stop 2>/dev/null; umount -l "$disk" "$pool"; rm -r "$work"' EXIT
export PGDATA="$disk/db" PGHOST="$work"

pg() { setpriv --reuid=nobody env PATH="$bin:$PATH" "$@"; }
sql() { pg psql -XAtq -d postgres -c "$1"; }
# Without the automatic restart, the script can repair the disk before the recovery.
start() { pg pg_ctl -s -l "$work/log" -o "-h '' -k $work -c restart_after_crash=off" start; }
remount() { umount "$disk" && mount -o loop "$pool/image" "$disk"; }

# A thinly provisioned disk: while its pool is full, writes to blocks of zeros fail.
mount -t tmpfs -o size=256M pool "$pool" && truncate -s 600M "$pool/image" &&
    "mkfs.$2" -q "$pool/image" && mount -o loop "$pool/image" "$disk" &&
    chown nobody "$work" "$disk" && pg initdb -N --no-locale -A trust >/dev/null && start || exit 2
# A checkpoint near the end of a segment prepares the next one.
padding="('0/1E00000' - pg_current_wal_lsn())::int"
for statement in 'CREATE TABLE t (v text)' "INSERT INTO t VALUES ('old')" \
    "SELECT pg_logical_emit_message(true, '', repeat('x', $padding))" CHECKPOINT; do
    sql "$statement" >/dev/null || exit 2
done
sql 'SELECT pg_switch_wal()' >/dev/null && fsfreeze -f "$disk" || exit 2
fallocate --dig-holes "$pool/image"
fsfreeze -u "$disk" && sync -f "$disk" || exit 2
cat /dev/zero >"$pool/filler" 2>/dev/null
sql "INSERT INTO t SELECT 'failed' FROM generate_series(1, 200)" >/dev/null 2>&1
rm "$pool/filler" && grep PANIC "$work/log" || exit 2
while [ -e "$PGDATA/postmaster.pid" ]; do sleep 1; done
[ "$3" != remount ] || { sleep 1 && remount; } || exit 2
start && sql "INSERT INTO t VALUES ('new')" && pg pg_ctl -s stop && sleep 1 && remount || exit 2
: >"$work/log"
if start 2>/dev/null; then sql 'SELECT DISTINCT v FROM t' && exit 0 || exit 2; fi
grep 'invalid\|PANIC' "$work/log"
exit 1
