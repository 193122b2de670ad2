#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Installs the runtime component of a build and checks it. usage: installed_test.py BUILD_TREE"""

import gzip
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path

BUILD = Path(sys.argv.pop(1)).resolve()
SOURCE = Path(__file__).resolve().parents[2]
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)


def anchors(page):
    """The anchors that GitHub gives to the headings."""
    found = set()
    for title in re.findall(r"^#+ (.*)", FENCE.sub("", page.read_text("utf-8")), re.MULTILINE):
        title = re.sub(r"\[(.*?)\]\(.*?\)", r"\1", title)
        slug = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        found.add(next(name for name in [slug] + [f"{slug}-{n}" for n in range(1, 99)]
                       if name not in found))
    return found


def broken_links(root):
    """The number of relative links and images below root, and those that lead nowhere."""
    count, broken = 0, []
    for page in sorted(root.rglob("*.md")):
        prose = re.sub(r"`[^`\n]*`", "", FENCE.sub("", page.read_text("utf-8")))
        for link in re.findall(r"(?:\]\(|\b(?:src|href)=\"|^\[[^]]+\]: )([^)\"\s]+)", prose, re.M):
            if re.match(r"[a-z]+:", link):
                continue
            count += 1
            name, _, anchor = link.partition("#")
            target = (page.parent / name).resolve() if name else page
            if not target.exists() or not target.is_relative_to(root) or \
                    (anchor and target.suffix == ".md" and anchor not in anchors(target)):
                broken.append(f"{page.relative_to(root)}: {link}")
    return count, broken


class Installed(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        scratch = tempfile.TemporaryDirectory(prefix="promtact-installed-")
        cls.addClassCleanup(scratch.cleanup)
        cls.work = Path(scratch.name).resolve()
        cls.prefix = cls.work / "prefix"
        cls.doc = cls.prefix / "share/doc/promtact"
        os.environ.pop("DESTDIR", None)
        subprocess.run(["cmake", "--install", BUILD, "--component", "runtime", "--prefix",
                        cls.prefix], check=True, stdout=subprocess.DEVNULL)
        os.environ["PATH"] = f"{cls.prefix}/bin:{cls.work}:{os.environ['PATH']}"

    def shell(self, command, code=0):
        ran = subprocess.run(["bash", "-c", command], cwd=self.work, text=True, check=False,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(ran.returncode, code, f"{command}\n{ran.stdout}")
        return ran.stdout

    def test_every_link_leads_somewhere(self):
        count, broken = broken_links(self.doc)
        self.assertEqual(broken, [])
        self.assertGreater(count, 200)

    def test_the_link_check_can_fail(self):
        pages = self.work / "pages"
        pages.mkdir()
        (pages / "a.md").write_text("# A `b`\n[](#a-b) [](#c) ![](d.png) [](../prefix)\n")
        self.assertEqual(broken_links(pages), (4, ["a.md: #c", "a.md: d.png", "a.md: ../prefix"]))

    def test_no_command_of_a_user_guide_needs_the_source_tree(self):
        needing = []
        for page in [self.doc / "README.md", *self.doc.glob("docs/**/*.md")]:
            if page.stem in ("building", "install"):
                continue
            for kind, block in FENCE.findall(page.read_text("utf-8")):
                for line in block.splitlines():
                    if kind != "sh" and not line.startswith("$ "):
                        continue
                    command = line.split("#")[0]
                    inputs = re.findall(r"(?:-c|-S|check|replay) (examples/\S+)", command)
                    if re.search(r"\bmake |build/(dev|release)|--preset|verification/", command) \
                            or any(not (self.doc / name).exists() and f">{name}" not in block
                                   for name in inputs):
                        needing.append(f"{page.name}: {line}")
        self.assertEqual(needing, [])
        self.assertNotIn("export PATH", (self.doc / "README.md").read_text("utf-8"))

    def test_the_examples_are_complete(self):
        for path in (SOURCE / "examples").rglob("*"):
            name = path.relative_to(SOURCE)
            if path.suffix in (".json", ".py", ".sh", ".edn") and "build" not in name.parts:
                self.assertEqual((self.doc / name).read_bytes(), path.read_bytes(), name)
                self.assertEqual(os.access(self.doc / name, os.X_OK), os.access(path, os.X_OK))

    def test_help_manual_and_guide_give_a_copy_command_after_which_examples_run(self):
        copy = f"cp -r {shlex.quote(str(self.doc))}/examples ."
        manual = gzip.decompress((self.prefix / "share/man/man1/promtact.1.gz").read_bytes())
        self.assertIn(copy, self.shell("promtact help"))
        self.assertIn(copy, manual.decode().replace("\\-", "-"))
        self.assertIn(copy, (self.doc / "README.md").read_text("utf-8"))
        self.shell(copy)
        self.shell("promtact simulate -c examples/scenarios/leader-partition.json")
        self.assertIn("violation",
                      self.shell("promtact check examples/histories/stale-read.edn", 1))
        self.assertIn("fail", self.shell(
            "prefix/libexec/promtact/paxos_mutants sweep -c examples/scenarios/paxos-chaos.json "
            "--protocol x1 --jobs 1 --shrink-runs 0", 1))

    def test_a_new_project_is_told_where_this_installation_is(self):
        self.assertIn("install promtact-dev", self.shell("promtact new early --template register"))
        (self.prefix / "include/promtact").mkdir(parents=True)  # as that package does
        self.assertIn(f"  cmake -B build -DCMAKE_PREFIX_PATH={shlex.quote(str(self.prefix))}\n",
                      self.shell("promtact new register --template register"))

    def test_verify_exports_the_traces_of_a_core_mutant(self):
        # Debian has no TLC. This java keeps what TLC would have been given.
        with zipfile.ZipFile(self.work / "tlc.jar", "w") as jar:
            for name in ("tlc2/TLC.class", "tlc2/module/Json.class"):
                jar.writestr(name, "")
        java = self.work / "java"
        java.write_text(f"#!/bin/sh\n{shutil.which('cp')} traces.ndjson '{self.work}'\n")
        java.chmod(0o755)
        self.shell("promtact verify --jar tlc.jar --model E1,all --runs 3 --out new/tla", 2)
        self.assertTrue((self.work / "new/tla").is_dir())
        self.assertEqual(len((self.work / "traces.ndjson").read_text().splitlines()), 3)


if __name__ == "__main__":
    unittest.main()
