#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: etcd_start.sh DATA
# Starts a cluster of one member on DATA, and ends it once it has opened its files.
etcd --data-dir "$1" >/dev/shm/log 2>&1 &
until grep -qs 'starting server' /dev/shm/log; do
    kill -0 $! 2>/dev/null || { grep -m 3 -E 'panic|fatal|SIG| C \|' /dev/shm/log; exit 1; }
    sleep 0.01
done
kill -KILL $!
