# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Failures at the edges of a run, and their correct twins. Usage: verdicts_test.py PROMTACT"""

import signal
import time

from script_fixture import Case, main

READY = {"command": ["test", "-e", "{data}/up"], "timeout": "100s"}
SERVE = ": >{data}/up; while :; do sleep 0.05; done"
CLIENT = {"command": ["sh", "client.sh", "{data}", "/"], "timeout": "100s", "minOperations": 20,
          "freshKeys": False}
# A store inside its only client. It postpones the effect of each update that follows the load by
# some requests. The load is the first read and 40 operations.
STORE = """
import json, sys
state, late = {}, []
def apply(r):
    if r["f"] == "write": state[r["key"]] = r["value"]
    else: state.setdefault("all", []).append(r["value"])
for number, r in enumerate(map(json.loads, sys.stdin)):
    value, everything = None, state.get("all", [])
    if r["f"] in ("write", "add", "enqueue"):
        late.append((number + (int(sys.argv[1]) if number > 41 else 0), r))
    elif r["f"] == "dequeue": value = everything.pop(0) if everything else None
    elif r["f"] == "read":
        whole = {"set": everything, "counter": sum(everything)}
        value = whole.get(sys.argv[2], state.get(r.get("key")))
    print(json.dumps({"type": "ok", "value": value}), flush=True)
    while late and late[0][0] <= number: apply(late.pop(0)[1])
"""
# Every node pings the nodes in its arguments by name.
PINGS = """
import glob, os, socket, sys, time
os.chdir(sys.argv[1])
while len(glob.glob("key-*")) < 6: time.sleep(0.05)
for name in sys.argv[2:] * 3:
    try: socket.socket(type=socket.SOCK_DGRAM).sendto(b"", (name, 9))
    except OSError: pass
os.mkdir("pinged-" + socket.gethostname())
if len(glob.glob("pinged-*")) == 3: print("enough", flush=True)
time.sleep(600)
"""


def server(script, **fields):
    return {"command": ["sh", "-c", f"{script}; {SERVE}"], "ready": READY, "client": CLIENT,
            **fields}


class Verdicts(Case):
    def test_only_a_crash_fails_an_orderly_stop(self):
        panic = "echo panic: closed twice; exit 2"
        for handler, allowed, code in (("kill -SEGV $$", "other", 1), ("kill -ABRT $$", "other", 1),
                                       (panic, "other", 1), (panic, "closed twice", 0),
                                       ("echo ERROR terminated; exit 1", "other", 0)):
            cluster = server(f"ulimit -c 0; echo panic: recovered; trap '{handler}' TERM",
                             actions=[{"type": "restart", "nodes": 1}], mayExit=[allowed])
            self.finish(self.chaos(cluster), code, "during an orderly stop" * code)

    def test_any_account_may_reopen_its_output_and_erases_nothing(self):
        self.home.chmod(0o755)
        script = "seq 300000; echo panic: one >/dev/stderr; echo two >/dev/stdout"
        self.finish(self.chaos(server(script, user="nobody"), ":"), 0)
        self.assertTrue(self.log("node-1") == [*map(str, range(1, 300001)), "panic: one", "two"])
        self.finish(self.chaos(server(script, failOnLog=["panic"]), ":"), 1, "Log: panic: one")

    def test_an_update_after_the_recovery_may_lag_but_must_show(self):
        (self.home / "store.py").write_text(STORE)
        runs = []
        for kind in ("register", "set", "counter", "queue"):
            for lag in (5, 10**6):
                client = {**CLIENT, "minOperations": 40,
                          "command": ["/usr/bin/python3", "-S", "store.py", str(lag), kind]}
                cluster = {"command": ["sleep", "600"], "ready": {"command": ["true"]},
                           "client": client}
                runs.append((lag > 5, self.chaos(cluster, out=f"{kind}{lag}", steps=2,
                                                 workload={"type": kind, "clients": 1})))
        for lost, run in runs:
            with self.subTest(run.args[-1]):
                self.finish(run, int(lost), "lost an update after the recovery" * lost)

    def test_a_frozen_runner_accuses_no_server(self):
        # The first write waits for the test, which freezes the runner meanwhile.
        script = self.home / "client.sh"
        script.write_text(script.read_text().replace(
            """*'"write"'*)""", """*'"write"'*) : >"$1/asked"
              until [ -e "$1/go" ]; do sleep 0.02; done;"""))
        run = self.chaos(server(":", maxOutage="4s", client={**CLIENT, "rate": 20}), steps=800)
        while not (self.out / "data/1/asked").exists() and run.poll() is None:
            time.sleep(0.01)
        run.send_signal(signal.SIGSTOP)
        (self.out / "data/1/go").touch()
        time.sleep(4.5)
        run.send_signal(signal.SIGCONT)
        self.finish(run, 5, "the host stalled the run")

    def test_a_port_or_dns_fault_excuses_only_the_links_that_it_cut(self):
        (self.home / "pings.py").write_text(PINGS)
        client = {**CLIENT, "command": ["sh", "client.sh", "{data}/..", "/"], "rate": 20}
        for fault in ({"type": "port", "port": 9}, {"type": "dns"}):
            for peers, healthy in ((["db1"], [2, 3]), (["db1", "db2", "db3"], None)):
                # A node stops the run once all have pinged under the fault.
                cluster = {"command": ["/usr/bin/python3", "-S", "pings.py", "{data}/..", *peers],
                           "hostname": "db{id}", "client": client, "failOnLog": ["enough"]}
                run = self.chaos(cluster, nodes=3, steps=10000, workload={"clients": 3, "keys": 8},
                                 faults=[{**fault, "nodes": "all"}])
                self.finish(run, 1, "longest gap: ", "[1 = db1, 2 = db2, 3 = db3]")
                outage, healed = self.report()["longest_outage"], self.report()["faults"][0]
                during = outage and outage["begin_ns"] < healed["end_ns"]
                self.assertEqual(outage["healthy"] if during else None, healthy)

    def test_a_limit_or_a_check_without_a_workload_is_no_pass(self):
        for skipped in ({"maxOutage": "1s"}, {"checks": [{"command": ["false"]}]}):
            self.finish(self.chaos(server(":", **skipped), ":"), 1, "verdict: vacuous",
                        "could not be applied")
        self.finish(self.chaos(server(":"), ":"), 0, "verdict: pass")


main()
