# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Replaces what leads to the real host, and only then loads the program."""
import os
import runpy
import sys


def main() -> None:
    if len(sys.argv) < 2 or not os.path.isfile(sys.argv[1]):
        sys.exit("usage: python3 -m promtact_asyncio FILE [ARGUMENT...], where FILE must exist")
    del sys.argv[0]
    sys.path[0] = os.path.dirname(os.path.abspath(sys.argv[0]))
    from promtact_asyncio import files, guards, inputs, loop, polls, sockets, threads
    from promtact_asyncio.host import host

    host.attach()
    inputs.install()
    files.install()
    sockets.install()
    polls.install()
    threads.install()
    loop.install()
    guards.install()
    host.fork_for_each()
    runpy.run_path(sys.argv[0], run_name="__main__")
    sys.exit(f"{sys.argv[0]} ended without calling run()")


main()
