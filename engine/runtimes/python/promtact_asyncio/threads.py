# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The threading module on top of workers.py, so that thread pools run unchanged."""
from __future__ import annotations

import concurrent.futures
import functools
import logging
import queue
import sys
import threading
from typing import Any, Callable

from . import guards
from .host import host

Job = concurrent.futures.Future
failed_jobs: dict[Job[Any], None] = {}  # whose exception nobody has asked for, in order


class Lock:
    """Only one thread runs, so a flag is enough. Python builds all other waits from locks."""

    def __init__(self) -> None:
        self._held = False

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._held and not (blocking and host.wait(lambda: not self._held,
                                                      None if timeout < 0 else timeout)):
            return False
        self._held = True
        return True

    def release(self) -> None:
        if not self._held:
            raise RuntimeError("release unlocked lock")
        self._held = False

    def locked(self) -> bool:
        return self._held

    def __exit__(self, *error: object) -> None:
        self.release()

    __enter__, _at_fork_reinit = acquire, __init__


def _serves_a_pool(thread: Any) -> bool:
    kind = type(thread)
    return (getattr(thread._target, "__module__", "") == "concurrent.futures.thread"
            or (kind.__name__ == "WorkerThread" and kind.__module__.startswith("anyio.")))


def _start(thread: Any) -> None:
    if not _serves_a_pool(thread):
        guards.refuse(guards.THREAD)
    finished = threading.Event()

    def work() -> None:
        thread._ident = threading.get_ident()
        vars(threading)["_active"][thread._ident] = thread
        sys.settrace(vars(threading)["_trace_hook"])  # for coverage.py
        try:
            thread.run()
        except BaseException as error:
            guards.abort(error)
        del vars(threading)["_active"][thread._ident]
        finished.set()

    def join(timeout: float | None = None) -> None:
        finished.wait(timeout)

    thread.join, thread.is_alive = join, lambda: not finished.is_set()
    thread._started.set()
    host.machine.workers.start(work)


def _track_failed_jobs() -> None:
    def retrieving(call: Callable[..., Any]) -> Callable[..., Any]:
        def retrieve(job: Job[Any], timeout: float | None = None) -> Any:
            try:
                return call(job, timeout)
            finally:
                failed_jobs.pop(job, None)
        return retrieve

    def fail(job: Any, error: BaseException) -> None:
        # A callback, such as that of run_in_executor(), takes over the responsibility.
        if not job._done_callbacks:
            failed_jobs[job] = None
        set_exception(job, error)

    set_exception = Job.set_exception
    setattr(Job, "set_exception", fail)
    for name in ("result", "exception"):
        setattr(Job, name, retrieving(getattr(Job, name)))


def install() -> None:
    vars(threading).update(Lock=Lock, _allocate_lock=Lock, _CRLock=None)
    # A job may lose its turn in a cached_property, or while it opens a log.
    vars(functools).update(RLock=threading.RLock)
    vars(logging).update(_lock=threading.RLock())
    setattr(threading.Thread, "start", _start)
    vars(queue).update(SimpleQueue=vars(queue)["_PySimpleQueue"])
    _track_failed_jobs()
