#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Installs a small project, to check that cmake/installed_headers.txt decides what is installed."""

import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROJECT = {
    "a/include/promtact/a/main.hpp": "#include <promtact/a/part.hpp>\n",
    "a/include/promtact/a/part.hpp": "void part();\n",
    "b/include/promtact/b/unlisted.hpp": "void unlisted();\n",
    "cmake/installed_headers.txt":
        "# comment\na/include/promtact/a/main.hpp\na/include/promtact/a/part.hpp\n",
    "CMakeLists.txt": f"""cmake_minimum_required(VERSION 4.4)
project(small NONE)
set(CMAKE_INSTALL_INCLUDEDIR include)
include("{ROOT}/cmake/PromtactHeaders.cmake")
promtact_install_headers("${{PROJECT_SOURCE_DIR}}/a/include;${{PROJECT_SOURCE_DIR}}/b/include")
"""}
CONFIGURE = ("-S.", "-Bbuild", "-GNinja")
INSTALL = ("--install", "build", "--prefix", "usr")
UNLISTED = "part.hpp is installed but includes promtact/b/unlisted.hpp"


class HeaderList(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="promtact-header-list-")
        self.addCleanup(scratch.cleanup)
        self.root = Path(scratch.name)
        for name, text in PROJECT.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
        self.part = self.root / "a/include/promtact/a/part.hpp"

    def cmake(self, arguments, refusal=None):
        done = subprocess.run(["cmake", *arguments], cwd=self.root, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode != 0, refusal is not None, done.stdout)
        self.assertIn(refusal or "", done.stdout)

    def installed(self):
        return sorted(path.name for path in self.root.glob("usr/include/promtact/*/*"))

    def test_only_listed_headers_are_installed(self):
        self.cmake(CONFIGURE)
        self.cmake(INSTALL)
        self.assertEqual(self.installed(), ["main.hpp", "part.hpp"])

    def test_a_missing_header_is_an_error(self):
        self.part.unlink()
        self.cmake(CONFIGURE, "a/part.hpp is not a file")

    def test_including_an_unlisted_header_is_an_error(self):
        self.part.write_text("#include <promtact/b/unlisted.hpp>\n")
        self.cmake(CONFIGURE, UNLISTED)

    def test_also_if_it_was_added_after_configuring(self):
        self.cmake(CONFIGURE)
        self.part.write_text("#include <promtact/b/unlisted.hpp>\n")
        self.cmake(INSTALL, UNLISTED)
        self.assertEqual(self.installed(), [])


if __name__ == "__main__":
    unittest.main()
