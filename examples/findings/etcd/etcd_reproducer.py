#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Cuts the power of an etcd member that has just installed a snapshot. Needs root.

usage: unshare -mn etcd_reproducer.py ETCD [--sync-directory]
Member 3 is on ext4 on a loop device. The cut is SIGKILL and a copy of the device's file, so the
disk keeps every write that it was given.
Exits with 1 if a member then lacks keys, 2 on an error."""

import base64
import http.client
import json
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

MEMBERS = (1, 2, 3)
PEERS = ",".join(f"n{i}=http://127.0.0.{i}:2380" for i in MEMBERS)


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True, cwd=work)


def start(i: int) -> "subprocess.Popen[bytes]":
    url = f"http://127.0.0.{i}"
    return subprocess.Popen(
        [sys.argv[1], f"--name=n{i}", f"--data-dir={work}/{i}/etcd", f"--initial-cluster={PEERS}",
         f"--listen-peer-urls={url}:2380", f"--initial-advertise-peer-urls={url}:2380",
         f"--listen-client-urls={url}:2379", f"--advertise-client-urls={url}:2379",
         "--snapshot-count=20", "--experimental-snapshot-catchup-entries=5"],
        stderr=open(f"{work}/{i}.log", "a"))


def post(i: int, call: str, **fields: bytes) -> Any:
    body = json.dumps({name: base64.b64encode(value).decode() for name, value in fields.items()})
    for _ in range(100):
        try:
            link = http.client.HTTPConnection(f"127.0.0.{i}", 2379, timeout=5)
            link.request("POST", f"/v3/kv/{call}", body)
            if (reply := link.getresponse()).status == 200:
                return json.load(reply)
        except OSError:
            pass
        time.sleep(0.2)
    raise TimeoutError(f"member {i} does not answer")


def count(i: int) -> int:
    """By a linearizable read, which is the default."""
    return int(post(i, "range", key=b"k", range_end=b"l").get("count", 0))


def exit_with_2(*error: Any) -> None:
    """Python's own code for an exception is 1, which here means that the bug was shown."""
    sys.__excepthook__(*error)
    sys.exit(2)


sys.excepthook = exit_with_2
if len(sys.argv) < 2 or sys.argv[2:] not in ([], ["--sync-directory"]):
    print(__doc__, file=sys.stderr)
    sys.exit(2)
socket.create_server(("", 2379)).close()  # fails beside a running etcd, which must get no writes
with tempfile.TemporaryDirectory() as work:
    shell("ip link set lo up && mkdir 1 2 3 && truncate -s 512M before.img && "
          "mkfs.ext4 -q -E lazy_itable_init=0 before.img && mount -o loop before.img 3")
    members = {}
    try:
        for i in MEMBERS:
            members[i] = start(i)
        count(3)
        members[3].terminate()
        members[3].wait()
        for number in range(100):
            post(1, "put", key=b"k%d" % number, value=b"v")
        members[3] = start(3)
        deadline = time.monotonic() + 30
        while "closed old backend file" not in Path(work, "3.log").read_text():
            assert time.monotonic() < deadline, "member 3 received no snapshot"
            time.sleep(0.01)
        if sys.argv[2:] == ["--sync-directory"]:  # the control: what etcd omits
            shell("sync 3/etcd/member/snap")
        members[3].kill()
        members[3].wait()
        shell("cp --sparse=always before.img after.img && umount 3 && mount -o loop after.img 3")
        members[3] = start(3)
        counts = [count(i) for i in MEMBERS]
        print("keys on members 1, 2 and 3:", *counts)
    finally:
        for member in members.values():
            member.kill()
            member.wait()
        shell("umount 3")
sys.exit(counts != [100, 100, 100])
