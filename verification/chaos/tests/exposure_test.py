# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What a default run protects, notices and tolerates. Usage: exposure_test.py PROMTACT"""

import json
import pathlib
import subprocess
import sys
import tempfile

from script_fixture import PROMTACT, Case, main

READY = {"command": ["test", "-e", "{data}/up"], "timeout": "100s"}
CLIENT = {"command": ["sh", "client.sh", "{data}", "/"], "timeout": "100s", "minOperations": 20,
          "freshKeys": False}
CRASH = "ulimit -c 0; ./worker -c 'kill -SEGV $$'"
# The clients share a store in a file. The follower refuses the requests in `refused`, and `event`
# happens after 40 writes, of which the test of fresh keys takes 25.
FOLLOWING = """
import fcntl, json, os, sys
home, node, refused, event = sys.argv[1:]
lock = open(home + "/lock", "w")
for request in map(json.loads, sys.stdin):
    fcntl.flock(lock, fcntl.LOCK_EX)
    state = json.load(open(home + "/state")) if os.path.exists(home + "/state") else {"writes": 0}
    late = state["writes"] >= 40
    leads = node == ("1" if late and event == "election" else "2")
    f, reply = request["f"], {"type": "ok"}
    if f in ("open", "status"):
        reply["leader"] = leads
    elif not leads and (f in refused or late and event == "broken"):
        reply = {"type": "fail", "error": "not primary"}
    elif f == "write":
        state.update({request["key"]: request["value"], "writes": state["writes"] + 1})
    elif not (late and event == "forgets" and request["key"] == "k1"):
        reply["value"] = state.get(request["key"])
    else:
        reply["value"] = None
    with open(home + "/state", "w") as file:
        json.dump(state, file)
    fcntl.flock(lock, fcntl.LOCK_UN)
    print(json.dumps(reply), flush=True)
"""
THREADS = """import ctypes, os, threading, time
def work(): ctypes.CDLL(None).prctl(15, b"pool"); time.sleep(2); os.abort()
for _ in range(8): threading.Thread(target=work).start()"""


def server(script, **fields):
    return {"command": ["sh", "-c", f"{script}; : >{{data}}/up; exec sleep 600"], "ready": READY,
            "client": CLIENT, **fields}


