# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Roles, host names and the faults dns, port and cpu. Usage: deployments_test.py PROMTACT"""

import json
import os
import pathlib
import shutil
import socket
import subprocess
import time

from script_fixture import PROMTACT, Case, main, make_root

PYTHON = ["/usr/bin/python3", "-ISB"]
IDLE = ["sleep", "600"]
# A node runs its checks once the faults of step 0 are in force, and exits if one fails.
PRELUDE = """
import os, sys, time
from socket import *
me = int(sys.argv[1])
def until(condition):
    while not condition(): time.sleep(0.02)
def lookup(name):
    try: return sorted({one[4][0] for one in getaddrinfo(name, 1)})
    except gaierror as error: return error.errno
def outcome(call, *arguments):
    try: call(*arguments)
    except OSError as error: return type(error)
def meet(name, count):
    open(f"{name}-{me}", "w").close()
    until(lambda: all(os.path.exists(f"{name}-{n + 1}") for n in range(count)))
os.chdir("out/config")  # which the test shares
until(lambda: os.path.exists("go"))
"""
LOOKUP_C = r"""
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
int main(int count, char** words) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *one;
    if (getaddrinfo(words[1], 0, &hints, &one)) return puts("failed") < 0;
    for (; one; one = one->ai_next) puts(inet_ntoa(((struct sockaddr_in*)one->ai_addr)->sin_addr));
}
"""
LOOKUP_GO = """package main
import ("net"; "os")
func main() {
    all, err := net.LookupHost(os.Args[1])
    if err != nil { println("failed") }
    for _, one := range all { println(one) }
}
"""
# Says that it leads if the first argument equals the second.
STATUS = """while read -r line; do
  [ $1 = $2 ] && leads=true || leads=false
  case $line in *status*) more=", \\"leader\\": $leads, \\"term\\": $3";; *) more=;; esac
  echo "{\\"type\\": \\"ok\\"$more}"
done"""
NAMED = {"hostname": "N{id}", "aliases": ["all_of.us"]}


def wait_for(*files):
    return "".join(f"until [ -e {file} ]; do sleep 0.05; done; " for file in files)


def cgroups_named(name):
    return [path for path, _, _ in os.walk("/sys/fs/cgroup") if path.endswith(name)]


