#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Our Makefile around a small project: how many compilers it runs, as whom, and what it prints."""

import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
USER = 65534
GIB = 1 << 30
PLAIN = {"PATH": os.environ["PATH"], "CCACHE_DISABLE": "1"}
SUDO = {**PLAIN, "SUDO_UID": str(USER), "SUDO_GID": str(USER), "HOME": "/root"}


class Checkout(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="promtact-make-")))
        for name in ("Makefile", "CMakePresets.json", ".ci/setup", "tools/build/maintainers.mk",
                     "tools/build/test_output.py", *SOURCE.glob("tools/build/*.sh")):
            self.write((SOURCE / name).relative_to(SOURCE), "")
            shutil.copy(SOURCE / name, self.top / (SOURCE / name).relative_to(SOURCE))
        self.write(".ci/packages.txt", "")

    def write(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)

    def project(self, body):
        self.write("CMakeLists.txt", "cmake_minimum_required(VERSION 4.4)\nproject(small NONE)\n"
                   f"enable_testing()\n{body}\n")

    def shell(self, command, code=0, env=PLAIN, **options):
        done = subprocess.run(command, shell=True, cwd=self.top, env=env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options)
        self.assertEqual(done.returncode, code, f"{command}\n{done.stdout}")
        return done.stdout


class Compilers(Checkout):
    def jobs(self):
        return int(self.shell("OMP_NUM_THREADS=64 tools/build/jobs.sh host"))

    def test_the_available_memory_counts_and_not_the_total(self):
        self.assertEqual(self.jobs(), 64)
        for gib, jobs in (200, 64), (6, 6), (0, 1):
            self.write("host/proc/meminfo", f"MemTotal: {GIB} kB\nMemAvailable: {gib << 20} kB\n")
            self.assertEqual(self.jobs(), jobs)

    def test_each_cgroup_of_version_2_counts_without_its_page_cache(self):
        self.write("host/proc/self/cgroup", "0::/pod/app\n")
        for file, text, jobs in (("pod/app/memory.max", "max", 64),
                                 ("pod/memory.max", 16 * GIB, 16),
                                 ("pod/memory.stat", f"anon {5 * GIB}\nfile {9 * GIB}", 11),
                                 ("pod/app/memory.high", 8 * GIB, 8),
                                 ("pod/cpu.max", "max 100000", 8),
                                 ("cpu.max", "250000 100000", 3)):
            self.write(f"host/sys/fs/cgroup/{file}", f"{text}\n")
            self.assertEqual(self.jobs(), jobs, file)

    def test_a_container_of_version_1_sees_its_group_as_the_top(self):
        self.write("host/proc/self/cgroup", "3:memory:/docker/a\n2:cpu,cpuacct:/docker/a\n")
        for file, text, jobs in (("memory/memory.limit_in_bytes", 9223372036854771712, 64),
                                 ("memory/memory.limit_in_bytes", 9 * GIB, 9),
                                 ("memory/memory.stat", f"rss 1\ntotal_rss {2 * GIB}", 7),
                                 ("cpu,cpuacct/cpu.cfs_period_us", 50000, 7),
                                 ("cpu,cpuacct/cpu.cfs_quota_us", -1, 7),
                                 ("cpu,cpuacct/cpu.cfs_quota_us", 100000, 2)):
            self.write(f"host/sys/fs/cgroup/{file}", f"{text}\n")
            self.assertEqual(self.jobs(), jobs, file)

    def test_the_build_gets_that_number_unless_the_user_gives_one(self):
        self.project('add_custom_target(a ALL sh -c "env | grep BUILD_PARALLEL" VERBATIM)')
        self.write("tools/build/jobs.sh", "#!/bin/sh\necho 7\n")
        self.assertIn("LEVEL=7\n", self.shell("make build"))
        self.assertIn("LEVEL=3\n", self.shell("make build JOBS=3"))


