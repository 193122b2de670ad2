# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: ADAPTER setup DATA | write DATA ACKS | check DATA ACKS | print STEPS  [SETTING=VALUE...]

The key-value writer and checker for promtact powercut, which passes its --seed in
PROMTACT_POWERCUT_SEED. Guide: docs/powercut/databases.md"""

import os
import sys
import tempfile
from random import Random
from typing import Iterator, NoReturn, Sequence

from kv_checker import Violation, check
from kv_steps import Plan, Step, Workload
from kv_store import Refusal, Store, UsageError

SEED = "PROMTACT_POWERCUT_SEED"
OPERANDS = {"setup": 1, "write": 2, "check": 2, "print": 1}


def natural(what: str, text: str) -> int:
    if not text.isdecimal() or len(text) > 20:
        raise UsageError(f"{what} must be a whole number, not {text!r}")
    return int(text)


def last_acknowledged(path: str, plan: Plan) -> int:
    last, start = 0, f"{plan} step "
    try:
        with open(path, errors="replace") as lines:
            for place, line in enumerate(lines, 1):
                number = line[len(start):].partition(":")[0]
                if not line.startswith(start) or not number.isdecimal() or len(number) > 8:
                    raise UsageError(f"{path}:{place}: expected '{start}N: ...', not {line[:60]!r}")
                last = max(last, int(number))
    except OSError as error:
        raise UsageError(f"{path}: {error.strerror}") from error
    return last


def perform(store: Store, step: Step) -> None:
    if step.maintenance:
        getattr(store, step.maintenance)()
    store.write(step.kind, {key: value.expand(key) if value else None
                            for key, value in step.changes.items()})


def write(store: Store, plan: Plan, acknowledged: int) -> Iterator[str]:
    """Yields a line for each durable step. It checks first, or it would write lost steps again."""
    workload, failed = check(store.read(), plan, acknowledged), False
    while True:
        step = workload.advance()
        try:
            perform(store, step)
        except Refusal as error:
            # Some applications shut down at an error, and others try again.
            if failed or workload.number % 2 or step.maintenance == "restart":
                store.close()
                raise
            print(f"step {workload.number} has an unknown outcome: {error}", file=sys.stderr)
            workload, failed = check(store.read(), plan, acknowledged), True
            continue
        assert workload.number > acknowledged
        acknowledged, failed = workload.number, False
        yield f"{plan} step {acknowledged}: {step}"


def switch(settings: dict[str, str], name: str) -> bool:
    if (value := settings.pop(name, "no")) not in ("yes", "no"):
        raise UsageError(f"{name}={value}: expected yes or no")
    return value == "yes"


def configure(adapter: type[Store], words: Sequence[str]) -> tuple[Plan, dict[str, str]]:
    seed, settings = natural(SEED, os.environ.get(SEED, "1")), {}
    for word in words:
        name, _, value = word.partition("=")
        if not name or not value:
            raise UsageError(f"expected SETTING=VALUE, not {word!r}")
        settings[name] = value
    skip = set(settings.pop("skip", "").split(",")) - {""}
    optional = {*adapter.kinds, *adapter.maintenance} - {"put"}
    if unknown := skip - optional:
        raise UsageError(f"skip={min(unknown)}: expected some of {', '.join(sorted(optional))}")
    if switch(settings, "vary"):
        random = Random(f"settings {seed}").random
        for name, values in adapter.varied.items():
            settings.setdefault(name, values[int(random() * len(values))])
    return Plan(adapter, seed, sorted(skip)), settings


def run(adapter: type[Store], scratch: str, role: str = "", *words: str) -> int:
    if role not in OPERANDS or len(words) < OPERANDS[role]:
        raise UsageError(__doc__)
    plan, settings = configure(adapter, words[OPERANDS[role]:])
    described = " ".join([str(plan), *map("=".join, settings.items())])
    twice, program = switch(settings, "check_twice"), settings.pop("program", "")
    if role == "print":
        workload, count = Workload(plan), natural("STEPS", words[0])
        print(described, flush=True)
        for number in range(1, count + 1):
            print(f"step {number}: {workload.advance()}", flush=True)
        return 0
    acknowledged = 0 if role == "setup" else last_acknowledged(words[1], plan)
    store = adapter(os.path.abspath(words[0]), scratch, program, settings)
    try:
        store.open()
        if role == "setup":
            store.create()
            store.close()
        elif role == "write":
            for line in write(store, plan, acknowledged):
                os.write(1, f"{line}\n".encode())
        else:
            check(store.read(), plan, acknowledged)
            if twice:
                store.restart()
                check(store.read(), plan, acknowledged)
    except (OSError, Refusal, Violation) as error:
        print(f"{error}\n({described})", file=sys.stderr)
        return 1
    finally:
        store.kill()  # a clean shutdown would do the next writer's recovery for it
    return 0


def main(adapter: type[Store]) -> NoReturn:
    with tempfile.TemporaryDirectory(dir="/dev/shm") as scratch:
        try:
            code = run(adapter, scratch, *sys.argv[1:])
        except UsageError as error:
            print(error, file=sys.stderr)
            code = 2
    os._exit(code)  # a library's threads may still run
