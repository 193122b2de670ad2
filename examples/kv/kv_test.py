# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The key-value checker on generated damage, and each adapter on its real store.

ROCKSDB, NATS and REDIS in the environment may name other builds than the installed ones."""

import contextlib
import hashlib
import io
import itertools
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from random import Random

from kv_checker import Violation, check
from kv_steps import Plan, Workload
from kv_store import Refusal, UsageError
from kv_workload import SEED, configure, write
from nats_kv import Nats
from redis_kv import Redis
from rocksdb_kv import RocksDB


def history(seeds=5, steps=30):
    """Yields the plan, a step's number, and the contents after each step up to that one."""
    for seed in range(seeds):
        plan, states = Plan(RocksDB, seed), [{}]
        workload = Workload(plan)
        for number in range(1, steps + 1):
            changes = workload.advance().changes
            state = {**states[-1], **{key: one and one.expand(key) for key, one in changes.items()}}
            states.append({key: value for key, value in state.items() if value})
            yield plan, number, states


class Checker(unittest.TestCase):
    def test_a_step_may_be_missing_only_until_it_is_acknowledged(self):
        for plan, number, states in history():
            for acknowledged in (0, number):
                self.assertEqual(check(states[-1], plan, acknowledged).number, number, plan)
            for kept in (0, number // 2, number - 1):
                with self.assertRaisesRegex(Violation, f"lost {number - kept} of {number} "):
                    check(states[kept], plan, number)

    def test_rejects_a_part_of_a_step_in_flight(self):
        parts = 0
        for plan, number, (*_, old, new) in history():
            changed = [key for key in {*old, *new} if old.get(key) != new.get(key)]
            for key in changed if len(changed) > 1 else []:
                part = {name: value for name, value in {**new, key: old.get(key)}.items() if value}
                with self.assertRaisesRegex(Violation, "match no prefix", msg=plan):
                    check(part, plan, number - 1)
                parts += 1
        self.assertGreater(parts, 100)

    def test_rejects_any_other_value_or_key(self):
        random = Random(1)
        for plan, number, (*_, state) in history(seeds=3):
            key, value = random.choice(sorted(state.items()))
            at = random.randrange(len(value))
            flipped = value[:at] + bytes([value[at] ^ 1]) + value[at + 1:]
            for name, wrong in ((key, flipped), (key, value[:at]), (key, b"9" * 30),
                                (key, bytes(len(value))), ("other", value)):
                with self.assertRaisesRegex(Violation, "match no prefix", msg=plan):
                    check({**state, name: wrong}, plan, number)

    def test_a_seed_keeps_its_steps_so_that_saved_failures_stay_valid(self):
        digest = hashlib.sha256()
        for adapter in (RocksDB, Nats, Redis):
            workload = Workload(Plan(adapter, 1))
            steps = [workload.advance() for _ in range(50)]
            self.assertEqual({step.kind for step in steps}, set(adapter.kinds))
            self.assertEqual({step.maintenance for step in steps}, {"", *adapter.maintenance})
            digest.update(repr(steps).encode())
            digest.update(b"".join(one.expand(key) for key, one in workload.contents.items()))
        self.assertEqual(digest.hexdigest()[:16], "11f10484d26c05af")

    def test_bad_usage_is_no_verdict(self):
        data = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (data / "acks").write_text("seed 1 step 1: put a.1\n")
        for seed, words, message in (
                ("1", "write .", "usage:"), ("x", "print 1", "must be a whole number"),
                ("1", "print 1 vary", "expected SETTING=VALUE"),
                ("1", "print 1 vary=1", "expected yes or no"),
                ("1", "print 1 skip=put", "expected some of batch"),
                ("1", "check . none", "none: No such file"),
                ("1", "check . acks program=./none", "cannot run ./none"),
                ("1", "check . acks skip=load", "acks:1: expected 'seed 1 skip=load step N"),
                ("2", "check . acks", "acks:1: expected 'seed 2 step N")):
            done = subprocess.run(
                [sys.executable, "-B", Path(__file__).with_name("redis_kv.py"), *words.split()],
                cwd=data, env={**os.environ, SEED: seed}, capture_output=True, text=True)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(message, done.stderr)


class Adapter:
    words = []

    def start(self, *words):
        data, scratch = (self.enterContext(tempfile.TemporaryDirectory()) for _ in range(2))
        self.plan, settings = configure(self.adapter, [*self.words, *words])
        store = self.adapter(data, scratch, os.environ.get(self.adapter.__name__.upper(), ""),
                             settings)
        self.addCleanup(store.close)
        store.open()
        store.create()
        return store

    def setUp(self):
        try:
            self.store = self.start("vary=yes")
        except UsageError as error:
            if "program=PATH" not in str(error):
                raise
            self.skipTest(str(error))

    def test_holds_each_step_and_does_not_write_a_lost_one_again(self):
        for number, _ in zip(range(1, 51), write(self.store, self.plan, 0)):
            self.assertEqual(check(self.store.read(), self.plan, number).number, number)
        with self.assertRaisesRegex(Violation, "lost 1 of 51"):
            next(write(self.store, self.plan, 51))

    def test_continues_after_errors_with_either_outcome(self):
        real, random, numbers = self.store.write, Random(1), [0]

        def faulty(*arguments):
            if (draw := random.random()) > 0.15:
                real(*arguments)
            if draw < 0.3:
                raise Refusal("injected")
        self.store.write = faulty
        with contextlib.redirect_stderr(io.StringIO()) as log:
            while numbers[-1] < 20:
                with self.assertRaisesRegex(Refusal, "injected"):
                    for line in write(self.store, self.plan, numbers[-1]):
                        numbers.append(int(line.partition(":")[0].split()[-1]))
                self.store.open()
                check(self.store.read(), self.plan, numbers[-1])
        self.assertIn("unknown outcome", log.getvalue())
        self.assertTrue(any(new > old + 1 for old, new in itertools.pairwise(numbers)), numbers)

    def test_refuses_a_misspelt_setting(self):
        with self.assertRaisesRegex((Refusal, UsageError), "chek_twice"):
            self.start("chek_twice=yes")


class OnRocksDB(Adapter, unittest.TestCase):
    adapter = RocksDB


class OnRedis(Adapter, unittest.TestCase):
    adapter = Redis


class OnNats(Adapter, unittest.TestCase):
    adapter = Nats
    words = [] if "NATS" in os.environ else ["skip=batch", "sync_interval=none"]  # as for 2.9


if __name__ == "__main__":
    result = unittest.main(exit=False).result
    sys.exit(1 if not result.wasSuccessful() else 77 if result.skipped else 0)
