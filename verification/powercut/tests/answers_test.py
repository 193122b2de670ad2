# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Rare work, early and short answers, and remedies: answers_test.py PROMTACT [TEST...]."""

import contextlib
import ctypes.util
import json
import os
import re
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

from powercut_case import PROMTACT, PowercutCase, main

HERE = Path(__file__).resolve().parent
MODEL = ("--fs", "posix", "--confirm", "none")
COUNTER = "cd {data}; [ ! -e n -o -s n ] && [ 0$(cat n) -ge 0$(tail -n1) ]"


class Case(PowercutCase):
    def report(self, code, *flags):
        return json.loads(self.text(code, "--json", *flags))

    def build(self, name, *libraries):
        subprocess.run(["cc", "-g", "-o", self.work / name, HERE / f"testdata/{name}.c",
                        *libraries], check=True)

    def compacting(self, bug, size=1024, hazard="power-cut"):
        self.build("compacting")
        store = f"./compacting {{data}} {size}"
        return (*MODEL, "--states", "200", "--cuts-per-disk", "1", "--survives", hazard,
                "--writer", f"{store} {bug}", "--checker", store)


class Answers(Case):
    def test_the_long_run_goes_on_while_the_log_only_grows(self):
        cause = self.report(1, *self.compacting("no-sync", 32768))["causes"][0]
        self.assertEqual((cause["file"], cause["acknowledged"]), ("tmp", 3200))

    def test_a_compaction_at_4_mib_is_reached(self):
        cause = self.report(1, *self.compacting("no-sync"))["causes"][0]
        self.assertEqual((cause["kind"], cause["file"], cause["acknowledged"]),
                         ("ordering", "tmp", 4096))
        self.assertIn("rotated: none; replaced: log; removed: none",
                      self.text(0, *self.compacting("none", hazard="kill")))

    def test_a_portability_risk_does_not_cancel_the_long_run(self):
        self.build("compacting")
        store = "./compacting {data}/d 256"
        report = self.report(
            1, *MODEL, "--cuts-per-disk", "1", "--failed-syncs", "false",
            "--writer", f"mkdir {{data}}/d; {store} no-sync",
            "--checker", store + " || [ ! -s {acks} ]")
        self.assertEqual([(cause["hazard"], cause["file"]) for cause in report["causes"]],
                         [("power-cut", "d/tmp"), ("posix", "d")])

    def test_a_cause_is_printed_before_a_file_system_has_tried_it(self):
        waits = "[ $(stat -fc %t .) != ef53 ] || sleep 600; ! read done || grep -q new f"
        with subprocess.Popen(
                [PROMTACT, "powercut", "--setup", ":>f", "--timeout", "10m", "--checker", waits,
                 "--", "sh", "-c", "echo new >>f"], cwd=self.work, stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT, text=True) as running:
            found = next(line for line in running.stdout if not line.startswith("powercut "))
            running.send_signal(signal.SIGINT)
            running.communicate()
        self.assertRegex(found, r'^found in the model: write\("f".*; sync "f" before exiting')
        self.assertEqual(running.returncode, 130)

    def test_an_interrupt_while_shrinking_says_that_a_state_has_failed(self) -> None:
        # The checker rejects the control and a crash state, and waits when that state is repeated.
        stalls = f"cd {self.work}; echo >>n; [ $(wc -l <n) != 3 ] || {{ : >stalled; sleep 600; }}"
        checker = f"! read done || grep -q new f || {{ {stalls}; exit 1; }}"
        with subprocess.Popen(
                [PROMTACT, "powercut", "--setup", ":>f", "--timeout", "10m", "--share", ".",
                 "--jobs", "1", "--checker", checker, "--", "sh", "-c", "echo new >>f"],
                cwd=self.work, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                text=True) as running:
            while running.poll() is None and not (self.work / "stalled").exists():
                time.sleep(0.01)
            running.send_signal(signal.SIGINT)
            self.assertIn("the interrupt came before its cause was found", running.communicate()[0])
        self.assertEqual(running.returncode, 130)

    def test_many_causes_fit_40_lines_and_their_accept_lines_are_complete(self):
        command = ("--confirm", "none", "--keep-going", "--setup", "echo old | tee f g h i",
                   "--", "sh", "-ec", "for n in f g h i; do echo new >t$n; mv t$n $n; done")
        text = self.text(1, *command)
        self.assertLess(text.count("\n"), 40, text)
        lines = re.findall(r"^(?:accept|also)   +(.*)", text, re.MULTILINE)
        self.assertEqual(len(lines), 8, text)
        (self.work / "known").write_text("\n".join(lines))
        self.text(0, "--accept", "known", *command)

    def test_a_cause_of_two_phases_is_shown_once(self):
        text = self.text(
            1, *MODEL, "--states", "40", "--survives", "kill", "--writer",
            "cd {data}; :>busy; rm busy; echo {run} >>log; echo {run}",
            "--checker", "cd {data}; touch log; [ ! -e busy ] && ! grep -vxFf log {acks}")
        self.assertEqual((text.count("\ncause "), text.count("\naccept ")), (1, 2), text)
        self.assertIn("; also in the first start", text)

    def test_applying_the_first_remedy_repairs_the_program(self):
        edits = {
            'do not truncate "n": write and sync a temporary file, rename it to "n", and sync the '
            "data directory before acknowledging": (">n", ">t; sync t; mv t n; sync ."),
            'sync "t" before rename("t", "n")': ("mv", "sync t; mv"),
            'sync "n" before acknowledging': ("<>n", "<>n; sync n"),
            "sync the data directory before acknowledging": ("mv t n", "mv t n; sync .")}

        def counter(code, setup, save):
            return self.report(
                code, *MODEL, "--states", "20", "--survives", "posix", "--cuts-per-disk", "1",
                "--setup", setup, "--checker", COUNTER, "--writer",
                f"cd {{data}}; for i in 1 2 3; do echo $i {save}; echo $i; done")

        old = "echo 0 >{data}/n"
        for setup, save in ((":", ">n"), (old, ">n"), (old, ">n; sync n"), (old, "1<>n"),
                            (old, ">t; mv t n; sync ."), (old, ">t; sync t; mv t n")):
            with self.subTest(setup=setup, save=save):
                remedies = [cause["remedy"] for cause in counter(1, setup, save)["causes"]]
                counter(0, setup, save.replace(*edits[remedies[0]]))
                if save.startswith(">n"):
                    self.assertEqual(set(remedies), {remedies[0]})

    def test_a_pass_says_that_no_file_was_replaced(self):
        self.assertIn("none was rotated, replaced or removed", self.text(
            0, *MODEL, "--survives", "power-cut", "--setup", ":>f", "--checker",
            "! read done || grep -q new f", "--", "sh", "-ec", "echo new >>f; sync f"))


