# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A timeout fires between a waiter's wake-up and its next step, and callbacks keep their order."""
import asyncio
import random


async def attempt() -> bool:
    loop = asyncio.get_running_loop()
    seen: list[int] = []
    turn = loop.create_future()

    async def wait() -> None:
        await turn

    waiter = asyncio.create_task(wait())
    loop.call_later(random.uniform(0.00001, 0.0005), waiter.cancel)
    for number in range(3):
        loop.call_later(0.0006, seen.append, 10 + number)
        loop.call_soon(seen.append, number)
    for _ in range(random.randrange(1, 8)):
        await asyncio.sleep(0)
    if not turn.done():
        turn.set_result(None)
    await asyncio.sleep(0.002)
    assert seen == [0, 1, 2, 10, 11, 12], seen
    return waiter.cancelled() and not turn.cancelled()


async def main() -> None:
    while not await attempt():
        pass
    print("saw the race")


if __name__ == "__main__":
    asyncio.run(main())
