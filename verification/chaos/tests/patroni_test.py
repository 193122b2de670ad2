# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""examples/patroni loses acknowledged writes in a failover, unless it replicates synchronously.

usage: [PATRONI_ROOT=PATH] patroni_test.py PROMTACT

Without PATRONI_ROOT the host's packages are used, if it has them.
"""

import json
import os
import pathlib
import re
import sys

import yaml

from script_fixture import Case, main

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "examples/patroni"
ROOT = os.path.abspath(os.environ.get("PATRONI_ROOT", "/"))
NEEDED = ("bin/patroni", "bin/etcd", "bin/etcdctl", "sbin/haproxy",
          "lib/postgresql/15/bin/postgres", "lib/python3/dist-packages/etcd")


class Patroni(Case):
    def fail_over(self, sync, code):
        # What SYNC=... docker compose -f compose.yaml -f failover.yaml config prints.
        text, count = re.subn(r"(synchronous_mode\w*: |''sync''\) = )true", r"\1" + sync,
                              (EXAMPLE / "compose.json").read_text())
        self.assertEqual(count, (EXAMPLE / "compose.yaml").read_text().count("${SYNC"))
        document = json.loads(text)
        failover = yaml.safe_load((EXAMPLE / "failover.yaml").read_text())
        scenario = document["x-promtact"]["scenario"]
        scenario.update(failover["x-promtact"]["scenario"])
        scenario["cluster"]["directory"] = str(EXAMPLE)
        (self.home / "compose.json").write_text(json.dumps(document))
        self.finish(self.start("compose", "compose.json", "--strict", "--out", "s.json",
                               "--image", "patroni:bookworm=" + ROOT), 0)
        output = self.finish(self.start("chaos", "-c", "s.json", "--yes-really", "--out", "out"),
                             code)
        self.assertIn("promoted self to leader",
                      "".join(line for node in (5, 6, 7) for line in self.log(f"node-{node}")))
        return output

    def test_strict_synchronous_replication_loses_nothing(self):
        self.fail_over("true", 0)

    def test_asynchronous_replication_loses_writes(self):
        self.assertRegex(self.fail_over("false", 1), r"verdict: fail\n.*lost")


if __name__ == "__main__":
    if ROOT == "/" and not all(os.path.exists("/usr/" + path) for path in NEEDED):
        print("skipped: needs PATRONI_ROOT; see examples/patroni/README.md")
        sys.exit(77)
    main()
