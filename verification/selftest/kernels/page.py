# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Writes the page on platforms from the kept results of the cells."""

import json
from pathlib import Path

from guest import EVERYWHERE, HARDWARE_GUESTS, SETUPS, Cell
from hardware_cells import TABLE

PAGE = """\
# Platforms

`make test-kernels` runs the README's commands on stock kernels, and generates this page. Each guest
is Debian 12 with systemd, cgroup v2 and AppArmor, on one CPU that QEMU emulates. An ordinary user
runs the [portable file](install.md#the-portable-file), directly or through `sudo`.

A cell must give the expected [verdict](verdicts.md) and leave no process, mount, device or
temporary file behind; otherwise it shows **wrong**. Parentheses name what a command says that it
needs. The guest's clock counts instructions, so the tables say nothing about speed.
On its host's clock, an emulated guest is so slow that a correct cluster may end as `stuck`.

The results are of {dates}, with the kernels {kernels}.

## Commands

{commands}

## Other setups

{setups}

## Emulated hardware

**QEMU emulates all of this hardware, and its faults.** No row was measured on a physical server.
`pass` means that `hardware_health` has no warning, and that `direct_wal` and `durable_write_file`
pass without a limit on speed.

{hardware}
"""


def table(head: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---"] * len(head), *rows])


def page(directory: Path) -> str:
    results = {(guest, file.stem): json.loads(file.read_text())
               for guest in SETUPS for file in sorted((directory / guest).glob("*.json"))}

    def shown(guest: str, cell: Cell) -> str:
        result = results.get((guest, cell.__name__))
        if result is None:
            return "not run"
        return str(result["text"]) if result["right"] else "**wrong**"

    def listed(key: str) -> str:
        return ", ".join(dict.fromkeys(one[key] for one in results.values() if one[key]))

    names = {guest: guest.replace("-", ", Linux ").replace("amd64", "x86-64") for guest in SETUPS}
    commands = [[str(cell.__doc__), *(shown(guest, cell) for guest in SETUPS)]
                for cell in EVERYWHERE]
    setups = [[str(cell.__doc__), names[guest], shown(guest, cell)]
              for guest, cells in SETUPS.items() for cell in cells]
    hardware = [[str(cell.__doc__), *(shown(guest, cell) for guest in HARDWARE_GUESTS)]
                for cell in TABLE]
    kernels = [f"Linux {guest.split('-')[1]}" for guest in HARDWARE_GUESTS]
    return PAGE.format(dates=listed("date"), kernels=listed("kernel"),
                       commands=table(["Command", *names.values()], commands),
                       setups=table(["Setup", "Guest", "Result"], setups),
                       hardware=table(["Hardware", *kernels], hardware))
