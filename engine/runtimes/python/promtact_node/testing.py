# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A sweep as a test of pytest or any other framework."""
from __future__ import annotations

import os
import subprocess
import sys
from typing import Sequence


def sweep(scenario: str | os.PathLike[str], program: str | os.PathLike[str], *arguments: str,
          runs: int = 100, runtime: bool = True, flags: Sequence[str] = (),
          promtact: str = "promtact") -> str:
    """Runs `promtact sweep`, and returns its report if it passes. Any other verdict raises an
    AssertionError, whose message has the shrunk case and the command that replays it.

    program, arguments: the node program's file, which this interpreter runs, and its arguments
    runtime: False for a plain node program, which does not import promtact_asyncio
    flags: more flags of `promtact sweep`, such as ["--corpus", "found"]
    promtact: the executable, if it is not in PATH
    """
    __tracebackhide__ = True  # noqa: F841 (pytest then shows the caller's line)
    launcher = ["-m", "promtact_asyncio"] if runtime else []
    done = subprocess.run(
        [promtact, "sweep", f"--config={os.fspath(scenario)}", f"--runs={runs}", *flags, "--",
         sys.executable, *launcher, os.fspath(program), *arguments],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        encoding="utf-8", errors="replace", check=False)
    if done.returncode != 0:
        raise AssertionError(f"promtact sweep ended with {done.returncode}:\n{done.stdout}")
    return done.stdout
