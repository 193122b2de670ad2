# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The checklist of a search, and a test as its workload. Usage: checklist_test.py PROMTACT"""
import json
import pathlib
import shlex
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "tests"))
from script_fixture import Case, main  # noqa: E402

SERVER = {"command": ["sh", "-c", "echo >>{data}/starts; exec sleep 600"],
          "ready": {"command": ["test", "-s", "{data}/starts"], "timeout": "100s"}}
# These wait for the restart of node 1 if their run has a crash, so that no timing decides.
SEND = 'bash -c "echo >/dev/udp/192.0.2.1/9"; '
CALM = SEND + 'grep -qs crash "$CHAOS_OUT.json" || exit 0; '
AWAIT = CALM + 'until [ $(wc -l <"$CHAOS_OUT/data/1/starts") -gt 1 ]; do sleep 0.02; done; '
TALK = AWAIT.replace("sleep 0.02; done; ", f"{SEND}sleep 0.02; done; {SEND}")
# A leader probe that sends to its node from a new port each time.
PROBE = """while read -r line; do
  echo >/dev/udp/192.0.2.1/9; echo >>"$1/probes"; echo '{"type": "ok", "leader": true}'
done"""
# One row of the checklist, and one random run.
KILLS = "--runs 1 --faults 1 --weights crash --no-feedback"


