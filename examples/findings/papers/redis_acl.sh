#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: redis_acl.sh DATA COMMAND...
# Starts Redis on DATA/users.acl, and prints its reply to each command.
set -e
redis-server --bind 127.0.0.1 --save '' --dir /dev/shm \
    --aclfile "$1/users.acl" --logfile /dev/null &
server=$!
shift
until redis-cli ping >/dev/null 2>&1; do
    kill -0 $server
    sleep 0.01
done
printf '%s\n' "$@" 'SHUTDOWN NOSAVE' | redis-cli
