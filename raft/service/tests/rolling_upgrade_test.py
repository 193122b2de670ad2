# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""rolling_upgrade_test.py OLDER NEWER: upgrades 3 members one by one, and downgrades them again.

Both arguments are paths of `promtact`. Writes are made while each member is down, so they need the
other two, whatever their releases. Member 1 also moves to an address that its peers do not know.
"""
import json
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time

IDS = (1, 2, 3)


class Cluster:
    def __init__(self, top):
        self.top, self.reserved, self.servers, self.written = top, [], {}, {}
        self.nodes = {i: dict(id=i, peer=self.address(), client=self.address(), dataDir=str(i))
                      for i in IDS}
        self.founded = False

    def address(self):
        """The port stays bound, without listening, so that no other test is given it."""
        held = socket.socket()
        held.bind(("127.0.0.1", 0))
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.reserved.append(held)
        return "%s:%d" % held.getsockname()

    def start(self, member, program):
        file = self.top / f"{member}.json"
        file.write_text(json.dumps(dict(
            clusterId="1" * 32, founded=self.founded, segmentBytes=1 << 20, snapshotEntries=4,
            nodes=list(self.nodes.values()))))
        with open(self.top / f"{member}.log", "a") as log:
            self.servers[member] = subprocess.Popen(
                [program, "serve", "-config", file, "-id", str(member)], stderr=log)

    def stop(self, member, how):
        self.servers[member].send_signal(how)
        code = self.servers[member].wait(60)
        assert code == (0 if how == signal.SIGTERM else -how), f"member {member} exited with {code}"

    def ctl(self, program, *words, check=True):
        return subprocess.run(
            [program, "ctl", "-c", self.top / "1.json", "-timeout", "60s", *words], check=check,
            text=True, stdout=subprocess.PIPE, stderr=None if check else subprocess.DEVNULL).stdout

    def write(self, program):
        for _ in range(3):
            key, value = f"key-{len(self.written)}", f"value-{len(self.written)}"
            self.ctl(program, "put", key, value)
            self.written[key] = value

    def converge(self, program):
        deadline = time.monotonic() + 60
        while True:
            nodes = json.loads(self.ctl(program, "status", "-json", check=False))["nodes"]
            if (all(node["ready"] and node["keys"] == len(self.written) for node in nodes)
                    and len({node["digest"] for node in nodes}) == 1):
                return
            assert time.monotonic() < deadline, f"the members do not converge: {nodes}"
            time.sleep(0.1)


def roll(cluster, older, newer):
    for member in IDS:
        cluster.start(member, older)
    cluster.converge(older)
    cluster.founded = True
    for target, how in ((newer, signal.SIGTERM), (older, signal.SIGKILL)):
        for member in IDS:
            cluster.stop(member, how)
            cluster.write(older)
            cluster.write(newer)
            if member == 1:
                cluster.nodes[1]["peer"] = cluster.address()
            cluster.start(member, target)
            cluster.converge(older)
            cluster.converge(newer)
    for key, value in cluster.written.items():
        assert cluster.ctl(newer, "get", "-raw", key) == value, f"{key} is lost"
    for member in IDS:
        log = (cluster.top / f"{member}.log").read_text()
        assert "runs twice" not in log, f"member {member} took a restart for a clone"
        assert "rolled back" not in log, f"member {member} took a restart for a rollback"


def separate_followers(cluster, program):
    """Members 2 and 3 move, each without knowing of the other's move. Status must say so."""
    for member in (2, 3):
        cluster.stop(member, signal.SIGTERM)
        known, cluster.nodes[member]["peer"] = cluster.nodes[member]["peer"], cluster.address()
        cluster.start(member, program)
        cluster.nodes[member]["peer"] = known
    deadline = time.monotonic() + 60
    while True:
        status = cluster.ctl(program, "status", check=False)
        if sorted(re.findall(r"node (.): warning: cannot reach voter (.)", status)) == [
                ("2", "3"), ("3", "2")]:
            return
        assert time.monotonic() < deadline, f"status hides the missing link: {status}"
        time.sleep(0.1)


def main():
    if len(sys.argv) != 3:
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    with tempfile.TemporaryDirectory() as top:
        cluster = Cluster(pathlib.Path(top))
        try:
            roll(cluster, *sys.argv[1:])
            separate_followers(cluster, sys.argv[2])
        except (AssertionError, subprocess.SubprocessError):
            for log in sorted(cluster.top.glob("*.log")):
                print(log.read_text(), file=sys.stderr)
            raise
        finally:
            for server in cluster.servers.values():
                server.kill()
                server.wait()
    print(f"{len(cluster.written)} writes survived the upgrade and the downgrade")


if __name__ == "__main__":
    main()
