# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""server_process_test.py PLUGIN: asks the kernel how the disk's server was started.

The library is opened with dlopen(), so this program does not contain the server's code.
"""
import ctypes
import os
import shutil
import sys
import tempfile
from pathlib import Path

PF_FORKNOEXEC = 0x40
servers = []


def inspect():
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            name, _, rest = stat.read_bytes().rpartition(b")")
        except OSError:
            continue
        if name.endswith(b"(promtact-disk") and int(rest.split()[1]) == os.getpid():
            executed = not int(rest.split()[6]) & PF_FORKNOEXEC
            servers.append((executed, os.readlink(stat.parent / "ns/mnt")))


outer = os.readlink("/proc/self/ns/mnt")
with tempfile.TemporaryDirectory(prefix="promtact-plugin-") as top:
    plugin = ctypes.CDLL(shutil.copy(sys.argv[1], f"{top}/a name: with separators.so"))
    if code := plugin.with_volume(f"{top}/mount".encode(), ctypes.CFUNCTYPE(None)(inspect)):
        sys.exit(code)
assert servers == [(True, outer)], servers
