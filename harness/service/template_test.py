# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Uses the built project of `promtact new --template service` as its README does.

usage: template_test.py PROMTACT PROJECT SUITE
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

PROMTACT = sys.argv[1]
PROJECT = pathlib.Path(sys.argv[2])
BANK = str(PROJECT / "build/bank")


class InTemporaryDirectory(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory(prefix="promtact-template-")
        self.addCleanup(directory.cleanup)
        self.work = pathlib.Path(directory.name)

    def call(self, *words, code=0):
        done = subprocess.run(
            words, cwd=self.work, text=True, capture_output=True, timeout=240, check=False,
            env={**os.environ, "XDG_CACHE_HOME": str(self.work / "cache")})
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout if code == 0 else done.stdout + done.stderr


class Commands(InTemporaryDirectory):
    def up(self, name, *flags):
        self.addCleanup(self.call, PROMTACT, "cluster", "down", "--directory", name)
        return self.call(PROMTACT, "cluster", "up", "--directory", name, *flags)

    def ctl(self, name, *words, code=0):
        return self.call(
            PROMTACT, "ctl", "-c", f"{name}/cluster.json", "--timeout", "30s", *words, code=code)

    def test_the_bank_fits_in_60_lines(self):
        self.call(PROMTACT, "new", "bank", "--template", "service")
        text = (self.work / "bank/bank.hpp").read_text()
        self.assertEqual(text, (PROJECT / "bank.hpp").read_text())
        self.assertLessEqual(text.count("\n"), 60)

    def test_failover_a_new_member_and_both_kinds_of_backup(self):
        self.assertIn("state machine: bank", self.up("demo", "--program", BANK, "--tls"))
        self.assertEqual(self.ctl("demo", "command", "open 3 100"), "ok\n")
        self.assertEqual(self.ctl("demo", "command", "transfer 0 1 30"), "receipt 1\n")
        self.call(PROMTACT, "cluster", "kill", "--directory", "demo", "--leader")
        self.assertEqual(self.ctl("demo", "query", "balances"), "70,130,100\n")
        self.assertIn("the only query is", self.ctl("demo", "query", "what", code=3))
        self.assertIn("takes commands and queries", self.ctl("demo", "get", "k", code=3))
        self.call(PROMTACT, "cluster", "up", "--directory", "demo")
        self.call(PROMTACT, "cluster", "add", "--directory", "demo")
        self.assertIn("machine=bank", self.call(
            PROMTACT, "backup", "create", "-c", "demo/cluster.json", "--file", "online"))
        reply = json.loads(self.ctl("demo", "--json", "command", "transfer 1 2 5"))
        self.assertEqual(reply["value"], "receipt 2")
        self.call(PROMTACT, "cluster", "down", "--directory", "demo")
        self.call(PROMTACT, "backup", "create", "--data-dir", f"demo/node-{reply['leader']}",
                  "--file", "offline")
        for file, balances in (("online", "70,130,100\n"), ("offline", "70,125,105\n")):
            self.up(f"from-{file}", "--program", BANK, "--nodes", "1", "--restore", file)
            self.assertEqual(self.ctl(f"from-{file}", "query", "balances"), balances)
        self.assertIn("restore() was not run", self.call(
            PROMTACT, "backup", "verify", "--file", "online"))
        self.assertIn("omit --restore", self.call(
            PROMTACT, "cluster", "up", "--directory", "demo", "--restore", "online", code=3))
        self.assertIn('has the state machine "bank", but this program runs "key-value"', self.call(
            PROMTACT, "serve", "-c", "demo/cluster.json", "--id", "1", code=3))

    def test_another_program_leaves_a_cluster_as_it_was(self):
        self.up("demo", "--nodes", "1")
        self.ctl("demo", "put", "k", "v")
        self.call(PROMTACT, "cluster", "down", "--directory", "demo")
        up = (PROMTACT, "cluster", "up", "--directory", "demo")
        self.assertIn("no executable file", self.call(*up, "--program", "./absent", code=2))
        self.assertIn('this program runs "bank"', self.call(*up, "--program", BANK, code=1))
        self.call(*up)
        self.assertEqual(self.ctl("demo", "get", "k"), "v\n")

    def test_an_unqualified_host_is_refused(self):
        (self.work / "results").mkdir()
        member = (BANK, "--id", "1", "--peer-address", "127.0.0.1:9101", "--client-address",
                  "127.0.0.1:9201", "--data-dir", "data", "--results", "results")
        self.assertIn("bank: host is not qualified",
                      self.call(*member, "--require-qualified", code=3))
        self.assertIn("snapshots of 64MiB", self.call(
            *member, "--require-qualified", "--snapshot-size", "64MiB", code=3))
        self.assertIn("between 16MiB and 64GiB", self.call(
            *member, "--require-qualified", "--snapshot-size", "1MiB", code=2))
        self.assertIn("needs --require-qualified",
                      self.call(*member, "--snapshot-size", "64MiB", code=2))
        self.assertFalse((self.work / "data").exists())


class Simulation(InTemporaryDirectory):
    def test_the_sweep_passes_and_reaches_its_goals(self):
        self.call(PROJECT / "build/bank-sim", "sweep", "-c", PROJECT / "scenario.json",
                  "--runs", "20")


class CopyAdvice(InTemporaryDirectory):
    def test_a_class_that_only_claims_to_be_copyable_gets_advice_that_works(self):
        source = """#include <map>
            #include <promtact/service/state_machine.hpp>
            struct M {
                %s
                std::map<std::string, std::unique_ptr<int>> jobs;
                std::string apply(std::string_view);
                std::string query(std::string_view) const;
                std::string snapshot() const;
                void restore(std::string_view);
            };
            auto type = promtact::service::machine_type<M>("jobs");"""
        include = pathlib.Path(__file__).resolve().parents[2] / "raft/service/include"
        check = (os.environ["CXX"], "-std=c++23", "-fsyntax-only", "-I", include, "m.cpp")
        advice = "M() = default; M(const M&) = delete;"
        (self.work / "m.cpp").write_text(source % "")
        self.assertIn(f"copy constructor, as in {advice}", self.call(*check, code=1))
        (self.work / "m.cpp").write_text(source % advice)
        self.call(*check)


class Chaos(InTemporaryDirectory):
    def test_the_scenario_passes(self):
        done = subprocess.run(
            [PROMTACT, "chaos", "-c", PROJECT / "chaos.json", "--yes-really", "--out",
             self.work / "out"], text=True, capture_output=True, timeout=240, check=False)
        if done.returncode == 77:
            print(done.stdout + done.stderr)
            sys.exit(77)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
