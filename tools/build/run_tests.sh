#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# ctest with the given options, showing its progress, every test that failed, and its summary.
# It uses JOBS CPUs (default: tools/build/jobs.sh), each as 3 job slots, and 1 more slot for a test that waits.
# SKIPS=reasons lists the skipped tests by reason, instead of each on a line.
set -euo pipefail
tools=$(dirname "$0")
export CTEST_PARALLEL_LEVEL=${CTEST_PARALLEL_LEVEL:-$((3 * ${JOBS:-$("$tools/jobs.sh")} + 1))}
results=$(mktemp "${TMPDIR:-/tmp}/promtact-tests.XXXXXX")
trap 'rm -f "$results"' EXIT
skips=${SKIPS:-each}
unset SKIPS # a test may run this script
ctest --output-on-failure --no-tests=error --no-label-summary --output-junit "$results" \
  --test-output-truncation head "$@" | python3 -B "$tools/test_output.py" "$skips" "$results"
