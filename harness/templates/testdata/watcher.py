# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What a client with two idle connections, one of them kept alive, sees of its server's end."""
import asyncio
import json
import socket
import sys


async def ending(reader: asyncio.StreamReader) -> str:
    try:
        await reader.read()
    except ConnectionResetError:
        pass
    except TimeoutError:
        return "timed out"
    return "closed"


async def main(host: str, port: int) -> None:
    idle, kept = [await asyncio.open_connection(host, port) for _ in range(2)]
    own = kept[1].get_extra_info("socket")
    own.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT):
        own.setsockopt(socket.IPPROTO_TCP, option, 1)
    seen = [await ending(kept[0])]
    for work in (ending(idle[0]), asyncio.open_connection(host, port)):
        try:
            seen.append(str(await asyncio.wait_for(work, 2)))
        except (ConnectionRefusedError, asyncio.TimeoutError) as error:
            seen.append("refused" if isinstance(error, ConnectionRefusedError) else "silent")
    print("saw", json.dumps(seen, separators=(",", ":")))


if __name__ == "__main__":
    asyncio.run(main("127.0.0.1", int(sys.argv[1])))
