# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What a node sees of the `posix` disk. Usage: recorder_test.py PROMTACT"""


from script_fixture import Case, main

NODE = """
import ctypes, os, signal, sys, time
data = os.open(sys.argv[1], os.O_RDONLY)
os.statvfs(data)
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0003, 0.0003)
syncfs = ctypes.CDLL(None).syncfs
failed = sum(syncfs(data) != 0 for _ in range(2000))
signal.setitimer(signal.ITIMER_REAL, 0)
print("failed", failed, flush=True)
while time.time():
    time.sleep(0.01)
"""


class Recorder(Case):
    def test_no_signal_interrupts_a_sync_under_either_tracer(self):
        cluster = {"command": ["/usr/bin/python3", "-SBc", NODE, "{data}"],
                   "disk": {"fileSystem": "posix"},
                   "ready": {"command": ["grep", "-q", "failed", f"{self.out}/logs/node-1.log"]}}
        clock = {"type": "clock", "nodes": 1, "jump": "1s", "start": 1}
        for faults in ([], [clock]):
            self.finish(self.chaos(cluster, "sleep 0.5", faults=faults), 0)
            self.assertEqual(self.log("node-1"), ["failed 0"])
            [warning] = self.report()["warnings"]
            self.assertIn("statfs()", warning)

    def test_the_leak_check_is_off_under_the_tracer_of_clocks(self):
        script = "echo =$LSAN_OPTIONS; while date >/dev/null; do sleep 0.05; done"
        cluster = {"command": ["sh", "-c", script],
                   "ready": {"command": ["grep", "-q", "=", f"{self.out}/logs/node-1.log"]}}
        clock = {"type": "clock", "nodes": 1, "jump": "1s", "start": 1}
        self.finish(self.chaos(cluster, "sleep 0.5", faults=[clock]), 0)
        self.assertEqual(self.log("node-1"), ["=detect_leaks=0"])


main()
