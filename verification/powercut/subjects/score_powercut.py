# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Measures the scores of docs/internals/powercut-tests.md. Each run is saved at once, and is not
repeated for the same binary. Exits with 0 if all were recorded, misses included, and with 77 if
the host cannot make one."""

import argparse
import hashlib
import os
import platform
import tempfile
from pathlib import Path

import lmdb_cost
from generator import Store
from real_mutants import PROGRAMS, UNMUTATED, Program, kills
from score_run import INTERRUPTED, search_store
from score_sheet import FOLDER, PAGE, Sheet, page, table

STEPS = ("broken", "twin", "default", "tenfold", "cost")
SEEDS = range(1000, 1100)  # develop with others
BUDGETS: dict[str, list[str]] = {"default": [], "tenfold": ["--states", "20000"]}
CONTROL_RUNS_MAX, COST_ROUNDS = 5, 3


def run_unmutated(sheet: Sheet, promtact: Path, program: Program, budget: str) -> None:
    """Accepts the program's own causes until it passes."""
    for number in range(CONTROL_RUNS_MAX):
        result = sheet.once(f"{program.name} {UNMUTATED} {budget} {number}", lambda: program.search(
            promtact, UNMUTATED, sheet.unmutated_causes(program.name),
            [*BUDGETS[budget], "--keep-going"]))
        if result["verdict"] == "pass":
            return
    raise SystemExit(f"{program.name} does not pass with its own causes accepted: see {sheet.path}")


def run_mutants(sheet: Sheet, promtact: Path, program: Program, budget: str) -> None:
    run_unmutated(sheet, promtact, program, "default")
    survivors = [one for one, killed in sheet.killed(program.name, "default").items() if not killed]
    for mutant in program.mutants() if budget == "default" else survivors:
        known = sheet.unmutated_causes(program.name)
        result = sheet.once(f"{program.name} {budget} {mutant}",
                            lambda: program.search(promtact, mutant, known, BUDGETS[budget]))
        if kills(result, known):  # with this budget, the program itself may show that cause
            run_unmutated(sheet, promtact, program, budget)


def run_step(sheet: Sheet, promtact: Path, step: str, programs: list[str]) -> None:
    if step in BUDGETS:
        for name in programs:
            with tempfile.TemporaryDirectory() as work:
                run_mutants(sheet, promtact, Program(name, Path(work)), step)
    elif step == "cost":
        for number in range(COST_ROUNDS):
            sheet.once(f"cost {number}", lambda: lmdb_cost.measure(promtact))
    else:
        for seed in SEEDS:
            sheet.once(f"{step} {seed}",
                       lambda: search_store(promtact, Store(seed).source(step == "broken")))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path, nargs="?", help="without it, only write the page")
    parser.add_argument("--steps", nargs="+", choices=STEPS, default=STEPS)
    parser.add_argument("--programs", nargs="+", choices=PROGRAMS, default=list(PROGRAMS))
    parser.add_argument("--version", default="current", help="names the column and its file")
    parser.add_argument("--results", type=Path, default=FOLDER,
                        help="the folder of those files; another one leaves the page as it is")
    options = parser.parse_args()
    if options.promtact and not options.promtact.is_file():
        parser.error(f"{options.promtact} is not a file")
    try:
        if options.promtact:
            sheet = Sheet(options.results / f"{options.version}.json")
            kernel = ".".join(platform.release().split(".")[:2])
            sheet.start({"sha256": hashlib.sha256(options.promtact.read_bytes()).hexdigest(),
                         "host": f"{os.cpu_count()} CPUs, Linux {kernel}"})
            for step in options.steps:
                run_step(sheet, options.promtact.resolve(), step, options.programs)
    except KeyboardInterrupt:
        parser.exit(INTERRUPTED, "interrupted; the same command resumes\n")
    finally:
        if options.results.resolve() == FOLDER:
            PAGE.write_text(page())
    print(table(options.results), end="")


if __name__ == "__main__":
    main()
