#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Configures and builds a preset, under sudo as the user. A terminal gets one line that is redrawn,
# and a log a line for each tenth. Both get all that a compiler prints.
#   tools/build/run_build.sh PRESET [OPTION of cmake --build]...
set -euo pipefail
cd "$(dirname "$0")/../.."
if tools/build/as_user.sh --applies; then exec tools/build/as_user.sh tools/build/run_build.sh "$@"; fi
export CMAKE_BUILD_PARALLEL_LEVEL=${CMAKE_BUILD_PARALLEL_LEVEL:-$(tools/build/jobs.sh)}

# A quick build prints no progress at all.
condense() {
  local line tenth shown=0 due=$((SECONDS + 5))
  while IFS= read -r line; do
    if [[ $line =~ ^\[([0-9]+)/([0-9]+)\]\  ]]; then
      tenth=$((10 * BASH_REMATCH[1] / BASH_REMATCH[2]))
      ((tenth != shown && SECONDS >= due)) || continue
      shown=$tenth due=$((SECONDS + 10))
      echo "build: ${BASH_REMATCH[1]} of ${BASH_REMATCH[2]} steps done"
    elif [[ $line != 'ninja: no work to do.' ]]; then
      printf '%s\n' "$line"
    fi
  done
}

cmake --preset "$1" --log-level=WARNING -Wno-unused-cli >/dev/null
if [[ -t 1 && ${TERM:-dumb} != dumb ]]; then exec cmake --build --preset "$@"; fi
NINJA_STATUS='[%f/%t] ' cmake --build --preset "$@" | condense
