# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Reports the exceptions that nobody has retrieved when an incarnation ends."""
from __future__ import annotations

import asyncio
import builtins
import gc
from typing import Any, NoReturn

from . import guards, threads
from .host import host

# A task that serves a connection commonly ends with one of these, and asyncio only logs it.
NETWORK_ERRORS = (OSError, EOFError, asyncio.TimeoutError, asyncio.CancelledError)
# A crash or the last step may come between a failure and its await. So the node runs on alone for
# this long, without any effect, which is longer than most runs.
OVERTIME_TICKS = 2000


def leaves(error: BaseException) -> list[BaseException]:
    if isinstance(error, getattr(builtins, "BaseExceptionGroup", ())):
        return [leaf for one in getattr(error, "exceptions") for leaf in leaves(one)]
    return [error]


def is_network_error(error: BaseException) -> bool:
    return all(isinstance(one, NETWORK_ERRORS) for one in leaves(error))


def _is_unretrieved(future: Any) -> bool:
    # Unlike exception(), this field does not mark the failure as retrieved.
    return bool(getattr(future, "_log_traceback", False)) or future in threads.failed_jobs


def conclude(loop: asyncio.AbstractEventLoop) -> None:
    """Answers the "end" event. Returns only if the program must run on first."""
    failed: list[Any] = [one for one in gc.get_objects()
                         if issubclass(type(one), asyncio.Future) and one._log_traceback]
    failed += threads.failed_jobs
    machine, seq = host.machine, host.event["seq"]
    last_tick = machine.now + OVERTIME_TICKS

    def is_open() -> bool:
        return any(_is_unretrieved(one) and not is_network_error(one._exception) for one in failed)

    def report() -> NoReturn:
        guards.instead_of_failing = None
        for one in filter(_is_unretrieved, failed):
            print("nothing retrieved this exception before the node's crash or the run's end:")
            loop.call_exception_handler({"message": "Task exception was never retrieved",
                                         "exception": one.exception(), "future": one})
        host.write(f'{{"seq":{seq}}}')
        host.end()

    def pass_time(due: float) -> None:
        if due > last_tick or not is_open():
            report()
        machine.now = host.node.now = int(due)
        machine.syncs.clear()
        host.node._effects.clear()

    if not is_open():
        report()
    guards.instead_of_failing, host.overtime = report, pass_time
