# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A client of Redis, alone or behind Sentinel, for `register`, `set` and `counter`."""

import argparse
import sys
import time
from typing import Any

from chaos_client import Connection, Json, Rejected, Uncertain, serve


class ErrorReply(Rejected):
    @property
    def code(self) -> str:
        return str(self).partition(" ")[0]


def read_reply(connection: Connection) -> Any:
    line = connection.read_line()
    kind, rest = line[0], line[1:]
    if kind == "-":
        raise ErrorReply(rest)
    if kind in "$*" and rest == "-1":
        return None
    if kind == "$":
        return connection.read(int(rest) + 2)[:-2].decode()
    if kind == "*":
        return [read_reply(connection) for _ in range(int(rest))]
    return int(rest) if kind == ":" else rest


def call(connection: Connection, *words: str) -> Any:
    parts = [b"$%d\r\n%s\r\n" % (len(word), word) for word in map(str.encode, words)]
    connection.send(b"*%d\r\n" % len(parts) + b"".join(parts))
    return read_reply(connection)


def command_for(request: Json) -> str:
    return {
        ("register", "read"): "GET {key}",
        ("register", "write"): "SET {key} {value}",
        ("register", "delete"): "DEL {key}",
        ("set", "read"): "SMEMBERS elements",
        ("set", "add"): "SADD elements {value}",
        ("counter", "read"): "INCRBY counter 0",
        ("counter", "add"): "INCRBY counter {value}",
    }[request.get("workload", "register"), request["f"]].format(**request)


class Redis:
    def __init__(self, node: str, replicas: int, standalone: bool = False) -> None:
        self.node = node
        self.standalone = standalone
        self.replicas = replicas
        self.connections: dict[tuple[str, int], Connection] = {}
        self.deadline = 0.0

    def disconnect(self) -> None:
        for connection in self.connections.values():
            connection.close()

    def command(self, host: str, text: str, port: int = 6379) -> Any:
        connection = self.connections.setdefault((host, port), Connection(host, port))
        connection.open(self.deadline)
        return call(connection, *text.split())

    def sentinel(self, text: str) -> Any:
        try:
            return self.command(self.node, "SENTINEL " + text, 26379)
        except OSError as error:
            raise Rejected(f"Sentinel: {error}") from error

    def on_primary(self, text: str) -> Any:
        primary = self.node if self.standalone else self.sentinel("GET-MASTER-ADDR-BY-NAME main")[0]
        result = self.command(primary, text)
        if self.replicas == 0:
            return result
        try:
            # WAIT covers this connection's writes, so a read needs one after it.
            self.command(primary, "INCR barrier")
            patience_ms = max(int((self.deadline - time.monotonic()) * 500), 1)
            confirmed = self.command(primary, f"WAIT {self.replicas} {patience_ms}")
        except Rejected as error:
            raise Uncertain(str(error)) from error
        if confirmed < self.replicas:
            raise Uncertain(f"{confirmed} of {self.replicas} replicas confirmed")
        return result

    def perform(self, request: Json, deadline: float) -> Json:
        self.deadline = deadline
        if request["f"] == "status":
            return {"leader": self.command(self.node, "ROLE")[0] == "master"}
        if "pad" in request:
            self.on_primary("SET pad " + request["pad"])
        result = self.on_primary(command_for(request))
        return {"value": result} if request["f"] == "read" else {}

    def can_fail_over(self, nodes: int) -> bool:
        """Whether the node's Sentinel knows all the others, and has heard from every replica."""
        self.deadline = time.monotonic() + 1
        replicas = [dict(zip(row[::2], row[1::2])) for row in self.sentinel("REPLICAS main")]
        linked = [one for one in replicas if one.get("master-link-status") == "ok"]
        return len(linked) == len(self.sentinel("SENTINELS main")) == nodes - 1


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("node", help="the address of a node with a server and a Sentinel")
    parser.add_argument("--wait", type=int, default=0, metavar="N",
                        help="an operation succeeds only once N replicas have confirmed it")
    parser.add_argument("--ready", type=int, metavar="NODES",
                        help="only check that Sentinel has discovered a cluster of this size")
    parser.add_argument("--standalone", action="store_true",
                        help="the node has no Sentinel, and its server is the primary")
    arguments = parser.parse_args()
    redis = Redis(arguments.node, arguments.wait, arguments.standalone)
    if arguments.ready:
        for _ in range(30):  # cheaper than being started again for each attempt
            if redis.can_fail_over(arguments.ready):
                return
            time.sleep(0.1)
        sys.exit("Sentinel is still discovering the cluster")
    serve(redis.perform, redis.disconnect, stores_pad=True)


if __name__ == "__main__":
    main()
