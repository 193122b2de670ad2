# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Where the time of a run goes. Usage: phases_test.py PROMTACT"""

import os
import subprocess
import time

from script_fixture import Case, main

CLIENT = {"command": ["sh", "client.sh", "{data}", "/"], "timeout": "100s", "minOperations": 20,
          "freshKeys": False}
SLOW_START = {"command": ["sh", "-c", "exec sleep 600"],
              "ready": {"command": ["sleep", "0.4"], "timeout": "100s"}, "client": CLIENT}


class Phases(Case):
    def test_each_wait_counts_for_its_phase_and_only_once(self):
        cluster = {**SLOW_START, "checks": [{"name": "slow", "command": ["sleep", "0.5"]}]}
        began = time.monotonic_ns()
        self.finish(self.chaos(cluster, faults=[{"type": "crash", "nodes": [1], "start": 20}]), 0)
        elapsed = time.monotonic_ns() - began
        phases = self.report()["phases"]
        least = {"network": 0, "machines": 0, "startup": 0.4, "workload": 0.3, "recovery": 0.4,
                 "read_back": 0, "check": 0.5, "teardown": 0}
        self.assertEqual(list(phases), [name + "_ns" for name in least])
        for name, seconds in least.items():
            self.assertGreater(phases[name + "_ns"], seconds * 1e9, name)
        self.assertLess(sum(phases.values()), elapsed)

    def test_a_cluster_that_does_not_start_has_no_workload(self):
        self.finish(self.chaos({**SLOW_START, "command": ["false"], "ready": {"port": 1}}), 1)
        self.assertEqual(self.report()["phases"]["workload_ns"], 0)

    def test_a_node_has_a_small_socket_table_with_the_usual_limits(self):
        prefix = "/proc/sys/net/ipv4/tcp_"
        if not os.access(prefix + "child_ehash_entries", os.W_OK):
            self.skipTest("needs Linux 6.1 and a writable /proc/sys")
        show = ["cat", *(prefix + name for name in ("ehash_entries", "max_tw_buckets",
                                                    "max_syn_backlog"))]
        usual = subprocess.check_output(["unshare", "-n", *show], text=True)
        self.finish(self.chaos({**SLOW_START, "init": show}, ":"), 0)
        self.assertEqual(self.log("node-1"), ["8192", *usual.split()[1:]])
        self.assertEqual(subprocess.check_output(["unshare", "-n", *show], text=True), usual)


main()
