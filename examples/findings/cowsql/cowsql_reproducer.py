#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Stops a cowsql follower until it needs the leader's snapshot. Needs libcowsql, and no root.

usage: cowsql_reproducer.py [control] | node ID ADDRESS DIRECTORY TRAILING
The control keeps enough entries that no snapshot is sent.
Exits with 1 if the follower crashes, 2 on an error."""

import contextlib
import ctypes
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from typing import Any

FAILURE, LEADER, OPEN, EXECUTE, QUERY, ADD, ASSIGN = 0, 0, 3, 8, 9, 12, 13
VERSION, VOTER, SNAPSHOT_THRESHOLD = 1, 0, 16


def encode(*fields: int | str) -> bytes:
    return b"".join(struct.pack("<Q", field) if isinstance(field, int)
                    else field.encode() + bytes(8 - len(field) % 8) for field in fields)


def message(kind: int, *fields: int | str) -> bytes:
    return struct.pack("<IB3x", len(encode(*fields)) // 8, kind) + encode(*fields)


def run_node(number: str, address: str, directory: str, trailing: str) -> None:
    api, node = ctypes.CDLL("libcowsql.so.0"), ctypes.c_void_p()
    if (api.cowsql_node_create(ctypes.c_uint64(int(number)), address.encode(), directory.encode(),
                               ctypes.byref(node))
            or api.cowsql_node_set_bind_address(node, address.encode())
            or api.cowsql_node_set_snapshot_params(node, SNAPSHOT_THRESHOLD, int(trailing))
            or api.cowsql_node_start(node)):
        raise RuntimeError("the node did not start")
    signal.pause()


def call(link: socket.socket, kind: int, *fields: int | str) -> bytes:
    link.sendall(message(kind, *fields))
    words, answer = struct.unpack("<IB3x", link.recv(8, socket.MSG_WAITALL))
    body = link.recv(words * 8, socket.MSG_WAITALL)
    assert answer != FAILURE, body
    return body


def form_cluster(addresses: list[str]) -> socket.socket:
    """Returns a connection to the first node, which is the leader."""
    deadline = time.monotonic() + 60
    for address in reversed(addresses):
        host, port = address.split(":")
        while (link := socket.socket()).connect_ex((host, int(port))):
            assert time.monotonic() < deadline, f"nothing listens on {address}"
            time.sleep(0.05)
    link.sendall(encode(VERSION))
    while call(link, LEADER, 0)[:8] != encode(1):
        time.sleep(0.05)
    call(link, OPEN, "db", 0, "volatile")
    call(link, EXECUTE, 0, "create table kv(k text primary key, v text)")
    for number, address in enumerate(addresses[1:], 2):
        call(link, ADD, number, address)
        call(link, ASSIGN, number, VOTER)
    return link


def reproduce(trailing: str) -> bool:
    """Returns whether the follower crashed."""
    addresses = ["127.0.0.1:9001", "127.0.0.1:9002", "127.0.0.1:9003"]
    with contextlib.ExitStack() as stack:
        for number, address in enumerate(addresses, 1):
            directory = stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
            follower = stack.enter_context(subprocess.Popen(
                [sys.executable, __file__, "node", str(number), address, directory, trailing]))
            stack.callback(follower.kill)
        link = form_cluster(addresses)
        for attempt in range(1, 21):
            follower.send_signal(signal.SIGSTOP)
            for value in range(100):
                call(link, EXECUTE, 0, f"replace into kv values('k', {attempt * 100 + value})")
            follower.send_signal(signal.SIGCONT)
            with contextlib.suppress(subprocess.TimeoutExpired):
                print(f"stop {attempt}: node 3 died of {signal.Signals(-follower.wait(1)).name}")
                return True
    print("node 3 survived 20 stops")
    return False


def exit_with_2(*error: Any) -> None:
    """Python's own code for an exception is 1, which here means that the bug was shown."""
    sys.__excepthook__(*error)
    sys.exit(2)


if __name__ == "__main__":
    sys.excepthook = exit_with_2
    ctypes.CDLL("libcowsql.so.0")
    if sys.argv[1:2] == ["node"]:
        run_node(*sys.argv[2:])
    sys.exit(reproduce("8192" if sys.argv[1:] == ["control"] else "32"))
