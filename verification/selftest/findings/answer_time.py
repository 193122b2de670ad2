# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Compares how soon two builds of `promtact powercut` answer for the guide's SQLite examples.

It times the first cause of sqlite-off.json and the verdict of sqlite-extra.json, and prints how
much each verdict checked. Needs root. On a busy host, only the CPU seconds mean something."""

import argparse
import signal
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from published import cpu_clock

EXAMPLES = Path(__file__).resolve().parents[3] / "examples/powercut"
# The starts of the line that answers, and the target for the ratio of the times.
GOALS = {"sqlite-off": (("found in the model: ", "cause "), 0.1),
         "sqlite-extra": (("result: pass",), 0.5)}
COVERAGE = ("recorded ", "long run ", "states ", "failed syncs ", "I/O errors ", "skipped ")


def measure(promtact: str, example: str) -> tuple[float, float]:
    """Returns the seconds and the CPU seconds until the answer."""
    lines = []
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as out, cpu_clock() as clock, subprocess.Popen(
            [promtact, "powercut", "-c", str(EXAMPLES / f"{example}.json"), "--out", out],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as running:
        assert running.stdout
        for line in running.stdout:
            lines.append(line)
            if line.startswith(GOALS[example][0]):
                break
        else:
            sys.exit(f"{promtact} gave no answer for {example}:\n{''.join(lines)}")
        seconds, cpu = time.monotonic() - began, struct.unpack("Q", clock.read(8))[0] / 1e9
        running.send_signal(signal.SIGINT)
        running.communicate()
    print(f"{example}, {promtact}: {seconds:.1f} s, {cpu:.1f} CPU s")
    print("".join("  " + line for line in lines if line.startswith(COVERAGE)), end="", flush=True)
    return seconds, cpu


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("older", help="the binary to compare with")
    parser.add_argument("newer")
    parser.add_argument("--only", choices=GOALS)
    given = parser.parse_args()
    for example in [given.only] if given.only else GOALS:
        old, new = measure(given.older, example), measure(given.newer, example)
        print(f"{example}: {new[0] / old[0]:.2f} of the time (target {GOALS[example][1]}), "
              f"{new[1] / old[1]:.2f} of the CPU time")


if __name__ == "__main__":
    main()
