# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: ADAPTER setup DATA | write DATA ACKS | check DATA ACKS | print STEPS  [SETTING=VALUE...]

The SQL writer and checker for promtact powercut, which passes its --seed in
PROMTACT_POWERCUT_SEED. Guide: docs/powercut/databases.md"""

import os
import sys
from contextlib import suppress
from difflib import get_close_matches
from random import Random
from typing import Iterator, NoReturn, Sequence

from sql_checker import Refusal, Violation, check, query
from sql_database import Database
from sql_steps import FOCUSES, REOPEN, Step, Workload

SEED = "PROMTACT_POWERCUT_SEED"
OPERANDS = {"setup": 1, "write": 2, "check": 2, "print": 1}
OPTIONS = {"vary": ("yes", "no"), "focus": FOCUSES, "check_twice": ("yes", "no")}


class UsageError(Exception):
    pass


def draw_settings(adapter: type[Database], seed: int, vary: str = "") -> dict[str, object]:
    """Unless `vary` says otherwise, odd seeds keep the defaults."""
    if vary == "no" or (not vary and seed % 2):
        return {}
    random = Random(f"settings {seed}").random
    drawn = {name: values[int(random() * len(values))] for name, values in adapter.varied.items()}
    return {name: value for name, value in drawn.items() if value is not None}


def last_acknowledged(path: str, seed: int) -> int:
    last, start = 0, f"seed {seed} step "
    try:
        with open(path, errors="replace") as lines:
            for place, line in enumerate(lines, 1):
                number = line[len(start):].partition(":")[0]
                if not line.startswith(start) or not number.isdecimal() or len(number) > 18:
                    raise UsageError(f"{path}:{place}: expected '{start}N: ...', not {line[:60]!r}")
                last = max(last, int(number))
    except OSError as error:
        raise UsageError(f"{path}: {error.strerror}") from error
    return last


def perform(database: Database, step: Step) -> None:
    for statement in step.script(database):
        if statement == REOPEN:
            database.close()
            database.open()
        else:
            query(database, statement)


def roll_back(database: Database) -> None:
    """Raises unless no transaction is left, whose changes would pass for committed ones."""
    try:
        query(database, "ROLLBACK")
    except Refusal:  # perhaps none was open
        query(database, database.begin_statement)
        query(database, "ROLLBACK")


def write(database: Database, seed: int, acknowledged: int) -> Iterator[str]:
    """Yields a line for each durable step. It checks first, or it would write lost steps again."""
    workload = check(database, seed, acknowledged)
    failed = False
    while True:
        step = workload.advance()
        try:
            perform(database, step)
        except Refusal as error:
            # Some applications exit at an error, and others keep their connection.
            if failed or workload.number % 2:
                raise
            failed = True
            print(f"step {workload.number} has an unknown outcome: {error}", file=sys.stderr)
            roll_back(database)
            workload = check(database, seed, acknowledged)
            continue
        assert workload.number > acknowledged
        acknowledged, failed = workload.number, False
        yield f"seed {seed} step {acknowledged}: {step.summary()}\n"


def check_recovery(database: Database, seed: int, acknowledged: int) -> None:
    """A recovery can be right in memory and wrong on disk, so half of the seeds check twice."""
    check(database, seed, acknowledged)
    if database.workload_options.get("check_twice", "yes" if seed % 10 >= 5 else "no") == "yes":
        print("the recovered tables are right; checking after a clean restart", file=sys.stderr)
        database.close()
        database.open()
        check(database, seed, acknowledged)


def describe(database: Database, seed: int) -> str:
    chosen = {**database.workload_options, **database.settings}
    settings = " ".join(f"{name}={value}" for name, value in chosen.items())
    return f"seed {seed}, {settings or 'default settings'}"


def print_steps(database: Database, seed: int, count: int) -> None:
    print("--", describe(database, seed))
    workload = Workload(database, seed)
    while workload.number < count:
        step = workload.advance()
        print(f"-- step {workload.number}")
        for statement in step.script(database):
            print(statement + ";", flush=True)


def natural(what: str, text: str) -> int:
    if not text.isdecimal() or len(text) > 20:
        raise UsageError(f"{what} must be a whole number, not {text!r}")
    return int(text)


def configure(adapter: type[Database], data: str, seed: int, words: Sequence[str]) -> Database:
    given: dict[str, str] = {}
    for word in words:
        name, _, value = word.partition("=")
        if not name or not value:
            raise UsageError(f"expected SETTING=VALUE, not {word!r}")
        if name in OPTIONS and value not in OPTIONS[name]:
            raise UsageError(f"{word}: expected one of {', '.join(OPTIONS[name])}")
        given[name] = value
    options = {name: given.pop(name) for name in OPTIONS if name in given}
    database = adapter(data, {**draw_settings(adapter, seed, options.get("vary", "")), **given})
    database.workload_options = options
    for name, value in given.items():
        try:
            for option in get_close_matches(name, OPTIONS, 1, 0.75):
                raise ValueError(f"no such setting; did you mean {option}?")
            database.check_setting(name, value)
        except ValueError as error:
            raise UsageError(f"{name}={value}: {error}") from error
    return database


def run(adapter: type[Database], role: str = "", *words: str) -> NoReturn:
    if role not in OPERANDS or len(words) < OPERANDS[role]:
        raise UsageError(__doc__)
    seed = natural(SEED, os.environ.get(SEED, "1"))
    database = configure(adapter, os.path.abspath(words[0]), seed, words[OPERANDS[role]:])
    if role == "print":
        with suppress(BrokenPipeError):
            print_steps(database, seed, natural("STEPS", words[0]))
        os._exit(0)
    acknowledged = 0 if role == "setup" else last_acknowledged(words[1], seed)
    lines = os.dup(1)
    os.dup2(2, 1)  # what a server or a driver prints is no acknowledgement
    try:
        if role == "setup":
            database.create()
        database.open()
        if role == "setup":
            database.close()
        elif role == "check":
            check_recovery(database, seed, acknowledged)
        else:
            for line in write(database, seed, acknowledged):
                os.write(lines, line.encode())
    except Exception as error:
        kind = "" if isinstance(error, (Refusal, Violation)) else f"{type(error).__name__}: "
        print(f"{kind}{error}\n({describe(database, seed)})", file=sys.stderr)
        os._exit(1)
    os._exit(0)  # a clean shutdown would cost time, and do the next writer's recovery for it


def main(adapter: type[Database]) -> NoReturn:
    try:
        run(adapter, *sys.argv[1:])
    except UsageError as error:
        print(error, file=sys.stderr)
        sys.exit(2)
