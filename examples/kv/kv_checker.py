# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Finds the prefix of a seed's steps that a store holds, or says how it differs."""

from typing import Iterator, Mapping

from kv_steps import KEYS, Plan, Value, Workload, step_of

STEPS_AHEAD_MAX = 100_000  # bounds the replay for a damaged step number
DIFFERENCES_SHOWN = 5


class Violation(Exception):
    """The store answers, but not with what it acknowledged."""


def differences(found: Mapping[str, bytes], contents: Mapping[str, Value]) -> Iterator[str]:
    for key in sorted({*found, *contents}):
        if key not in found:
            yield f"{key} of step {contents[key].step} is missing"
        elif key not in contents:
            yield f"{key} is unexpected"
        elif (step := step_of(found[key])) not in (0, contents[key].step):
            yield f"{key} is from step {step}, expected step {contents[key].step}"
        elif found[key] != contents[key].expand(key):
            yield (f"{key} of step {contents[key].step} is damaged: it has {len(found[key])} "
                   f"bytes, and {contents[key].size} were written")


def check(found: Mapping[str, bytes], plan: Plan, acknowledged: int) -> Workload:
    """Returns the workload at the step that the store has reached.

    Each writer that died before its first line may have added a step, so any longer prefix is
    valid. That admits nothing else: a store cannot guess values that it was never sent."""
    steps = {key: step_of(value) for key, value in found.items()}
    newest = max((step for step in steps.values() if step <= acknowledged + STEPS_AHEAD_MAX),
                 default=0)
    workload, nearest = Workload(plan), {}
    while workload.number <= max(newest + len(KEYS), acknowledged):  # deletes may follow `newest`
        number = workload.number
        if number >= newest and steps == {key: one.step for key, one in workload.contents.items()}:
            nearest = {number: workload.contents}
            if any(differences(found, workload.contents)):
                break
            if number >= acknowledged:
                return workload
            raise Violation(f"lost {acknowledged - number} of {acknowledged} acknowledged steps, "
                            f"from step {number + 1}: {workload.advance()}")
        if number in (newest, acknowledged):
            nearest[number] = dict(workload.contents)
        workload.advance()
    number = max(nearest)
    lines = list(differences(found, nearest[number]))
    assert lines
    if len(lines) > DIFFERENCES_SHOWN:
        lines[DIFFERENCES_SHOWN:] = [f"and {len(lines) - DIFFERENCES_SHOWN} more"]
    raise Violation("\n  ".join([f"the keys match no prefix of the steps; {acknowledged} were "
                                 f"acknowledged. Compared with step {number}:", *lines]))
