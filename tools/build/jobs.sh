#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Prints how many compilers to run at once: one for each CPU, within the CPU quota and the available
# memory of the host and of each cgroup. base/host/job_limits.cpp does the same for the program.
#   tools/build/jobs.sh [ROOT]    ROOT holds proc/ and sys/
set -euo pipefail
root=${1-}
compiler_bytes=$((1 << 30)) # twice the peak of g++, which leaves room for the host's own programs
jobs=$(nproc)

at_most() { if (($1 < jobs)); then jobs=$(($1 > 1 ? $1 : 1)); fi; }
is_number() { [[ $1 =~ ^[0-9]{1,18}$ ]]; } # not "max" or -1; version 1 writes no limit in 19 digits
sum() { awk -v keys="^($2)\$" '$1 ~ keys { sum += $2 } END { printf "%.0f\n", sum }' "$1" 2>/dev/null || echo 0; }

# The page cache counts as free, because the kernel reclaims it.
fit_in() {
  local file limit period used
  for file in memory.max memory.high memory.limit_in_bytes; do
    if ! { [[ -r $1/$file ]] && read -r limit <"$1/$file" && is_number "$limit"; }; then continue; fi
    used='anon|shmem'
    [[ $file != *_in_bytes ]] || used='total_rss|total_shmem'
    at_most $(((limit - $(sum "$1/memory.stat" "$used")) / compiler_bytes))
  done
  read -r limit period <<<"$(cat "$1"/cpu.{max,cfs_quota_us,cfs_period_us} 2>/dev/null | tr '\n' ' ')"
  if is_number "$limit" && is_number "$period"; then at_most $(((limit + period - 1) / period)); fi
}

if grep -qs '^MemAvailable:' "$root/proc/meminfo"; then
  at_most $(($(sum "$root/proc/meminfo" MemAvailable:) * 1024 / compiler_bytes))
fi
# A container may see its group as the top of the hierarchy, so each path is followed up to the top.
while IFS=: read -r _ controllers path; do
  [[ ,$controllers, =~ ^,,$|,(cpu|memory), ]] || continue
  while :; do
    fit_in "$root/sys/fs/cgroup/$controllers$path"
    [[ $path == /?* ]] || break
    path=${path%/*}
  done
done < <(cat "$root/proc/self/cgroup" 2>/dev/null)
echo "$jobs"
