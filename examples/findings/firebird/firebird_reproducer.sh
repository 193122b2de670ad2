#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: firebird_reproducer.sh ISQL
# Kills an embedded Firebird before each write of a database's first CREATE TABLE in turn, and then
# repeats the statement twice. Stops at the first kill after which both repetitions fail.
# Needs strace. Exits with 1 if the table cannot be created, 2 on an error.
[ $# = 1 ] && isql=$1 && work=$(mktemp -d) || exit 2
trap 'rm -r "$work"' EXIT
export FIREBIRD_LOCK="$work/locks"

create() {
    echo 'CREATE TABLE t (id INTEGER PRIMARY KEY, v INTEGER); COMMIT;' |
        "$@" "$isql" -q -user sysdba "$work/db.fdb" >"$work/output" 2>&1
}
refused() { ! create && grep -q 'cannot create index' "$work/output"; }

echo "CREATE DATABASE '$work/empty.fdb';" | "$isql" -q -user sysdba || exit 2
for write in $(seq 200); do
    cp "$work/empty.fdb" "$work/db.fdb" || exit 2
    create strace -f -o /dev/null -P "$work/db.fdb" -e trace=pwrite64 \
        -e "inject=pwrite64:signal=KILL:when=$write" 2>/dev/null
    code=$?
    if [ $code = 0 ] && [ "$write" -gt 1 ]; then exit 0; fi
    [ $code = 137 ] && rm -r "$FIREBIRD_LOCK" || exit 2
    if refused && refused; then
        echo "killed before write $write:" && cat "$work/output"
        exit 1
    fi
done
exit 2
