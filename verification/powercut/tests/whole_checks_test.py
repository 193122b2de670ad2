# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A check's changes reach the host whole or not at all. Usage: whole_checks_test.py PROMTACT"""

import contextlib
import os
import pathlib
import shutil
import signal
import sqlite3
import subprocess
import time
from collections.abc import Callable

from rootless_test import BECOME, HOST, PROMTACT, USER, Case, main

ONCE = ("--confirm", "none", "--failed-syncs", "false", "--states", "3", "--jobs", "2",
        "--promise", "atomic", "--", "sh", "-ec", "echo new >t; sync t; mv t f; sync .")
REPOSITORY = ("git init -q --template= r; cd r; git config user.name a;"
              "git config user.email a@example.org; echo 0 >n; git add n; git commit -qm 0")
COMMIT = "(cd r; echo $$ >>n; git commit -qam $$)"
OTHER = "setpriv --reuid 54322 --regid 54322 --clear-groups "
# Every name with its type, mode, owner, link count and target, and every file's content.
LISTING = ("find . -printf '%p %M %U %n %l\\n' -type f -printf '%p %T@\\n' -exec cksum {} +"
           "| sort")


class Checks(Case):
    user, become = 0, ""
    workload: tuple[str, ...] = ONCE
    verdict = "grep -qx -e old -e new $1/f"

    def setUp(self) -> None:
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))
        self.top = self.home.resolve() / "top"
        self.top.mkdir()
        self.home.chmod(0o755)
        (self.home / "shared").mkdir()
        for path in (self.home, self.top, self.home / "shared"):
            os.chown(path, self.user, self.user)
        self.environment = {"HOME": str(self.top), "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}

    def need(self, *programs: str) -> None:
        for program in programs:
            if not shutil.which(program, path=self.environment["PATH"]):
                self.skipTest("needs " + program)

    def sh(self, script: str) -> str:
        done = subprocess.run([*self.become.split(), "sh", "-ec", script], cwd=self.top, text=True,
                              env=self.environment, capture_output=True, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""), script + "\n" + done.stdout)
        return done.stdout.strip()

    def launch(self, checker: str, *flags: str, setup: str = ":",
               mounts: str = ":") -> "subprocess.Popen[str]":
        (self.home / "check").write_text(f"{checker}\necho >>../shared/count\n{self.verdict}")
        script = HOST.format(mode="666", more=mounts, become=self.become)
        process = subprocess.Popen(
            ["unshare", "-m", "sh", "-ec", script, PROMTACT, "--out", "../out", "--share",
             "../shared", "--setup", "echo old >{data}/f;" + setup, "--checker",
             "sh ../check {data}", *flags, *self.workload],
            cwd=self.top, env=self.environment, text=True, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT)
        self.addCleanup(process.kill)
        return process

    def passes(self, checker: str, *phrases: str, **more: str) -> str:
        return self.finish(self.launch(checker, **more), 0, *phrases)

    def kept(self, part: str, name: str) -> list[pathlib.Path]:
        return sorted(self.out.glob(f"checker-*/{part}{self.top}/{name}"))

    def assert_every_check_logged(self, output: str) -> None:
        checks, lines = (int(self.sh(f"wc -l <{name}")) for name in ("../shared/count", "log"))
        self.assertGreater(checks, 3)
        if self.workload == ONCE:
            self.assertEqual(lines, checks, output)
        else:  # a cut may stop a check between the two
            self.assertGreaterEqual(lines, checks, output)


