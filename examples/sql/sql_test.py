# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The SQL writer and checker on a real SQLite, which the tests damage and interrupt."""

import contextlib
import hashlib
import io
import itertools
import os
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from random import Random

from sql_checker import Refusal, Violation, check
from sql_steps import Step, Workload, expand
from sql_workload import SEED, check_recovery, configure, draw_settings, perform, write
from sqlite_sql import SQLite


class Faulty(SQLite):
    """A statement returns an error, before or after it has taken effect."""
    fails = None

    def execute(self, sql):
        if self.fails and self.fails(sql):
            raise sqlite3.OperationalError("disk I/O error")
        rows = super().execute(sql)
        if self.fails and self.fails(sql):
            raise sqlite3.OperationalError("disk I/O error")
        return rows


class Case(unittest.TestCase):
    def setUp(self, seed=1):
        work = tempfile.TemporaryDirectory()
        self.addCleanup(work.cleanup)
        self.file = Path(work.name, "test.db")
        self.database = Faulty(work.name, {**draw_settings(SQLite, seed), "synchronous": "OFF"})
        self.database.open()
        self.addCleanup(self.database.close)
        self.workload = Workload(self.database, seed)

    def step(self):
        perform(self.database, self.workload.advance())

    def table_with(self, wanted):
        while True:
            self.step()
            for name in self.workload.names():
                if wanted(self.workload.tables[name]):
                    check(self.database, 1, self.workload.number)
                    return name, self.workload.tables[name]

    def rejects(self, pattern, in_flight=0):
        with self.assertRaisesRegex(Violation, pattern):
            check(self.database, 1, self.workload.number - in_flight)

    def rejects_after(self, sql, pattern):
        with self.subTest(sql):
            self.database.execute("BEGIN")
            self.database.execute(sql)
            self.rejects(pattern)
        self.database.execute("ROLLBACK")

    def edit_file(self, edit):
        self.database.close()
        self.file.write_bytes(edit(self.file.read_bytes()))
        self.database.open()


class Checker(Case):
    def test_a_step_may_be_missing_only_until_it_is_acknowledged(self):
        for number in range(60):
            self.assertEqual(check(self.database, 1, number).number, number)
            self.assertEqual(check(self.database, 1, max(number - 1, 0)).number, number)
            with self.assertRaisesRegex(Violation, f"lost 1 of {number + 1} committed steps"):
                check(self.database, 1, number + 1)
            self.step()

    def test_rejects_each_part_of_a_transaction_in_flight(self):
        parts = 0
        while parts < 20:
            statements = self.workload.advance().statements
            for at, statement in enumerate(statements):
                self.database.execute(expand(statement))
                if 0 < at < len(statements) - 2:
                    self.rejects("match no prefix", in_flight=1)
                    parts += 1

    def test_rejects_a_transaction_that_was_rolled_back(self):
        while (step := self.workload.advance()).prelude[-1:] != ["ROLLBACK"]:
            perform(self.database, step)
        perform(self.database, Step([], [*step.prelude[:-1], "COMMIT"]))
        self.rejects("match no prefix", in_flight=1)

    def test_rejects_wrong_rows_and_schemas(self):
        name, table = self.table_with(lambda table: table.indexes and len(table.rows) > 99)
        key, column = min(table.rows), table.columns[2][0]
        for sql, pattern in {
                f"DELETE FROM {name} WHERE id = {key}": f"lacks the row with id {key}",
                f"INSERT INTO {name} (id) VALUES (7)": "unexpected row with id 7",
                f"UPDATE {name} SET {column} = -1": f"{column} of id .* is '-1'",
                f"DROP TABLE {name}": f"table {name} is missing",
                "CREATE TABLE other (id INTEGER)": "table other is unexpected",
                f"ALTER TABLE {name} ADD COLUMN other INTEGER": "has the columns .*other",
                f"ALTER TABLE {name} RENAME COLUMN body TO other": "has the columns .*other",
                f"DROP INDEX {min(table.indexes)}": "has the indexes",
                f"CREATE INDEX other ON {name} (id)": "has the indexes .*other",
                "UPDATE progress SET step = 2000000000": "progress.step of id 0",
                "DROP TABLE progress": "match no prefix"}.items():
            self.rejects_after(sql, pattern)
        self.edit_file(lambda data: data.replace(b"body TEXT", b"body BLOB"))
        self.rejects("has the columns .*body BLOB")

    def test_rejects_an_index_that_missed_a_write(self):
        name, table = self.table_with(lambda table: table.indexes and 0 < len(table.rows) < 99)
        index, column = min(table.indexes.items())
        (page,), = self.database.execute(f"SELECT rootpage FROM sqlite_master WHERE name='{index}'")
        start, end = (page - 1) * 4096, page * 4096
        intact = self.file.read_bytes()
        self.database.execute(f"UPDATE {name} SET {column} = 7777 WHERE id = {min(table.rows)}")
        self.edit_file(lambda data: intact[:start] + data[start:end] + intact[end:])
        self.rejects(f"index {index} disagrees with {name}.*adds .*7777")

    def test_rejects_one_wrong_byte_in_a_large_value(self):
        name, _ = self.table_with(
            lambda table: any(len(expand(row[1])) > 200_000 for row in table.rows.values()))
        self.rejects_after(
            f"UPDATE {name} SET body = substr(body, 1, 150000) || 'X' || substr(body, 150002) "
            "WHERE length(body) > 200000", "with 'X.*' at offset 150000")

    def test_rejects_what_only_the_integrity_check_sees(self):
        self.table_with(lambda table: table.rows)
        self.edit_file(lambda data: data[:39] + b"\1" + data[40:])  # the count of free pages
        self.rejects("(?i)the integrity check reports .*freelist")

    def test_rejects_a_recovery_that_is_lost_at_the_next_start(self):
        self.setUp(5)
        self.step()
        self.file.unlink()  # the open connection still reads it
        check(self.database, 5, 1)
        with self.assertRaisesRegex(Violation, "lost 1 of 1"):
            check_recovery(self.database, 5, 1)


