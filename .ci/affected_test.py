#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What a sanitizer step covers, in a small CMake project with a real history."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.dont_write_bytecode = True

import affected  # noqa: E402

PROGRAMS = ["base_tests", "bin/wal-check", "raft_tests", "lin_tests", "bin/gate-check",
            "tool_tests"]
FILES = {
    ".gitignore": "/build/\n",
    "cmake/layers.txt": "unit base base/ :\nunit wal wal/ : base\nunit raft raft/ : wal\n"
                        "unit lin lin/ : base\nunit gates gates/ : base\nunit tool tool/ : base\n",
    "CMakeLists.txt": """cmake_minimum_required(VERSION 3.25)
project(small C)
enable_testing()
add_library(gate gates/gate.c)
foreach(unit base wal raft lin tool)
  add_executable(${unit}_tests ${unit}/test.c)
  add_test(NAME ${unit}.direct COMMAND ${unit}_tests)
  add_test(NAME ${unit}.script COMMAND env $<TARGET_FILE:${unit}_tests>)
endforeach()
add_executable(gate_tests gates/test.c)
target_link_libraries(gate_tests gate)
set_target_properties(wal_tests gate_tests PROPERTIES RUNTIME_OUTPUT_DIRECTORY bin)
set_target_properties(wal_tests PROPERTIES OUTPUT_NAME wal-check)
set_target_properties(gate_tests PROPERTIES OUTPUT_NAME gate-check)
""",
    "lin/include/promtact/lin/lin.h": "",
    "gates/gate.c": "#include <promtact/lin/lin.h>\n",
    "wal/log.c": "int log;\n",
    **{f"{unit}/test.c": "" for unit in ("base", "wal", "raft", "lin", "gates", "tool")},
}