class Exposure(Case):
    def setUp(self):
        super().setUp()
        (self.home / "worker").symlink_to("/bin/sh")

    def test_a_single_run_leaves_the_hosts_files_alone_but_for_those_of_its_test(self):
        elsewhere = tempfile.TemporaryDirectory(dir="/var/tmp")
        self.addCleanup(elsewhere.cleanup)
        real = pathlib.Path(elsewhere.name)
        (real / "log").write_text("alice\n")
        cluster = server(f"echo bob >>{real}/log; cat {real}/log; : >beside")
        for test in "", f"cp {real}/log {real}/report":
            self.finish(self.chaos(cluster, test), 0)
            self.assertEqual(self.log("node-1"), ["alice", "bob"])
            self.assertEqual((real / "log").read_text(), "alice\n")
            self.assertFalse((self.home / "beside").exists())
        self.assertEqual((real / "report").read_text(), "alice\n")

    def test_a_crashed_worker_fails_the_run_unless_it_is_named(self):
        late = f"(until [ -e {{data}}/key-k0 ]; do sleep 0.02; done; {CRASH}) & :"
        self.finish(self.chaos(server(late), steps=100), 1, "verdict: fail",
                    "the worker process `worker` of node 1", "SIGSEGV")
        self.assertEqual([(one["process"], one["code"]) for one in self.report()["exits"]],
                         [("worker", 139)])
        self.finish(self.chaos(server(CRASH, mayExit=["worker"])), 0, "allowed: the worker")
        self.finish(self.chaos(server("sh -c 'trap : BUS; kill -BUS $$; kill -TERM $$'")), 0)

    def test_a_container_that_cannot_see_workers_is_told_which_flag_it_lacks(self):
        words = ["unshare", "--pid", "--fork", "--mount-proc", "setpriv", "--bounding-set",
                 "-sys_pacct", PROMTACT, "chaos", "-c", "out.json", "--yes-really", "--out", "out"]
        self.finish(self.chaos(server(":")), 0)
        done = subprocess.run(words, cwd=self.home, capture_output=True, text=True, timeout=200)
        self.assertEqual(done.returncode, 77, done.stdout + done.stderr)
        self.assertRegex(done.stderr, "start this container as root, and add:.* SYS_PACCT")

    def test_a_worker_is_named_after_its_program_and_not_its_last_thread(self):
        (self.home / "indexer-of-the-shards").symlink_to(sys.executable)
        (self.home / "w.py").write_text(THREADS)
        cluster = server("./indexer-of-the-shards w.py", mayExit=["indexer-of-the-shards"])
        self.finish(self.chaos(cluster), 0, "worker process `indexer-of-the-`")

    def test_a_wrapper_and_its_server_are_one_exit(self):
        script = ("[ -e {data}/again ] || { : >{data}/again; " + CRASH +
                  "; echo known bug; exit 139; }")
        output = self.finish(self.chaos(server(script, mayExit=["known bug"]), steps=80), 0)
        self.assertNotIn("worker process", output)

    def follow(self, refused, event, code, *phrases):
        (self.home / "client.py").write_text(FOLLOWING)
        client = {"command": [sys.executable, "-S", "client.py", "{data}/..", "{id}", refused,
                              event], "status": True, "timeout": "100s", "rate": 50}
        cluster = server(":", client=client)
        if event == "broken":
            cluster["ready"] = {**READY, "timeout": "5s"}
        run = self.chaos(cluster, nodes=2, steps=300, workload={"clients": 2, "keys": 2})
        return self.finish(run, code, *phrases)

    def test_followers_may_refuse_also_after_an_election(self):
        self.follow("read write", "election", 0, "the followers refuse requests")
        self.assertEqual(self.report()["leader_changes"], 1)
        self.follow("write", "election", 0, "through 2 of 2 nodes", "fresh keys were written")

    def test_refusals_hide_neither_a_loss_nor_a_follower_that_has_stopped_serving(self):
        self.follow("read write", "forgets", 1, "verdict: fail")
        self.follow("", "broken", 1, "verdict: stuck", "of node 1")

    def search(self, flags, code, *phrases):
        words = "chaos -c s.json --yes-really --search --runs 1 --faults 1 --shrink-time 0"
        return self.finish(self.start(*f"{words} --reruns 0 {flags}".split()), code, *phrases)

    def test_a_search_cuts_the_power_of_nodes_with_data_unless_told_not_to(self):
        (self.home / "s.json").write_text(json.dumps(
            {"seed": 1, "nodes": 1, "tick": "10ms", "steps": 60, "cluster": server(":")}))
        self.search("--weights power=0", 0, "left out: power")
        kinds = json.loads((self.home / "chaos-search/search.json").read_text())["kinds"]
        self.assertEqual({"crash", "power"} & {one["kind"] for one in kinds}, {"crash"})
        output = self.search("", 1, "--weights power=0")
        self.assertRegex(output, "cut all power +fail")
        script = ("mkdir dev; mount -t tmpfs t dev; cp -a /dev/null /dev/urandom /dev/net dev;"
                  "mkdir dev/shm; mount --move dev /dev; mount -t tmpfs t /dev/shm;"
                  'exec "$0" chaos -c s.json --yes-really --faults 1 --runs 1 --json')
        done = subprocess.run(["unshare", "-m", "sh", "-c", script, PROMTACT], cwd=self.home,
                              capture_output=True, check=False)
        self.assertEqual((done.returncode, json.loads(done.stdout)["untested"][0]["item"]),
                         (77, "power"))

    def test_a_search_does_not_pass_data_elsewhere_or_a_quorum_that_never_serves(self):
        def write(nodes, cluster, **fields):
            scenario = {"seed": 1, "nodes": nodes, "tick": "10ms", "steps": 400, "cluster": cluster}
            (self.home / "s.json").write_text(json.dumps(scenario | fields))
        client = {**CLIENT, "command": ["sh", "client.sh", ".", "/"]}
        write(1, {"command": ["sh", "-c", "while sleep 0.1; do echo >>db; done"], "client": client})
        self.search("", 1, "verdict: vacuous", "/db`, which no power cut reaches")
        # Node 1 holds this lock, and the clients of both nodes need it.
        (self.home / "client.sh").write_text((self.home / "client.sh").read_text().replace(
            "  case $line in", '  case $line in *write*) ! flock -sn "$1/1/lock" true ||'
            " line=x type=fail;; esac\n  case $line in"))
        client["command"][2] = "{data}/.."
        write(2, {"command": ["flock", "{data}/lock", "sleep", "600"], "client": client,
                  "quorum": 1}, workload={"clients": 2})
        self.search("--weights crash", 1, '"kill node 1" was not tested: the quorum took no')


main()
