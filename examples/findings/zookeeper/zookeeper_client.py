# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A `promtact chaos` client for ZooKeeper. It needs examples/chaos in PYTHONPATH.

A ZooKeeper read may be stale, so each one follows a write in the same session.
"""

import struct
import sys

from chaos_client import Connection, Json, Rejected, Uncertain, serve

CREATE, GET_DATA, SET_DATA = 1, 4, 5
NO_NODE, NODE_EXISTS = -101, -110
ANY_VERSION, ALL_PERMISSIONS, PERSISTENT = -1, 31, 0
link = Connection(sys.argv[1], 2181)


def encode(*fields: int | bytes) -> bytes:
    return b"".join(struct.pack(">i", field) if isinstance(field, int)
                    else encode(len(field)) + field for field in fields)


def exchange(body: bytes) -> bytes:
    link.send(encode(body))
    return link.read(int.from_bytes(link.read(4), "big"))


def call(operation: int, body: bytes, refusal: int) -> bytes | None:
    """Returns the reply, or None for the error `refusal`."""
    reply = exchange(encode(1, operation) + body)
    xid, _, error = struct.unpack_from(">iqi", reply)
    if xid != 1 or error not in (0, refusal):
        raise Uncertain(f"xid {xid}, error {error}")
    return None if error else reply[16:]


def put(path: bytes, value: bytes) -> None:
    """A refused call has no effect, so the value is written once."""
    update = encode(path, value, ANY_VERSION)
    create = encode(path, value, 1, ALL_PERMISSIONS, b"world", b"anyone", PERSISTENT)
    while call(SET_DATA, update, NO_NODE) is None and call(CREATE, create, NODE_EXISTS) is None:
        pass


def perform(request: Json, deadline: float) -> Json:
    if link.open(deadline):
        try:  # protocol version, last zxid, session timeout, session id and password
            exchange(struct.pack(">iqiq", 0, 0, 30000, 0) + encode(bytes(16)))
        except OSError as error:
            raise Rejected(f"no session: {error}") from error
    path = b"/" + request["key"].encode()
    if request["f"] == "write":
        put(path, request["value"].encode())
        return {}
    put(b"/barrier", b"")
    reply = call(GET_DATA, encode(path) + b"\0", NO_NODE)  # without a watch
    if reply is None:
        return {"value": None}
    return {"value": reply[4:4 + int.from_bytes(reply[:4], "big")].decode()}


if __name__ == "__main__":
    serve(perform, link.close)
