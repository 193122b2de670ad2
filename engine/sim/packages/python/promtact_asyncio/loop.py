# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""asyncio's own event loop, with a selector that waits for the simulator."""
from __future__ import annotations

import asyncio
import builtins
import gc
import math
import selectors
import sys
import weakref
from typing import Any, Callable, Iterable, Mapping

from promtact_node import Model, Node, _consult, _dispatch, _encode, _start

from . import guards, hashes, sockets
from .host import TICK_SETTING, Event, host

# A task that polls with sleep(0) would otherwise stop the clock.
TURNS_PER_TICK = 1000
# A task that serves a connection commonly ends with one of these, and asyncio only logs it.
NETWORK_ERRORS = (OSError, EOFError, asyncio.TimeoutError, asyncio.CancelledError)
# Any other exception may be a result, for which the program can ask its task at any later time.
BUGS = (AssertionError, AttributeError, NameError, TypeError)
# A failure takes a turn or two through each wait_for() or shield() on the way to its waiter.
TURNS_TO_RETRIEVE = 20


def leaves(error: BaseException) -> list[BaseException]:
    if isinstance(error, getattr(builtins, "BaseExceptionGroup", ())):
        return [leaf for one in getattr(error, "exceptions") for leaf in leaves(one)]
    return [error]


def is_network_error(error: BaseException) -> bool:
    return all(isinstance(one, NETWORK_ERRORS) for one in leaves(error))


class Selector(selectors.SelectSelector):
    def __init__(self) -> None:
        super().__init__()
        self.waiting = self.woken = False
        self._turns = 0

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = super().register(fileobj, events, data)
        if key.fd not in sockets.by_descriptor:
            guards.refuse("waiting for a real file or pipe would escape the simulation")
        return key

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self.waiting, self.woken, event = True, False, host.event
        if self._turns >= TURNS_PER_TICK:
            host.wait(lambda: False, 1e-9)
        else:
            host.wait(lambda: self.woken or self._ready(), timeout)
        self._turns = self._turns + 1 if host.event is event else 0
        self.waiting = False
        return self._ready()

    def _ready(self) -> list[tuple[selectors.SelectorKey, int]]:
        ready = []
        for key in self.get_map().values():
            if one := sockets.by_descriptor.get(key.fd):
                events = key.events & (selectors.EVENT_READ * one.readable()
                                       | selectors.EVENT_WRITE * one.writable())
                if events:
                    ready.append((key, events))
        return ready


class Future(asyncio.Future):
    """Unlike the built-in class, it can be given a repeatable hash."""


class Task(asyncio.Task):
    """Unlike the built-in class, it can be given a repeatable hash."""


class Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self.selector = Selector()
        super().__init__(self.selector)
        self._deadlines: dict[float, float] = {}
        self._handlers: set[asyncio.Task] = set()  # asyncio holds its tasks only weakly
        self.set_task_factory(lambda loop, work, **options: Task(work, loop=loop, **options))

    def create_future(self) -> Future:
        return Future(loop=self)

    def create_task(self, *arguments: Any, **options: Any) -> Any:
        # The task of a start_server() handler is asyncio's own, so the program will not await it.
        serves = sys._getframe(1).f_code is asyncio.StreamReaderProtocol.connection_made.__code__
        return self.watch(super().create_task(*arguments, **options), Exception if serves else BUGS)

    def watch(self, future: Any, fatal: Any) -> Any:
        """asyncio reports a failure only when it frees the future, which may never happen."""
        def done(one: Any) -> None:
            # Unlike exception(), these fields do not mark the failure as retrieved.
            if one._log_traceback and not is_network_error(one._exception):
                self._report(weakref.ref(one), fatal, TURNS_TO_RETRIEVE)

        future.add_done_callback(done)
        return future

    def _report(self, reference: Callable[[], Any], fatal: Any, turns: int) -> None:
        future = reference()
        if future is None or not future._log_traceback:
            return
        if turns > 0:
            self.call_soon(self._report, reference, fatal, turns - 1)
        elif any(isinstance(one, fatal) for one in leaves(future._exception)):
            self.call_exception_handler({"message": "Task exception was never retrieved",
                                         "exception": future.exception(), "future": future})
        else:
            print(f"a task has failed and is not yet awaited: {future._exception!r}")
            self.call_soon(gc.collect)  # perhaps only a reference cycle holds it

    def call_soon(self, *arguments: Any, **options: Any) -> Any:
        self.selector.woken = True
        return super().call_soon(*arguments, **options)

    def call_at(self, when: float, *arguments: Any, **options: Any) -> Any:
        # A real clock advances between two calls, so equal delays expire in the order of the calls.
        distinct = self._deadlines.get(when, when)
        self._deadlines[when] = math.nextafter(distinct, math.inf)
        self.selector.woken = True
        return super().call_at(distinct, *arguments, **options)

    async def getaddrinfo(self, *arguments: Any, **options: Any) -> Any:
        await asyncio.sleep(0)
        return sockets.getaddrinfo(*arguments, **options)

    async def getnameinfo(self, sockaddr: Any, flags: int = 0) -> tuple[str, str]:
        await asyncio.sleep(0)
        return sockets.getnameinfo(sockaddr, flags)

    def add_signal_handler(self, *arguments: Any, **options: Any) -> None:
        """A node gets no signals."""

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        error = context.get("exception")
        if error is not None and not is_network_error(error):
            guards.abort(error)
        super().default_exception_handler(context)

    def dispatch(self, event: Event) -> None:
        if event["event"] != "operation":
            self.call_soon(self._handle, event)
        elif self.selector.waiting:  # during a blocking call, it is offered again
            self._handle(event)

    def _handle(self, event: Event) -> None:
        try:
            result = _dispatch(host.node, event)
        except Exception as error:
            guards.abort(error)
        if asyncio.iscoroutine(result):
            task = self.create_task(result)
            self._handlers.add(task)
            task.add_done_callback(self._handled)

    def _handled(self, task: asyncio.Task) -> None:
        self._handlers.remove(task)
        if not task.cancelled() and (error := task.exception()):
            guards.abort(error)

    def _make_self_pipe(self) -> None:
        """No thread or signal has to wake this loop."""

    _close_self_pipe = _write_to_self = _make_self_pipe


loop = Loop()


def install() -> None:
    def in_order(work: Iterable[Any], **options: Any) -> Any:
        # The original starts coroutines in the order of their addresses.
        return as_completed([asyncio.ensure_future(one) for one in dict.fromkeys(work)], **options)

    def watched(*work: Any, **options: Any) -> Any:
        return loop.watch(gather(*work, **options), BUGS)

    as_completed, gather = asyncio.as_completed, asyncio.gather
    vars(asyncio).update(as_completed=in_order, gather=watched)
    asyncio.set_event_loop(loop)


def serve(make: Callable[[], Node], hello: dict[str, Any],
          models: Mapping[str, Callable[[], Model]]) -> None:
    if not host.attached:
        sys.exit(f"start this program as: python3 -m promtact_asyncio {sys.argv[0]}")
    hashes.install()
    if host.event["event"] == "hello":
        host.write(_encode({**hello, "settings": [*hello["settings"], TICK_SETTING]}))
        # Imports are slow, so they are repeated only if they did something like draw a node's id.
        if host.was_consulted():
            host.end()
        host.fork_for_each()
    if host.event["event"] == "model":
        model = models[host.event["workload"]]()
        while True:
            host.write(_consult(model, host.event))
            host.read()
    gc.freeze()
    node = _start(make, host.event)
    node.now, node._effects = host.event["now"], host.node._effects
    host.node, host.dispatch = node, loop.dispatch
    if node.now > 1:
        host.machine.network.announce_restart()
    loop.dispatch(host.event)
    loop.run_forever()
    sys.exit("the program stopped the event loop")
