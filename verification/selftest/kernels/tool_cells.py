# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Cells that test a program or the service. Each returns the text of its place in the table."""

import json
import os
from pathlib import Path

from shell import changed, kernel_has, shell

SHARE = Path(__file__).resolve().parents[1]
POWERCUT = "powercut --setup 'echo old > f'"
SED = "-- sed -i s/old/new/ f"
SED_BUG = "was not durable when rename"
SYNCED = "-- sh -c 'echo new >t && sync t && mv t f && sync .'"
PASS = "^result: pass"


def powercut_user() -> str:
    """`powercut` on `sed -i`, and on a correct script"""
    for recorder in ("fuse", "ptrace"):
        shell(f"promtact {POWERCUT} --recorder {recorder} {SED}", SED_BUG, 1)
        shell(f"promtact {POWERCUT} --recorder {recorder} --survives power-cut {SYNCED}", PASS)
    return "bug found; pass"


def powercut_sudo() -> str:
    """`sudo powercut` on both, with ext4"""
    shell(f"sudo promtact {POWERCUT} --survives power-cut --confirm ext4 {SED}",
          "^confirmed +on ext4", 1)
    shell(f"sudo promtact {POWERCUT} --fs ext4 --cuts 2 {SYNCED}", PASS)
    return "bug confirmed; pass"


# The usual way has a bug, and the fallback for a file system without O_TMPFILE has none.
UNNAMED = f"""$^F = 9;
if (sysopen(F, ".", {os.O_TMPFILE | os.O_RDWR})) {{
    syswrite(F, "new");
    exec("ln -L /proc/self/fd/" . fileno(F) . " t && mv t f && sync .");
}}
exec("echo new >t && sync t && mv t f && sync .");
"""


def powercut_tmpfile() -> str:
    """`powercut` on a program that does not sync an `O_TMPFILE`"""
    Path("unnamed.pl").write_text(UNNAMED)
    command = f"promtact {POWERCUT} --survives power-cut -- perl $PWD/unnamed.pl"
    if kernel_has("6.1"):
        shell(command, "was not durable", 1)
        return "bug found"
    shell(command, "needs Linux 6.1", 77)
    return "unsupported (Linux 6.1)"


def powercut_scratch() -> str:
    """`powercut` with a checker that replaces a directory of the host"""
    shell("mkdir scratch && touch scratch/earlier")
    checker = "rm -r scratch && cp -r {data} scratch && grep -qx -e old -e new scratch/f"
    command = (f"promtact {POWERCUT} --survives power-cut --promise atomic "
               f"--checker '{checker}' {SYNCED}")
    if kernel_has("5.11"):
        shell(command, PASS)
        return "pass"
    shell(command, "Linux 5.11", 1)
    return "error (Linux 5.11)"


def scenario(name: str, *faults: dict[str, object], **fields: object) -> str:
    Path(name).write_text(json.dumps({"seed": "1", "nodes": 3, "tick": "100ms", "steps": 60,
                                      "faults": faults, **fields}))
    return f"chaos -c {name} --yes-really --out {name}.out"


def service_scenario() -> str:
    return scenario("service.json",
                    {"type": "crash", "nodes": "leader", "start": 5, "end": 15},
                    {"type": "split", "a": [1], "b": [2, 3], "start": 25, "end": 35},
                    {"type": "delay", "base": "25ms", "start": 40, "end": 55},
                    workload={"clients": 2, "keys": 4})


def chaos_user() -> str:
    """`chaos`"""
    shell(f"promtact {service_scenario()}", "CAP_SYS_ADMIN", 77)
    return "denied (root)"


def chaos_sudo() -> str:
    """`sudo chaos` on the service: a crash, a partition and delay"""
    shell(f"sudo promtact {service_scenario()}", PASS)
    return "pass"


def chaos_redis() -> str:
    """`sudo chaos` on `redis-failover.json`"""
    shell(f"cp -r {SHARE}/chaos/* .")
    shell("sudo promtact chaos -c redis-failover.json --yes-really", "^lost writes", 1)
    return "loss found"


def chaos_traced() -> str:
    """`sudo chaos` with a clock jump, and a crash at a file call"""
    node = "cd {data}; while :; do date +year=%Y; echo >t; mv t f; sleep 1; done"
    chaos = scenario("traced.json",
                     {"type": "clock", "nodes": 1, "jump": "+17568h", "start": 1},
                     {"type": "crash", "nodes": 2, "on": {"event": "rename"}, "for": "100ms"},
                     nodes=2, cluster={"command": ["sh", "-c", node]})
    shell(f"sudo promtact {chaos} -- sleep 7", PASS)
    shell("sudo grep -r year=$(date -d '+17568 hours' +%Y) traced.json.out")
    return "pass"


# The cut falls inside the first segment, which the kernel must then shorten.
CUT_REPLY = """import socket
listener = socket.create_server(("127.0.0.1", 7000))
client = socket.create_connection(("127.0.0.1", 7000), 60)
server = listener.accept()[0]
server.sendall(bytes(range(200)))
assert client.makefile("rb").read() == bytes(range(101))
"""
REFUSED = """import errno, socket
listener = socket.create_server(("127.0.0.1", 7000))
assert socket.socket().connect_ex(("127.0.0.1", 7000)) == errno.ECONNREFUSED
"""
NO_SERVER = 'import socket; socket.socket().connect_ex(("127.0.0.1", 7000))'


def chaos_loopback() -> str:
    """`sudo chaos --loopback` with `--cut-after`, `--reject` and no server"""
    chaos = "sudo promtact chaos --yes-really --loopback --port 7000"
    shell(f"{chaos} --cut-after 101 -- python3 -c '{CUT_REPLY}'")
    shell(f"{chaos} --reject -- python3 -c '{REFUSED}'")
    shell(f"{chaos} --delay 1ms -- python3 -c '{NO_SERVER}'", "connection to port 7000 was refused")
    return "pass"


def node_program() -> str:
    """`sweep` on the Python template, with and without its bug"""
    sweep = ("promtact sweep -c abd/scenario.json --seed 2 --runs 1 --shrink-runs 0 "
             "-- python3 abd/node.py")
    shell("promtact new abd --template python")
    shell(sweep, PASS)
    shell("sed -i 's|self.files.sync_directory|# &|' abd/node.py")
    shell(sweep, "not linearizable", 1)
    return "bug found; pass"


def service() -> str:
    """`cluster` and `ctl`: a value survives the leader"""
    ctl = "promtact ctl -c demo/cluster.json -timeout 60s"
    with changed("promtact cluster up --directory demo --nodes 3",
                 "promtact cluster down --directory demo"):
        shell(f"{ctl} put greeting hello")
        shell("promtact cluster kill --directory demo --leader")
        shell(f"{ctl} get greeting", "^hello$")
    return "pass"


def wal() -> str:
    """`wal` reads a log of the x86-64 host, which reads the guest's"""
    shell(f"tar -xf {SHARE}/host-log.tar && promtact wal verify log")
    shell(f"promtact wal export log >records && cmp records {SHARE}/host-log.jsonl")
    shell("rm -r log && promtact wal create log -segment-bytes 131072")
    shell(f"promtact wal append log <{SHARE}/lines")
    shell(f"promtact wal export log >{SHARE}/guest-log.jsonl && tar -cSf {SHARE}/guest-log.tar log")
    return "pass"
