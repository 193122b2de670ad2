# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Lets pdb and coverage.py work in a process whose standard streams belong to the simulator."""
from __future__ import annotations

import cmd
import os
import posix  # the asyncio runtime replaces the functions of os
import signal
import sys
from typing import Any


class Terminal:
    """The user's terminal, as the input and output of a debugger."""

    def __init__(self) -> None:
        try:
            self._descriptor = posix.open("/dev/tty", os.O_RDWR)
        except OSError as error:
            raise RuntimeError("the debugger needs a terminal") from error

    def __del__(self) -> None:
        if hasattr(self, "_descriptor"):
            posix.close(self._descriptor)

    def write(self, text: str) -> int:
        data = text.encode(errors="replace")
        while data:
            data = data[posix.write(self._descriptor, data):]
        return len(text)

    def flush(self) -> None:
        """Nothing is buffered."""

    def isatty(self) -> bool:
        return False  # or a pager would be started

    def readline(self) -> str:
        """A node has its own process group, and only the foreground group may read."""
        blocked = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTTOU])
        foreground = posix.tcgetpgrp(self._descriptor)
        try:
            posix.tcsetpgrp(self._descriptor, posix.getpgrp())
            return posix.read(self._descriptor, 4096).decode(errors="replace")
        finally:
            posix.tcsetpgrp(self._descriptor, foreground)
            signal.pthread_sigmask(signal.SIG_SETMASK, blocked)


def give_pdb_the_terminal() -> None:
    """pdb is a cmd.Cmd. Importing pdb itself would slow down every start."""
    def initialise(self: cmd.Cmd, *arguments: Any, **options: Any) -> None:
        original(self, *arguments, **options)
        if self.stdin is sys.stdin and hasattr(self, "set_trace"):
            terminal: Any = Terminal()
            self.stdin, self.stdout, self.use_rawinput = terminal, terminal, False

    original = cmd.Cmd.__init__
    setattr(cmd.Cmd, "__init__", initialise)


def running_coverage() -> Any:
    """The instance of coverage.Coverage that measures this process, or None."""
    kind = getattr(sys.modules.get("coverage"), "Coverage", None)
    return kind and kind.current()
