# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The stamps and summary of `make test-release`, and the source archive, in a small repository."""

import os
import runpy
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
COPIED = ("tools/release/nightly tools/release/campaigns tools/release/run_dist.sh "
          "tools/release/source_archive.sh CMakeLists.txt tools/lint/tidy_rules cmake/layers.txt "
          "cmake/archive_commit.txt cmake/PromtactBuildInfo.cmake .gitignore .gitattributes")
os.environ.pop("MAKEFLAGS", None)


class Release(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="promtact-release-")))
        subprocess.run(["cp", "-r", "--parents", *COPIED.split(), self.top], cwd=SOURCE, check=True)
        self.shell("git init -q -b main")
        self.write(".ci/run", '#!/bin/sh\necho "$1" >>build/ran\neval "$STEP"\n')
        self.first = self.commit("results/EVIDENCE.md")

    def shell(self, command, code=0):
        done = subprocess.run(command, shell=True, cwd=self.top, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, f"{command}\n{done.stdout}")
        return done.stdout

    def write(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)
        (self.top / name).chmod(0o755)

    def commit(self, new_file):
        self.write(new_file, "")
        return self.shell("git add -A && git -c user.name=test -c user.email=test@example.org -c "
                          "commit.gpgsign=false commit -qm change && git rev-parse HEAD").strip()

    def ran(self, flags="", step="", code=0):
        self.write("build/ran", "")
        self.shell(f"STEP='{step}' tools/release/nightly --only ci-pure {flags}", code)
        return self.shell("cat build/ran").split()

    def row(self, part="ci-pure"):
        return self.shell(f"grep -F '| `{part}` |' results/RELEASE.md")

    def test_a_part_runs_again_only_after_a_change_to_the_product_or_to_itself(self):
        self.assertEqual(self.ran("--check", code=1), [])
        for file, parts in (("first", "asan pure"), ("docs/a.md", ""), ("wal/a_test.cpp", "asan"),
                            ("wal/a.cpp", "asan pure"), (".ci/setup", "asan pure")):
            self.commit(file)
            self.assertEqual(self.ran("--only ci-asan"), parts.split(), file)
        self.assertEqual(self.ran("--check"), [])

    def test_a_long_part_runs_again_only_after_a_change_to_its_units_or_to_what_they_include(self):
        self.write("Makefile", "build:\n")
        self.write("build/dev/wal/wal_campaign_tests", "#!/bin/sh\necho wal >>build/ran\n")
        for file, runs in (("first", True), ("gates/watch/watch.cpp", False),
                           ("raft/core/a.cpp", False), ("harness/commands/wal/wal.cpp", False),
                           ("wal/core/a.cpp", True), ("uring/a.cpp", True), ("base/a.hpp", True),
                           ("wal/tests/a_campaign.cpp", True), ("cmake/a.cmake", True)):
            self.commit(file)
            self.write("build/ran", "")
            self.shell("tools/release/nightly --only wal-crash-images")
            self.assertEqual(self.shell("cat build/ran"), "wal\n" * runs, file)

    def test_the_release_has_400_states_and_the_deep_set_2000(self):
        for group, has, lacks in (("tests", "400", "2,000"), ("deep", "2,000", "400")):
            listed = self.shell(f"tools/release/nightly --set {group} --list")
            self.assertIn(f"{has} states", listed)
            self.assertNotIn(f"{lacks} states", listed)

    def test_the_summary_has_the_last_pass_its_skips_and_a_later_failure(self):
        self.write("build/CTestTestfile.cmake", "add_test(Runs true)\nadd_test(Needs.Root false)\n"
                   "set_tests_properties(Needs.Root PROPERTIES SKIP_RETURN_CODE 1)")
        self.ran(step=f'"{SOURCE}/tools/build/run_tests.sh" --test-dir build')
        second = self.commit("docs/a.md")
        for flags, code, verdict in (("--again", 1, "fail"), ("", 77, "unsupported")):
            self.ran(flags, f"exit {code}", code)
            self.assertRegex(self.row(), rf"{self.first[:8]} \| \d+ \| 1 test \| "
                                         rf"\*\*{verdict}\*\*: .*{second[:8]}")
            self.assertIn("* `ci-pure`: `Needs.Root`\n",
                          (self.top / "results/RELEASE.md").read_text())
        self.ran()
        shutil.rmtree(self.top / "build")
        self.shell("tools/release/nightly --only ci-asan")
        self.assertRegex(self.row(), rf"{second[:8]} \| \d+ \| nothing \|  \|")
        self.assertIn("| never |", self.row("ci-tsan"))

    def test_a_pass_of_uncommitted_code_does_not_count(self):
        for step in ("touch new.cpp", "rm new.cpp"):
            self.assertEqual(self.ran(step=step), ["pure"])
        self.ran("--check", code=1)
        self.assertFalse((self.top / "results/RELEASE.md").exists())

    def test_a_signal_or_the_time_limit_ends_the_part(self):
        self.ran(step="echo $$ >build/pid; sleep 0.2; kill $PPID; exec sleep 600", code=143)
        self.shell("kill -0 $(cat build/pid)", 1)
        execute = runpy.run_path(str(SOURCE / "tools/release/nightly"))["execute"]
        sleep = ("env", "--default-signal", "sleep", "600")
        self.assertEqual(execute(sleep, self.top / "log", 0.2), "budget_exhausted")

    def test_a_measurement_is_never_recorded_by_an_old_build(self):
        recorder = "build/release/bin/promtact"
        self.write(recorder, "#!/bin/sh\ntouch recorded-by-old\n")
        for recipe, code in (("false", 1), (f"sed -i s/old/new/ {recorder}", 0)):
            self.write("Makefile", f"binary:\n\t{recipe}\n")
            self.shell("tools/release/nightly --only raft-seeds", code)
        self.assertEqual(self.shell("ls recorded-by-*").split(), ["recorded-by-new"])

    def test_an_archive_knows_its_commit_and_whether_it_was_modified(self):
        self.shell("mkdir dist build && tools/release/source_archive.sh dist && "
                   "tools/release/source_archive.sh build && diff -r dist build && "
                   "tar -xf dist/*.gz -C build --strip-components=1")
        self.commit("the commit of the enclosing checkout")
        for change, dirty in (("echo >>results/EVIDENCE.md", "false"),
                              ("echo >>CMakeLists.txt", "true"), ("rm SOURCES.sha256", "true")):
            header = self.shell(f'cd build && {change} && cmake "-DSOURCE_DIR=$PWD" -DOUTPUT=info '
                                "-P cmake/PromtactBuildInfo.cmake && cat info")
            self.assertIn(f'COMMIT "{self.first}"', header)
            self.assertIn(f"DIRTY {dirty}", header)
        self.assertIn("not a git checkout", self.shell("build/tools/release/run_dist.sh", 1))

    def test_a_copy_of_the_examples_has_no_broken_link(self):
        shutil.copytree(SOURCE / "examples", self.top / "examples", symlinks=True)
        self.assertEqual(self.shell("find examples -xtype l"), "")

    def test_dist_names_uncommitted_files_but_not_new_results(self):
        self.write("results/hosts/a/host.json", "")
        self.write("new.cpp", "")
        self.assertEqual(self.shell("tools/release/run_dist.sh", 1).splitlines()[1:],
                         ["?? new.cpp"])


if __name__ == "__main__":
    unittest.main()
