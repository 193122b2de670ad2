#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# End-to-end checks of the documented workflows: workflow_test.sh CASE BUILD_DIRECTORY
set -euxo pipefail
promtact=$2/bin/promtact
paxos_mutants=$2/examples/paxos/paxos_mutants
work=$(mktemp -d /var/tmp/promtact-workflow.XXXXXX)
trap 'cat "$work/out" || true; rm -rf "$work"' EXIT

# exits CODE COMMAND...: runs the command and keeps its output for `prints`.
exits() {
  local code=0
  "${@:2}" >"$work/out" || code=$?
  ((code == $1))
}
prints() { grep -qE "$1" "$work/out"; }

case $1 in
  APartitionedLeaderFailsItsProposals)
    exits 0 "$promtact" simulate -c examples/scenarios/leader-partition.json
    prints '^fault +split .*: [1-9]'
    prints '^trace +[0-9a-f]{32}$'
    prints 'leadership_lost [1-9]'
    ;;
  AFailureIsShrunkAndThePrintedCommandReplaysIt)
    exits 1 "$paxos_mutants" sweep -c examples/scenarios/paxos-chaos.json --protocol x1 --from 0xabcdef01 \
      --seeds 100000 --strategy swarm --faults 4 --jobs 1 --shrink-time 3s --corpus "$work/found"
    for size in faults commands nodes steps fates; do
      [[ $(<"$work/out") =~ $size\ ([0-9]+)\ -\>\ ([0-9]+) ]]
      ((BASH_REMATCH[2] < BASH_REMATCH[1]))
    done
    exits 0 bash -c "$(sed -n 's/^again: *//p' "$work/out") --html $work/page.html"
    prints 'the same, event by event'
    grep -q '"property": ".' "$work/page.html"
    ;;
  ASimulatedProtocolLinksNoKernelLibrary)
    exits 0 ldd "$paxos_mutants"
    if prints 'liburing|libbpf|libnl'; then exit 1; fi
    ;;
  CampaignsCanBeVerifiedAndCompared)
    for _ in 1 2; do
      exits 0 "$promtact" gates run engine_equivalence --host test --out "$work/hosts"
    done
    campaigns=("$work"/hosts/test/2*)
    (cd "${campaigns[0]}" && sha256sum --check SHA256SUMS)
    exits 0 "$promtact" gates compare "${campaigns[@]}"
    prints engine_equivalence
    ;;
  AnUnprivilegedGateNamesTheMissingCapability)
    user=()
    cp "$promtact" "$work/"
    cd "$work"
    if ((EUID == 0)); then
      chown -R 65534:65534 .
      user=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    fi
    exits 77 "${user[@]}" ./promtact gates run netns_lifecycle --host test --out hosts --directory .
    prints '^DENIED +netns_lifecycle'
    prints 'needs CAP_NET_ADMIN'
    ;;
  *) exit 2 ;;
esac
