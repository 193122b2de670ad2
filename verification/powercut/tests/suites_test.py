# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""`promtact powercut --test`, and examples/suites. Usage: suites_test.py PROMTACT"""

import json
import os
import pathlib
import random
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "chaos/tests"))
from rootless_test import BECOME, OrdinaryUser, USER  # noqa: E402
from script_fixture import Case, main  # noqa: E402

EXAMPLES = pathlib.Path(__file__).resolve().parents[3] / "examples/suites"
FIXTURE = 'set -e; d=$(mktemp -d); cd "$d"; mkdir db; echo 0 >db/log; echo noise; '
READY = 'echo "$d" >$PROMTACT_READY; '
ACK = "echo 1 >>$PROMTACT_ACK; "
PUT = "echo 1 >db/new; sync db/new; mv db/new db/log; sync db; " + ACK
CHECKER = ('cd $PROMTACT_DATA/db; v=$(cat log || cat table); '
           '[ "$v" = 1 ] || { [ "$v" = 0 ] && [ ! -s $PROMTACT_ACKED ]; }')


def report_in(output):
    return json.loads(output[output.index("{\n"):])


class Examples(OrdinaryUser):
    flags = ()
    build = ":"

    def shell(self, command):
        return subprocess.run([*BECOME.split(), "sh", "-ec", command], cwd=self.home, text=True,
                              env={"HOME": str(self.home), "PATH": "/usr/bin:/bin"},
                              capture_output=True)

    def run_plainly(self, command):
        done = self.shell(f"{command}; {self.build}")
        self.assertEqual(done.returncode, 0, done)

    def cut(self, command, code, *phrases):
        before = set(self.home.rglob("*"))
        output = self.expect(self.as_user("--json", "--survives", "power-cut", "--states", "8",
                                          "--timeout", "3m", "--test", command, *self.flags),
                             code, *phrases)
        self.assertEqual([path for path in set(self.home.rglob("*")) - before
                          if "powercut-out" not in path.parts], [])
        return report_in(output)

    def example(self, folder, probe, command, idle, store, call):
        if self.shell(probe).returncode != 0:
            self.skipTest("needs " + probe)
        shutil.copytree(EXAMPLES / folder, self.home, dirs_exist_ok=True)
        subprocess.run(["chown", "-R", f"{USER}:{USER}", self.home], check=True)
        self.run_plainly(command)
        self.assertEqual(self.cut(command, 0)["acknowledged"], 3)
        self.cut(idle, 1, '"vacuous"', "no line to $PROMTACT_ACK")
        self.run_plainly(f"sed -i '/delete this line/d' {store}; {command}")
        cause = self.cut(command, 1)["causes"][0]
        self.assertEqual((cause["call"], cause["file"], cause["harm"]),
                         ("write", "new", "destroyed"))
        self.expect(self.as_user("--recheck", "powercut-out/failure-1"), 1, "on the saved state")
        if "libdw" not in cause["stack_note"] and os.uname().machine == "x86_64":
            self.assertEqual(cause["source"]["file"], str(self.home.resolve() / store))
            self.assertIn(call,
                          (self.home / store).read_text().split("\n")[cause["source"]["line"] - 1])

    def test_pytest(self):
        self.example("python", "python3 -c 'import pytest'", "python3 -m pytest -q",
                     "python3 -m pytest -k recover", "settings_store.py", "flush")

    def test_go(self):
        self.build, self.flags = "go test -c -vet=off", (*self.flags, "--checker", "./store.test")
        self.example("go", "go version", "go test -count=1 -vet=off -o /dev/null -run PowerCut",
                     "go test -vet=off -run Misspelt .", "store.go", "WriteFile")

    def test_cargo(self):
        self.example("rust", "cargo -V", "cargo test --test power_cut",
                     "cargo test --test power_cut misspelt", "src/lib.rs", "write_all")


class ExamplesUnderPtrace(Examples):
    flags = ("--recorder", "ptrace")


