#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: postgres_stats.sh create|run DATA
# `run` starts and stops PostgreSQL, and fails if it finds its statistics corrupted.
bin=/usr/lib/postgresql/15/bin
as_postgres() { setpriv --reuid postgres --regid postgres --clear-groups "$@"; }
cd / || exit
if [ "$1" = create ]; then
    chown postgres "$2" && as_postgres $bin/initdb -N -D "$2/pg" >/dev/null
    exit
fi
if ! echo 'select 1' | as_postgres $bin/postgres --single -D "$2/pg" postgres >/dev/shm/log 2>&1
then
    cat /dev/shm/log
    exit 1
fi
! grep 'corrupted statistics' /dev/shm/log
