# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The commands and the node of the simulator's guide. Usage: guide_test.py PROMTACT"""
import os
import pathlib
import re
import unittest

from program_test import NODE, Project

PAGE = (pathlib.Path(__file__).resolve().parents[3] / "docs/simulate/guide.md").read_text()


class Page(Project):
    def test_its_commands_work(self):
        output = ""
        for line in re.search("```sh\n(.*?)```", PAGE, re.DOTALL)[1].splitlines():
            if line.startswith("cd "):
                os.chdir(line[3:])
                continue
            line = line.replace(" sweep ", " sweep --jobs 1 --shrink-runs 0 ")
            output += self.shell(line, int(line.partition("# exit ")[2] or 0))
        self.expect(output, "lost an unsynced rename", "the same, event by event", "1 of 1 cases")
        self.expect(pathlib.Path("bug.html").read_text(), "linearizable", "-- python3 node.py")

    def test_its_own_node_passes_only_while_it_syncs(self):
        self.shell("promtact new abd --template python")
        os.chdir("abd")
        node = re.search("```python\n(.*?)```", PAGE, re.DOTALL)[1]
        for source, code, verdict in ((node, 0, "pass"),
                                      (node.replace(".save(", ".write("), 1, "fail")):
            pathlib.Path("node.py").write_text(source)
            self.expect(self.shell(f"promtact simulate -c scenario.json {NODE}", code),
                        f"verdict   {verdict}")


if __name__ == "__main__":
    unittest.main()
