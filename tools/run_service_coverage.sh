#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# run_service_coverage.sh [SEEDS]: line and branch coverage of the service's replica/ and disk/ under its sweep.
set -euo pipefail
cd "$(dirname "$0")/.."
if ! command -v gcovr >/dev/null; then
  echo "coverage: gcovr is not installed: apt-get install gcovr" >&2
  exit 77
fi
cmake --preset dev --log-level=WARNING >/dev/null
cmake --build --preset dev --target service_coverage
objects=build/dev/raft/service/CMakeFiles/service_coverage.dir
find "$objects" -name '*.gcda' -delete
build/dev/raft/service/service_coverage sweep -c examples/scenarios/service-swarm.json \
  --strategy swarm --faults 3 --seeds "${1:-500}" --twin-every 0
# The excluded files call the operating system; the simulator has its own Host in their place.
gcovr --root . --filter 'raft/service/(disk|replica)/' --exclude-throw-branches --print-summary --txt - \
  --exclude '.*/disk/(host|capacity|empty_directory|plain_files|private_tmp|thread_storage)\.cpp' "$objects"
