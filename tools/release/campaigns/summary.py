# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""results/RELEASE.md. A run changes only its own row, so the others survive in a new clone."""

import fcntl
import re
from pathlib import Path
from typing import NamedTuple

from .catalog import summarised_campaigns
from .stamps import FOLDER, SUMMARY

HEAD = """<!-- Written by `make test-release`; do not edit. -->
# Release tests

Each part of [the release level](../docs/internals/building.md#releasing) passed on the commit in
its row, which says nothing about later commits. A skipped test did not pass. "Never" counts only
the runs of `make test-release`, and the minutes include what the compiler cache lacked.

| Part | Checks | Last pass | Minutes | Skipped in that pass | Later run |
|---|---|---|---|---|---|
"""
# How ctest, GoogleTest, subjects_test.py and the guests of `make test-kernels` name a skip.
SKIPS = (r"^\s*\d+ - (.+) \((?:Skipped|Disabled)\)", r"^\[  SKIPPED \] (\S+\.\S+)",
         r"^(\w[\w -]*?) +unsupported +needs ", r"^([\w-]+): (?:unsupported|denied)\b")


class Row(NamedTuple):
    passed: str = "never"
    minutes: str = ""
    skipped: str = ""
    later: str = ""


def skipped_in(log: str) -> str:
    names = {re.sub(r"[^\w ./-]", "?", name) for pattern in SKIPS
             for name in re.findall(pattern, log, re.MULTILINE)}
    return ", ".join(f"`{name}`" for name in sorted(names)) or "nothing"


def read() -> dict[str, Row]:
    rows = {}
    lines = Path(SUMMARY).read_text().splitlines() if Path(SUMMARY).exists() else []
    for number, line in enumerate(lines, 1):
        if line.startswith("| `"):
            cells = [cell.strip() for cell in line.split("|")[1:-1]]
            if len(cells) != 6:
                raise SystemExit(f"{SUMMARY}:{number}: a row needs 6 cells; restore it with git")
            rows[cells[0].strip("`")] = Row(*cells[2:])
        elif (listed := re.fullmatch(r"\* `([^`]+)`: (.+)", line)) and listed[1] in rows:
            rows[listed[1]] = rows[listed[1]]._replace(skipped=listed[2])
    return rows


def page(rows: dict[str, Row]) -> str:
    """The table counts the skipped tests, and a list below it names them."""
    table, names = "", ""
    for part in summarised_campaigns():
        row = rows.get(part.name, Row())
        if count := row.skipped.count("`") // 2:
            names += f"* `{part.name}`: {row.skipped}\n"
            row = row._replace(skipped=f"{count} test{'s' * (count > 1)}")
        table += f"| `{part.name}` | {part.what} | {' | '.join(row)} |\n"
    return HEAD + table + (names and "\n## Skipped tests\n\n" + names)


def record(name: str, **cells: str) -> None:
    with (FOLDER / "summary.lock").open("w") as lock:  # parts may run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        rows = read()
        rows[name] = rows.get(name, Row())._replace(**cells)
        partial = Path(SUMMARY + ".partial")
        partial.write_text(page(rows))
        partial.replace(SUMMARY)
