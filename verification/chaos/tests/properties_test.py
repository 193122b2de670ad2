# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A scenario's own properties, on real processes. Usage: properties_test.py PROMTACT"""

import sys

from script_fixture import CLIENT, Case, main

# Node 1 reads the FIFO, so opening it shows that the node still runs.
SERVER = 'mkfifo "$0/pipe"; while :; do cat "$0/pipe"; done'
COUNT = """
import json, sys
events = [json.loads(line) for line in open(sys.argv[1])]
assert len(events) == len(open(sys.argv[2]).readlines()) >= 80
"""


def cluster(**fields):
    return {"command": ["sh", "-c", SERVER, "{data}"],
            "ready": {"command": ["test", "-e", "{data}/pipe"], "timeout": "100s"},
            "client": {"command": ["sh", "client.sh", "{data}", "/"], "timeout": "100s",
                       "minOperations": 40, "freshKeys": False}, **fields}


class Properties(Case):
    def violations(self):
        return [(one["kind"], one["name"], one["node"]) for one in self.report()["violations"]]

    def test_a_client_reports_a_violation_even_in_the_trial_of_fresh_keys(self):
        reply = '{"type": "info", "violation": {"name": "order", "message": "<7> after 9"}}'
        (self.home / "client.sh").write_text(
            CLIENT.replace("""*'"write"'*)""", f"""*'"write"'*) echo '{reply}'; continue;"""))
        with_trial = cluster()
        del with_trial["client"]["freshKeys"]
        for one in (cluster(), with_trial):
            self.finish(self.chaos(one), 1, "verdict: fail", 'violation of "order": <7> after 9')
            self.assertEqual(self.violations(), [("client", "order", 1)])
            self.assertIn("&lt;7&gt; after 9", (self.out / "report.html").read_text())

    def test_checks_see_the_history_and_the_running_cluster(self):
        checks = [{"name": "n", "command": [sys.executable, "-c", COUNT, "{jsonl}", "{history}"]},
                  {"name": "up", "command": ["sh", "-c", 'echo >"$0/pipe"', "{data}"]}]
        self.finish(self.chaos(cluster(checks=checks, failOnLog=["panic"])), 0,
                    "checks passed: n, up", "longest outage: ")
        checks = [{"command": ["sleep", "600"], "timeout": "1ms"},
                  {"name": "sums", "command": ["sh", "-c", "echo differ on $CHAOS_NODES; exit 1"]}]
        self.finish(self.chaos(cluster(checks=checks)), 1, '"1" did not finish within 1ms',
                    'verdict: fail\n  the check "sums" failed: differ on 192.0.2.1')
        self.assertEqual(self.violations(), [("check", "sums", 0)])

    def test_an_unfinished_line_of_a_sidecar_fails_the_run(self):
        script = r'printf "hash 7 differs \377"; : >"$0/said"; exec sleep 600'
        sidecars = {"audit": {"command": ["sh", "-c", script, "{data}"],
                              "ready": {"command": ["test", "-e", "{data}/said"]}}}
        self.finish(self.chaos(cluster(sidecars=sidecars, failOnLog=["hash * differs"])), 1,
                    "verdict: fail", "of failOnLog: hash 7 differs")
        self.assertEqual(self.violations(), [("log", "hash * differs", 1)])

    def test_may_exit_matches_the_cause_by_its_level(self):
        script = 'mkdir "$0/ran" && { printf "$1"; exit 1; }; ' + SERVER
        for log, part, code in (("ERROR no route\nWARN fatal: lease lost\n", "no route", 0),
                                ("ERROR no route\nWARN fatal: lease lost\n", "lease lost", 1),
                                ("ERROR lease lost\nERROR exiting\n", "exiting", 1),
                                ("CRITICAL lease lost\nleaving\n", "lease lost", 0),
                                ("ERROR lease lost\npanic: nil map\n", "lease lost", 1)):
            one = cluster(command=["sh", "-c", script, "{data}", log], mayExit=[part])
            self.finish(self.chaos(one, "true"), code, "exited with code 1")

    def test_an_outage_is_limited(self):
        # The third refusal ends the run, so no delay of the host can shorten the outage.
        refuse = """n=x$n; [ $n != xxx ] || echo enough >"$1/pipe"
                    echo '{"type": "fail"}'; continue;"""
        (self.home / "client.sh").write_text(
            CLIENT.replace("""*'"write"'*)""", """*'"write"'*) """ + refuse))
        self.finish(self.chaos(cluster(maxOutage="1ms", failOnLog=["enough"]), steps=60000), 1,
                    "an outage exceeded the maxOutage of 1ms", "while node 1 was healthy")
        self.assertEqual([one[0] for one in self.violations()], ["log", "outage"])
        self.assertGreater(self.report()["longest_outage"]["length_ns"], 1e6)


if __name__ == "__main__":
    main()