class Writer(Case):
    def test_continues_after_errors_and_restarts(self):
        for seed in (1, 2, 3, 4, 102, 202, 302, 402):
            with self.subTest(seed=seed), contextlib.redirect_stderr(io.StringIO()) as log:
                self.setUp(seed)
                random, acknowledged, exits = Random(seed), 0, 0
                while acknowledged < 70:
                    self.database.fails = lambda sql: "PRAGMA" not in sql and random.random() < 0.02
                    with self.assertRaises(Refusal):
                        for line in write(self.database, seed, acknowledged):
                            acknowledged = int(line.split()[3].rstrip(":"))
                    self.database.fails, exits = None, exits + 1
                    self.database.close()
                    self.database.open()
                    check(self.database, seed, acknowledged)
                self.assertGreater(exits, 1)
                self.assertIn("unknown outcome", log.getvalue())

    def test_a_narrow_dialect_gets_the_same_atomic_steps(self):
        database, sent = self.database, []
        database.begin_statement, database.multi_row_values = "BEGIN IMMEDIATE", False
        database.text_size_max = 5000
        for number in range(1, 61):
            script = self.workload.advance().script(database)
            for statement in script:
                database.execute(statement)
                if statement.startswith("INSERT") and not database.connection.in_transaction:
                    self.assertEqual(check(database, 1, number).number, number)
            sent += script
        self.assertEqual(check(database, 1, 60).number, 60)
        self.assertEqual({sql for sql in sent if "BEGIN" in sql}, {"BEGIN IMMEDIATE"})
        self.assertEqual([sql[:80] for sql in sent if "), (" in sql], [])
        self.assertEqual(max(len(text) for sql in sent for text in sql.split("'")), 5000)

    def test_does_not_write_a_lost_step_again(self):
        self.assertEqual(len(list(itertools.islice(write(self.database, 1, 0), 9))), 9)
        with self.assertRaisesRegex(Violation, "lost 1 of 10"):
            next(write(self.database, 1, 10))

    def test_a_seed_keeps_its_steps_so_that_saved_failures_stay_valid(self):
        steps = (self.workload.advance() for _ in range(300))
        text = expand(";".join(sql for step in steps for sql in step.prelude + step.statements))
        for words in ("VACUUM", "wal_checkpoint", "ROLLBACK TO", "DROP TABLE", "DROP COLUMN",
                      "DROP INDEX", "RENAME TO", "RENAME COLUMN", "ADD COLUMN", "close and open"):
            self.assertTrue(words in text, words)
        self.assertEqual(hashlib.sha256(text.encode()).hexdigest()[:16], "84dc09bff4c06ab3")

    def test_the_hundreds_of_a_seed_choose_what_it_repeats(self):
        def count(seed, words):
            workload = Workload(self.database, seed)
            return sum(words in str(workload.advance()) for _ in range(300))
        for seed, words in {101: "DROP TABLE", 201: "ADD COLUMN", 301: "DROP INDEX",
                            401: "VACUUM"}.items():
            self.assertGreater(count(seed, words), 3 * count(1, words), words)

    def test_named_settings_override_the_digits_of_a_seed(self):
        def made(seed, *words):
            return configure(SQLite, str(self.file.parent), seed, words)
        self.assertEqual(made(2, "vary=no").settings, {})
        self.assertEqual(set(made(1, "vary=yes").settings), set(SQLite.varied))
        self.assertEqual(Workload(made(101, "focus=indexes"), 101).focus, "indexes")
        for name, values in SQLite.varied.items():
            for value in values:
                self.assertEqual(made(1, f"{name}={value}").settings, {name: str(value)})
        for seed, answer in ((1, "yes"), (5, "no")):
            with tempfile.TemporaryDirectory() as data, contextlib.redirect_stderr(io.StringIO()):
                database = configure(SQLite, data, seed, [f"check_twice={answer}"])
                database.open()
                first = database.connection
                check_recovery(database, seed, 0)
                self.assertEqual(database.connection is not first, answer == "yes")
                database.close()

    def test_an_adapter_keeps_its_own_options_and_begin(self):
        class Own(SQLite):
            options = ["--quiet"]

            def begin(self):
                raise AssertionError("only the adapter calls this")
        database = configure(Own, str(self.file.parent), 1, ["focus=mixed", "synchronous=OFF"])
        database.open()
        self.addCleanup(database.close)
        self.assertEqual(len(list(itertools.islice(write(database, 1, 0), 20))), 20)
        self.assertEqual(database.options, ["--quiet"])

    def test_a_savepoint_rolls_back_several_large_writes(self):
        while "SAVEPOINT s" not in (step := self.workload.advance()).statements:
            pass
        first, last = map(step.statements.index, ("SAVEPOINT s", "ROLLBACK TO s"))
        self.assertGreater(sum(len(expand(sql)) > 40_000 for sql in step.statements[first:last]), 2)
        self.assertIn("ROLLBACK TO s", step.summary())

    def test_bad_usage_is_no_verdict(self):
        data, acks = self.file.parent, self.file.with_name("acks")
        acks.write_text("seed 1 step 1: x\nseed 2 step 2: x\n")
        for seed, words, message in (
                ("1", ["write", data], "usage:"),
                ("x", ["print", "1"], "must be a whole number"),
                ("1", ["print", "1", "wal"], "expected SETTING=VALUE"),
                ("1", ["check", data, acks, "sync_mode=OFF"], "sync_mode=OFF: the database has"),
                ("1", ["print", "1", "synchronous=OF"], "expected one of OFF, NORMAL"),
                ("1", ["print", "1", "cache_size=lots"], "expected a number"),
                ("1", ["print", "1", "focus=index"], "expected one of mixed"),
                ("1", ["print", "1", "fokus=tables"], "did you mean focus?"),
                ("1", ["check", data, data / "none"], "none: No such file"),
                ("1", ["check", data, acks], "acks:2: expected 'seed 1 step N")):
            done = subprocess.run(
                [sys.executable, "-B", Path(__file__).with_name("sqlite_sql.py"), *words],
                env={**os.environ, SEED: seed}, capture_output=True, text=True)
            self.assertEqual(done.returncode, 2)
            self.assertIn(message, done.stderr)


if __name__ == "__main__":
    unittest.main()
