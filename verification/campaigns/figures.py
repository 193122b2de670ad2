# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What the scripts *_figures.py share: programs are run, figures are held against their bounds and
printed as measurements for `promtact evidence run`."""

import argparse
import json
import resource
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RATE = "operations_per_second"
UNSUPPORTED = 77


@dataclass(frozen=True)
class Figure:
    """A figure and its bound: at least when `least` is given, else at most, or for the record."""

    name: str
    value: float
    unit: str
    least: float = 0
    most: float = 0

    @property
    def holds(self):
        return self.value >= self.least and (not self.most or self.value <= self.most)

    @property
    def asked(self):
        if self.most:
            return f"at most {self.most:g}"
        return f"at least {self.least:g}" if self.least else "for the record"


def arguments_of(description, seeds):
    """How much is to be measured."""
    parser = argparse.ArgumentParser(description=description.split("\n", maxsplit=1)[0])
    parser.add_argument("--runs", type=int, default=7, help="of each figure (default 7)")
    parser.add_argument("--seeds", type=int, default=seeds, help=f"of a sweep (default {seeds})")
    return parser.parse_args()


def need(*programs):
    """Ends the script here when one is not built."""
    for program in programs:
        if not (ROOT / program).exists():
            print(f"{Path(sys.argv[0]).stem}: {program} is not built: make benchmarks")
            sys.exit(UNSUPPORTED)


def output_of(*command, exits=(0,)):
    done = subprocess.run(command, cwd=ROOT, check=False, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True)
    if done.returncode not in exits:
        sys.exit(f"{Path(sys.argv[0]).stem}: {' '.join(command)}: exit {done.returncode}")
    return done.stdout


def processor_time():
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def benchmark_medians(program, runs, *more):
    """What Google Benchmark says of every benchmark, by name."""
    document = json.loads(output_of(
        program, f"--benchmark_repetitions={runs}", "--benchmark_format=json",
        "--benchmark_report_aggregates_only=true", *more))
    return {one["run_name"]: one for one in document["benchmarks"]
            if one["aggregate_name"] == "median"}


def report(figures):
    """Prints them; the exit code of the script."""
    for one in figures:
        print(f"{one.name:<32}{one.value:>12} {one.unit:<24}{one.asked}"
              f"{'' if one.holds else ': MISSED'}")
    for one in figures:
        print(f"measure: {one.name} {one.value} {one.unit}")
    missed = [one.name for one in figures if not one.holds]
    print(f"missed: {', '.join(missed)}" if missed else "every measurement meets its target")
    return 1 if missed else 0
