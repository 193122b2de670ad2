# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The Go example of docs/NODE_PROTOCOL.md. Usage: sweep_test.py PROMTACT; skipped without Go."""
import os
import pathlib
import platform
import shutil
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).parent
PROMTACT = str(pathlib.Path(sys.argv.pop(1)).resolve())
SWEEP = (PROMTACT, "sweep", "-c", "scenario.json", "--jobs", "1", "--seeds", "5")
if not (shutil.which("go") and shutil.which("gofmt")):
    print("skipped: no Go (apt-get install golang-go)")
    sys.exit(77)
SHIFTS_CLOCKS = platform.machine() == "x86_64"
if not SHIFTS_CLOCKS:
    os.environ["PROMTACT_SKIP_CLOCK_CHECK"] = "1"


class GoNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(cls.folder.cleanup)
        for source in (*HERE.glob("*.go"), HERE / "go.mod", HERE / "scenario.json"):
            shutil.copy(source, cls.folder.name)
        cls.output(0, "go", "build", "-o", "caspaxos", ".")

    @classmethod
    def output(cls, code: int, *command: str) -> str:
        # The home directory may be missing or read-only.
        cache = {"GOCACHE": f"{cls.folder.name}/.cache", "GOPATH": f"{cls.folder.name}/.go"}
        done = subprocess.run(command, cwd=cls.folder.name, env={**os.environ, **cache}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        if done.returncode != code:
            raise AssertionError(f"{command} exited with {done.returncode}:\n{done.stdout}")
        return done.stdout

    def test_gofmt_and_go_vet_find_nothing(self) -> None:
        self.assertEqual(self.output(0, "gofmt", "-d", "node.go", "protocol.go"), "")
        self.output(0, "go", "vet", ".")

    def test_it_passes_under_faults(self) -> None:
        self.output(0, *SWEEP, "--faults", "3", "--", "./caspaxos")

    def expect_no_pass_with(self, variable: str, at_start: str, expired: str) -> None:
        """The example's bug, but only after a timeout on the host's clock."""
        source = (HERE / "protocol.go").read_text()
        start = "n = start(e, *retryChanges)"
        for old, new in (('\t"os"\n', '\t"os"\n\t"time"\n'),
                         ("\tvar n *node\n", f"\tvar n *node\n\tvar {variable}\n"),
                         (start, f"{start}; {at_start}"),
                         ("n.onTimer()", f"n.retryChanges = {expired}; n.onTimer()")):
            self.assertIn(old, source)
            source = source.replace(old, new)
        folder = pathlib.Path(self.folder.name, "late")
        folder.mkdir(exist_ok=True)
        (folder / "protocol.go").write_text(source)
        shutil.copy(HERE / "node.go", folder)
        self.output(0, "go", "build", "-o", "late/caspaxos", "./late")
        self.assertIn("the host's clock jumped", self.output(1, *SWEEP, "--", "late/caspaxos"))

    @unittest.skipUnless(SHIFTS_CLOCKS, "needs x86-64")
    def test_its_bug_behind_a_timeout_on_the_hosts_clock_does_not_pass(self) -> None:
        self.expect_no_pass_with("began time.Time", "began = time.Now()",
                                 "time.Since(began) > time.Hour")

    @unittest.skipUnless(SHIFTS_CLOCKS, "needs x86-64")
    def test_its_bug_behind_a_timer_of_the_runtime_does_not_pass(self) -> None:
        self.expect_no_pass_with(
            "late chan bool",
            "c := make(chan bool, 1); late = c; time.AfterFunc(time.Hour, func() { c <- true })",
            "len(late) > 0")

    def test_its_bug_is_found_and_shrunk_to_a_case_that_the_fix_passes(self) -> None:
        buggy = ("--", "./caspaxos", "-retry-changes")
        # The run limit ends the shrinking, so the case is the same on every host.
        limits = ("--shrink-runs", "30", "--shrink-time", "250s")
        report = self.output(1, *SWEEP, "--corpus", "found", *limits, *buggy)
        self.assertIn("fail: not linearizable", report)
        self.assertRegex(report, r"shrunk: .* steps 1000 -> \d{1,3},")
        self.output(1, PROMTACT, "regress", "found", *buggy)
        self.output(0, PROMTACT, "regress", "found", "--", "./caspaxos")


if __name__ == "__main__":
    unittest.main()
