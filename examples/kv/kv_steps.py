# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A seed's endless sequence of steps, and the contents that each prefix of it leaves.

No two prefixes leave the same contents, or a lost put could pass for a later delete. To that end
a value names its step, and a step that only deletes spares the newest value."""

from random import Random
from typing import NamedTuple, Optional, Sequence, TypeVar

from kv_store import SPACES, Store

T = TypeVar("T")
KINDS = ("put", "delete", "batch", "delete_range", "load")
KEYS = [f"{space}.{number}" for space in SPACES for number in range(8)]
SIZES = (30, 30, 200, 200, 700, 3_000, 9_000)


class Value(NamedTuple):
    """Stands for its bytes until they are needed, so that replaying a step is cheap."""
    step: int
    size: int

    def expand(self, key: str) -> bytes:
        """Those of every third step compress well."""
        label = f"{self.step}:{key}:".encode()
        if self.step % 3 == 0:
            return label.ljust(self.size, b"x")
        return label + Random(label).randbytes(self.size - len(label))


def step_of(value: bytes) -> int:
    number = value[:12].partition(b":")[0]
    return int(number) if number.isdigit() else 0


class Step(NamedTuple):
    maintenance: str  # comes first, and may be empty
    kind: str
    changes: dict[str, Optional[Value]]

    def __str__(self) -> str:
        keys = [f"{key}[{value.size}]" if value else f"-{key}"
                for key, value in self.changes.items()]
        return f"{self.maintenance}, " * bool(self.maintenance) + " ".join([self.kind, *keys])


class Plan(NamedTuple):
    """All that decides the steps."""
    adapter: type[Store]
    seed: int
    skip: Sequence[str] = ()

    def __str__(self) -> str:
        return f"seed {self.seed}" + f" skip={','.join(self.skip)}" * bool(self.skip)


class Workload:
    """`contents` is the state after `number` steps."""

    def __init__(self, plan: Plan) -> None:
        assert set(plan.adapter.kinds) <= set(KINDS)
        self.random = Random(plan.seed).random  # the one method that Python keeps stable
        self.kinds = ["put", *(kind for kind in plan.adapter.kinds if kind not in plan.skip)]
        self.maintenance = [name for name in plan.adapter.maintenance if name not in plan.skip]
        self.sizes = (*SIZES, plan.adapter.large_value)
        self.contents: dict[str, Value] = {}
        self.number = 0
        self.newest = ""
        self.decks: dict[str, list[int]] = {}

    def below(self, limit: int) -> int:
        return int(self.random() * limit)

    def deal(self, name: str, options: Sequence[T]) -> T:
        """Draws each option once before any repeats, so that a short recording has them all."""
        deck = self.decks[name] = self.decks.get(name) or list(range(len(options)))
        return options[deck.pop(self.below(len(deck)))]

    def some(self, keys: Sequence[str], count: int) -> list[str]:
        left = list(keys)
        return [left.pop(self.below(len(left))) for _ in range(count)]

    def deletions(self, count: int) -> list[str]:
        """Up to `count` keys of one space, with no other stored key between them."""
        keys = sorted(self.contents)
        keys = keys[self.below(len(keys)):][:count]
        if self.newest in keys:
            keys = keys[:keys.index(self.newest)]
        return [key for key in keys if key[0] == keys[0][0]]

    def draw(self, kind: str) -> tuple[list[str], list[str]]:
        """The keys to put, and those to delete."""
        if kind == "put":
            return self.some(KEYS, 1), []
        if kind == "batch":
            return self.some(KEYS, 2 + self.below(5)), self.deletions(self.below(2))
        if kind == "load":
            space = self.deal("space", SPACES)
            return self.some([key for key in KEYS if key[0] == space], 3), []
        return [], self.deletions(1 if kind == "delete" else 3)

    def advance(self) -> Step:
        self.number += 1
        maintains = self.maintenance and self.deal("maintains", range(5)) == 0
        maintenance = self.deal("maintenance", self.maintenance) if maintains else ""
        while True:  # ends at the deck's next put
            kind = self.deal("kind", self.kinds)
            puts, deletes = self.draw(kind)
            if puts or deletes:
                break
        for key in deletes:
            del self.contents[key]
        for key in puts:
            size = self.deal("size", self.sizes)
            self.contents[key] = Value(self.number, size - self.below(size // 8))
            self.newest = key
        assert self.newest in self.contents
        changes = {key: self.contents.get(key) for key in sorted(puts + deletes)}
        return Step(maintenance, kind, changes)
