# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""`promtact chaos` beside programs that take its CPU. Usage: overload_test.py PROMTACT"""

import os
import subprocess

from script_fixture import Case, main

PINNED = ["taskset", "-c", str(min(os.sched_getaffinity(0))), "sh", "-c"]


class Overload(Case):
    def test_the_wait_for_a_cpu_does_not_count(self) -> None:
        # The start takes 1 CPU second, and so at least 7 s beside 6 rivals.
        for _ in range(6):
            rival = subprocess.Popen([*PINNED, "ulimit -t 2; while :; do :; done"],
                                     start_new_session=True)
            self.addCleanup(rival.wait)
            self.addCleanup(rival.kill)
        server = "(ulimit -t 1; while :; do :; done); : >{data}/up; exec sleep 600"
        cluster = {"command": [*PINNED, server],
                   "ready": {"command": ["sh", "-c", "test -e {data}/up || ! sleep 0.5"],
                             "timeout": "6s"},
                   "client": {"command": ["sh", "client.sh", "{config}/..", "/"],
                              "timeout": "60s", "minOperations": 10, "freshKeys": True}}
        self.finish(self.chaos(cluster), 0)

    def test_nor_do_the_scraps_of_cpu_time_between_such_waits(self) -> None:
        for _ in range(3):
            rival = subprocess.Popen([*PINNED, "ulimit -t 6; while :; do :; done"])
            self.addCleanup(rival.wait)
            self.addCleanup(rival.kill)
        server = "(ulimit -t 4; while :; do :; done); : >{data}/up; exec sleep 600"
        cluster = {"command": [*PINNED, server],
                   "ready": {"command": ["sh", "-c", "test -e {data}/up || ! sleep 0.5"],
                             "timeout": "4s"},
                   "client": {"command": ["sh", "client.sh", "{config}/..", "/"],
                              "timeout": "60s", "minOperations": 10, "freshKeys": True}}
        self.finish(self.chaos(cluster), 0)

    def test_nor_does_that_of_a_starting_client(self) -> None:
        for _ in range(6):
            rival = subprocess.Popen([*PINNED, "ulimit -t 2; while :; do :; done"],
                                     start_new_session=True)
            self.addCleanup(rival.wait)
            self.addCleanup(rival.kill)
        client = "(ulimit -t 1; while :; do :; done); exec sh client.sh {data} /"
        cluster = {"command": ["sleep", "600"], "ready": {"command": ["true"], "timeout": "5s"},
                   "client": {"command": [*PINNED, client], "timeout": "60s",
                              "minOperations": 20, "freshKeys": False}}
        self.finish(self.chaos(cluster, workload={"clients": 1}), 0)


if __name__ == "__main__":
    main()
