#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: redis_reproducer.sh SERVER CLI [control]
# A limit on file sizes kills the server in the middle of a transaction's write to the AOF. The next
# server acknowledges 20 writes and shuts down cleanly. The control uses no transaction.
# Needs no root. Exits with 1 if a write is lost, 2 on an error.
[ $# -ge 2 ] && program=$1 && client=$2 && work=$(mktemp -d) || exit 2
trap 'cli SHUTDOWN 2>/dev/null; wait; rm -r "$work"' EXIT

cli() { "$client" -s "$work/socket" "$@"; }
start() {
    (ulimit -f "$1" && LC_ALL=C exec "$program" --dir "$work" --port 0 --save '' \
        --unixsocket "$work/socket" --appendonly yes --appendfsync always >"$work/log") &
    until [ "$(cli PING 2>/dev/null)" = PONG ]; do
        kill -0 $! && sleep 0.1 || exit 2
    done
    grep -o 'Truncating.*' "$work/log"
}

start 64
{
    [ "$3" = control ] || echo MULTI
    printf 'SET small 1\nSET large %0100000d\nEXEC\n' 0
} | cli >/dev/null 2>&1
wait
start unlimited
[ "$(cli -r 20 INCR counter | tail -1)" = 20 ] && cli SHUTDOWN && wait || exit 2
start unlimited
left=$(cli INCRBY counter 0) || exit 2
echo "20 writes were acknowledged, and $left are left after a clean restart"
[ "$left" = 20 ]
