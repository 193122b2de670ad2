#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Compares the portable file for arm64, under qemu-aarch64, with PROMTACT. Each must read the other's WAL, and every
# example scenario, or each one given, must have the same report and exit code. Needs no root.
#
#   verification/selftest/kernels/arm64.sh PROMTACT ARM64_FILE [SCENARIO...]
#
# Exits 0 if they agree, and 1 if not. The last reports stay in build/arm64/compared.
set -euo pipefail
(($# >= 2)) || { sed -n '5,10s/^# \?//p' "$0" >&2; exit 2; }
top=$(realpath "$(dirname "$0")/../../..")
native_file=$(realpath "$1")
arm64_file=$(realpath "$2")
scenarios=("${@:3}")
((${#scenarios[@]} > 0)) || scenarios=("$top"/examples/scenarios/*.json)
work=$top/build/arm64/compared
rm -rf "$work"
mkdir -p "$work"

native() { "$native_file" "$@"; }
arm64() { qemu-aarch64 "$arm64_file" "$@"; }

# exchange_log FIRST SECOND: both append to one log. The lengths reach every path of the checksums.
exchange_log() {
  local log=$work/$1.wal side size
  "$1" wal create "$log" --segment-bytes 1048576
  for side; do
    for size in {1..40} 300 5000 70000; do printf '\xe9%*s\n' "$size" "$size"; done | "$side" wal append "$log"
  done
  for side; do
    "$side" wal verify "$log"
    "$side" wal export "$log" >"$work/$side.export"
  done
  cmp "$work/$1.export" "$work/$2.export" >&2
}
exchange_log native arm64 >/dev/null
exchange_log arm64 native >/dev/null
echo "arm64: each program has read and extended the other's WAL"

# report SIDE: the JSON report of the scenario, and then its exit code.
report() {
  local file=$work/$1.txt code=0
  "$1" simulate -c "$scenario" -json >"$file" 2>"$file.log" || code=$?
  echo "exit $code" >>"$file"
  grep -Eq '^  "trace": "[0-9a-f]{32}"' "$file" || { echo "$scenario: no trace hash; see $file.log" >&2; exit 1; }
}

equal=0
for scenario in "${scenarios[@]}"; do
  report native
  report arm64
  if diff "$work/native.txt" "$work/arm64.txt"; then equal=$((equal + 1)); else echo "$scenario differs"; fi
done
echo "arm64: $equal of ${#scenarios[@]} scenarios have the same report and trace hash"
((equal == ${#scenarios[@]}))
