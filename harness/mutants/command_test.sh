#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The scoreboard refuses before it looks for anything, and an interrupt leaves what was found.
# command_test.sh RAFT_MUTANTS ROOT
set -eu
cd "$2"
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
# says EXIT WORDS ARGUMENT...: that exit code, and those words
says() {
  exit=$1 words=$2 got=0
  shift 2
  "$@" >"$work/told" 2>&1 || got=$?
  if [ "$got" != "$exit" ] || ! grep -q -e "$words" "$work/told"; then
    echo "$*: exit $got"
    cat "$work/told"
    exit 1
  fi
}
says 2 "--count needs --again" "$1" score --count 3
says 2 "R1 has no meaning with --again" "$1" score R1 --again "$work/none"
says 2 "--out has no meaning with --again" "$1" score --again "$work/none" --out "$work/x"
says 2 "$work/no/x" "$1" score R1 --out "$work/no/x"
says 130 "interrupted before the first row\|not saved; use --out FILE" \
  timeout --foreground --preserve-status -s INT 1 "$1" score --jobs 1
says 143 "interrupted before the first row\|kept in $work/x" \
  timeout --foreground --preserve-status -s TERM 1 "$1" score --jobs 1 --out "$work/x"
