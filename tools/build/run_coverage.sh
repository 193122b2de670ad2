#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Line and branch coverage of the test suite; HTML and a summary in build/coverage/report.
# `run_coverage.sh service [SEEDS]` measures the service's replica/, machine/ and disk/ under its sweep instead.
set -euo pipefail
cd "$(dirname "$0")/../.."
if ! command -v gcovr >/dev/null; then
  echo "coverage: gcovr is not installed: apt-get install gcovr" >&2
  exit 77
fi
if [[ ${1-} == service ]]; then
  tools/build/run_build.sh dev --target service_coverage
  objects=build/dev/raft/service/CMakeFiles/service_coverage.dir
  find "$objects" -name '*.gcda' -delete
  build/dev/raft/service/service_coverage sweep -c examples/scenarios/service-swarm.json \
    --strategy swarm --faults 3 --seeds "${2:-500}" --twin-every 0
  # The excluded files call the operating system; the simulator has its own Host in their place.
  gcovr --root . --filter 'raft/service/(disk|machine|replica)/' --exclude-throw-branches --print-summary --txt - \
    --exclude '.*/disk/(host|capacity|plain_files|private_tmp|thread_storage)\.cpp' "$objects"
  exit
elif (($#)); then
  echo "usage: run_coverage.sh [service [SEEDS]]" >&2
  exit 2
fi
tools/build/run_build.sh coverage --target all promtact_long_tests
tools/build/run_tests.sh --test-dir build/coverage -LE 'consumer|lint'
mkdir -p build/coverage/report
gcovr --root . --object-directory build/coverage --exclude '.*_(test|bench|fuzz|campaign)\.cpp' \
  --exclude '.*/testing/.*' --exclude 'build/.*' --exclude-throw-branches \
  --html-details build/coverage/report/index.html --txt build/coverage/report/summary.txt
tail -n 4 build/coverage/report/summary.txt
echo "coverage: build/coverage/report/index.html"
