# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs the commands of a cell, and checks what they print."""

import json
import os
import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any


class Wrong(Exception):
    """The product did not do what the cell expects."""


def expect(condition: object, otherwise: str) -> None:
    if not condition:
        raise Wrong(otherwise)


def run(line: str, exits: tuple[int, ...]) -> subprocess.CompletedProcess[str]:
    print(f"$ {line}", flush=True)
    done = subprocess.run(line, shell=True, capture_output=True, text=True, errors="replace")
    print(done.stderr + done.stdout, end="", flush=True)
    expect(done.returncode in exits, f"exit {done.returncode} from: {line}")
    return done


def shell(line: str, prints: str = "", exits: int = 0) -> str:
    done = run(line, (exits,))
    output = done.stderr + done.stdout
    expect(re.search(prints, output, re.MULTILINE), f"no /{prints}/ from: {line}")
    return output


def report(line: str, *exits: int) -> Any:
    return json.loads(run(f"{line} --json", exits).stdout)


@contextmanager
def changed(change: str, undo: str) -> Iterator[None]:
    try:
        shell(change)
        yield
    finally:
        shell(undo)


def kernel_has(version: str) -> bool:
    def numbers(text: str) -> list[int]:
        return [int(part) for part in re.findall(r"\d+", text)[:2]]
    return numbers(os.uname().release) >= numbers(version)
