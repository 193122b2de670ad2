#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Ten mistakes of the checked-in scoreboard, others for every commit, are found again with other
# seeds; the correct Raft is not found to be wrong meanwhile.
# rotating_test.sh RAFT_MUTANTS ROOT
set -eu
cd "$2"
from=$(git rev-parse --short=8 HEAD 2>/dev/null || echo 1)
set -- "$1" results/hosts/*/raft_mutants.json
exec "$1" score --again "$2" --count 10 --timeout 40s --shrink-runs 0 --from "0x$from"