class Deployments(Case):
    def check_on_nodes(self, count, code, faults=(), **cluster):
        (self.home / "node.py").write_text(
            PRELUDE + code + f"\nmeet('checked', {count}); open('done', 'w'); time.sleep(600)")
        run = self.chaos({"command": [*PYTHON, "node.py", "{id}"], **cluster},
                         ": >config/go; " + wait_for("config/done"), nodes=count, faults=faults)
        return self.finish(run, 0)

    def in_private_mounts(self, preparation, **scenario):
        (self.home / "s.json").write_text(
            json.dumps({"seed": 1, "nodes": 1, "tick": "10ms", "steps": 9, **scenario}))
        return subprocess.run(
            ["unshare", "-m", "--propagation", "private", "sh", "-ec", preparation + '; exec "$@"',
             "sh", PROMTACT, "chaos", "-c", "s.json", "--yes-really", "--out", "out", "--",
             "getent", "hosts", "n1"], cwd=self.home, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)

    def test_selectors_follow_the_leader_of_their_own_role(self):
        (self.home / "status.sh").write_text(STATUS)
        roles = {name: {"nodes": nodes,
                        "status": {"command": ["sh", "status.sh", "{index}", index, term]}}
                 for name, nodes, index, term in (("db", [1, 4], "2", "1"),
                                                  ("dcs", [2, 3, 5], "2", "9"))}
        faults = [{"type": "pause", "nodes": word, "start": 1}
                  for word in ("follower", "dcs:follower")]
        faults.append({"type": "restart", "nodes": "dcs:leader",
                       "on": {"event": "end", "of": "stop"}})
        script = "[ ! -e {data}/up ] || : >{data}/again; : >{data}/up; echo {peers}; exec sleep 600"
        cluster = {"command": ["sh", "-c", script], "roles": roles, "peer": "{hostname}",
                   "ready": {"command": ["test", "-e", "{data}/up"]}, "actions": [
                       {"name": "stop", "type": "stop", "nodes": "db:leader", "start": 1,
                        "end": 2}]}
        self.finish(self.chaos(cluster, wait_for("data/3/again", "data/4/again"), nodes=5,
                               faults=faults), 0, "role dcs: nodes 2,3,5; led by 3")
        report = self.report()
        self.assertEqual([one["name"] for one in report["faults"]],
                         ["pause 1", "pause 5", "restart 3"])
        self.assertEqual([one["leaders"][0]["node"] for one in report["roles"]], [4, 3])
        self.assertEqual(report["leader_overlaps"], [])
        self.assertEqual(self.log("node-2"), ["dcs-1,dcs-2,dcs-3"])

    def test_names_resolve_and_fail_as_the_faults_say(self):
        def host():
            return [socket.gethostname()] + [
                os.lstat("/etc/" + name).st_ctime_ns for name in ("hosts", "resolv.conf")]
        before = host()
        self.check_on_nodes(3, """
assert gethostname() == os.environ["HOSTNAME"] == f"N{me}"
assert lookup(gethostname()) == [f"192.0.2.{me}"]
if me == 1:
    assert lookup("ALL_of.us") == ["192.0.2.1", "192.0.2.2", "192.0.2.3"]
    assert lookup("n2") == lookup("promtact-2") == ["192.0.2.2"]
    assert gethostbyaddr("192.0.2.3")[0] == "N3"
    assert lookup("other.invalid") == EAI_NONAME
if me == 2: assert lookup("n1") == lookup("n3") == EAI_AGAIN
if me == 3: assert (lookup("n1"), lookup("n2")) == (EAI_NONAME, ["192.0.2.2"])
""", [{"type": "dns", "nodes": 2}, {"type": "dns", "nodes": 3, "mode": "missing", "names": ["N1"]}],
            **NAMED)
        self.assertEqual(host(), before)

    def test_a_lookup_hangs_until_its_fault_ends(self):
        self.check_on_nodes(1, """
def hangs():
    began = time.monotonic()
    assert lookup("promtact-clients") == ["192.0.2.254"]
    return time.monotonic() - began > 0.7
until(hangs)
""", [{"type": "dns", "nodes": 1, "mode": "hang", "for": "1s", "every": "2s", "times": 99}],
            env={"RES_OPTIONS": "timeout:30 attempts:1"})

    def test_names_resolve_after_a_power_cut(self):
        self.check_on_nodes(1, """
if not os.path.exists("cut"):
    open("cut", "w"); print("cut now", flush=True); time.sleep(600)
assert (gethostname(), lookup("all_of.us")) == ("N1", ["192.0.2.1"])
""", [{"type": "power", "nodes": 1, "on": {"event": "log", "match": "cut now"}, "for": 1}],
            disk={"fs": "posix"}, files={"{data}/a": "a"}, **NAMED)

    def resolves_with(self, source, text, *compiler):
        if not shutil.which(compiler[0]):
            self.skipTest("needs " + compiler[0])
        (self.home / source).write_text(text)
        subprocess.run([*compiler, "-o", "lookup", source], cwd=self.home, check=True,
                       env={**os.environ, "GOCACHE": str(self.home / "cache/go")})
        make_root(self.home / "root", "1")
        (self.home / "root/etc/resolv.conf").symlink_to("/run/absent")
        script = (wait_for("{config}/go") + "for name in n1 pair n2; do ./lookup $name; done; "
                  ": >{config}/done; exec sleep 600")
        cluster = {"command": ["sh", "-c", script], "hostname": "n{id}",
                   "env": {"GODEBUG": "netdns=go"}, "overrides": [
                       {"nodes": [1, 2], "command": IDLE, "aliases": ["pair"]},
                       {"nodes": 4, "root": "root"}]}
        test = ": >config/3/go >config/4/go; " + wait_for("config/3/done", "config/4/done")
        self.finish(self.chaos(cluster, test, nodes=4,
                               faults=[{"type": "dns", "nodes": [3, 4], "names": ["n2"],
                                        "mode": "missing"}]), 0)
        for node in ("node-3", "node-4"):
            self.assertEqual(sorted(self.log(node)), ["192.0.2.1"] * 2 + ["192.0.2.2", "failed"])

    def test_glibc_resolves_with_and_without_a_root(self):
        self.resolves_with("lookup.c", LOOKUP_C, "cc")

    def test_musl_resolves_with_and_without_a_root(self):
        self.resolves_with("lookup.c", LOOKUP_C, "musl-gcc", "-static")

    def test_go_resolves_with_and_without_a_root(self):
        self.resolves_with("lookup.go", LOOKUP_GO, "go", "build")

    def test_the_resolver_of_the_host_does_not_matter(self):
        etc = ("mount -t tmpfs test /etc; echo hosts: files >/etc/nsswitch.conf; "
               "echo 127.0.0.9 n1 >/etc/hosts")
        cluster = {"command": IDLE, **NAMED}
        run = self.in_private_mounts(etc + "; ln -s /run/absent /etc/resolv.conf", cluster=cluster)
        self.assertRegex(run.stdout, r"192\.0\.2\.1 +n1")
        run = self.in_private_mounts(etc, cluster=cluster)
        self.assertEqual(run.returncode, 77, run.stdout)

    def test_only_the_port_is_closed_and_only_to_its_senders(self):
        self.check_on_nodes(3, """
listeners = [create_server(("", port)) for port in (7001, 7002, 7003)]
udp = {port: socket(AF_INET, SOCK_DGRAM) for port in (7001, 7002, 7003)}
for port, one in udp.items(): one.bind(("", port))
meet("listening", 3)
def connect(node, port, wait=60): return outcome(create_connection, (f"192.0.2.{node}", port), wait)
if me == 2:
    assert connect(1, 7001, 0.3) is TimeoutError
    assert connect(1, 7002) is ConnectionRefusedError
    assert connect(1, 7003) is connect(3, 7001) is None
    for port in udp: udp[7003].sendto(b"2", ("192.0.2.1", port))
if me == 1:
    assert connect(2, 7001) is None
    for port in udp: udp[port].sendto(b"%d" % port, ("192.0.2.2", 7003))
meet("sent", 3)
if me == 3:
    assert connect(1, 7001) is connect(1, 7002) is None
    for port in udp: udp[7003].sendto(b"3", ("192.0.2.1", port))
if me == 1: assert [one.recv(9) for one in udp.values()] == [b"3", b"3", b"2"]
if me == 2: assert udp[7003].recv(9) == b"7003"
""", [{"type": "port", "nodes": 1, "from": 2, "port": 7001},
            {"type": "port", "nodes": 1, "from": 2, "port": 7002, "mode": "reject"}])
        self.assertEqual(self.report()["faults"][1]["fired"], 3)

    def test_a_rejecting_port_resets_its_connections_and_opens_again(self):
        self.check_on_nodes(2, """
listener = create_server(("", 7001))
meet("listening", 2)
if me == 2:
    old = create_connection(("192.0.2.1", 7001))
    print("connected", flush=True)
    until(lambda: outcome(old.send, b"x") or print("connected", flush=True))
    until(lambda: not outcome(create_connection, ("192.0.2.1", 7001)))
""", [{"type": "port", "nodes": 1, "port": 7001, "mode": "reject", "for": "300ms", "times": 99,
            "on": {"event": "log", "nodes": 2, "match": "connected"}}])

    def test_a_node_gets_only_its_share_also_after_a_restart(self):
        output = self.check_on_nodes(1, """
if not os.path.exists("killed"):
    open("killed", "w"); print("kill now", flush=True); time.sleep(600)
wall, cpu = time.monotonic(), time.process_time()
while time.process_time() < cpu + 0.1: pass
assert time.monotonic() - wall > 1.5
""", [{"type": "cpu", "nodes": 1, "share": 50000},
            {"type": "restart", "nodes": 1, "on": {"event": "log", "match": "kill now"}}])
        self.assertRegex(output, r"cpu 5% 1 .* throttled in \d+ period")

    def test_a_fault_that_meets_nothing_is_no_pass(self):
        faults = [{"type": "cpu", "share": 1000000}, {"type": "dns"}, {"type": "port", "port": 9}]
        faults = [{**one, "nodes": 1} for one in faults]
        self.finish(self.chaos({"command": IDLE}, ":", faults=faults), 1)
        self.assertEqual((self.report()["verdict"], len(self.report()["reasons"])), ("vacuous", 3))

    def test_the_limit_ends_and_the_cgroup_goes_even_after_a_kill(self):
        script = ("cd {config}; grep -o 'promtact-cpu.*' /proc/self/cgroup >name; mv name group; "
                  "exec sleep 600")
        for killed in (False, True):
            run = self.chaos(
                {"command": ["sh", "-c", script]}, ": >../began; " + wait_for("../end"),
                faults=[{"type": "cpu", "nodes": 1, "share": 10000, "end": 0 if killed else 1}])
            files = [self.out / "config/1/group", self.home / "began"]
            while not all(map(pathlib.Path.exists, files)):
                if run.poll() is not None:
                    self.finish(run, 77)
                time.sleep(0.02)
            group, = map(pathlib.Path, cgroups_named(files[0].read_text().strip()))
            quota, = [*group.glob("cpu.max"), *group.glob("cpu.cfs_quota_us")]
            wanted = ("1000",) if killed else ("max", "-1")
            self.eventually(lambda: quota.read_text().split()[0] in wanted)
            run.kill() if killed else run.terminate()
            run.communicate()
            self.eventually(lambda: not group.exists())
            for file in files:
                file.unlink()

    def eventually(self, condition):
        deadline = time.monotonic() + 60
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.02)

    def test_a_host_without_the_controller_is_unsupported(self):
        run = self.in_private_mounts("mount -t tmpfs test /sys/fs/cgroup",
                                     cluster={"command": IDLE},
                                     faults=[{"type": "cpu", "nodes": 1, "share": 10000}])
        self.assertEqual(run.returncode, 77, run.stdout)
        self.assertIn("cpu faults need", run.stdout)


main()
