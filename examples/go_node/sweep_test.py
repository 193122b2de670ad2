# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The Go example of README.md. Usage: sweep_test.py PROMTACT; skipped without Go."""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).parent
PROMTACT = str(pathlib.Path(sys.argv.pop(1)).resolve())
GOPATH = "/usr/share/gocode"
SWARM = (PROMTACT, "sweep", "-c", "scenario.json", "--jobs", "1", "--strategy", "swarm",
         "--faults", "20", "--max-delay", "6", "--twin-every", "0")
FAILING_SEED = "0xE0"  # the first of that sweep
SHORT_RUN = (PROMTACT, "simulate", "-c", "short.json", "--event-timeout", "120s", "--")
if not (shutil.which("go") and shutil.which("gofmt")
        and os.path.exists(f"{GOPATH}/src/go.etcd.io/etcd/etcdserver")):
    print("skipped: no Go or no etcd 3.4 (apt-get install golang-go golang-etcd-server-dev)")
    sys.exit(77)


class GoNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(cls.folder.cleanup)
        cls.sources = pathlib.Path(cls.folder.name, "node")
        shutil.copytree(HERE, cls.sources)
        short = {"seed": 1, "nodes": 1, "steps": 45, "workload": {"clients": 1, "end": 44}}
        (cls.sources / "short.json").write_text(json.dumps(short))
        cls.output(0, "go", "build", "-o", "etcd-raft", ".")

    @classmethod
    def output(cls, code: int, *command: str, clock_check: bool = False) -> str:
        # The home directory may be missing or read-only.
        environment = {**os.environ, "GOCACHE": f"{cls.folder.name}/cache", "GOPATH": GOPATH,
                       "XDG_CACHE_HOME": f"{cls.folder.name}/cache",
                       "GO111MODULE": "off", "PROMTACT_SKIP_CLOCK_CHECK": str(int(not clock_check))}
        done = subprocess.run(command, cwd=cls.sources, env=environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        if done.returncode != code:
            raise AssertionError(f"{command} exited with {done.returncode}:\n{done.stdout}")
        return done.stdout

    def test_gofmt_and_go_vet_find_nothing(self) -> None:
        self.assertEqual(self.output(0, "gofmt", "-d", "."), "")
        self.output(0, "go", "vet", ".", "./promtact")

    def test_the_library_does_not_depend_on_the_hosts_clock(self) -> None:
        self.output(0, *SHORT_RUN, "./etcd-raft", clock_check=True)

    def expect_no_pass_with(self, field: str, at_start: str, expired: str) -> None:
        source = (self.sources / "node.go").read_text()
        for old, new in (('\t"strings"\n', '\t"strings"\n\t"time"\n'),
                         ("type node struct {", f"type node struct {{\n{field}"),
                         ("\tn.restore(snapshot)\n", f"\tn.restore(snapshot)\n{at_start}\n"),
                         ("\tn.raft.Tick()\n", f'n.raft.Tick(); n.env.Check(!({expired}), "p")\n')):
            self.assertIn(old, source)
            source = source.replace(old, new)
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "node.go").write_text(source)
            overlay = pathlib.Path(folder, "overlay.json")
            overlay.write_text(json.dumps({"Replace": {"node.go": f"{folder}/node.go"}}))
            self.output(0, "go", "build", "-overlay", str(overlay), "-o", "late", ".")
        self.assertIn("the host's clock jumped",
                      self.output(1, *SHORT_RUN, "./late", clock_check=True))

    def test_a_timeout_on_the_hosts_clock_does_not_pass(self) -> None:
        self.expect_no_pass_with("began time.Time", "n.began = time.Now()",
                                 "time.Since(n.began) > time.Hour")

    def test_a_timer_of_the_runtime_does_not_pass(self) -> None:
        self.expect_no_pass_with(
            "late chan bool",
            "n.late = make(chan bool, 1); time.AfterFunc(time.Hour, func() { n.late <- true })",
            "len(n.late) > 0")

    def test_a_reused_context_gives_a_stale_read_and_a_fresh_one_does_not(self) -> None:
        buggy = ("--", "./etcd-raft", "-reuse-read-context")
        one_seed = (*SWARM, "--from", FAILING_SEED, "--runs", "1")
        # The run limit ends the shrinking, so the case is the same on every host.
        limits = ("--shrink-runs", "20", "--shrink-time", "20000s")
        report = self.output(1, *one_seed, "--corpus", "found", *limits, *buggy)
        self.assertIn("fail: not linearizable", report)
        self.assertRegex(report, r"led to the failure(.*\n)*.*MsgHeartbeatResp.*context")
        self.output(1, PROMTACT, "regress", "found", *buggy)
        self.output(0, PROMTACT, "regress", "found", "--", "./etcd-raft")
        self.output(0, *one_seed, "--", "./etcd-raft")

    def test_a_member_is_replaced_unless_the_node_has_a_membership_bug(self) -> None:
        run = (PROMTACT, "simulate", "-c", "replace.json", "--event-timeout", "120s", "--",
               "./etcd-raft", "-operations")
        report = self.output(0, *run)
        for operation in ("add", "remove", "transfer", "snapshot"):
            self.assertRegex(report, f"(?m)^checked +operation {operation}")
        for bug, view in (("-keep-old-snapshot", "1 2 3"), ("-skip-replayed-changes", "1 2 3 4")):
            self.assertRegex(self.output(1, *run, bug),
                             rf"stuck: members know the configuration: .*\[{view}\]")


if __name__ == "__main__":
    unittest.main()