class Checklist(Case):
    def search(self, flags, code, *phrases, test="", cluster=SERVER, **fields):
        (self.home / "s.json").write_text(json.dumps(
            {"seed": "1", "nodes": 1, "tick": "10ms", "steps": 20, "cluster": cluster, **fields}))
        words = f"chaos -c s.json --yes-really --out out --search --jobs 1 {flags}".split()
        words += ["--", "sh", "-c", test] if test else []
        self.output = self.finish(self.start(*words), code, *phrases)
        return json.loads((self.out / "search.json").read_text()) if code != 2 else None

    @staticmethod
    def rows(result):
        return [(row["name"], row["verdict"]) for row in result["checklist"]]

    def test_a_test_is_judged_and_its_failure_is_saved(self):
        result = self.search("--reruns 1 --weights power=0", 1, "no history was checked",
                             "which ends: it's gone", "the last fault to start was crash 1",
                             test=AWAIT + 'echo "it\'s gone"; exit 3')
        self.assertEqual(self.rows(result),
                         [("no faults", "pass"), ("kill node 1", "fail"), ("pause node 1", None)])
        failure = result["failure"]
        self.assertEqual((failure["accept"], failure["reproduced"]), ("test 3", 1))
        self.assertEqual([fault.get("times") for fault in failure["faults"]], [None])
        self.assertEqual([run["schedule"][0]["start"] for run in result["runs"]], [0])
        self.assertEqual(failure["test_output"], ["it's gone"])
        self.assertRegex(self.output, r"(?s)\nverdict: fail\n.*output ends:\n  \| it's gone\n"
                                      r".*\nchecklist:\n(  [^\n]*\n){2}result: fail\n$")
        self.assertIn("Its last lines", (self.home / failure["report"] / "report.html").read_text())
        self.assertIn("<strong>fail</strong><p>The command failed.</p>",
                      (self.home / failure["report"] / "report.html").read_text().replace("\n", ""))
        (self.home / "chaos-out.json").write_text("crash")
        rerun = self.output.partition("rerun: promtact ")[2].splitlines()[0]
        self.finish(self.start(*shlex.split(rerun)), 3, "it's gone")

    def test_faults_wait_for_a_slow_test_also_in_the_saved_failure(self):
        # Only runs with faults are slow, so no measurement of run 0 can place the fault.
        slow = ('! grep -qs crash "$CHAOS_OUT.json" || sleep 1; '
                '[ $(wc -l <"$CHAOS_OUT/data/1/starts") = 1 ] || exit 0; ')
        result = self.search("--runs 1 --shrink-time 0 --reruns 0", 1, test=slow + AWAIT + "exit 3")
        self.assertEqual(self.rows(result)[1], ("kill node 1", "fail"))
        (self.home / "chaos-out.json").write_text("crash")
        rerun = self.output.partition("rerun: promtact ")[2].splitlines()[0]
        self.finish(self.start(*shlex.split(rerun)), 3)

    def test_a_fault_after_the_last_contact_is_no_pass(self):
        result = self.search(KILLS, 1, "crash 1 came when the test had no contact", test=AWAIT)
        self.assertEqual(self.rows(result)[:2], [("no faults", "pass"), ("kill node 1", "vacuous")])

    def test_faults_follow_the_requests_of_a_test_that_was_slower_and_busier_at_first(self):
        # The first run also sends 200 more, so the first attempt waits for a request in vain.
        test = (f'[ "${{CHAOS_OUT##*/}}" != 0 ] || {{ {SEND}sleep 1; '
                'bash -c "for i in {1..200}; do echo >/dev/udp/192.0.2.1/9; done"; }; '
                f"for i in 1 2 3 4 5 6 7 8; do {SEND}done; "
                'grep -Eqs \'"awaitRequests": [1-8]\\b\' "$CHAOS_OUT.json" || exit 0; ' + TALK)
        result = self.search(KILLS, 0, "sent only 8 of the", "repeating it from request 3",
                             test=test)
        self.assertEqual(self.rows(result), [("no faults", "pass"), ("kill node 1", "pass")])

    def test_a_stop_must_meet_the_test(self):
        flags = "--runs 1 --faults 1 --weights stop --no-feedback"
        self.search(flags, 1, "stop 1 came when the test had no contact", test=SEND)
        self.search(flags, 0, test=TALK.replace("crash", "stop"))
        cluster = {**SERVER, "awaitContact": True,
                   "actions": [{"type": "restart", "nodes": 1, "start": 5}]}
        self.finish(self.chaos(cluster, SEND, out="once"), 1, "restart 1 came when")

    def test_a_row_says_when_no_write_succeeded_again(self):
        # The server takes writes only in its first incarnation, and again for the read-back.
        script = "cd {data}; [ ! -e up ] || : >again; : >up; exec sleep 600"
        (self.home / "client.sh").write_text(
            (self.home / "client.sh").read_text().replace("  case $line in", '''
              case $line in *'"write"'*) [ ! -e "$1/again" ] || line=x type=fail;; esac
              case $line in'''))
        cluster = {"command": ["sh", "-c", script],
                   "ready": {"command": ["test", "-e", "{data}/up"], "timeout": "1s"},
                   "client": {"command": ["sh", "client.sh", "{data}", "/"], "timeout": "100s",
                              "rate": 30, "freshKeys": False}}
        result = self.search("--weights crash --shrink-time 0 --reruns 0 --runs 1", 1,
                             "no write succeeded again", cluster=cluster, steps=200)
        self.assertTrue(result["checklist"][0]["gap_open"])

    def test_probes_and_loopback_are_no_contact(self):
        (self.home / "probe.sh").write_text(PROBE)
        client = {"command": ["bash", "probe.sh", "{data}"], "status": True, "timeout": "100s"}
        test = (SEND.replace("192.0.2.1", "127.0.0.1") + 'cd "$CHAOS_OUT/data/1"; : >probes; '
                "until [ $(wc -l <probes) -gt 2 ]; do sleep 0.02; done")
        result = self.search("--runs 1", 1, "the test sent nothing to a node", test=test,
                             cluster={**SERVER, "client": client})
        self.assertEqual(self.rows(result)[0], ("no faults", "vacuous"))

    def test_a_fault_that_met_nothing_is_not_blamed(self):
        faults = [{"type": "crash", "nodes": 1, "for": "10ms", "name": "first"},
                  {"type": "isolate", "nodes": 1, "on": {"event": "end", "of": "first"}}]
        script = "until [ $(wc -l <data/1/starts) -gt 1 ]; do sleep 0.02; done; exit 3"
        self.finish(self.chaos(SERVER, script, nodes=2, steps=6000, faults=faults), 3,
                    "the last fault to start was crash 1")
        self.assertTrue(self.report()["faults"][1]["started"])

    def test_a_test_that_always_fails_blames_no_fault(self):
        result = self.search("", 1, "also fails without faults", test="exit 4")
        self.assertEqual((result["runs"], result["failure"]), ([], None))
        self.assertFalse((self.out / "failure.json").exists())
        self.search("", 2, "maxOutage", test=":", cluster={**SERVER, "maxOutage": "1s"})

    def test_a_test_that_hangs_is_stuck(self):
        cluster = {"command": ["sleep", "600"], "ready": {"timeout": "1s"}}
        result = self.search("--shrink-time 0 --reruns 0", 1, "had not exited",
                             test=CALM + "sleep 600", cluster=cluster)
        self.assertEqual(result["failure"]["violation"], "stuck")
        (self.home / "chaos-out.json").write_text("crash")
        rerun = self.output.partition("rerun: promtact ")[2].splitlines()[0]
        self.finish(self.start(*shlex.split(rerun)), 1, "had not exited")
        self.search("", 2, "commandGrace", test=":", cluster={**cluster, "commandGrace": "-1s"})

    def test_a_node_must_come_back_although_the_test_has_passed_without_it(self):
        cluster = {"command": ["sh", "-c", "mkdir {data}/once || exit 9; "
                               "exec flock {data}/lock sleep 600"],
                   "ready": {"command": ["sh", "-c", "! flock -n {data}/lock true"],
                             "timeout": "100s"}}
        test = CALM + 'flock "$CHAOS_OUT/data/1/lock" sleep 0.1; ' + SEND
        result = self.search("--runs 1 --shrink-time 0 --reruns 0", 1, "exited with code 9",
                             test=test, cluster=cluster, steps=2000)
        self.assertEqual(self.rows(result)[1], ("kill node 1", "fail"))

    def test_a_search_keeps_what_its_test_leaves(self):
        old = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/tmp")))
        (old / "unchanged").touch()
        script = f"echo said; echo 1 >{old}/report; echo 2 >{old}.new; {TALK}"
        (self.home / "t.sh").write_text(script)
        for test in (script, ". ./t.sh"):  # the first has a view of the host's /tmp
            self.search(KILLS, 0, "covered: 2 runs", test=test)
            for run in (self.out / "runs/0", self.out / "runs/1"):
                self.assertEqual((run / "logs/command.log").read_text(), "said\n")
                kept = {path.name: path.read_text() for path in run.glob("command-tmp/**/*")
                        if path.is_file()}
                self.assertEqual(kept, {"report": "1\n", old.name + ".new": "2\n"})
            self.assertFalse((old / "report").exists())

    def test_a_run_keeps_the_files_in_its_tmp_and_follows_no_link(self):
        script = "cd $(mktemp -d -p /tmp); echo 1 >report; ln -s /etc link; truncate -s 2G big"
        for _ in range(2):
            self.finish(self.chaos(SERVER, script), 0, "out/command-tmp", "the limit is 1 GiB")
            [folder] = (self.out / "command-tmp").iterdir()
            self.assertEqual({path.name: path.is_symlink() for path in folder.iterdir()},
                             {"report": False, "link": True})

    def test_the_rows_follow_the_scenario_and_the_flags(self):
        def names(flags, **fields):
            result = self.search(flags, 1, test="false", nodes=2, **fields)
            return "; ".join(name for name, _ in self.rows(result)[1:])

        self.assertEqual(
            names("--weights power=0"),
            "kill node 1; isolate node 1; pause node 1; kill all nodes; "
            "add 25 ms delay and 5% loss; kill node 2; isolate node 2; pause node 2")
        self.assertEqual(names("--weights power,loss", faults=[{"type": "pause", "nodes": 1}]),
                         "the scenario's own faults; cut all power; add 5% loss")
        self.assertEqual(names("--weights crash", cluster={"command": ["sleep", "600"]}),
                         "kill node 1; kill node 2")
        self.assertEqual(names("--weights crash --shard 1/2"), "kill all nodes")
        for flags in ("--weights uniform", "--no-checklist"):
            self.assertEqual(names(flags), "")

    def test_a_store_that_needs_one_live_copy_fails_when_all_are_killed(self):
        script = ("cd {data}/..; [ ! -e up{id} ] || : >again{id}; "
                  "[ -e again1 -a -e again2 ] && rm -f key-*; : >up{id}; exec sleep 600")
        cluster = {"command": ["sh", "-c", script],
                   "ready": {"command": ["test", "-e", "{data}/../up{id}"], "timeout": "100s"},
                   "client": {"command": ["sh", "client.sh", "{data}/..", "/"], "timeout": "100s",
                              "rate": 30, "minOperations": 20, "freshKeys": True}}
        result = self.search("--weights crash --shrink-time 0 --reruns 0", 1, "no update for",
                             cluster=cluster, nodes=2, steps=400)
        self.assertEqual(self.rows(result), [("kill node 1", "pass"), ("kill all nodes", "fail"),
                                             ("kill node 2", None)])


main()
