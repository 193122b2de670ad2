# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""scenario.schema.json accepts every shipped scenario, and still refuses wrong ones."""

import json
import pathlib
import re
import unittest

import jsonschema

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCHEMA = json.loads((ROOT / "engine/scenario/scenario.schema.json").read_text())
VALIDATOR = jsonschema.Draft202012Validator(SCHEMA)


class Schema(unittest.TestCase):
    def test_accepts_every_shipped_scenario(self):
        VALIDATOR.check_schema(SCHEMA)
        paths = [*ROOT.glob("examples/**/*.json"), *ROOT.glob("harness/templates/**/*.json.in"),
                 *ROOT.glob("verification/chaos/plan/corpus/chaos_fuzz/*.json")]
        checked = 0
        for path in paths:
            document = json.loads(path.read_text())
            if isinstance(document, dict) and "steps" in document:
                checked += 1
                with self.subTest(path=path):
                    VALIDATOR.validate(document)
        self.assertGreater(checked, 40)

    def test_refuses_unknown_fields_and_wrong_values(self):
        base = {"seed": 1, "nodes": 3, "steps": 10}
        crash = {"type": "crash", "nodes": 1, "on": {"event": "sync"}}
        self.assertTrue(VALIDATOR.is_valid({**base, "faults": [crash]}))
        for wrong in ({"workload": {"held": "1s"}}, {"workload": {"maxSteps": 1}},
                      {"faults": [{**crash, "during": 1}]}, {"faults": [{**crash, "times": 0}]},
                      {"faults": [{**crash, "on": {"event": "sink"}}]},
                      {"faults": [{"type": "quiet", "nodes": 1}]},
                      {"cluster": {"program": ["db"]}}, {"cluster": {"command": "db"}},
                      {"cluster": {"client": {"rate": 0}}},
                      {"cluster": {"roles": {"db": {"nodes": 1, "setup": "true"}}}},
                      {"cluster": {"actions": [{"type": "reboot", "nodes": 1}]}}):
            self.assertFalse(VALIDATOR.is_valid({**base, **wrong}), wrong)

    def test_has_every_field_that_chaos_reads(self):
        source = "".join(path.read_text() for path in ROOT.glob("verification/chaos/plan/*.cpp"))
        read = set(re.findall(r'\.(?:optional_\w+|require_\w+|any)\("(\w+)"', source))
        self.assertGreater(len(read), 60)
        self.assertEqual(read - set(re.findall(r'"(\w+)": \{', json.dumps(SCHEMA))), set())


if __name__ == "__main__":
    unittest.main()