class Selection(unittest.TestCase):
    def setUp(self):
        folder = Path(tempfile.mkdtemp(prefix="promtact-ci-"))
        self.addCleanup(shutil.rmtree, folder)
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(folder), CI_BASE=""))
        self.root = folder / "first"
        self.build = self.root / "build"
        self.root.mkdir()
        self.git("init", "-q", "-b", "main")
        self.commit(FILES)

    def git(self, *words):
        return affected.git(self.root, "-c", "user.name=t", "-c", "user.email=t@example.org",
                            *words)

    def write(self, files):
        for path, text in files.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text)

    def commit(self, files):
        self.write(files)
        self.git("add", "-A")
        self.git("commit", "-qm", "change")

    def clone(self):
        self.git("clone", "-q", ".", "../clone")
        self.root = self.root.parent / "clone"

    def passes(self):
        affected.record_pass(self.root, "asan", affected.provable_tree(self.root, "asan"))

    def units(self, step="asan"):
        return affected.affected_units(self.root, affected.find_base(self.root, step))

    def test_a_fresh_clone_without_a_pass_covers_everything(self):
        self.clone()
        self.assertIsNone(self.units())

    def test_a_pass_counts_in_another_clone_and_for_its_own_step_only(self):
        self.passes()
        self.commit({"wal/log.c": "int changed;\n"})
        self.commit({"README.md": "# x\n", "lin/README.md": "# x\n", "results/x.json": "{}"})
        self.clone()
        self.assertEqual(self.units(), {"wal", "raft"})
        self.assertIsNone(self.units("tsan"))
        self.passes()
        self.assertEqual(self.units(), set())

    def test_dependants_are_followed_through_every_layer(self):
        self.passes()
        self.write({"base/untracked.c": ""})
        self.assertEqual(self.units(), {"base", "wal", "raft", "lin", "gates", "tool"})

    def test_a_moved_file_changes_both_units(self):
        self.passes()
        self.git("mv", "wal/log.c", "tool/log.c")
        self.assertEqual(self.units(), {"wal", "raft", "tool"})

    def test_a_fresh_clone_covers_what_changed_since_the_release(self):
        self.enterContext(mock.patch.object(affected.changes, "RELEASE",
                                            self.git("rev-parse", "HEAD")))
        self.commit({"wal/log.c": "int changed;\n"})
        self.clone()
        self.assertEqual(self.units(), {"wal", "raft"})
        self.passes()
        self.commit({"tool/test.c": "int changed;\n"})
        self.assertEqual(self.units(), {"tool"})
        with mock.patch.dict(os.environ, CI_BASE="none"):
            self.assertIsNone(self.units())

    def test_a_build_file_selects_the_units_in_its_folder(self):
        self.commit({"cmake/layers.txt": FILES["cmake/layers.txt"] + "unit kv wal/kv/ : base\n",
                     "wal/kv/map.c": ""})
        self.passes()
        for path, units in (("wal/CMakeLists.txt", {"wal", "kv", "raft"}),
                            ("wal/kv/CMakeLists.txt", {"kv"}), ("tool/x.cmake", {"tool"})):
            with self.subTest(path=path):
                self.write({path: ""})
                self.assertEqual(self.units(), units)
                (self.root / path).unlink()

    def test_files_outside_every_unit_cover_everything(self):
        self.passes()
        for path in ("cmake/x.cmake", "other/CMakeLists.txt", "CMakePresets.json", ".ci/run",
                     "tools/run_tests.sh", "tools/CMakeLists.txt", "verification/new/x.py"):
            with self.subTest(path=path):
                self.write({path: ""})
                self.assertIsNone(self.units())
                (self.root / path).unlink()

    def test_scripts_and_records_select_nothing_unless_a_unit_owns_them(self):
        self.passes()
        self.write(dict.fromkeys((
            "tools/tidy_rules/changes.py", "tools/api/released.txt", "docs/images/x.png",
            ".ci/affected.py",
            "verification/campaigns/x.py", "cmake/installed_headers.txt", "Makefile"), ""))
        self.assertEqual(self.units(), set())
        self.write({"raft/tools/x.py": "", "lin/testdata/x.md": ""})
        self.assertEqual(self.units(), {"raft", "lin"})

    def test_no_pass_is_recorded_for_a_tree_that_was_not_the_one_tested(self):
        self.write({"wal/log.c": "int dirty;\n"})
        self.passes()
        self.git("checkout", "-q", ".")
        self.assertIsNone(self.units())
        began = affected.provable_tree(self.root, "asan")
        self.commit({"wal/log.c": "int meanwhile;\n"})
        affected.record_pass(self.root, "asan", began)
        self.assertIsNone(self.units())

    def test_an_assumed_base_narrows_the_run_and_proves_nothing(self):
        self.clone()
        self.commit({"tool/test.c": "int changed;\n"})
        self.assertEqual(self.units(), {"tool"})
        self.passes()
        self.git("update-ref", "refs/remotes/origin/main", "HEAD")
        with mock.patch.dict(os.environ, CI_BASE="HEAD"):
            self.assertEqual(self.units(), set())
            self.passes()
        self.assertIsNone(self.units())

    def test_a_base_that_does_not_exist_is_an_error(self):
        with mock.patch.dict(os.environ, CI_BASE="absent"):
            self.assertRaises(subprocess.CalledProcessError, self.units)

    def test_the_searches_run_for_their_dependencies_and_for_any_command(self):
        self.commit({"cmake/layers.txt": FILES["cmake/layers.txt"] + "unit chaos chaos/ : lin\n"
                     "unit harness harness/ : chaos raft\n"})
        self.passes()
        for unit, runs in (("chaos", True), ("lin", True), ("base", True), ("harness", True),
                           ("cmake", True), ("raft", False), ("gates", False)):
            with self.subTest(unit=unit):
                self.write({f"{unit}/new.c": ""})
                self.assertEqual(affected.affects_searches(self.root, "asan"), runs)
                (self.root / unit / "new.c").unlink()

    def test_slow_tests_are_left_out_only_where_nothing_they_use_changed(self):
        def left_out():
            return affected.unaffected_labels(self.root, "asan", self.build)

        self.configure()
        self.assertEqual(left_out(), set())
        self.passes()
        self.write({"lin/include/promtact/lin/lin.h": "int changed;\n"})
        self.assertEqual(left_out(), {"base", "wal", "raft", "tool"})
        with mock.patch.dict(affected.STARTED, tool={"lin"}):
            self.assertEqual(left_out(), {"base", "wal", "raft"})

    def configure(self):
        self.write({"build/.cmake/api/v1/query/codemodel-v2": ""})
        subprocess.run(["cmake", "-S", self.root, "-B", self.build, "-G", "Ninja"], check=True,
                       stdout=subprocess.DEVNULL)

    def test_programs_follow_includes_and_links_and_only_their_tests_run(self):
        self.configure()
        (self.build / "bin").mkdir(exist_ok=True)
        for program in PROGRAMS:
            shutil.copy("/bin/true", self.build / program)
        self.assertEqual(affected.choose(self.root, "asan", self.build, PROGRAMS), PROGRAMS)
        self.passes()
        self.assertEqual(affected.choose(self.root, "asan", self.build, PROGRAMS), [])
        self.write({"lin/include/promtact/lin/lin.h": "int changed;\n"})
        self.assertEqual(affected.choose(self.root, "asan", self.build, PROGRAMS),
                         ["lin_tests", "bin/gate-check"])
        self.assertEqual(affected.choose(self.root, "asan", self.build,
                                         ["wal_tests", "gate_tests"]), ["gate_tests"])
        ran = subprocess.run(["ctest", "--test-dir", self.build, "-E",
                              affected.tests_without_program(self.build)],
                             check=True, stdout=subprocess.PIPE, text=True).stdout
        self.assertEqual(re.findall(r"Start +\d+: (\S+)", ran), ["lin.direct", "lin.script"])


if __name__ == "__main__":
    unittest.main()
