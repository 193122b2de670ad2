# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Node 2 streams numbered bytes to node 1, and holds a second connection that is long idle."""
import asyncio
import time
from asyncio import StreamReader, StreamWriter

from promtact_asyncio import Node, run  # type: ignore[import]

RECORD = 8


class Streams(Node):
    async def on_start(self) -> None:
        if self.id == 1:
            self.server = await asyncio.start_server(self.receive, "node1", 80)
        else:
            await asyncio.gather(self.stream(), self.idle())

    async def receive(self, reader: StreamReader, writer: StreamWriter) -> None:
        count, last = 0, time.monotonic()
        while data := await reader.read(4096):
            self.check(data == bytes((count + i) % 251 for i in range(len(data))), "in order")
            if len(data) != RECORD:
                self.reach("split" if len(data) < RECORD else "merged")
            if time.monotonic() - last >= 0.6:
                self.reach("stalled")
            count, last = count + len(data), time.monotonic()
        self.check(count == 60 * RECORD, "complete")
        self.reach("ended")

    async def stream(self) -> None:
        _, writer = await asyncio.open_connection("node1", 80)
        for record in range(60):
            writer.write(bytes((record * RECORD + i) % 251 for i in range(RECORD)))
            await asyncio.sleep(0.02)
        writer.close()

    async def idle(self) -> None:
        reader, writer = await asyncio.open_connection("node1", 80)
        asyncio.get_running_loop().call_later(6, writer.write, bytes(1))
        try:
            await reader.read()
        except ConnectionResetError:
            self.check(self.now >= 600, "only a write learns of the power cut")
            self.reach("reset")


run(Streams, "kv", goals=["split", "merged", "stalled", "ended", "reset"])
