# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Faults at the file calls of a node. Usage: held_calls_test.py PROMTACT"""

import shutil
import unittest

from script_fixture import Case, main, make_root

# The command that creates `go` starts after the faults of step 0 are armed.
PYTHON = """
import ctypes, os, select, signal, socket, sys, threading, time
while not os.path.exists(sys.argv[2] + "/go"):
    time.sleep(0.01)
os.chdir(sys.argv[1])
def create(name): return os.open(name, os.O_CREAT | os.O_WRONLY | os.O_APPEND)
def files(): return [name + ":" + str(os.path.getsize(name)) for name in sorted(os.listdir())]
%s
time.time()
print("done")
time.sleep(600)
"""
UNTIL_DONE = "touch config/1/go; until grep -q ^done logs/node-1.log; do sleep 0.05; done"
CLOCK = {"type": "clock", "nodes": 1, "jump": "1s"}
# Each incarnation takes one step.
STEPS = """
os.write(create("n"), b"x")
print(*files()[:-1])
step = os.path.getsize("n")
if step == 1: create("a")
if step == 2: [os.write(create("a"), b"x") for _ in range(9)]
if step == 3: os.rename("a", "./b", dst_dir_fd=os.open(".", os.O_RDONLY))
if step == 4: open(sys.argv[1] + "//b", "w")
if step in (5, 6): os.unlink("b")
if step == 7: os.fsync(os.open(".", os.O_RDONLY))
"""


def at(event, match, fault="restart", **on):
    return {"type": fault, "nodes": "source", "on": {"event": event, "match": match, **on}}


class HeldCalls(Case):
    def run_node(self, script, faults, *phrases, code=0, **cluster):
        cluster.setdefault("command", ["/usr/bin/python3", "-uSBc", PYTHON % script, "{data}",
                                       "{config}"])
        self.finish(self.chaos(cluster, UNTIL_DONE, faults=faults, steps=60000), code, *phrases)

    def held(self):
        return [fault["held"] for fault in self.report()["faults"] if "held" in fault]

    def test_a_kill_lands_at_its_call_with_or_without_a_clock_fault(self):
        faults = [at("create", "a"), at("write", "a", skip=2), at("rename", "b"), at("write", "b"),
                  at("unlink", "b", at="before"), at("unlink", "b"), at("fsync", ".")]
        for more in ([], [CLOCK]):
            self.run_node(STEPS, faults + more, "was about to remove `b`", "node 1 synced `.`")
            self.assertEqual(self.log("node-1"),
                             ["", "a:0", "a:3", "b:3", "b:0", "b:0", "", "", "done"])
            self.assertEqual(self.held(), [True] * 7)

    def test_a_cut_after_a_sync_keeps_that_write_and_precedes_the_next(self):
        script = """
if not os.path.exists("log"):
    log = create("log")
    os.fsync(os.open(".", os.O_RDONLY))
    for number in range(9):
        os.write(log, b"x"); os.fdatasync(log); print(number)
print(*files())"""
        for name in ("posix", "ext4"):
            with self.subTest(name):
                cut = {**at("fsync", "log", "power", skip=2), "for": 1}
                self.run_node(script, [cut], disk={"fileSystem": name})
                self.assertEqual(self.log("node-1"), ["0", "1", "log:3", "done"])

    def test_a_pause_of_one_thread_lets_the_others_run(self):
        script = """
def paused():  # the clock jumps at the same call
    return time.time() - os.path.getmtime(".") > 3000
if not files():
    threading.Thread(target=lambda: (create("a"), create("late"))).start()
    while not paused(): time.sleep(0.01)
    create("b"); create("c")
print(*files())"""
        faults = [at("create", "a", "pause", only="thread"),
                  {**at("create", "a", "clock"), "jump": "1h"},
                  {**at("create", "b", "pause"), "for": 5}, at("create", "c")]
        self.run_node(script, faults, "pause a thread of 1", "1 thread stopped", "1 node stopped")
        self.assertEqual(self.log("node-1"), ["a:0 b:0 c:0", "done"])

    def test_no_signal_interrupts_a_held_call_and_no_ignored_one_a_wait(self):
        script = """
libc, log = ctypes.CDLL(None), create("log")
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.005, 0.005)
for _ in range(3):
    print(libc.fsync(log))
signal.setitimer(signal.ITIMER_REAL, 0)
poll = select.epoll()
if os.fork() == 0:
    time.sleep(0.05); os._exit(0)
print(libc.epoll_wait(poll.fileno(), ctypes.create_string_buffer(16), 1, 200))"""
        pause = {**at("fsync", "log", "pause", at="before", only="thread"), "for": 5, "times": 3}
        self.run_node(script, [pause])
        self.assertEqual(self.log("node-1"), ["0"] * 4 + ["done"])
        self.assertEqual(self.held(), [True] * 3)

    @unittest.skipUnless(shutil.which("busybox"), "needs busybox")
    def test_a_static_program_is_held_in_a_root_as_a_user_behind_a_link(self):
        root = self.home / "root"
        make_root(root, "1")
        shutil.copy(shutil.which("busybox"), root / "usr/bin")
        (root / "link").symlink_to("/run/promtact-node/data")
        self.home.chmod(0o755)
        script = """until [ -e {config}/go ]; do sleep 0.02; done; cd /usr
            [ -e /link/d ] || { busybox mkdir /link/d; : >../link/d/a; : >/link/d/b; }
            echo /link/d/*; echo done; exec sleep 600"""
        self.run_node("", [at("create", "d/a")], command=["busybox", "sh", "-c", script],
                      root="root", user="keeper")
        self.assertEqual((self.log("node-1"), self.held()), (["/link/d/a", "done"], [True]))

    def test_the_report_names_a_call_that_was_not_held(self):
        script = "if not files(): %s; time.sleep(600)"
        self.run_node(script % 'socket.socket(socket.AF_UNIX).bind("a")',
                      [at("create", "a"), at("create", "a", at="before"), at("fsync", "a")],
                      "vacuous", "could not be held", "only in calls that cannot be held",
                      "syncs through io_uring", code=1)
        self.run_node(script % 'create("a")', [at("create", "a")], "not be held", holdCalls=False)
        self.assertEqual(self.held(), [False])
        self.run_node("", [at("fsync", "a")], '"holdCalls": false', code=2, holdCalls=False)


main()