class OnTheModel(Checks):
    def test_git_accepts_its_repository(self) -> None:
        self.need("git")
        self.sh(REPOSITORY)
        for more in ("", "; git -C r tag t$$; git -C r repack -adq; git -C r pack-refs --all"):
            before = int(self.sh("git -C r rev-list --count HEAD"))
            output = self.passes(COMMIT + more, "another check also changed")
            self.assertEqual(self.sh("cd r; git fsck --strict; git status -s; find -name '*.lock'"),
                             "", output)
            commits = self.sh("git -C r log --format=%H")
            self.assertEqual(self.sh("git -C r reflog --format=%H"), commits)
            self.assertGreater(len(commits.split()), before, output)
        self.assertEqual(self.sh("git -C r count-objects"), "0 objects, 0 kilobytes")
        self.assertNotEqual(self.kept("withheld/*/appended", "r/n"), [])

    def test_sqlite_accepts_its_database_whichever_checks_leave_a_wal(self) -> None:
        self.need("sqlite3")
        leave = "'.dbconfig no_ckpt_on_close on'"
        insert = "'insert into t values (randomblob(9000))'"
        self.sh(f"sqlite3 db {leave} 'pragma journal_mode=wal' 'create table t(x unique)'; :>log")
        for test in ("false", "grep -q old $1/f", "grep -q new $1/f"):
            before = int(self.sh("wc -l <log"))
            output = self.passes(f"if {test}; then sqlite3 db {leave} {insert};"
                                 f"else sqlite3 db {insert} vacuum; fi && echo >>log")
            lines = self.sh("wc -l <log")
            self.assertGreater(int(lines), before, output)
            answer = self.sh(f"sqlite3 db {leave} 'pragma integrity_check' 'select count() from t'")
            self.assertEqual(answer.split()[-2:], ["ok", lines], output)

    def test_gcov_counts_the_checks_that_arrived(self) -> None:
        self.need("gcc", "gcov")
        self.sh("echo 'int f(); int main() { return f(); }' >a.c;"
                "echo 'int f() { return 0; }' >b.c;"
                "gcc --coverage -c a.c b.c; gcc --coverage a.o b.o")
        for _ in range(2):
            self.passes("./a.out; echo >>log")
            for name in ("a.c", "b.c"):
                self.assertRegex(self.sh("gcov -t " + name), f" {self.sh('wc -l <log')}: +1:int")

    def test_a_log_stays_with_its_checksum(self) -> None:
        self.passes("echo $$ >>log; md5sum log >sum")
        self.sh("md5sum -c sum")

    def test_each_check_has_another_pid_to_name_its_copy_after(self) -> None:
        self.assert_every_check_logged(self.passes("echo $$ >>log"))
        self.assertEqual(self.sh("sort log | uniq -d"), "")

    def test_a_checker_may_show_the_end_of_its_log(self) -> None:
        self.assert_every_check_logged(self.passes("echo $$ >>log; tail -1 log"))

    def test_logs_reports_and_copies_arrive_together_and_no_copy_is_mixed(self) -> None:
        output = self.passes(
            "echo $$ >report; cat report; echo $$ >t; mv t renamed; cat cache || echo 1 >cache;"
            "v=/dev/shm/v$$; mkdir -p $v emptied; echo $$ | tee $v/$$ >$v/name; rm -rf remade;"
            "rm -f emptied/*; cp -a $v remade; cp -a $v nested; cp $v/* emptied; rm -r $v;"
            "rm -r given; cp -a remade given; echo $$ >>log", setup="mkdir given")
        self.assert_every_check_logged(output)
        last = self.sh("cat report")
        self.assertEqual(self.sh("cat renamed"), last)
        for copy in ("remade", "emptied", "given"):
            self.assertEqual(set(os.listdir(self.top / copy)), {last, "name"}, copy)
        self.assertEqual(self.sh("ls nested | grep ^[0-9]"), self.sh("cat nested/name"))

    def test_deletions_renames_modes_and_links_arrive(self) -> None:
        self.sh("mkdir d; for f in d/a gone moved mode linked; do echo $f >$f; done; cp -a . ../b")
        checker = ("rm -rf d gone; mv moved there; chmod 600 mode; ln linked hard; ln -s mode soft;"
                   "mkfifo pipe; :")
        self.passes(checker)
        self.assertEqual(self.sh(LISTING), self.sh(f"cd ../b; {checker}; {LISTING}"))
        for name in ("d/a", "gone", "moved"):
            self.assertEqual([p.read_text() for p in self.kept("previous", name)], [name + "\n"])

    def test_no_other_user_reads_what_a_closed_directory_held(self) -> None:
        self.sh("mkdir dump mount late; mkdir -m 700 own; echo secret >own/key; echo secret >open")
        self.passes("chmod 700 dump mount; echo secret | tee dump/key >mount/key; rm -f own/key",
                    mounts="mount --bind mount mount")
        self.passes("echo secret >late/key", "late depends on", setup="chmod 700 late")
        self.sh("cat dump/key mount/key")
        self.assertTrue(self.kept("previous", "own/key") and self.kept("withheld/*/*", "late/key"))
        found = subprocess.run(OTHER + "grep -rlsx secret .", shell=True, cwd=self.home, text=True,
                               capture_output=True, check=False)
        self.assertEqual(found.stdout, "./top/open\n")


class WithCuts(OnTheModel):
    """Checks follow each other on a disk, and some are cut short."""
    workload = ("--fs", "ext4", "--states", "10", "--cuts", "8", "--load", "10ms",
                "--survives", "power-cut", "--writer",
                "set -e; echo v >{data}/{run}; sync {data}/{run} {data}; echo {run}")
    verdict = "touch $1/seen; sync $1; while read k; do [ -s $1/$k ] || exit 1; done"


class WithoutRoot(OnTheModel):
    user, become = USER, BECOME


