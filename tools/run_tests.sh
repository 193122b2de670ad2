#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# ctest with the given options, showing its progress, every test that did not pass, and its summary.
# A terminal gets one line that is redrawn; a log gets every hundredth pass.
# It uses JOBS CPUs (default: all), each as 3 job slots, and 1 more slot for a test that waits.
set -euo pipefail
export CTEST_PARALLEL_LEVEL=${CTEST_PARALLEL_LEVEL:-$((3 * ${JOBS:-$(nproc)} + 1))}
ctest=(ctest --output-on-failure --no-tests=error --no-label-summary "$@")
if [[ -t 1 && ${TERM:-dumb} != dumb ]]; then exec "${ctest[@]}" --progress; fi
"${ctest[@]}" | sed -uE -e '/^ +Start +[0-9]+: /d' \
  -e 's|^ *([0-9]+00)/([0-9]+) Test +#[0-9]+: .* Passed +[0-9.]+ sec$|\1 of \2 tests done|' \
  -e '\|^ *[0-9]+/[0-9]+ Test +#[0-9]+: .* Passed +[0-9.]+ sec$|d'
