# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Makes seeded blocking calls under signals, and asserts what they return without a tracer."""

import ctypes
import os
import random
import select
import signal
import socket
import sys
import time
from typing import Any, Callable, Sequence

LIBC = ctypes.CDLL(None)


def signal_parent(number: int) -> None:
    time.sleep(0.005)
    os.kill(os.getppid(), number)


def transfer(dice: random.Random, call: str) -> None:
    data = dice.randbytes(dice.randrange(300_000, 600_000))
    cuts = [0, *sorted(dice.sample(range(len(data)), 3)), len(data)]
    parts = [data[start:end] for start, end in zip(cuts, cuts[1:])]
    ours, theirs = socket.socketpair()
    source, sink = os.pipe() if "pipe" in call else (theirs.fileno(), ours.fileno())
    if os.fork() == 0:
        with open(source, "rb") as stream:
            for part in parts:
                signal_parent(dice.choice([signal.SIGCHLD, signal.SIGWINCH, signal.SIGHUP]))
                time.sleep(0.005)
                if "recv" in call:
                    theirs.sendall(part)
                elif stream.read(len(part)) != part:
                    os._exit(1)
        os._exit(0)
    theirs.close()
    if call == "recv":  # perhaps up to the end of the stream
        assert ours.recv(len(data) + dice.randrange(2), socket.MSG_WAITALL) == data, call
    elif call == "recvmsg":
        buffers = [bytearray(len(part)) for part in reversed(parts)]
        assert ours.recvmsg_into(buffers, 0, socket.MSG_WAITALL)[0] == len(data), call
        assert b"".join(buffers) == data, call
    elif "send" in call:
        assert (ours.send(data) if call == "send" else ours.sendmsg(parts)) == len(data), call
    else:
        assert (os.writev(sink, parts) if "v" in call else os.write(sink, data)) == len(data), call
    assert os.wait()[1] == 0, call


def under_signals(numbers: Sequence[int], call: Callable[[], Any]) -> Any:
    """They never stop, so neither does a wait whose timeout starts again."""
    child = os.fork()
    while child == 0:
        for number in numbers:
            signal_parent(number)
    result = call()
    os.kill(child, signal.SIGKILL)
    os.wait()
    return result


signal.signal(signal.SIGHUP, signal.SIG_IGN)
signal.signal(signal.SIGUSR1, lambda *_: None)
THEN_HANDLED = [signal.SIGCHLD] * 3 + [signal.SIGUSR1]
if sys.argv[1] == "transfers":
    for seed in range(3):
        for name in "recv recvmsg send sendmsg write writev pipe pipev".split():
            transfer(random.Random(f"{seed} {name}"), name)
    assert 0 < under_signals(THEN_HANDLED, lambda: os.write(os.pipe()[1], bytes(10**7))) < 10**7
else:
    poll, events = select.epoll(), ctypes.create_string_buffer(16)
    for wait in (lambda: LIBC.epoll_wait(poll.fileno(), events, 1, 500),
                 lambda: signal.sigtimedwait([signal.SIGUSR2], 0.5)):
        began = time.monotonic()
        assert not under_signals([signal.SIGCHLD], wait)
        assert time.monotonic() - began >= 0.5
    for ms in (10**6, -1):
        assert under_signals(THEN_HANDLED,
                             lambda: LIBC.epoll_wait(poll.fileno(), events, 1, ms)) < 0