class Short(Case):
    SED = ("--confirm", "none", "--setup", "echo old >f", "--", "sed", "-i", "s/old/new/", "f")

    def on_terminal(self, code, *flags):
        """The lines that stay on the screen."""
        screen, terminal = os.openpty()
        with open(screen, "rb", buffering=0) as output, subprocess.Popen(
                [PROMTACT, "powercut", *flags], cwd=self.work, stdout=terminal, stderr=terminal,
                env={**os.environ, "TERM": "xterm"}) as running:
            os.close(terminal)
            text = b""
            with contextlib.suppress(OSError):
                while part := output.read(4096):
                    text += part
        self.assertEqual(running.returncode, code, text)
        return [line.split("\r")[-1].replace("\x1b[K", "").replace("\x1b[2K", "")
                for line in text.decode().split("\r\n")[:-1]]

    def test_a_terminal_gets_the_first_cause_in_15_lines(self):
        lines = self.on_terminal(1, *self.SED)
        self.assertLessEqual(len(lines), 15, lines)
        self.assertRegex(lines[0], "^fail: ")
        self.assertRegex("\n".join(lines), "(?s)\ncause .*\nharm .*\nsource .*\nremedy .*"
                         "\nconfirmed .*1 more cause.*\nnext .*--checker .*\nreplay .*--recheck "
                         ".*\nresult: fail$")
        self.assertNotIn("no bug", "".join(lines))
        piped = self.text(1, *self.SED).splitlines()
        self.assertEqual([line[:5] for line in piped[:3]], ["fail:", "", "cause"])
        verbose = self.on_terminal(1, "--verbose", *self.SED)
        self.assertEqual([line[:5] for line in verbose[1:]], [line[:5] for line in piped])

    def test_a_terminal_gets_every_warning(self):
        (self.work / "known").write_text("lost ordering write g\n" * 9)
        flags = ("--accept", "known", "--survives", "kill", *self.SED)
        screen = "\n".join(self.on_terminal(0, *flags))
        self.assertEqual(re.findall(r"\nwarning: .*known:(\d)", screen), list("123456789"))
        self.assertIn("was not synced", screen)

    def test_a_pass_names_untested_files_and_folds_its_routine_notices(self):
        outside = "cd " + str(self.work) + "; mkdir -p db __pycache__; :>__pycache__/m; :>db/index"
        for recorder, notice in (("fuse", ""), ("ptrace", "; model only .*")):
            text = "\n".join(self.on_terminal(
                0, "--recorder", recorder, "--fs", "posix", "--states", "3", "--survives",
                "power-cut", "--cuts-per-disk", "1", "--checker", COUNTER, "--writer",
                f"set -e; {outside}; cd {{data}}; "
                "for i in 1 2 3; do echo $i >t; sync t; mv t n; sync .; echo $i; done"))
            self.assertRegex(text, f"\nchecked .*; not every case [^;\n]*{notice}; left out: .*\n"
                             f"warning: .*not tested: {self.work}/db/index. To .*\nresult: pass$")

    def test_a_test_runners_tagged_cache_is_not_named(self):
        (self.work / "target/tmp").mkdir(parents=True)
        (self.work / "target/CACHEDIR.TAG").touch()
        test = ("mkdir .cache; touch .cache/CACHEDIR.TAG .cache/last target/lock target/tmp/index;"
                "d=$(mktemp -d); echo $d >$PROMTACT_READY; :>$d/f; sync $d; echo 1 >$PROMTACT_ACK")
        for recorder in ("fuse", "ptrace"):
            report = self.report(0, "--recorder", recorder, "--survives", "power-cut", "--test",
                                 test, "--checker", "! read line || [ -e {data}/f ]")
            self.assertIn(f"not tested: {self.work}/target/tmp/index. To", str(report["warnings"]))
            self.assertIn(f"{self.work}/.cache/last", report["outside_files"])

    def replaced(self, code, sync, damaged, *flags):
        """The checker runs `damaged` if it finds an empty file."""
        return self.report(
            code, *MODEL, "--quick", "--survives", "power-cut", "--cuts-per-disk", "1", *flags,
            "--setup", "echo 0 >{data}/n", "--checker",
            f'[ -z "$(find {{data}} -type f -empty)" ] || {{ {damaged}; }}; {COUNTER}', "--writer",
            f"set -e; cd {{data}}; echo 1 >t; {sync}; mv t n; sync .; echo 1")

    def test_quick_waits_the_whole_timeout_for_only_one_hang(self):
        hang = "[ -s {data}/n ] || { echo hangs >>log; sleep 12; echo waited >>log; sleep 999; }"
        (self.work / "log").touch()
        report = self.replaced(1, ":", hang, "--timeout", "15s", "--share", "log", "--jobs", "1")
        self.assertEqual((report["verdict"], report["causes"][0]["kind"]), ("stuck", "ordering"))
        self.assertIn("did not end within 15s", report["reason"])
        self.assertIn("reached --timeout", str(report["warnings"]))
        log = (self.work / "log").read_text()
        self.assertGreater(log.count("hangs"), 1)
        self.assertLessEqual(log.count("waited"), 1)

    def test_a_slow_recovery_is_no_failure(self):
        self.replaced(0, "sync t", "sleep 4", "--jobs", "2", "--failed-syncs", "false")

    def test_quick_finds_a_missing_sync_and_a_pass_says_what_it_skipped(self):
        def store(sync):
            (self.work / "quick.json").write_text(json.dumps({
                "quick": True, "checker": COUNTER, "cutsPerDisk": 1, "writer":
                f"set -e; cd {{data}}; i=0; while i=$((i+1)); do echo $i >t; {sync}; mv t n; "
                "sync .; echo $i; done"}))
            return (*MODEL, "--survives", "power-cut", "-c", "quick.json")

        report = self.report(1, *store(":"))
        self.assertEqual((report["quick"], report["causes"][0]["kind"]), (True, "ordering"))
        text = self.text(0, *store("sync t"))
        self.assertRegex(text, r"\nquick +skipped .*the writer's work after line \d+\n")
        self.assertLessEqual(int(re.search(r"\nstates +(\d+)", text)[1]), 100)
        self.assertNotIn("long run", text)

    def test_an_interrupted_baseline_keeps_its_causes_until_a_whole_run_completes_it(self):
        # A run with a failed call follows the crash states, which have shown the cause by then.
        stalls = f"sync f || (cd {self.work}; [ -e go ] || {{ : >stalled; sleep 600; }}; exit 1)"
        flags = ("--write-accept", "known", "--share", ".", "--timeout", "10m", "--setup",
                 "echo old >f", "--", "sh", "-ec", f"echo new >f; {stalls}")
        with subprocess.Popen([PROMTACT, "powercut", *flags], cwd=self.work, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as running:
            while running.poll() is None and not (self.work / "stalled").exists():
                time.sleep(0.01)
            running.send_signal(signal.SIGINT)
            self.assertIn("marked it as incomplete", running.communicate()[0])
        self.assertEqual(running.returncode, 130)
        self.assertRegex((self.work / "known").read_text(), "# Incomplete: .*\ndestroyed ")
        (self.work / "go").touch()
        self.text(0, *flags)
        self.assertNotIn("Incomplete", (self.work / "known").read_text())

    def test_a_renamed_function_fails_with_the_line_that_accepts_it(self):
        def run(code, function, flag):
            (self.work / "app.py").write_text(
                f"def {function}():\n    with open('f', 'a') as f: f.write('new')\n{function}()")
            return self.text(code, flag, "known", "--survives", "power-cut", *self.SED[:5],
                             sys.executable, "-S", str(self.work / "app.py"))

        run(0, "save", "--write-accept")
        lines = re.findall(r"known:\d+ differs only in its function.*\n +(.*)",
                           run(1, "store", "--accept"))
        (self.work / "known").write_text("\n".join(lines))
        run(0, "store", "--accept")


class Reuse(Case):
    def test_a_slow_checker_sees_the_same_files_once_and_misses_no_cause(self):
        busy = f"{sys.executable} -Sc 'import time\nwhile time.process_time() < 0.03: pass'; "
        checker = busy + "if read done; then grep -q new f && [ -x f ]; else [ -s f ]; fi"
        for code, sync in ((0, "sync t"), (1, "sync -d t")):
            flags = (*MODEL, "--jobs", "1", "--setup", "echo old >f", "--checker", checker, "--",
                     "sh", "-ec", f"echo new >t; chmod +x t; {sync}; mv t f; sync .")
            reused, every = self.report(code, *flags), self.report(code, "--share", ".", *flags)
            self.assertGreater(reused["states"]["reused_checks"], 0)
            self.assertEqual(every["states"]["reused_checks"], 0)
            self.assertEqual(reused["hazards"], every["hazards"])


class LongRuns(Case):
    """With records of 256 bytes, the compaction is beyond any first recording."""

    def test_a_compaction_after_32768_commits_is_reached(self):
        report = self.report(1, *self.compacting("no-sync", 128))
        self.assertEqual(report["causes"][0]["acknowledged"], 32768)
        self.assertGreater(report["states"]["long_run_states"], 0)
        self.text(1, "--recheck", report["failure"]["directory"])

    def test_a_routine_call_that_is_blamed_gets_its_source(self):
        cause = self.report(1, *self.compacting("skips-once", 256))["causes"][0]
        self.assertEqual(cause["accept"], "lost unsynced_data write log in append")

    def test_the_new_work_gets_errors(self):
        cause = self.report(1, *self.compacting("ignores-error", 256, "full-disk"))["causes"][0]
        self.assertEqual((cause["kind"], cause["file"]), ("io_error", "tmp"))

    def test_a_default_budget_fails_each_late_call_site(self):
        self.build("compacting")
        store = "./compacting {data} 4096"
        report = self.report(1, "--fs", "ext4", "--cuts", "1", "--cuts-per-disk", "1",
                             "--writer", store + " late-sites", "--checker", store)
        self.assertEqual(report["causes"][0]["source"]["function"], "append_at_depth")

    def test_a_read_of_the_new_work_fails(self):
        cause = self.report(1, *self.compacting("ignores-read", 256, "disk-errors"))["causes"][0]
        self.assertEqual((cause["call"], cause["file"]), ("read", "log"))

    def test_an_unsafe_first_start_does_not_cancel_the_long_run(self):
        flags = list(self.compacting("none", 256, "kill"))
        flags[-3] = ":>{data}/busy; rm {data}/busy; " + flags[-3]
        flags[-1] = "[ ! -e {data}/busy ] && " + flags[-1]
        report = self.report(1, *flags)
        self.assertEqual((report["causes"][0]["harm"], report["states"]["replaced"]),
                         ("unusable", ["log"]))
        self.assertGreater(report["states"]["long_run_states"], 0)
        (self.work / "known").write_text("destroyed not_atomic create busy")
        report = self.report(0, "--accept", "known", *flags)
        self.assertEqual((len(report["accepted"]), report["states"]["replaced"]), (1, ["log"]))

    def test_a_store_that_fills_up_is_not_blamed(self):
        self.assertIn("after 16403 lines, without any fault, and the checker accepts its files",
                      self.text(0, *self.compacting("fills-up", 256)))

    @unittest.skipUnless(library := ctypes.util.find_library("leveldb"), "needs libleveldb1d")
    def test_a_default_leveldb_rotates_its_log(self):
        self.build("leveldb", f"-l:{self.library}")
        states = self.report(
            0, *MODEL, "--states", "200", "--survives", "kill", "--writer",
            "./leveldb {data} {run}", "--checker", "./leveldb {data}")["states"]
        self.assertIn("#.log", states["rotated"])
        self.assertIn("#.log", states["removed"])


if __name__ == "__main__":
    main()
