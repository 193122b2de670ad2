# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Default settings on a host with many CPUs or mounts. usage: large_host_test.py PROMTACT"""

import pathlib
import resource
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "verification/chaos/tests"))
from script_fixture import PROMTACT, Case, main, make_root  # noqa: E402

MANY_CPUS = """#include <string.h>
int sched_getaffinity(int pid, size_t size, void* set) {
    memset(set, 0, size); memset(set, 0xff, 64 / 8); return 0; }
"""
SAVE = "echo new >t && sync t && mv t f && sync ."
HAS_LIMIT = '[ "$(ulimit -Sn)" = 1000 ] && '


class LargeHost(Case):
    def setUp(self):
        super().setUp()
        before = resource.getrlimit(resource.RLIMIT_NOFILE)
        if before[1] <= 8192:
            self.skipTest("needs a hard limit of over 8,192 open files")
        resource.setrlimit(resource.RLIMIT_NOFILE, (1000, before[1]))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, before)

    def powercut(self, host, *flags):
        self.finish(subprocess.Popen(
            ["unshare", "-m", "sh", "-ec", f'{host}; exec "$@"', "-", PROMTACT, "powercut", *flags,
             "--setup", "echo old >f", "--", "sh", "-c", HAS_LIMIT + SAVE], cwd=self.home,
            text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT), 0, "result: pass")

    def test_powercut_on_64_cpus_within_a_low_hard_limit(self):
        if "libasan" in subprocess.getoutput(f"ldd {PROMTACT}"):
            self.skipTest("the sanitizer must be the first library")
        subprocess.run("cc -shared -fPIC -o cpus.so -x c -", shell=True, cwd=self.home, check=True,
                       text=True, input=MANY_CPUS)
        self.powercut("ulimit -Hn 1000; export LD_PRELOAD=$PWD/cpus.so")

    def test_powercut_with_500_mounts(self):
        # Each recursive bind doubles them.
        self.powercut("mkdir m; mount -t tmpfs none m; for n in $(seq 9); do "
                      "mkdir m/$n; mount --rbind m m/$n; done", "--quick")

    def test_powercut_with_ptrace_keeps_the_limit(self):
        self.powercut(":", "--recorder", "ptrace", "--quick")

    def test_nodes_and_the_test_of_chaos_keep_the_limit(self):
        make_root(self.home / "root", "1")
        for root in {}, {"root": "root"}:
            node = {"command": ["sh", "-c", "ulimit -Sn; : >{data}/up; exec sleep 600"],
                    "ready": {"command": ["test", "-e", "{data}/up"], "timeout": "100s"}}
            self.finish(self.chaos({**node, **root}, "ulimit -Sn >&2; " + HAS_LIMIT + "true"), 0)
            self.assertIn("1000", self.log("node-1"))

    def test_a_container_has_a_limit_of_its_own(self):
        make_root(self.home / "root", "1")
        node = {"root": "root", "container": {"cmd": ["sh", "-c", "ulimit -Sn; exec sleep 600"]},
                "ready": {"command": ["grep", "-qx", "[0-9]*", str(self.out / "logs/node-1.log")],
                          "timeout": "100s"}}
        self.finish(self.chaos(node, "true"), 0)
        self.assertIn("8192", self.log("node-1"))

    def test_a_simulated_node_keeps_the_limit(self):
        self.finish(self.start("new", "abd", "--template", "python"), 0)
        self.finish(self.start("simulate", "-c", "abd/scenario.json", "--", "sh", "-c",
                               HAS_LIMIT + "exec python3 abd/node.py"), 0)


if __name__ == "__main__":
    main()
