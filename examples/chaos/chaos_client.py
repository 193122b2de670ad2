# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What the example clients share: the request loop, and a TCP connection with a deadline.

The protocol is in docs/chaos/guide.md and docs/chaos/workloads.md.
"""

import json
import select
import socket
import sys
import time
from typing import Any, Callable, Optional

Json = dict[str, Any]
QUERIES = ("read", "status", "end")


class Rejected(Exception):
    """The operation had no effect and never will."""


class Denied(Rejected):
    """The server does not accept this client, and waiting will not change that."""


class Uncertain(Exception):
    """The operation may have taken effect, or may still."""


class Connection:
    """Connects on first use, because a client must start even if its node is down."""

    def __init__(self, host: str, port: int) -> None:
        self.address = (host, port)
        self.socket: Optional[socket.socket] = None
        self.unread = b""
        self.deadline = 0.0

    def open(self, deadline: float) -> bool:
        """Sets the deadline of what follows. Returns whether the connection is new."""
        self.deadline = deadline
        if self.socket:
            return False
        try:
            self.socket = socket.create_connection(self.address, self.time_left())
        except OSError as error:
            raise Rejected(f"cannot connect: {error}") from error
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return True

    def close(self) -> None:
        if self.socket:
            self.socket.close()
        self.socket, self.unread = None, b""

    def time_left(self) -> float:
        return max(self.deadline - time.monotonic(), 0.001)

    def send(self, data: bytes) -> None:
        assert self.socket
        self.socket.settimeout(self.time_left())
        self.socket.sendall(data)

    def receive(self) -> None:
        assert self.socket
        self.socket.settimeout(self.time_left())
        data = self.socket.recv(1 << 16)
        if not data:
            raise ConnectionResetError("the server closed the connection")
        self.unread += data

    def keep_alive(self) -> None:
        """For a connection that only receives, which would not notice that its peer is gone."""
        assert self.socket
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in ((socket.TCP_KEEPIDLE, 1), (socket.TCP_KEEPINTVL, 1),
                              (socket.TCP_KEEPCNT, 3)):
            self.socket.setsockopt(socket.IPPROTO_TCP, option, value)

    def has_input(self, seconds: float) -> bool:
        assert self.socket
        return bool(self.unread or select.select([self.socket], [], [], seconds)[0])

    def read(self, size: int) -> bytes:
        while len(self.unread) < size:
            self.receive()
        data, self.unread = self.unread[:size], self.unread[size:]
        return data

    def read_line(self) -> str:
        while b"\r\n" not in self.unread:
            self.receive()
        return self.read(self.unread.index(b"\r\n") + 2)[:-2].decode()


def serve(perform: Callable[[Json, float], Json], disconnect: Callable[[], None],
          stores_pad: bool = False) -> None:
    """Answers requests with perform(request, deadline), whose reply is `ok` by default.

    With `stores_pad`, an update may have a `pad`, which perform() writes to the server with it.
    """
    opened = {"storesPad": True} if stores_pad else {}
    for line in sys.stdin:
        request = json.loads(line)
        deadline = time.monotonic() + request["timeoutMs"] / 1000
        try:
            reply = opened if request["f"] == "open" else perform(request, deadline)
        except (Rejected, Uncertain, OSError) as error:
            disconnect()  # a late answer must not be taken for that of the next request
            no_effect = isinstance(error, Rejected) or request["f"] in QUERIES
            reply = {"type": "fail" if no_effect else "info", "error": str(error)}
        print(json.dumps({"id": request["id"], "type": "ok", **reply}), flush=True)