class Output(Checkout):
    def test_a_build_lists_no_step_but_shows_a_failure(self):
        self.project("add_custom_target(good ALL true COMMENT Building)\n"
                     "add_custom_target(bad cat absent)")
        self.assertNotIn("Building", self.shell("make build"))
        self.assertRegex(self.shell("make build TARGET=bad", 2), "(?s)FAILED.*absent: No such")

    def test_skipped_tests_are_listed_once_by_reason(self):
        self.write("gtest", "[ RUN      ] A.B\na.cpp:1: Skipped\nneeds root\n[  SKIPPED ] A.B\n")
        self.write("script", "looking\nskipped: needs etcd\n")
        self.project("add_custom_target(promtact_quick_tests)\n" + "".join(
            f'add_test({name} sh -c "cat {self.top}/{file}; exit {code}")\n'
            f"set_tests_properties({name} PROPERTIES LABELS level-quick SKIP_RETURN_CODE 77)\n"
            for name, file, code in (("Net.Drops", "gtest", 77), ("Net.Delays", "gtest", 77),
                                     ("Disk.Cuts", "gtest", 77), ("Etcd.Runs", "script", 77),
                                     ("Log.Appends", "script", 0))))
        printed = self.shell("make test")
        self.assertRegex(printed, r"(?s)100% tests passed out of 5\n.*by reason:\n  needs etcd: "
                                  r"Etcd.Runs\n  needs root: Disk.Cuts, Net.\* \(2\)\n")
        self.assertEqual(printed.count("Etcd.Runs"), 1)

    def test_the_command_that_repeats_the_gates_has_their_settings_but_no_token(self):
        self.project("add_custom_target(promtact_host)")
        self.write("build/release/bin/promtact-host",
                   '#!/bin/sh\nprintf "%s\\n" "$PROMTACT_MAKE_COMMAND" "$@"\n')
        (self.top / "build/release/bin/promtact-host").chmod(0o755)
        first = self.shell("make -s gates HOST_ONLY=1 CLASS=full TOKEN=secret "
                           """DIRECTORY="it's \\$\\$a" """)
        self.assertNotIn("secret", first)
        self.assertIn("--directory\nit's $a\n", first)
        self.assertEqual(self.shell(first.splitlines()[0] + " -s"), first)


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class Sudo(Checkout):
    def setUp(self):
        super().setUp()
        self.project("add_custom_target(promtact_quick_tests ALL id -u >built-by)\n"
                     'add_test(A.Runs sh -c "id -u >tested-by")\n'
                     "set_tests_properties(A.Runs PROPERTIES LABELS level-quick)")

    def ids(self):
        return self.shell("cat build/dev/built-by build/dev/tested-by").split()

    def test_it_builds_as_the_user_who_can_then_test_and_clean(self):
        self.shell(f"chown -R {USER}:{USER} . && mkdir -p build/dev/old && touch roots-own")
        self.shell("make test", env=SUDO)
        self.assertEqual(self.ids(), [str(USER), "0"])
        self.assertEqual(self.shell("find . -uid 0"), "./roots-own\n")
        self.shell("make test clean", user=USER, group=USER, extra_groups=[])

    def test_a_checkout_of_roots_stays_roots(self):
        self.shell("make test", env=SUDO)
        self.assertEqual(self.ids(), ["0", "0"])
        self.assertEqual(self.shell("find . ! -uid 0"), "")

    def test_no_link_gives_away_a_file_outside(self):
        self.shell(f"chown -R {USER} . && mkdir -p build outside && touch outside/a outside/b && "
                   "ln outside/a build/hard && ln -s ../outside build/soft && ln -s outside dist")
        self.shell("make help", env=SUDO)
        self.assertEqual(self.shell("find outside ! -uid 0"), "")

    def test_a_stopped_command_ends_and_leaves_no_file_of_roots(self):
        self.shell(f"chown -R {USER} .")
        for send, number in (os.killpg, signal.SIGINT), (os.kill, signal.SIGTERM):
            recipe = "wait: ; @mkdir -p build/$$$$ && echo ready && exec sleep 600"
            with subprocess.Popen(["env", "--default-signal", "make", "-f", "Makefile", "-f", "-",
                                   "wait"], cwd=self.top, env=SUDO, text=True,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, start_new_session=True) as make:
                make.stdin.write(recipe)
                make.stdin.close()
                self.assertEqual(make.stdout.readline(), "ready\n")
                send(make.pid, number)
                make.stdout.read()
            self.assertEqual(self.shell("find . -uid 0"), "")


if __name__ == "__main__":
    unittest.main()