class Protocol(Case):
    def cut(self, test, code, *phrases, checker=CHECKER, flags=("--confirm", "none")):
        return self.finish(self.start("powercut", "--states", "40", "--test", test, "--checker",
                                      checker, *flags), code, *phrases)

    def test_a_bug_in_closing_is_told_from_the_clean_up(self):
        endings = ("", "trap 'cd /; rm -rf $d' EXIT; ", "trap 'cd /; find $d -delete' EXIT; ",
                   "trap 'echo >$PROMTACT_DONE; : >db/table; rm -f db/log' EXIT; ")
        for seed, ending in enumerate(endings):
            draw = random.Random(seed)
            files = [f"{draw.choice(['.', 'db', '$TMPDIR'])}/f{n}" for n in range(5)]
            start = FIXTURE + f"touch {' '.join(files)}; " + ending + READY + PUT
            with self.subTest(seed=seed):
                self.cut(start + "cp db/log db/table; sync db/table db; rm db/log", 0)
                self.cut(start + "cp db/log db/table; rm db/log", 1, 'unlink("db/log")')

    def test_an_error_that_skips_the_last_mark_accuses_nobody(self):
        start = FIXTURE + "trap 'rm db/log' EXIT; " + READY + PUT
        self.cut(start, 1, "result: error", "$PROMTACT_DONE")
        self.cut(start + "echo >$PROMTACT_DONE", 0,
                 flags=("--survives", "kill,full-disk,power-cut,disk-errors,posix"))

    def test_errors_reach_the_test_and_not_its_fixture(self):
        for call, hazard in (("echo 1 >db/new;", "full-disk"), ("sync db/new;", "disk-errors"),
                             ("sync db;", "disk-errors")):
            self.cut(FIXTURE + "sync db/log db; " + READY + PUT.replace(call, call[:-1] + " || :;"),
                     1, "result: fail", flags=("--survives", hazard, "--confirm", "ext4"))

    def test_open_files_and_absolute_paths_outlive_the_mark(self):
        start = FIXTURE + "mv db/log real; ln -s $d/real db/log; exec 3<>real 4>out; rm out; "
        start += READY + "echo captured >&4; echo 1 >&3; "
        self.cut(start + "sync real; " + ACK, 0)
        self.cut(start + ACK, 1, "confirmed  on ext4", "accept     lost unsynced_data write real",
                 flags=("--fs", "ext4"))
        self.finish(self.start("powercut", "--recheck", "powercut-out/failure-1"), 1, "power cut")

    def test_files_may_come_from_the_rest_of_the_temporary_directory(self):
        put = PUT.replace("db/new", "$TMPDIR/new")
        for fixture in (FIXTURE, FIXTURE.replace("$(mktemp -d)", "$TMPDIR/")):
            self.cut(fixture + READY + put, 0)
            self.cut(fixture + READY + put.replace("sync $TMPDIR/new;", ""), 1, "db/log renamed")

    def test_a_checker_that_rejects_its_own_writes_does_not_accuse_the_store(self):
        self.cut(FIXTURE + READY + PUT, 1, "result: error", "a second time",
                 checker=CHECKER + " && mkdir probe")
        self.cut(FIXTURE + READY + PUT, 0, checker=CHECKER + " && mkdir -p probe")

    def test_a_sync_before_its_write_is_pointed_out(self):
        put = PUT.replace("echo 1 >db/new; sync db/new", "{ sync db/new; echo 1; } >db/new")
        self.cut(FIXTURE + READY + put, 1, "flush any buffer first")

    def test_what_tests_nothing_is_vacuous(self):
        for test in ("true", FIXTURE + READY + PUT.replace(ACK, "echo 1")):
            self.cut(test, 1, "result: vacuous", "skipped")
        (self.home / "cache").mkdir()
        cached = f"[ -e cache/ok ] || {{ ({CHECKER}) && touch cache/ok; }}"
        for checker in ("true", cached):
            self.cut(FIXTURE + READY + PUT, 1, "result: vacuous", "the checker accepted",
                     checker=checker, flags=("--share", "cache"))
        self.cut(FIXTURE + READY + PUT + "false", 1, "result: error", "before any crash")
        self.cut(FIXTURE + READY + PUT, 1, "result: error", "of the fixture", checker="false")

    def test_misuse_is_named(self):
        for rest, phrase in ((PUT, "acknowledged before"), (READY + PUT + READY, "twice"),
                             ("d=/tmp; " + READY, 'wrote "/tmp"'), ("d=db; " + READY, "absolute"),
                             ("d=/var; " + READY, "-Djava.io.tmpdir=$TMPDIR"),
                             ("d=$d/db/log; " + READY, "existing directory"),
                             (READY + "seq 2 >$PROMTACT_ACK", "flush each line"),
                             (READY + "printf 1 >$PROMTACT_ACK", "newline"),
                             (READY + "mv $d $d.old", "renamed"),
                             (READY + "rm -r $d; " + ACK, "acknowledged after"),
                             (READY + "mv db/log $PROMTACT_ACK", "do not replace")):
            self.cut(FIXTURE + rest, 2, phrase)
        self.cut("true", 2, "no writer, setup", flags=("--setup", "true"))
        self.cut("true", 2, "not both", flags=("--", "true"))
        (self.home / "p.json").write_text('{"test": "true", "command": "true"}')
        self.finish(self.start("powercut", "-c", "p.json"), 2, "p.json:1:", "give only one")


if __name__ == "__main__":
    main()
