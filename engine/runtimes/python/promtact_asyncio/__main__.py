# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Replaces what leads to the real host, and only then loads the program."""
import os
import runpy
import sys


def main() -> None:
    if len(sys.argv) < 2 or not os.path.isfile(sys.argv[1]):
        sys.exit("usage: python3 -m promtact_asyncio FILE [ARGUMENT...], where FILE must exist")
    if "pydevd" in sys.modules:
        sys.exit("debugpy and PyCharm's debugger need threads and sockets that are simulated here; "
                 "call breakpoint() to use pdb")
    del sys.argv[0]
    sys.path[0] = os.path.dirname(os.path.abspath(sys.argv[0]))
    from promtact_asyncio import files, guards, inputs, loop, polls, sockets, threads
    from promtact_asyncio.host import host
    from promtact_node.tools import give_pdb_the_terminal

    host.attach()
    inputs.install()
    files.install()
    sockets.install()
    polls.install()
    threads.install()
    loop.install()
    give_pdb_the_terminal()
    if not guards.install() and os.environ.get("PROMTACT_ALLOW_UNCONFINED") == "0":
        # The simulator says why it refuses. Loading the program could already do harm.
        host.write('{"name":"unconfined","runtime":"asyncio"}')
        sys.exit("the kernel does not confine this process")
    host.fork_for_each()
    runpy.run_path(sys.argv[0], run_name="__main__")
    sys.exit(f"{sys.argv[0]} ended without calling run()")


main()
