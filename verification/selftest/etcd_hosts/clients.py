# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Speaks to four servers, and times their answers. Shares no code with the product."""
import base64
import http.client
import json
import os
import socket
import struct
import threading
import time
from abc import ABC, abstractmethod
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Literal

from etcd import TESTED

Request = Literal["write", "read", "scan", "grow", "save"]
FAILURES = (OSError, http.client.HTTPException)


def text(size: int) -> str:
    return os.urandom(size // 2).hex()


class Connection(ABC):
    """To the server of the modelled host. Anything but success raises one of FAILURES."""

    def __init__(self) -> None:
        self.socket = socket.create_connection((TESTED.address, TESTED.port), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    @abstractmethod
    def ask(self, request: Request) -> None:
        """Returns when the server has answered."""

    def receive(self, size: int) -> bytes:
        data = self.input.read(size)
        if len(data) < size:
            raise ConnectionError("the server closed the connection")
        return data

    def close(self) -> None:
        self.input.close()
        self.socket.close()


class Etcd(Connection):
    def ask(self, request: Request) -> None:
        path, fields = {"write": ("put", {"key": text(8), "value": text(1024)}),
                        "read": ("range", {"key": text(8)})}[request]
        body = json.dumps({name: base64.b64encode(value.encode()).decode()
                           for name, value in fields.items()})
        self.socket.sendall(f"POST /v3/kv/{path} HTTP/1.1\r\nHost: {TESTED.address}\r\n"
                            f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        with http.client.HTTPResponse(self.socket) as response:
            response.begin()
            answer = response.read()
            if response.status != 200:
                raise ConnectionError(answer)


class Postgres(Connection):
    def __init__(self) -> None:
        super().__init__()
        self._exchange(b"", b"\0\3\0\0user\0postgres\0\0")

    def ask(self, request: Request) -> None:
        self.query({"write": f"INSERT INTO events VALUES ('{text(1024)}')",
                    "scan": "SELECT count(*) FROM archive",
                    "grow": "SELECT length(string_agg(value, '')) FROM archive",
                    "save": "CHECKPOINT"}[request])

    def query(self, statement: str) -> None:
        self._exchange(b"Q", statement.encode() + b"\0")

    def _exchange(self, kind: bytes, body: bytes) -> None:
        self.socket.sendall(kind + struct.pack(">I", len(body) + 4) + body)
        while kind != b"Z":  # ReadyForQuery
            kind, size = struct.unpack(">cI", self.receive(5))
            body = self.receive(size - 4)
            if kind == b"E":
                raise ConnectionError(body)


class Redis(Connection):
    def ask(self, request: Request) -> None:
        self.command({"write": f"SET {text(8)} {text(1024)}",
                      "read": f"EXISTS {text(8)}",
                      "scan": "KEYS absent*",
                      "grow": f"SETRANGE {text(8)} 200000 x",
                      "save": "BGSAVE"}[request])

    def command(self, line: str) -> None:
        """The answer must take one line."""
        self.socket.sendall(line.encode() + b"\r\n")
        answer = self.input.readline()
        if answer[:1] not in (b"+", b":", b"*"):
            raise ConnectionError(answer)


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


class Promtactd(Connection):
    """Follows docs/service/protocol.md, without a session."""

    def ask(self, request: Request) -> None:
        key, value = (struct.pack("<I", size) + os.urandom(size) for size in (8, 128))
        operation, fields = {"write": (1, bytes(24) + key + value), "read": (3, key)}[request]
        body = struct.pack("<QB17x", 1, operation) + fields
        head = struct.pack("<4sHHI", b"PRMT", 2, 2, len(body))
        self.socket.sendall(head + struct.pack("<I", crc32c(head + body)) + body)
        answer = self.receive(struct.unpack("<8xI4x", self.receive(16))[0])
        if answer[8] != 0:
            raise ConnectionError(answer)


@dataclass(frozen=True)
class Load:
    request: Request = "write"
    rest: float = 0.01  # seconds after each answer
    reconnects: bool = False  # for each request


class Client(threading.Thread):
    """Sends one request at a time, and repeats it until it succeeds."""

    def __init__(self, connect: type[Connection], load: Load, stop: threading.Event) -> None:
        super().__init__()
        self.connect, self.load, self.stop = connect, load, stop
        self.sent = [time.monotonic()]
        self.answered: list[float] = []

    def run(self) -> None:
        while not self.stop.is_set():
            with suppress(*FAILURES), closing(self.connect()) as connection:
                self._use(connection)
                continue
            self.stop.wait(0.05)

    def _use(self, connection: Connection) -> None:
        while not self.stop.is_set():
            connection.ask(self.load.request)
            self.answered.append(time.monotonic())
            self.stop.wait(self.load.rest)
            self.sent.append(time.monotonic())
            if self.load.reconnects:
                return

    def longest_wait(self, begin: float, end: float) -> float:
        """Counts only the part of each wait that lies between the two times."""
        assert self.is_alive()
        waits = zip(self.sent.copy(), [*self.answered, end])
        return max(0, *(min(answered, end) - max(sent, begin) for sent, answered in waits))
