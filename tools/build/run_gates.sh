#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# `make gates`: runs the host's gates, which build quickly, then builds the rest and adds their
# results to the same campaign. The steps never overlap, so no compiler disturbs a measurement.
#   tools/build/run_gates.sh PROMTACT gates run FLAG...    PROMTACT-host must be built
set -euo pipefail
promtact=$1
shift
checkpoint=$(mktemp "${TMPDIR:-/tmp}/promtact-gates.XXXXXX")
trap 'rm -f "$checkpoint"' EXIT

status=0
"$promtact-host" "$@" --checkpoint "$checkpoint" || status=$?
# The first verdict is in the campaign, so it also decides the exit code of the second run.
if [[ ! -s $checkpoint ]] || ((status > 128)); then exit "$status"; fi

printf '\n%s\n%s\n\n' "The host's verdict is above, and it is saved if you stop here." \
  "Building the simulator, WAL and cluster gates, whose results go into the same report."
"${MAKE:-make}" --no-print-directory binary
"$promtact" "$@" --checkpoint "$checkpoint"
