#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# With no mistake switched on the copies make the runs of the sources; with one they do not.
# same_as_correct_test.sh PROMTACT RAFT_MUTANTS SCENARIO
set -eu
trace() { sed -n 's/^trace  *//p'; }
wanted=$("$1" simulate -c "$3" --protocol raft | trace)
found=$("$2" simulate -c "$3" --protocol correct | trace)
[ -n "$wanted" ]
[ "$wanted" = "$found" ] || { echo "correct: $found, raft: $wanted"; exit 1; }
broken=$("$2" simulate -c "$3" --protocol R9 | trace) || true
[ "$wanted" != "$broken" ] || { echo "a mistake changes nothing"; exit 1; }
