# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The decisions of published_clusters.py, on prepared reports."""
import contextlib
import io
import json
import shutil
import tempfile
import unittest
from collections import Counter
from pathlib import Path
from unittest import mock

import cluster_bugs
import cluster_table
import published_clusters
from cluster_runs import Runner

ROW = {"report": "a/b/issues/1", "summary": "loses writes", "broken": ["sid", "db", "1"],
       "fixed": ["sid", "db", "2"], "symptom": ["lost", "^crash"], "logged": ["snapshot"],
       "scenario": {"cluster": {"command": ["db"]}},
       "schedule": {"cluster": {"actions": [{"type": "restart"}]}}}
HIT = {"seconds": 9, "schedule": {"seed": "1", "faults": []}}

# A search that hits at once, and whose saved file fails in the reruns 1 to 7.
FINDS = """
trap '' INT
case $7 in */run-[1-7]|*/search-*) cp -r "$HERE/a/hit" $7;;
  *) echo '{"verdict": "pass"}'; exit;; esac
echo '{"seed": "5", "steps": 90, "faults": [{}], "cluster": {}}' > $7/failure.json
echo "$@" >> "$HERE/calls"
printf '{"verdict": "fail", "runs": [{"number": 1, "verdict": "fail"}], "failure": {"original":
  "%s", "scenario": "%s", "reruns": 10, "reproduced": 10}}' "$HERE/a/hit.json" $7/failure.json
"""


def write_run(run, verdict="fail", reason="2 lost", cause="crash 1", log="a snapshot"):
    (run / "logs").mkdir(parents=True, exist_ok=True)
    (run / "logs/node-1.log").write_text(log)
    report = {"verdict": verdict, "reasons": [reason], "causes": [cause]}
    (run / "report.json").write_text(json.dumps(report))
    run.with_suffix(".json").write_text(json.dumps(ROW["scenario"] | HIT["schedule"]))
    return report


class TheList(unittest.TestCase):
    def test_every_bug_has_a_row_in_both_tables(self):
        bugs = cluster_bugs.load_all()
        page = cluster_table.page(list(bugs.values()))
        self.assertTrue(bugs)
        for name in bugs:
            self.assertIn(f"| [{name}](https://", page)
            self.assertIn(f"| {name} | ", page)


