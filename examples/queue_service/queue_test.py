# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Sweeps the queue service and its two bugs, as docs/simulate/library.md does."""

import json
import pathlib
import subprocess
import sys
import tempfile

SCENARIO = pathlib.Path(__file__).with_name("scenario.json")


def run(status, *words):
    done = subprocess.run([sys.argv[1], *map(str, words)], capture_output=True, text=True,
                          check=False)
    assert done.returncode == status, f"{words}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def check_bug(bug, folder):
    found = folder / bug
    text = run(1, "sweep", "-c", SCENARIO, "--protocol", bug, "--seeds", 20, "--jobs", 1,
               "--shrink-runs", 1500, "--shrink-time", "1h", "--corpus", found)
    assert "verdict   fail: not linearizable: client " in text, text
    (case,) = found.glob("*.json")
    assert json.loads(case.read_text())["scenario"]["steps"] < 100, text
    story = run(0, "replay", case, "--story", "--html", folder / "page.html")
    assert "fits no legal order" in story and "\n* step " in story, story
    assert "enqueue " in (folder / "page.html").read_text()
    run(1, "regress", found)
    run(0, "regress", found, "--protocol", "queue")


def main():
    text = run(0, "sweep", "-c", SCENARIO, "--seeds", 50, "--jobs", 1)
    assert "linearizable: 50 evaluations, decided in 50 of 50 runs" in text, text
    with tempfile.TemporaryDirectory(prefix="promtact-queue.") as folder:
        for bug in ("applies-retries", "forgets-dequeues"):
            check_bug(bug, pathlib.Path(folder))


main()
