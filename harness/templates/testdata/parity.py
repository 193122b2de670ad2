# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Ordinary asyncio code, which must observe the same on the real event loop as in a simulation."""
from __future__ import annotations

import asyncio
import datetime
import hashlib
import json
import socket
import struct
import time
from asyncio import StreamReader, StreamWriter
from typing import Any, Awaitable

HOST = "127.0.0.1"


async def outcome(work: Awaitable[Any]) -> str:
    try:
        return repr(await work)
    except (OSError, asyncio.TimeoutError) as error:
        return f"{type(error).__name__} {getattr(error, 'errno', None)}"


async def timers() -> list[Any]:
    loop, began = asyncio.get_running_loop(), datetime.datetime.now()
    seen: list[Any] = []
    for number in range(6):
        loop.call_later(0.02, seen.append, number)
    loop.call_later(0.01, seen.append, "cancelled").cancel()
    loop.call_soon(seen.append, "soon")
    while 5 not in seen:
        await asyncio.sleep(0)
    seen.append(await outcome(asyncio.wait_for(loop.create_future(), 0.02)))
    time.sleep(0.02)
    return [*seen, (datetime.datetime.now() - began).total_seconds() > 0.05]


async def session(reader: StreamReader, writer: StreamWriter) -> None:
    if await reader.readline() == b"reset\n":
        writer.get_extra_info("socket").setsockopt(
            socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    else:
        await asyncio.sleep(0.05)  # the buffers fill
        writer.write(hashlib.sha256(await reader.read()).hexdigest().encode())
    writer.close()


async def streams() -> list[Any]:
    server = await asyncio.start_server(session, HOST, 0)
    port = server.sockets[0].getsockname()[1]
    seen: list[Any] = [await outcome(asyncio.start_server(session, HOST, port))]
    for request in (b"hash\n" + bytes(range(251)) * 4000, b"reset\n"):
        reader, writer = await asyncio.open_connection("localhost", port, family=socket.AF_INET)
        writer.write(request)
        await writer.drain()
        if request != b"reset\n":
            writer.write_eof()
        seen += [writer.get_extra_info("peername") == (HOST, port), await outcome(reader.read())]
        writer.close()
    server.close()
    with socket.socket() as deaf:
        deaf.bind((HOST, 0))
        return [*seen, await outcome(asyncio.open_connection(*deaf.getsockname()))]


async def protocols() -> list[Any]:
    loop = asyncio.get_running_loop()
    events: asyncio.Queue[Any] = asyncio.Queue()

    class Recorder(asyncio.Protocol, asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, sender: Any) -> None:
            events.put_nowait([data.decode(), sender == client.get_extra_info("sockname")])

        def error_received(self, error: Any) -> None:
            events.put_nowait(error.errno)

        def eof_received(self) -> None:
            events.put_nowait("eof")

        def connection_lost(self, error: Exception | None) -> None:
            events.put_nowait(f"lost {error}")

    server, _ = await loop.create_datagram_endpoint(Recorder, (HOST, 0))
    client, _ = await loop.create_datagram_endpoint(
        Recorder, remote_addr=server.get_extra_info("sockname"))
    for data in (bytes(65_508), b"one", b"two"):
        client.sendto(data)
    seen = [await events.get() for _ in range(3)]
    listener = await loop.create_server(Recorder, HOST, 0)
    socket.create_connection(listener.sockets[0].getsockname()).close()  # it blocks
    return seen + [await events.get() for _ in range(2)]


async def main() -> None:
    print("saw", json.dumps([await timers(), await streams(), await protocols()]))


if __name__ == "__main__":
    asyncio.run(main())
