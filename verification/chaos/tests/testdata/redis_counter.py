# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Counts in Redis with a client that retries at once, and only once, and checks the count.

usage: redis_counter.py increments-twice|keeps-half|none
"""

import os
import socket
import sys

BUG = sys.argv[1]


class Client:
    def __init__(self) -> None:
        self.connection: socket.socket | None = None
        self.buffer = b""

    def attempt(self, command: str) -> int:
        self.connection = self.connection or socket.create_connection(("127.0.0.1", 6379), 3)
        self.connection.sendall(command.encode() + b"\r\n")
        while b"\r\n" not in self.buffer:
            if not (data := self.connection.recv(4096)):
                raise ConnectionResetError
            self.buffer += data
        line, self.buffer = self.buffer.split(b"\r\n", 1)
        return int(line[1:])

    def call(self, command: str) -> int:
        try:
            return self.attempt(command)
        except OSError:
            self.connection = None
            if BUG != "keeps-half":
                self.buffer = b""
            return self.attempt(command)


client, key = Client(), os.urandom(8).hex()
for visit in range(2):
    client.call(f"INCR {key}" if BUG == "increments-twice" else f"SADD {key} {visit}")
assert client.call(f"INCRBY {key} 0" if BUG == "increments-twice" else f"SCARD {key}") == 2
