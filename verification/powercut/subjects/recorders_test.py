# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs generated stores, broken and correct, under both recorders. Exits with 1 unless their rows
are the same. The ptrace recorder may leave a row untested only for a store that maps its files."""

import argparse
import io
import json
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from generator import any_store

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "selftest/findings"))
from published import cpu_clock  # noqa: E402

MAPPING = ("mapped_log", "counter", "flagged")


def rows_of(command, recorder, work):
    done = subprocess.run([*command, "--recorder", recorder], cwd=work, capture_output=True,
                          text=True)
    if done.returncode not in (0, 1):
        print(done.stderr)
        sys.exit(done.returncode if recorder == "fuse" else 1)
    report = json.loads(done.stdout)
    assert report["recorder"] == recorder and report["verdict"] != "error", report
    return {name: row["result"] for name, row in report["hazards"].items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("seeds", type=int, help="each gives 2 stores")
    parser.add_argument("--states", default="300")
    parser.add_argument("--cpu", action="store_true", help="also measure CPU time, with perf")
    options = parser.parse_args()
    command = [options.promtact.resolve(), "powercut", "--json", "--fs", "posix", "--confirm",
               "none", "--keep-going", "--jobs", "1", "--states", options.states,
               "--writer", "./store {data} {run}", "--checker", "./store {data}"]
    total, seconds = Counter(), Counter()
    for seed in range(options.first, options.first + options.seeds):
        store = any_store(seed)
        for broken in (True, False):
            with tempfile.TemporaryDirectory() as work:
                subprocess.run(["cc", "-pthread", "-xc", "-o", "store", "-"], cwd=work, text=True,
                               input=store.source(broken), check=True)
                rows, cpu = {}, {}
                for name in ("fuse", "ptrace"):
                    with cpu_clock() if options.cpu else io.BytesIO() as clock:
                        rows[name] = rows_of(command, name, work)
                        cpu[name] = round(int.from_bytes(clock.read(8), sys.byteorder) / 1e9, 2)
            fuse, ptrace = rows.values()
            seconds.update(cpu)
            maps = getattr(store, "design", "") in MAPPING
            print(f"seed {seed} ({store}), {'broken' if broken else 'twin'}",
                  cpu if options.cpu else "", flush=True)
            for name, status in ptrace.items():
                excused = maps and status == "not_tested"
                total["same" if status == fuse[name] else "not tested" if excused else "wrong"] += 1
                if status != fuse[name]:
                    print(f"  {name}: {fuse[name]} under FUSE, {status} under ptrace")
    print("rows:", dict(total))
    if options.cpu:
        print(f"CPU time of ptrace over FUSE: {seconds['ptrace'] / seconds['fuse']:.2f}")
    return int(total["wrong"] > 0 or total["same"] == 0)


if __name__ == "__main__":
    sys.exit(main())
