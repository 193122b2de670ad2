#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Every order of events of three members of Raft, within bounds that must be exhausted.

The network loses, repeats and reorders everything. Prints states and processor time of each space
as measurements for `promtact evidence run`. Exits 0, 1 when a property is broken, something is left
of a space or it took too long, 77 when the release build is not there. --quick leaves out the space
that has no limit of time.
"""

import argparse
import json
import sys

from figures import Figure, need, output_of, processor_time, report
from raft_seeds import PROMTACT

SCENARIO = "examples/scenarios/raft-quiet.json"
STATES = 4_000_000_000  # more than fit
LIMIT = 60  # seconds of one core
SPACES = (  # terms, commands in a log, restarts, seconds
    (2, 1, 2, LIMIT),
    (1, 2, 1, LIMIT),
    (3, 1, 0, 0),
)


def explore(terms, log, crashes, seconds):
    begin = processor_time()
    found = json.loads(output_of(
        PROMTACT, "sweep", "-c", SCENARIO, "--strategy", "exhaustive", "--json", "--bounds",
        f"nodes=3,states={STATES},terms={terms},log={log},crashes={crashes}", exits=(0, 1, 5)))
    used = processor_time() - begin
    name = f"terms_{terms}_log_{log}_restarts_{crashes}"
    if found["verdict"] != "pass":
        print(f"{name}: {found['verdict']}: {found['text']}")
    counts = found["counts"]
    return found["verdict"] == "pass", [
        Figure(f"{name}_states", counts["distinct"], "count"),
        Figure(f"{name}_transitions", counts["transitions"], "count"),
        Figure(f"{name}_depth", counts["depth"], "count"),
        Figure(f"{name}_processor", round(used * 1000), "ms", most=seconds * 1000)]


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--quick", action="store_true", help="only the spaces with a limit of time")
    quick = parser.parse_args().quick
    need(PROMTACT)
    spaces = [space for space in SPACES if space[3] or not quick]
    passed, figures = zip(*(explore(*space) for space in spaces))
    code = report([figure for some in figures for figure in some])
    return code if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