class Decisions(unittest.TestCase):
    def setUp(self):
        self.here = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(cluster_bugs, "FOLDER", self.here))
        self.bug = self.load()

    def load(self, **changes):
        (self.here / "db-1.json").write_text(json.dumps(ROW | changes))
        return cluster_bugs.load_all()["db-1"]

    def search(self, *endings):
        """Each ending is a search's number of runs, and the reason of its failure or None."""
        reports = []
        for index, (count, reason) in enumerate(endings):
            run = self.here / "runs" / str(index)
            report = write_run(run, "fail" if reason else "pass", reason)
            runs = [{"number": number, "verdict": "pass"} for number in range(1, count + 1)]
            runs[-1]["verdict"] = report["verdict"]
            reports.append(report | {"runs": runs, "found": 1, "failure": reason and {
                "original": f"{run}.json", "strategy": "aimed"}})
        with mock.patch.object(Runner, "chaos", side_effect=reports) as chaos:
            result = Runner("", self.bug, self.here, "", 1, float("inf")).search(1000)
        return result, " ".join(chaos.call_args.args[2:])

    def command(self, script, *arguments):
        promtact = self.here / "promtact"
        promtact.write_text(f"#!/bin/sh\nHERE={self.here}\n{script}\n")
        promtact.chmod(0o755)
        argv = ["", "--promtact", str(promtact), "--cache", str(self.here), *arguments]
        page = Path(shutil.copy(cluster_table.PAGE, self.here / "page"))
        with (mock.patch("sys.argv", argv), mock.patch.object(cluster_table, "PAGE", page),
              mock.patch.multiple(published_clusters, cpu_clock=lambda: io.BytesIO(bytes(8)),
                                  provide=lambda release, _: f"echo {release.version}"),
              contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(io.StringIO())):
            return published_clusters.main(), page.read_text()

    def test_a_hit_is_a_failure_with_the_whole_symptom(self):
        run = self.here / "run"
        for change in ({}, {"verdict": "invalid"}, {"reason": "exit"}, {"cause": ""}, {"log": ""}):
            with self.subTest(change):
                write_run(run, **change)
                self.assertEqual(self.bug.shown_by(run), not change)

    def test_a_bad_file_is_named(self):
        for change in ({"symptom": []}, {"symptom": "lost"}, {"logged": ["("]}, {"fixed": []},
                       {"sympton": []}, {"scenario": {"faults": [{}]}},
                       {"scenario": ROW["schedule"]}):
            with self.subTest(change), self.assertRaisesRegex(ValueError, r"db-1\.json: "):
                self.load(**change)

    def test_another_failure_uses_up_seeds_and_is_no_hit(self):
        result, flags = self.search((7, "exit"), (5, "2 lost"))
        self.assertIn("--seed 1007", flags)
        self.assertEqual((result["runs"], result["hit"]["reason"]), (12, "2 lost"))
        self.assertEqual([other["reason"] for other in result["other_failures"]], ["exit"])
        result, _ = self.search((39, "exit"), (1, None))
        self.assertEqual((result["runs"], result["hit"]), (40, None))

    def test_both_arms_are_scored_in_seconds_and_misses_stay(self):
        ran = {"search_seconds": 600, "load": 2, "load_max": 3, "out_of_time": True}
        self.bug.record("search-1000", ran | {"hit": HIT | {"seconds": 100}})
        self.bug.record("search-2000", ran | {"hit": None})
        self.bug.record("uniform-2000", ran | {"hit": HIT})
        self.assertEqual(cluster_table.broken_row(self.bug)[3:5], ["100 s, miss", "not run, 9 s"])
        self.assertRegex(cluster_table.summary([self.bug]),
                         r"search: 1 of 2 .* mean is 350 s.*\n.*draws: 1 of 1 ")

    def test_the_arms_differ_only_in_their_draws(self):
        self.command('shift 7; echo "$@" >> $HERE/calls', "--steps=search-1,uniform-1")
        guided, uniform = (self.here / "calls").read_text().splitlines()
        self.assertEqual(uniform, guided + " --weights uniform")

    def test_results_of_other_inputs_are_dropped(self):
        self.bug.record("search-1000", {"runs": 9, "hit": HIT})
        self.bug.record("schedule-broken", {})
        self.assertEqual(list(self.load(schedule={}, summary="").results()), ["search-1000"])
        self.assertEqual(self.load(symptom=["."]).results(), {})

    def test_a_replay_counts_only_for_the_current_hits(self):
        self.bug.record("search-1000", {"hit": HIT})
        self.bug.record("replay", {"schedules": [HIT["schedule"]],
                                   "outcomes": [{"verdict": "pass", "shown": False}]})
        self.assertEqual(cluster_table.fixed_row(self.bug)[3], "0 of 1")
        self.bug.record("search-2000", {"hit": HIT})
        self.assertEqual(cluster_table.fixed_row(self.bug)[3], "not run")

    def test_only_passes_clear_a_release(self):
        self.assertEqual(cluster_table.share(0, Counter({"pass": 2, "stuck": 1, "vacuous": 4})),
                         "0 of 2; 1 more failed otherwise; 4 more undecided")

    def test_each_step_runs_its_release(self):
        self.command("""printf '{"verdict": "pass", "reasons": ["%s"]}' $(db)""", "--steps=sch")
        self.assertEqual(
            {step: one["outcomes"][0]["reason"] for step, one in self.bug.results().items()},
            {"schedule-broken": "1", "schedule-fixed": "2"})
        ran = json.loads((self.here / "runs/db-1/schedule-fixed/run-1.json").read_text())
        self.assertEqual(ran["cluster"], {"command": ["db"], "actions": [{"type": "restart"}]})

    def test_the_first_hit_is_saved_and_that_file_is_rerun(self):
        write_run(self.here / "a/hit")
        _, page = self.command(FINDS, "--steps=search,repeat", "--parallel=2")
        self.assertIn("| 7 of 10 |", page)
        self.assertIn("median of 1 faults. Of the 1 that were rerun, 1 hit", page)
        calls = (self.here / "calls").read_text()
        self.assertEqual(sum("saved" in hit for hit in cluster_table.hits(self.bug.results())), 1)
        self.assertEqual(calls.count("search-1000/failure.json"), 7)
        self.command(FINDS, "--steps=search,repeat", "--resume")
        self.assertEqual((self.here / "calls").read_text(), calls)

    def test_the_searches_of_two_binaries_never_mix(self):
        write_run(self.here / "a/hit")
        self.command(FINDS, "--steps=schedule-broken,search,repeat")
        self.command(FINDS + "# another", "--steps=search-2000", "--resume")
        self.assertEqual(list(self.bug.results()), ["schedule-broken", "search-2000"])

    def test_a_search_that_runs_out_of_time_is_a_miss(self):
        ended = "import signal; signal.signal(2, signal.SIG_DFL); signal.alarm(60); signal.pause()"
        _, page = self.command(f"exec python3 -c '{ended}'", "--steps=search-1,search-2",
                               "--search-seconds=1")
        self.assertIn("| miss, miss |", page)

    def test_a_crash_replaces_a_hit_but_an_unsupported_host_does_not(self):
        hit, _ = self.search((9, "2 lost"))
        self.bug.record("search-1000", hit | {
            "hit": HIT, "host": "a host", "cpu_seconds": 1, "search_seconds": 600, "load": 1,
            "load_max": 1})
        for script, status, cell in (("exit 77", 77, "| 9 s |"), ("exit 139", 0, "| gave up")):
            code, page = self.command(script)
            self.assertEqual(code, status)
            self.assertIn(cell, page)


if __name__ == "__main__":
    unittest.main()
