# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Cells on a restricted host: in a container, or on a kernel that lacks modules."""

import re
import shlex
from contextlib import AbstractContextManager
from functools import cache

from host_cells import HOST, Obstacles, gates, unprivileged
from shell import changed, expect, kernel_has, run, shell
from tool_cells import PASS, POWERCUT, SED, SED_BUG, SHARE, SYNCED, scenario, service_scenario

MODEL = f"{POWERCUT} --survives power-cut --confirm none {SED}"
# The guest has no network. All else is Podman's default.
PODMAN = "sudo podman run --rm --pull never --network none -v $PWD:/work -w /work"
# The image has no program to test, so it borrows the guest's.
TOOLS = "-e PATH=/bin:/sbin -v /bin:/bin:ro -v /sbin:/sbin:ro -v /lib:/lib:ro -v /lib64:/lib64:ro"


def without_modules(names: str) -> AbstractContextManager[None]:
    file = "/etc/modprobe.d/absent.conf"
    return changed(f"printf 'install %s /bin/false\\n' {names} | sudo tee {file} && "
                   f"sudo modprobe -r -i {names}", f"sudo rm {file}")


def no_bridge() -> str:
    """`sudo powercut` and `sudo chaos` without bridges, and then without veth"""
    with without_modules("bridge"):
        shell(f"sudo promtact {MODEL}", SED_BUG, 1)
        shell(f"sudo promtact {service_scenario()}", "CONFIG_BRIDGE", 77)
    with without_modules("bridge veth"):
        shell(f"sudo promtact {MODEL}", SED_BUG, 1)
    return "bug found; chaos unsupported (CONFIG_BRIDGE)"


def no_hooks() -> str:
    """The network gates without bridges, netem and `cls_bpf`"""
    obstacles: Obstacles = {"link_delay": ("unsupported", "CONFIG_BRIDGE")}
    if not kernel_has("6.6"):
        obstacles["packet_fault"] = ("unsupported", "CONFIG_NET_CLS_BPF")
    with without_modules("bridge sch_netem cls_bpf"):
        return gates("sudo promtact", "packet_fault link_delay", obstacles)


def no_classifier() -> str:
    """`sudo chaos` without `cls_bpf`: a crash, and then a partition"""
    crash = scenario("crash.json", {"type": "crash", "nodes": "leader", "start": 5, "end": 15},
                     steps=30, workload={"clients": 2, "keys": 4})
    with without_modules("cls_bpf"):
        shell(f"sudo promtact {crash}", PASS)
        shell(f"sudo promtact {service_scenario()}", "CONFIG_NET_CLS_BPF", 77)
    return "pass; unsupported (CONFIG_NET_CLS_BPF)"


@cache
def image() -> str:
    shell(f"sudo podman load -i {SHARE}/image/*.oci.tar")
    return run("sudo podman images -q", (0,)).stdout.strip()


def podman_gates() -> str:
    """Podman: the image's `probe` and `gates --host-only`"""
    # Podman's filter answers as a kernel without io_uring does.
    obstacles = {"uring_probe": ("unsupported", "seccomp"),
                 "storage_faults": ("blocked", "uring_probe"),
                 "durable_write_block": ("unsupported", "/dev/loop-control")}
    return gates(f"{PODMAN} {image()}", HOST, unprivileged() | obstacles, "/work")


def advised_flags(command: str) -> list[str]:
    advice = "start this container as root, and add: "
    refusal = shell(f"{PODMAN} {TOOLS} {command}", advice, 77)
    words = shlex.split(refusal.split(advice)[1].splitlines()[0])
    return [shlex.join(pair) for pair in zip(words[::2], words[1::2])]


def check_flags(command: str, prints: str, exits: int, known: list[str]) -> list[str]:
    """The flags that the command asks for suffice, and it needs each that is not yet known."""
    flags = advised_flags(command)
    shell(f"{PODMAN} {TOOLS} {' '.join(flags)} {command}", prints, exits)
    for flag in flags:
        if flag not in known:
            others = " ".join(other for other in flags if other != flag)
            done = run(f"{PODMAN} {TOOLS} {others} {command}", (77,))
            expect(not re.search(prints, done.stdout, re.MULTILINE), f"{flag} is not needed")
            expect(flag in done.stderr, f"the refusal does not ask for {flag}")
    return flags


def podman_powercut() -> str:
    """Podman: `powercut` with the flags that it asks for, and without each"""
    name = image()
    for user in ("0", "$(id -u):$(id -g)"):  # the ptrace recorder asks for none
        shell(f"{PODMAN} {TOOLS} --user {user} {name} {POWERCUT} --out /tmp/out {SED}",
              SED_BUG, 1)
    fuse = MODEL.replace(POWERCUT, f"{POWERCUT} --recorder fuse")
    flags = check_flags(f"{name} {fuse}", SED_BUG, 1, [])
    check_flags(f"{name} {POWERCUT} --fs ext4 --cuts 2 {SYNCED}", PASS, 0, flags)
    return "bug found; pass"


def podman_chaos() -> str:
    """Podman: `chaos` with the flags that it asks for, and without each"""
    check_flags(f"{image()} {service_scenario()}", PASS, 0, [])
    return "pass"
