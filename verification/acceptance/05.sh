#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Acceptance of the Raft reference: every acceptance line (A), precision (P) and performance line (F)
# as an executable check. From a clean clone it builds what it needs. ONLY=<number> runs one. What
# takes hours is a checked-in result of verification/nightly, and a slice of it runs here.
# PROMTACT_ETCD_FILES names a folder with the test files of etcd's raft; without it A4 is grey.
# shellcheck source=verification/acceptance/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

promtact=build/release/bin/promtact
scenarios=examples/scenarios

# --- acceptance lines ---
a1_million_seeds() {
  verification/raft_seeds.py --time 120 --from "0x$(git rev-parse --short=8 HEAD)"
  recorded_pass nightly_raft_seeds
  local seeds
  seeds=$(recorded_value nightly_raft_seeds seeds)
  ((seeds >= 1000000)) || { echo "only $seeds seeds are recorded"; return 1; }
  echo "$seeds seeds recorded, none of them and none of today's broke a property"
}
a2_scoreboard() {
  sh harness/mutants/rotating_test.sh "$PWD/build/dev/bin/raft_mutants" .
  local board
  board=$(git ls-files 'results/hosts/*/raft_mutants.json' | sort | tail -n 1)
  [[ -n $board ]] || { echo "no scoreboard is checked in"; return 1; }
  "$promtact" evidence check
  cp "$board" "$acceptance_work/board.json" # complete, it is only judged
  build/dev/bin/raft_mutants score --out "$acceptance_work/board.json"
}
# Every known bug has a test that is named after it; some numbers are in the notes of others.
a3_known_bugs() {
  local number
  for number in A{01..40} SD{01..19}; do
    grep -qrE "(\b|_)$number(_|\b)" raft wal --include='*_test.cpp' || { echo "no test says $number"; return 1; }
  done
  dev_tests -R '^Raft[A-Za-z]*[.](A|SD)[0-9][0-9]'
  echo "40 bugs of others and 19 of the reference: all named, none is here"
}
a4_transcripts() {
  [[ -n ${PROMTACT_ETCD_FILES-} ]] || { echo "PROMTACT_ETCD_FILES names no folder"; return 77; }
  build/dev/raft/interaction/raft_interaction "$PROMTACT_ETCD_FILES" | tee "$acceptance_work/files"
  tail -n 1 "$acceptance_work/files"
}
a5_every_order() { verification/raft_search.py --quick; }
a6_cut_off_leader() {
  "$promtact" simulate -c "$scenarios/leader-partition.json" | tee "$acceptance_work/run"
  grep -qE '^seed      0x4A2C' "$acceptance_work/run"
  grep -E 'leadership_lost [1-9]' "$acceptance_work/run"
}

# --- precisions ---
p1_store_and_map() { dev_tests -L '^(raft_store|raft_kv)$' --label-exclude 'campaign|slow'; }
# Every goal was reached by 100 seeds of the campaign, or it had not passed.
p2_goals() {
  recorded_pass nightly_raft_seeds
  python3 - "$(recorded nightly_raft_seeds)" <<'PY'
import json, sys
record = json.load(open(sys.argv[1]))
known = ("seeds", "seeds_on_wal", "steps", "deliveries", "twins")
goals = {m["name"]: m["value"] for m in record["measurements"]
         if m["name"] not in known and not m["name"].startswith("struck_")}
rare = min(goals, key=goals.get)
assert len(goals) >= 20 and goals[rare] >= 100, (len(goals), rare, goals[rare])
print(f"{len(goals)} goals, the rarest by {goals[rare]} seeds: {rare}")
PY
}
p3_pure_files() { dev_tests -R '^(InteractionFiles|DataDriven|Transcript)[.]'; }
p4_gates() {
  local gate
  for gate in raft_sweep raft_equivalence hot_path_allocations; do
    "$promtact" gates run "$gate" --class quick --out "$acceptance_work/hosts"
  done
}
p5_weaknesses() {
  python3 verification/tidy.py parity
  if grep -nE '^(W([1-9]|1[0-9]|2[0-7]|30|4[2-4])|S[0-9]+) -> later raft' verification/parity.txt; then return 1; fi
  echo "no known weakness about the core or its store is owed"
}

# --- performance: medians of seven, in one run ---
f1_figures() { verification/raft_figures.py; }
f2_allocations() { dev_tests -R '^RaftAllocations[.]'; }

check setup "builds from this clone" prepare
check A1 "a million seeds without a violation, and two minutes of others" a1_million_seeds
check A2 "the scoreboard of mistakes, and ten of them now" a2_scoreboard
check A3 "known bugs are named tests" a3_known_bugs
check A4 "transcripts of etcd's raft" a4_transcripts
check A5 "every order of events, within a minute of one core each" a5_every_order
check A6 "proposals of a cut-off leader are reported as failed" a6_cut_off_leader
check P1 "the store on the log, and the replicated map" p1_store_and_map
check P2 "each feature is reached by the campaign" p2_goals
check P3 "quorum and configuration files, text by text" p3_pure_files
check P4 "gates of Raft, each with its control" p4_gates
check P5 "known weaknesses are named tests" p5_weaknesses
check F1 "speed of the core and of its simulation, a follower far behind" f1_figures
check F2 "steady replication allocates nothing" f2_allocations
finish
