# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs the first example of the guides to searches, Compose projects and Maelstrom programs.

usage: guides_test.py PROMTACT
"""

import os
import pathlib
import re
import shutil
import subprocess
import unittest

from script_fixture import PROMTACT, Case, main

DOCS = pathlib.Path(__file__).resolve().parents[3] / "docs"


def first_block(page: str, language: str) -> str:
    return str(re.findall(f"```{language}\n(.*?)```", (DOCS / page).read_text(), re.DOTALL)[0])


class Guides(Case):
    def follow(self, commands: str) -> str:
        """Each line must exit with 0, or with N if it ends in "# exit N"."""
        environment = {**os.environ, "PATH": f"{os.path.dirname(PROMTACT)}:{os.environ['PATH']}"}
        output = ""
        for line in commands.splitlines():
            done = subprocess.run(line, shell=True, cwd=self.home, env=environment, text=True,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, check=False)
            if done.returncode == 77:
                self.skipTest(done.stdout)
            self.assertEqual(done.returncode, int(line.partition("# exit ")[2] or 0), done.stdout)
            output += done.stdout
        return output

    def test_a_search_finds_the_missing_sync(self) -> None:
        commands = first_block("chaos/search.md", "sh")
        # Shrinking takes minutes, and has its own tests.
        output = self.follow(commands.replace("--search", "--search --shrink-time 0"))
        self.assertIn("found: lost writes on ext4", output)
        self.assertIn("rerun: promtact chaos -c chaos-search/failure.json --yes-really", output)

    @unittest.skipUnless(shutil.which("redis-server"), "needs redis-server")
    def test_a_converted_redis_loses_writes(self) -> None:
        page = "chaos/compose.md"
        (self.home / "compose.json").write_text(first_block(page, "json"))
        output = self.follow(first_block(page, "sh"))
        self.assertIn(first_block(page, "text"), output)
        self.assertIn("found: lost writes", output)

    def test_maelstrom_ids_collide_until_they_name_their_node(self) -> None:
        page = "simulate/maelstrom.md"
        node, command = first_block(page, "python"), first_block(page, "sh")
        (self.home / "ids.py").write_text(node)
        self.assertIn('the property "ids are unique" was violated', self.follow(command))
        (self.home / "ids.py").write_text(node.replace("= count", '= [request["dest"], count]'))
        self.assertIn("result: pass", self.follow(command.partition("#")[0]))


if __name__ == "__main__":
    main()
