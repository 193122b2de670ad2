# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Draws a small store with one bug from a seed, and writes it or its correct twin in C."""

from pathlib import Path
from random import Random
from typing import NamedTuple, Sequence, TypeVar

T = TypeVar("T")
PLACES = ("first_start", "steady", "rare", "shutdown", "reopening", "error")
# Only bugs that can make the checker fail, for each design and for the other kinds of work.
PUT_BUGS = {"LOG": ("NO_SYNC", "EARLY_ACK"),
            "INDEXED": ("NO_SYNC", "EARLY_ACK", "LATE_SYNC"),
            "SNAPSHOT": ("NO_SYNC", "NO_DIRECTORY_SYNC", "LATE_SYNC", "IN_PLACE", "UNLINK_FIRST"),
            "FILES": ("NO_SYNC", "NO_DIRECTORY_SYNC", "EARLY_ACK")}
FORMAT_BUGS = ("NO_SYNC", "LATE_SYNC", "IN_PLACE")
COMPACT_BUGS = (*FORMAT_BUGS, "UNLINK_FIRST")
ERROR_BUGS = ("IGNORED_SYNC", "RETRIED_SYNC", "IGNORED_WRITE", "DELETES_ON_ERROR")
EXTENDED = (("segments", "REJECTS_TORN_END"), ("segments", "READ_ERROR_IS_END"),
            ("mapped_log", "COUNT_FIRST"), ("mapped_log", "EARLY_ACK"), ("counter", "EARLY_ACK"),
            ("image", "IN_PLACE"), ("image", "UNLINK_FIRST"), ("image", "DELETES_ON_ERROR"),
            ("batch", "IGNORED_WRITE"), ("threads", "EARLY_ACK"), ("threads", "IGNORED_WRITE"),
            ("flagged", "REJECTS_BUSY"), ("rewritten", "OPEN_ERROR_IS_EMPTY"))
NAMES = [f"{one}_{other}" for one in "user order item stock price event audit route".split()
         for other in "rows keys tags links notes sums marks lists".split()]
MAIN = """
int main(int count, char** words) {{
    must(count >= 2 && chdir(words[1]) == 0);
    if (count == 2) return check(tables);
    run = atoi(words[2]);
    open_tables(tables);
    if (access("format", F_OK) != 0) {{ {first_start} }} else {{ {reopening} }}
    for (int round = 0; round < {rounds}; ++round) {{
        {steady}
        if (round == {rare_round}) {{ {rare} }}
    }}
    {shutdown}
}}
"""


def pick(draws: Random, options: Sequence[T]) -> T:
    return options[int(draws.random() * len(options))]  # the one method that Python keeps stable


class Site(NamedTuple):
    """One function of the store."""
    when: str
    work: str
    table: int = 0
    bug: str = "NONE"


class Store:
    """The seed decides the bug. The layout adds correct work, and reorders it."""

    def __init__(self, seed: int, layout: int = 0, small: bool = False) -> None:
        draws = Random(f"bug {seed}")
        self.place = PLACES[seed % len(PLACES)]
        design = pick(draws, list(PUT_BUGS))
        self.record_bytes = pick(draws, (512, 4096, 8192))
        when = pick(draws, PLACES[1:5]) if self.place == "error" else self.place
        work = "put" if when == "steady" or design == "FILES" else pick(draws, ("put", "compact"))
        bugs: Sequence[str] = PUT_BUGS[design] if work == "put" else COMPACT_BUGS
        if when == "first_start":
            work, bugs = "format", FORMAT_BUGS
        elif self.place == "error":
            bugs = ERROR_BUGS[:-1] if design == "FILES" else ERROR_BUGS
        self.faulty = Site(when, work, 0, pick(draws, bugs))

        draws = Random(f"layout {seed} {layout}")
        tables = range(pick(draws, (1, 2) if small else (1, 2, 4, 8, 20, 60)))
        self.designs = [design] + [pick(draws, list(PUT_BUGS)) for _ in tables[1:]]
        self.rounds = max(2, pick(draws, (4,) if small else (8, 30, 100)) // len(tables))
        self.rare_round = pick(draws, range(self.rounds))
        sites = [self.faulty] + [Site("steady", "put", table) for table in tables]
        if when != "first_start":
            sites.append(Site("first_start", "format"))
        for other in ("rare", "shutdown", "reopening"):
            sites += [Site(other, pick(draws, ("put", "compact")), pick(draws, tables))
                      for _ in range(pick(draws, (0,) if small else (0, 1, 3)))]
        self.sites = sorted(sites, key=lambda _: draws.random())

    def __str__(self) -> str:
        return (f"{self.faulty.bug} in {self.faulty.when} {self.faulty.work}, {self.designs[0]},"
                f" {len(self.designs)} tables").lower()

    def source(self, broken: bool) -> str:
        """A program that writes with the arguments DATA RUN, and checks with DATA."""
        lines = [f"#define RECORD {self.record_bytes}",
                 (Path(__file__).parent / "testdata/store_parts.c").read_text(),
                 "static const struct Table tables[] = {",
                 *(f'    {{"{name}", "{name}.values", {design}}},'
                   for name, design in zip(NAMES, self.designs)), "    {0}};"]
        calls = dict.fromkeys(PLACES, "")
        for number, (when, work, table, bug) in enumerate(self.sites):
            lines.append(f"static void {when}_{number}(void) "
                         f"{{ {work}(tables + {table}, {bug if broken else 'NONE'}); }}")
            calls[when] += f"{when}_{number}(); "
        return "\n".join(lines) + MAIN.format(
            rounds=self.rounds, rare_round=self.rare_round, **calls)


class ExtendedStore:
    """Has mappings, large writes, threads, segments, or several lines for each commit."""

    def __init__(self, seed: int, design: str, bug: str) -> None:
        draws = Random(f"extended {seed}")
        self.design, self.bug = design, bug
        order = sorted(range(pick(draws, (2, 3, 6))), key=lambda _: draws.random())
        self.macros = {"RECORD": pick(draws, (3008, 12288, 60000, 131072)),
                       "ROUNDS": pick(draws, (3, 4, 6)), "SPARSE": pick(draws, (0, 1)),
                       "IN_THREAD": pick(draws, (0, 0, 1)), "ORDER": ",".join(map(str, order))}

    def __str__(self) -> str:
        return f"{self.bug} in {self.design}, {self.macros['RECORD']} bytes".lower()

    def source(self, broken: bool) -> str:
        """A program with the same arguments as that of a Store."""
        macros = self.macros | {"COMMIT": self.design, "CHECK": f"check_{self.design}",
                                "BUG": self.bug if broken else "NONE"}
        return "".join([*(f"#define {name} {value}\n" for name, value in macros.items()),
                        *((Path(__file__).parent / f"testdata/{part}_parts.c").read_text()
                          for part in ("store", "extended"))])


def any_store(seed: int) -> Store | ExtendedStore:
    """Consecutive seeds give each extended design and bug in turn, and then 2 small Stores."""
    turn = seed % (len(EXTENDED) + 2)
    return ExtendedStore(seed, *EXTENDED[turn]) if turn < len(EXTENDED) else Store(seed, small=True)
