# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A `promtact chaos` client for cowsql. It needs examples/chaos in PYTHONPATH.

usage: cowsql_client.py ADDRESS | setup PEERS
Only the leader serves requests. A read may be stale, so each one follows a write."""

import struct
import sys

from chaos_client import Connection, Json, Rejected, Uncertain, serve
from cowsql_reproducer import (EXECUTE, FAILURE, LEADER, OPEN, QUERY, VERSION, encode, form_cluster,
                               message)

PORT = 9000
link = Connection(sys.argv[1], PORT)


def call(kind: int, *fields: int | str) -> bytes:
    link.send(message(kind, *fields))
    words, answer = struct.unpack("<IB3x", link.read(8))
    body = link.read(words * 8)
    if answer == FAILURE:
        raise Uncertain(text(body[8:]))
    return body


def text(data: bytes) -> str:
    return data.split(b"\0")[0].decode()


def dial(host: str, deadline: float) -> None:
    link.close()
    link.address = (host, PORT)
    link.open(deadline)
    link.send(encode(VERSION))


def perform(request: Json, deadline: float) -> Json:
    link.deadline = deadline
    if not link.socket:
        dial(sys.argv[1], deadline)
        if not (leader := text(call(LEADER, 0)[8:])):
            raise Rejected("no leader")
        dial(leader.split(":")[0], deadline)
        call(OPEN, "db", 0, "volatile")
    if request["f"] == "write":
        call(EXECUTE, 0, f"replace into kv values('{request['key']}', '{request['value']}')")
        return {}
    call(EXECUTE, 0, "replace into kv values('barrier', random())")
    # After the column's count and name come the row's types, its value and an end mark.
    row = call(QUERY, 0, f"select v from kv where k = '{request['key']}'")[16:-8]
    return {"value": text(row[8:]) if row else None}


if __name__ == "__main__":
    if sys.argv[1] == "setup":
        form_cluster([f"{host}:{PORT}" for host in sys.argv[2].split(",")])
    else:
        serve(perform, link.close)
