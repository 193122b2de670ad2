# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Cells that qualify or watch the host. Each returns the text of its place in the table."""

import subprocess
from collections import Counter
from pathlib import Path

from shell import changed, expect, kernel_has, report, run, shell

NETWORK = ("netns_lifecycle", "bpf_load", "packet_fault", "link_delay")
# The emulator's disk and pauses are no host's, so no limit on speed may decide a verdict.
HOST = "--host-only --duration 1s --election-timeout 60s --snapshot-size 16MiB --bulk-io force"
# For each gate that cannot run: its verdict, and what its reason names.
Obstacles = dict[str, tuple[str, str]]


def gates(promtact: str, which: str, obstacles: Obstacles, directory: str = ".") -> str:
    """All gates pass except for the obstacles, and `probe` says the same beforehand."""
    probe = report(f"{promtact} probe --directory {directory}", int("uring_probe" in obstacles))
    foreseen = {fact["name"]: fact["reason"].split(",")[0] or "pass"
                for fact in probe["facts"] if fact["section"] == "gates"}
    # --host-only exits by the verdict, which 1 s cannot decide. Named gates exit by their results.
    result = report(f"{promtact} gates run {which} --directory {directory} --out {directory}/out",
                    77 if which == HOST or obstacles else 0)
    expect(result["gates"], "no gate ran")
    for gate in result["gates"]:
        verdict, names = obstacles.get(gate["id"], ("pass", ""))
        expect(gate["verdict"] == verdict and names in gate["reason"],
               f"{gate['id']} is {gate['verdict']}: {gate['reason']}")
        expect(foreseen[gate["id"]] == verdict, f"probe disagrees with {gate['id']}")
    counts = Counter(gate["verdict"] for gate in result["gates"])
    lacks = dict.fromkeys(obstacles[gate["id"]][1] for gate in result["gates"]
                          if gate["verdict"] == "unsupported")
    return ", ".join(f"{count} {verdict}" + f" ({', '.join(lacks)})" * (verdict == "unsupported")
                     for verdict, count in counts.most_common())


def unprivileged() -> Obstacles:
    return dict.fromkeys((*NETWORK, "durable_write_block"), ("denied", "CAP_"))


def gates_user() -> str:
    """`probe` and `gates --host-only`"""
    return gates("promtact", HOST, unprivileged())


def gates_sudo() -> str:
    """`sudo probe` and `sudo gates --host-only`, in a root that has no other file"""
    shell("mkdir root root/proc root/sys root/dev root/data && cp $(command -v promtact) root")
    with changed("sudo sh -ec 'mount --bind root root; for d in proc sys dev;"
                 " do mount --bind /$d root/$d; done'", "sudo umount -R root"):
        return gates("sudo chroot root /promtact", HOST, {}, "/data")


def no_jit() -> str:
    """The network gates without the BPF JIT"""
    setting = "sudo sysctl net.core.bpf_jit_enable"
    with changed(f"{setting}=0", f"{setting}=1"):
        return gates("sudo promtact", "packet_fault", {"bpf_load": ("unsupported", "JIT"),
                                                       "packet_fault": ("blocked", "bpf_load")})


def no_ipv6() -> str:
    """The network gates with `ipv6.disable=1`"""
    expect(not Path("/proc/net/if_inet6").exists(), "the guest has IPv6")
    return gates("sudo promtact", " ".join(NETWORK), {})


SERVER = """
import os, time
log = os.open("log", os.O_WRONLY | os.O_CREAT)
print(flush=True)
while True:
    os.write(log, b"x")
    os.fdatasync(log)
    time.sleep(0.005)
"""


def watch(promtact: str, *exits: int) -> str:
    with subprocess.Popen(["python3", "-ISc", SERVER], stdout=subprocess.PIPE) as server:
        assert server.stdout
        server.stdout.readline()
        try:
            done = run(f"{promtact} gates watch --pid {server.pid} --duration 10s --slow 10s "
                       "--election-timeout 60s", exits)
            return done.stderr + done.stdout
        finally:
            server.kill()


def watch_user() -> str:
    """`gates watch`"""
    lacks = "root" if kernel_has("6.1") else "Linux 6.1"
    expect(f"needs {lacks}" in watch("promtact", 77), f"the watch does not ask for {lacks}")
    return f"estimates only ({lacks})"


def watch_sudo() -> str:
    """`sudo gates watch`"""
    if kernel_has("6.1"):
        watch("sudo promtact", 0)
        return "pass"
    expect("Linux 6.1" in watch("sudo promtact", 77), "the watch names no version")
    return "estimates only (Linux 6.1)"
