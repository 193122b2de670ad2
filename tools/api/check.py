#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Fails when a released header, declaration or CMake target is removed or changed.

docs/reference/compatibility.md has the rules.
Exits 0 if all are kept, 1 if not, 2 for unreadable input, and 77 if this host cannot run the check.
"""

import argparse
import re
import sys
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import libclang
from declarations import PURE, RESTRICTION, Declaration
from interface import Interface, Unreadable, read_interface

BANNER = """\
# The released interface of docs/reference/compatibility.md. `check.py BUILD --record` adds to it.
# After a header come its declarations: kind, name, and the facts that must keep holding, separated
# by tabs. $1 and T0_0 stand for parameters.
"""


@dataclass
class Record:
    targets: set[str] = field(default_factory=set)
    headers: dict[str, list[Declaration]] = field(default_factory=dict)


def read_record(path: Path) -> Record:
    record, header = Record(), ""
    for number, line in enumerate(path.read_text("utf-8").splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        kind, *words = line.split("\t")
        if kind == "target" and len(words) == 1:
            record.targets.add(words[0])
        elif kind == "header" and len(words) == 1:
            record.headers.setdefault(header := words[0], [])
        elif header and words:
            record.headers[header].append(Declaration(header, kind, words[0], words[1:]))
        else:
            raise Unreadable(f"{path}:{number}: expected a target, a header or its declaration")
    if not record.targets or not record.headers:
        raise Unreadable(f"{path}: names no target or no header")
    return record


def write_record(path: Path, record: Record) -> None:
    lines = [f"target\t{name}" for name in sorted(record.targets)]
    for header, declarations in sorted(record.headers.items()):
        lines += ["", f"header\t{header}"]
        lines += ["\t".join([one.kind, one.name, *one.facts])
                  for one in sorted(declarations, key=lambda one: (one.name, one.facts))]
    path.write_text(BANNER + "\n".join(lines) + "\n", "utf-8")


def extend(record: Record, targets: set[str], interface: Interface) -> None:
    """Adds what is new. An entry goes only when a new one repeats all of its facts."""
    record.targets |= targets
    for header in interface.includes:
        record.headers.setdefault(header, [])
    for new in (one for one in interface.declarations + interface.restrictions if one.recorded):
        entries = record.headers[new.header]
        entries[:] = [old for old in entries if (old.kind, old.name) != (new.kind, new.name)
                      or not set(old.facts) <= set(new.facts)] + [new]


def exported_targets(build: Path) -> set[str]:
    files = list(build.glob("CMakeFiles/Export/**/promtactTargets.cmake"))
    if not files:
        raise Unreadable(f"{build} is not a build tree configured with PROMTACT_INSTALL=ON")
    newest = max(files, key=lambda file: file.stat().st_mtime)
    return set(re.findall(r"^add_(?:library|executable)\((\S+)", newest.read_text("utf-8"), re.M))


class Comparison:
    def __init__(self, interface: Interface) -> None:
        self.interface = interface
        self.named: dict[str, list[Declaration]] = defaultdict(list)
        self.bases: dict[str, list[str]] = defaultdict(list)
        for one in interface.declarations:
            self.named[one.name].append(one)
            if one.kind == "base":
                derived, base = one.name.split(" : ", 1)
                self.bases[derived].append(base)

    def lookup(self, name: str) -> list[Declaration]:
        """As in C++: a member that a class lacks is looked up in its bases."""
        owner, _, member = name.rpartition("::")
        if name in self.named or member.endswith("tor)"):
            return self.named.get(name, [])
        return [one for base in self.bases.get(owner, [])
                for one in self.lookup(f"{base}::{member}")]

    def problem(self, old: Declaration, provided: set[str]) -> str:
        if old.kind == RESTRICTION:
            return ""
        if old.kind == "include":
            return "" if old.name in provided else "was removed"
        candidates = [one for one in self.lookup(old.name)
                      if old.kind in (one.kind, f"protected {one.kind}")]
        if not candidates:
            return "was removed, or is no longer accessible"

        def lost(new: Declaration) -> list[str]:
            return [fact for fact in old.facts if fact not in new.facts + new.implied]

        best = min(candidates, key=lambda new: (len(lost(new)), new.header not in provided))
        if lost(best):
            return f"has changed\n    lost: {'; '.join(lost(best))}" \
                   f"\n    now:  {'; '.join(best.facts)}"
        return "" if best.header in provided else f"moved to {best.header}, which is not included"

    def new_pure_functions(self, record: Record) -> Iterator[str]:
        """An addition that is a break: users' derived classes become abstract."""
        released = [one for entries in record.headers.values() for one in entries]
        classes = {one.name for one in released if one.kind.endswith("class")}
        pure = [one for one in released if PURE in one.facts]
        for new in self.interface.declarations:
            if PURE in new.facts and new.name.rpartition("::")[0] in classes and not any(
                    old.name == new.name and old.facts[0] == new.facts[0] for old in pure):
                yield f"{new.header}: function {new.name} is newly pure virtual"

    def new_restrictions(self, record: Record) -> Iterator[str]:
        released = [one for entries in record.headers.values() for one in entries]
        names = {one.name for one in released} | record.headers.keys()
        known = [(one.header, one.name, one.facts) for one in released if one.kind == RESTRICTION]
        for new in self.interface.restrictions:
            if new.header in record.headers and new.name in names and \
                    (new.header, new.name, new.facts) not in known:
                yield f"{new.header}: {new.name} now {new.facts[0]}"

    def problems(self, record: Record, targets: set[str]) -> Iterator[str]:
        for name in sorted(record.targets - targets):
            yield f"CMake target {name} is no longer exported"
        for header, declarations in record.headers.items():
            if header not in self.interface.includes:
                yield f"{header}: is no longer installed"
                continue
            provided = self.interface.provided_by(header)
            for old in declarations:
                if problem := self.problem(old, provided):
                    yield f"{header}: {old.kind} {old.name} {problem}"
        yield from self.new_pure_functions(record)
        yield from self.new_restrictions(record)


def check(build: Path, released: Path, adding: bool, new_targets: set[str]) -> int:
    targets = exported_targets(build)
    if unknown := new_targets - targets:
        raise Unreadable(f"--target: {build} does not export {', '.join(sorted(unknown))}")
    record = Record() if adding and not released.exists() else read_record(released)
    paths = (build / "installed_headers.txt").read_text("utf-8").splitlines()
    interface = read_interface([Path(path) for path in paths])
    problems = list(Comparison(interface).problems(record, targets))
    if problems:
        print(*problems, f"fail: the released interface has {len(problems)} break(s)", sep="\n")
        return 1
    if adding:
        extend(record, new_targets, interface)
        write_record(released, record)
    print(f"pass: {len(record.targets)} targets, {len(record.headers)} headers and "
          f"{sum(map(len, record.headers.values()))} declarations are as released")
    return 0


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a configured build tree; nothing need be built")
    parser.add_argument("--released", type=Path, default=Path(__file__).with_name("released.txt"),
                        help="the record of the released interface")
    parser.add_argument("--record", action="store_true",
                        help="if the check passes, add the installed headers to the record")
    parser.add_argument("--target", action="append", default=[], metavar="promtact::NAME",
                        help="with --record, also add this CMake target (may be repeated)")
    arguments = parser.parse_args(words)
    if arguments.target and not arguments.record:
        parser.error("--target needs --record")
    try:
        return check(arguments.build, arguments.released, arguments.record, set(arguments.target))
    except libclang.Unsupported as error:
        print(f"unsupported: {error}")
        return 77
    except (Unreadable, OSError, UnicodeError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