class Obstacles(Checks):
    def wait_for(self, process: "subprocess.Popen[str]", ready: Callable[[], bool]) -> None:
        deadline = time.monotonic() + 200
        while not ready() and process.poll() is None:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.001)

    def test_a_commit_on_the_host_during_the_run_stays(self) -> None:
        self.need("git")
        self.sh(REPOSITORY)
        run = self.launch(COMMIT + "; :>../shared/up; until [ -e ../shared/go ]; do sleep .1; done")
        self.wait_for(run, (self.home / "shared/up").exists)
        before = self.sh(f"{COMMIT}; git -C r gc -q; {LISTING}; :>../shared/go")
        self.finish(run, 0, "another program changed")
        self.assertEqual(self.sh(LISTING), before)

    def test_a_log_that_another_program_writes_gets_the_lines_of_both(self) -> None:
        self.sh("echo 0 >log; ln log ../shared/log; echo >../shared/count")
        self.assert_every_check_logged(self.passes(
            "echo check >>log; echo host >>../shared/log; echo >>../shared/count"))

    def test_an_open_database_is_left_alone(self) -> None:
        self.need("sqlite3")
        with contextlib.closing(sqlite3.connect(self.top / "db")) as database:
            database.executescript("pragma journal_mode=wal; create table t(x)")
            before = self.sh(LISTING)
            self.passes("sqlite3 db 'insert into t values (1)'; echo >>log", "or locked")
            self.assertEqual(self.sh(LISTING), before)

    def test_no_tag_arrives_without_the_commit_of_the_setup(self) -> None:
        self.need("git")
        before = self.sh(f"({REPOSITORY}); {LISTING}")
        for checker in ("git -C r tag t$$", "git -C r repack -adq"):
            self.passes(checker, "that the program wrote", setup=COMMIT)
            self.assertEqual(self.sh(LISTING), before)

    def test_a_check_that_is_killed_leaves_no_lock(self) -> None:
        self.need("git")
        before = self.sh(f"({REPOSITORY}); {LISTING}")
        commit = 'cd r; echo 1 >>n; GIT_EDITOR="{} #" git commit -a'
        self.finish(self.launch(commit.format("kill -9 $$ \\$PPID")), 1, "a killed check")
        self.finish(self.launch(commit.format("sleep 999"), "--timeout", "3s"), 1)
        run = self.launch(commit.format(":>../../shared/up; sleep 999"))
        self.wait_for(run, (self.home / "shared/up").exists)
        run.send_signal(signal.SIGINT)
        self.finish(run, 130, "a killed check")
        self.assertEqual(self.sh(LISTING), before)
        self.assertGreater(len(self.kept("withheld/*/written", "r/.git/index.lock")), 1)

    def test_a_full_disk_undoes_the_delivery(self) -> None:
        before = self.sh("mkdir d e z ../out; for f in d/a gone log report; do echo $f >$f; done;"
                         + LISTING)
        for out in (":", "mount --bind ../out ../out"):  # which no rename reaches
            self.passes("rm -r d gone; chmod 700 e; echo >>log; echo >report; mkdir new; :>new/a;"
                        "head -c 9000 /dev/zero >z/big", "as before the run", "ENOSPC",
                        mounts="mount -t tmpfs -o size=4k t z;" + out)
            self.assertEqual(self.sh(LISTING), before)
        self.assertNotEqual(self.kept("withheld/*/written", "z/big"), [])

    def test_nothing_is_removed_that_cannot_be_kept(self) -> None:
        before = self.sh("mkdir ../out; echo >a; head -c 9000 /dev/urandom >b;" + LISTING)
        self.passes("rm a b", "as before the run", mounts="mount -t tmpfs -o size=4k t ../out")
        self.assertEqual(self.sh(LISTING), before)
        self.passes("rm a b", mounts="mount --bind ../out ../out")
        self.assertEqual(os.listdir(self.top), [])
        self.assertEqual([path.stat().st_size for path in self.kept("previous", "b")], [9000])

    def test_a_signal_does_not_stop_the_delivery(self) -> None:
        self.sh("mkdir ../out")
        for number in (signal.SIGINT, signal.SIGKILL):
            self.sh("touch $(seq 100 199)")
            run = self.launch("rm 1*", mounts="mount --bind ../out ../out")  # a sync for each
            self.wait_for(run, lambda: not (self.top / "100").exists())
            run.send_signal(number)
            output = run.communicate(timeout=200)[0]
            if run.returncode == 77:
                self.skipTest(output)
            self.assertEqual(os.listdir(self.top), [], output)

    def test_large_reports_cost_the_log_no_line(self) -> None:
        run = self.launch("yes $$ | head -c 5000000 >report; echo >>log", "--memory", "64MiB")
        self.assert_every_check_logged(self.finish(run, 0))
        self.assertEqual((self.top / "report").stat().st_size, 5_000_000)


main()
