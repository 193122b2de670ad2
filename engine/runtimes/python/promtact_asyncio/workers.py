# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The threads of pools, which take turns with the event loop.

Each is a real thread, for its stack and its thread-local data, but only one thread ever runs. A
worker keeps its turn until it waits, or loses it after a file call.
"""
from __future__ import annotations

import _thread
import math
import random
import sys
import traceback
from typing import Callable

_start_thread, _real_lock = _thread.start_new_thread, _thread.allocate_lock
# These functions of Python hold a real lock, on which the next thread would block with its turn.
HOLD_REAL_LOCKS = ("_find_and_load", "_get_default_tempdir")


class Worker:
    def __init__(self) -> None:
        self.ready: Callable[[], object] = lambda: True
        self.due = math.inf  # the tick at which its wait times out
        self.ident = 0
        self.turn = _real_lock()
        self.turn.acquire()


class Workers:
    def __init__(self, choices: random.Random, now: Callable[[], int], preempts: bool) -> None:
        self.current: Worker | None = None  # None: the loop's thread has the turn
        self.all: list[Worker] = []
        self._choices, self._now, self._preempts = choices, now, preempts
        self._loops_turn = _real_lock()
        self._loops_turn.acquire()

    def start(self, work: Callable[[], None]) -> None:
        worker = Worker()

        def live() -> None:
            worker.turn.acquire()
            work()
            self.all.remove(worker)
            # It never exits, which would run finalizers beside the next thread.
            self.wait(lambda: False, math.inf)

        self.all.append(worker)
        worker.ident = _start_thread(live, ())

    def wait(self, ready: Callable[[], object], due: float) -> bool:
        """Gives up the current worker's turn. Returns False after a timeout."""
        worker = self.current
        assert worker is not None
        worker.ready, worker.due = ready, due
        self._loops_turn.release()
        worker.turn.acquire()
        return bool(ready())

    def preempt(self) -> None:
        """After a file call, in which a real thread lets the others run."""
        worker = self.current
        if worker is None or not self._preempts or self._choices.random() < 0.5:
            return
        stack = traceback.walk_stack(sys._getframe())
        if not any(frame.f_code.co_name in HOLD_REAL_LOCKS for frame, _ in stack):
            before = worker.ready, worker.due  # a finalizer may close a file as a wait begins
            self.wait(lambda: True, math.inf)
            worker.ready, worker.due = before

    def run_one(self) -> bool:
        """Gives the turn to one that can go on, and returns once it waits. False: none can."""
        assert self.current is None
        runnable = [one for one in self.all if one.ready() or one.due <= self._now()]
        if not runnable:
            return False
        worker = self.current = self._choices.choice(runnable)
        worker.turn.release()
        try:
            self._loops_turn.acquire()
        except KeyboardInterrupt:  # the simulator asks where the program hangs
            traceback.print_stack(sys._current_frames()[worker.ident])
            raise
        self.current = None
        return True

    def next_due(self) -> float:
        return min((one.due for one in self.all), default=math.inf)
