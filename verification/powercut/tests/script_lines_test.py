# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The lines of Python and Node.js scripts in reports. Usage: script_lines_test.py PROMTACT

PROMTACT_PYTHONS may list further interpreters, separated by spaces.
"""

import json
import os
import pathlib
import random
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "chaos/tests"))
from script_fixture import Case, main  # noqa: E402

PYTHONS = {os.path.realpath(path) for path in
           (sys.executable, "/usr/bin/python3", *os.environ.get("PROMTACT_PYTHONS", "").split())
           if os.path.exists(path)}
FILLERS = ("    x = 1\n", "\n" * 300, "    for x in range(3):\n        x += 1\n",
           "    x = [" + "os.sep, " * 200 + "]\n", "    x = max(\n        1,\n\n        2)\n",
           "    try:\n        1 / 0\n    except ArithmeticError:\n        pass\n")
TWO_PLACES = """import os
def first(): os.write(os.open("f-1", os.O_WRONLY), b"n")
def second(): os.write(os.open("f-2", os.O_WRONLY), b"n")
first()
second()
"""


class ScriptLines(Case):
    def causes(self, program, name, text, *flags, code=1, setup="printf o >f", hazard="power-cut"):
        (self.home / name).write_text(text, encoding="utf-8")
        output = self.finish(self.start("powercut", "--json", "--confirm", "none", "--jobs", "1",
                                        "--survives", hazard, "--setup", setup, *flags, "--",
                                        program, str(self.home / name)), code)
        if "lacks libdw" in output or "only on x86-64" in output:
            self.skipTest("this build records no stacks")
        return json.loads(output[output.index("{\n"):])["causes"]

    def expect_line(self, program, name, text, **settings):
        cause = self.causes(program, name, text, **settings)[0]
        self.assertEqual(
            (os.path.basename(cause["source"]["file"]), cause["source"]["line"]),
            (name, text[:text.index("HERE")].count("\n") + 1), cause["stack"])
        self.assertEqual(cause["stack_note"], "")
        return cause

    def test_generated_python(self):
        starts = ("keep()", "import threading; t = threading.Thread(target=keep); t.start()",
                  "os.wait() if os.fork() else keep()", "list(map(lambda _: keep(), [1]))")
        calls = ("os.write(os.open('f', os.O_WRONLY), b'n')", "pathlib.Path('f').write_text('n')")
        for python in PYTHONS:
            for seed, name in enumerate(("a b.py", "\xe9.py", "\u20ac.py", "\U0001f4be.py")):
                draw = random.Random(seed)
                before, after = ("".join(draw.choices(FILLERS, k=8)) for _ in range(2))
                with self.subTest(python=python, seed=seed):
                    cause = self.expect_line(
                        python, name, f"import os, pathlib\ndef keep():\n{before}"
                        f"    {calls[seed % 2]}  # HERE\n{after}{starts[seed]}\n")
                    self.assertEqual(cause["source"]["function"], "keep")

    def test_a_call_through_a_library_has_the_line_and_keeps_its_entry(self):
        cause = self.causes(sys.executable, "s.py", "import sqlite3\nc = sqlite3.connect('d')\n"
                            "c.executescript('pragma synchronous=off; create table t(a)')",
                            setup=": >d")[0]
        self.assertEqual(cause["stack"][-1]["line"], 3)
        self.assertNotIn("s.py", cause["accept"])

    def test_an_entry_accepts_one_function_and_an_earlier_entry_all(self):
        def run(python, entry, code):
            (self.home / "known").write_text(entry)
            return self.causes(python, "s.py", TWO_PLACES, "--accept", "known", code=code,
                               setup="printf o | tee f-1 f-2")
        entry = "lost unsynced_data write f-#"
        for python in PYTHONS:
            [cause] = run(python, entry + " in s.py:first", 1)
            self.assertEqual(cause["accept"], entry + " in s.py:second")
            run(python, entry, 0)
            run(python, entry + " in _Py_write_impl", 0)

    def test_node(self):
        if not shutil.which("node"):
            self.skipTest("needs node")
        for call in ("writeFileSync('f', 'n', {flag: 'r+'})",
                     "fs.writeFile('f', 'n', {flag: 'r+'}, () => {})",
                     "fs.createWriteStream('f', {flags: 'r+'}).end('n')",
                     "const file = await fs.promises.open('f', 'r+');\nawait file.write('n')",
                     "fs.promises.writeFile('/dev/null', 'x');\n"
                     "await fs.promises.writeFile('f', 'n', {flag: 'r+'})"):
            with self.subTest(call):
                cause = self.expect_line(
                    "node", "a b.mjs", f"import fs, {{writeFileSync}} from 'fs';\n{call} // HERE")
                self.assertNotIn("mjs", cause["accept"])
        self.expect_line("node", "s.cjs", """const fs = require('fs'), fd = fs.openSync('t', 'w');
            fs.writeSync(fd, 'n'.repeat(9000)); // HERE
            fs.fsyncSync(fd); fs.renameSync('t', 'f'); fs.fsyncSync(fs.openSync('.'));""",
                         hazard="full-disk")


if __name__ == "__main__":
    main()
