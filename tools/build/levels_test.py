# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The three levels of the tests, and what enforces them. usage: levels_test.py BUILD_TREE"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

BUILD = Path(sys.argv.pop(1)).resolve()
SOURCE = Path(__file__).resolve().parents[2]
# What an enclosing `make test` would pass on to the commands under test.
for inherited in "MAKEFLAGS LABEL FILTER LEVEL PRESET TARGET".split():
    os.environ.pop(inherited, None)


class Levels(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="promtact-levels-")))

    def shell(self, command, passes=True):
        done = subprocess.run(command, shell=True, cwd=self.top, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode == 0, passes, f"{command}\n{done.stdout}")
        return done.stdout

    def write(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)

    def copy(self, *names):
        for name in names:
            self.write(name, "")
            shutil.copy(SOURCE / name, self.top / name)

    def project(self, body):
        """Our Makefile and CI around a small project, which needs no package."""
        self.copy("Makefile", "CMakePresets.json", ".ci/run", ".ci/setup",
                  *(f"tools/build/{name}" for name in (
                      "as_user.sh", "jobs.sh", "run_build.sh", "run_tests.sh", "sudo_shell.sh",
                      "test_output.py", "maintainers.mk")))
        self.write(".ci/packages.txt", "")
        self.write("CMakeLists.txt", "cmake_minimum_required(VERSION 4.4)\n" + body)

    def test_every_test_of_this_build_has_one_level(self):
        # From a folder of its own, because ctest would replace the log of the run in progress.
        self.write("CTestTestfile.cmake", f'subdirs("{BUILD}")')
        tests = json.loads(self.shell("ctest --show-only=json-v1 2>/dev/null"))["tests"]
        self.assertGreater(len(tests), 50)
        for test in tests:
            labels = {one["name"]: one["value"] for one in test["properties"]}.get("LABELS", [])
            self.assertEqual(len({"level-quick", "level-ci", "level-release"} & set(labels)), 1,
                             test["name"])

    def test_each_command_runs_its_tests_and_says_what_it_left(self):
        self.project(f"""project(small NONE)
            enable_testing()
            set(PROMTACT_TESTS ON)
            include("{SOURCE}/cmake/PromtactTests.cmake")
            promtact_test_targets()
            set(PROMTACT_RELEASE_TESTS moved)
            promtact_script_test(unit QUICK LABELS unit COMMAND touch ran-unit)
            promtact_script_test(moved LABELS kernel COMMAND touch ran-moved)
            promtact_script_test(whole SAMPLE -part COMMAND sh -c "touch ran-script$1" -)
            foreach(kind kernel slow campaign)
              promtact_script_test(${{kind}} LABELS ${{kind}} COMMAND touch ran-${{kind}})
            endforeach()""")
        for command, ran, left in (("make test", "unit", ["ci", "test-release"]),
                                   (".ci/run test", "kernel script-part unit", ["test-release"]),
                                   (".ci/run slow", "moved script slow", []),
                                   ("make test LABEL=kernel", "kernel moved", []),
                                   ("make test LABEL=campaign", "campaign", []),
                                   ("make test FILTER=^[km]", "kernel moved", [])):
            self.assertEqual(re.findall(r"Left to `make (\S+)`", self.shell(command)), left)
            self.assertEqual(self.shell("ls ran-* | cut -c5-; rm ran-*").split(), ran.split())
        self.assertIn("quick or ci", self.shell("make test LEVEL=all", passes=False))

    def test_a_warning_fails_ci_even_if_the_file_was_already_built(self):
        self.project("project(small C)\nadd_compile_options(-Wall)\nadd_library(a a.c)")
        self.write("a.c", "void f(void) { int unused; }")
        self.shell("make build")
        self.assertIn("the compiler printed", self.shell(".ci/run build", passes=False))
        self.write("a.c", "void f(void) {}")
        self.shell(".ci/run build")


if __name__ == "__main__":
    unittest.main()
