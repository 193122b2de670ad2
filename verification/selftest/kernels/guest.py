# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""guest.py CELL...: runs cells as the guest's user, and writes CELL.json and CELL.log to /share."""

import json
import os
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import redirect_stdout, suppress
from glob import glob
from pathlib import Path

import hardware_cells as hardware
import host_cells as host
import restricted_cells as restricted
import tool_cells as tool
from shell import Wrong, expect, shell

Cell = Callable[[], str]
EVERYWHERE: list[Cell] = [
    host.gates_user, host.gates_sudo, host.watch_user, host.watch_sudo, tool.node_program,
    tool.chaos_user, tool.chaos_sudo, tool.chaos_redis, tool.chaos_traced, tool.chaos_loopback,
    tool.powercut_user, tool.powercut_sudo, tool.powercut_tmpfile, tool.powercut_scratch,
    tool.service, tool.wal]
# Each of these tests a setup instead of a kernel, so one guest runs it.
SETUPS: dict[str, list[Cell]] = {
    "amd64-5.10": [host.no_jit, restricted.no_hooks, restricted.no_classifier,
                   restricted.no_bridge],
    "amd64-6.1": [restricted.podman_gates, restricted.podman_powercut, restricted.podman_chaos],
    "amd64-6.12": [host.no_ipv6],
    "arm64-6.12": []}
HARDWARE_GUESTS = ("amd64-6.1", "amd64-6.12")
CELLS = {cell.__name__: cell
         for cell in sum(SETUPS.values(), [*EVERYWHERE, *hardware.TABLE, hardware.before_reboot])}


def inventory() -> set[str]:
    """What a command could leave behind, as the kernel lists it."""
    found = {line.split()[1] for line in Path("/proc/mounts").read_text().splitlines()}
    for pattern in ("/sys/class/net/*", "/sys/block/*/loop", "/sys/fs/fuse/connections/*",
                    "/sys/fs/cgroup/**/*promtact*", "/run/netns/*", "/run/promtact*/*", "/tmp/*",
                    "/var/tmp/*", "/dev/shm/*"):
        found.update(glob(pattern, recursive=True))
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            line = (process / "cmdline").read_text()
            if line and "udevd" not in (process / "cgroup").read_text():
                found.add(f"process {process.name}: {line!r}")
    return found - {"/dev/shm/libpod_lock", "/var/lib/containers/storage/overlay"}  # Podman's own


def run_cleanly(cell: Cell) -> str:
    before = inventory()
    directory = tempfile.mkdtemp(dir=Path.home())
    os.chmod(directory, 0o755)
    os.chdir(directory)
    text = cell()
    deadline = time.monotonic() + 30  # the kernel frees some objects in the background
    while (left := inventory() - before) and time.monotonic() < deadline:
        time.sleep(1)
    expect(not left, f"left behind: {sorted(left)}")
    os.chdir("/")
    shell(f"sudo rm -r {directory}")
    return text


def record(name: str) -> None:
    with open(tool.SHARE / f"{name}.log", "w") as log, redirect_stdout(log):
        try:
            right, text = True, run_cleanly(CELLS[name])
        except (Wrong, json.JSONDecodeError) as wrong:
            right, text = False, str(wrong)
    result = {"kernel": os.uname().release, "right": right, "text": text}
    (tool.SHARE / f"{name}.json").write_text(json.dumps(result))
    print(f"{name}: {'' if right else 'WRONG: '}{text}", flush=True)


if __name__ == "__main__":
    if socket.gethostname() != "stock" or "job.service" not in Path("/proc/cmdline").read_text():
        sys.exit("guest.py formats disks and unloads modules, so it runs only in boot.sh's guests")
    for argument in sys.argv[1:]:
        record(argument)
