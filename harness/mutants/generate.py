#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Makes sources with switches of a catalogue of mistakes: see catalogue.txt for its form.

generate.py CATALOGUE ROOT OUT FILE... writes every FILE (a path below ROOT) to OUT, with each edit
of the catalogue as a choice at run time, and OUT/mutants.cpp, the list of mutants. Assertions of
those files are left out: oracles are to be tried, not what would end the process before them.
Exits 2 naming the mutant and the place when an edit does not fit the source.
"""

import hashlib
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

HEAD = re.compile(r"^## (\S+) (.+)$")
KINDS = ("safety", "liveness", "recovery", "feature")


class Wrong(Exception):
    """What is wrong with the catalogue, and where."""


@dataclass
class Edit:
    """One place: `before`, `part` and `after` stand in the file, `part` is exchanged."""

    file: str
    expression: bool
    before: str
    part: str
    after: str
    instead: str


@dataclass
class Mutant:
    """One mistake. `absent` says why it has no edits."""

    name: str
    title: str
    kind: str = ""
    hard: bool = False
    absent: str = ""
    digest: str = ""
    edits: list = field(default_factory=list)


def edit_of(file, expression, old, new):
    marked = re.fullmatch(r"(.*)«(.*)»(.*)", old, re.DOTALL)
    before, part, after = marked.groups() if marked else ("", old, "")
    return Edit(file, expression, before, part, after, new)


def read_edit(lines, at, file):
    """The edit whose `<<<<` is at line `at`; also the line after its end."""
    expression = lines[at].strip() == "<<<< expression"
    try:
        middle = lines.index("====", at)
        end = lines.index(">>>>", middle)
    except ValueError as error:
        raise Wrong(f"line {at + 1}: an edit without its ==== or >>>>") from error
    old = "\n".join(lines[at + 1:middle])
    return edit_of(file, expression, old, "\n".join(lines[middle + 1:end])), end + 1


def digests_of(text):
    """{name: digest} of each mutant's edits alone: a new title or a moved file needs no rerun."""
    edits = {}
    name = ""
    in_edit = False
    for line in map(str.rstrip, text.splitlines()):
        if in_edit or line.startswith("<<<<"):
            edits[name] = edits.get(name, "") + line + "\n"
            in_edit = line != ">>>>"
        elif line.startswith("## "):
            name = line.split()[1]
    return {name: hashlib.sha256(lines.encode()).hexdigest()[:16] for name, lines in edits.items()}


def read_catalogue(text):
    digests = digests_of(text)
    mutants = []
    lines = text.splitlines()
    at = 0
    file = ""
    while at < len(lines):
        line = lines[at].strip()
        head = HEAD.match(line)
        if head:
            if any(mutant.name == head[1] for mutant in mutants):
                raise Wrong(f"line {at + 1}: {head[1]} is there already")
            mutants.append(Mutant(head[1], head[2], digest=digests.get(head[1], "")))
            file = ""
        elif line.startswith("kind: "):
            mutants[-1].kind = line[6:]
        elif line == "hard":
            mutants[-1].hard = True
        elif line.startswith("not applicable: "):
            mutants[-1].absent = line
        elif line.startswith("file: "):
            file = line[6:]
        elif line.startswith("<<<<"):
            if not file:
                raise Wrong(f"line {at + 1}: an edit without its file")
            edit, at = read_edit(lines, at, file)
            mutants[-1].edits.append(edit)
            continue
        elif line and not line.startswith("#"):
            raise Wrong(f"line {at + 1}: {line!r} means nothing")
        at += 1
    for mutant in mutants:
        if bool(mutant.edits) == bool(mutant.absent):
            raise Wrong(f"{mutant.name}: either edits, or why there are none")
        if mutant.edits and mutant.kind not in KINDS:
            raise Wrong(f"{mutant.name}: kind must be one of {', '.join(KINDS)}")
    return mutants


def places_of(mutants, name, text):
    """{(begin, end, expression): [(number, instead)]} in this file."""
    places = {}
    for number, mutant in enumerate(mutants, 1):
        for edit in mutant.edits:
            if edit.file != name:
                continue
            whole = edit.before + edit.part + edit.after
            found = text.count(whole)
            if found != 1:
                raise Wrong(f"{mutant.name}: {name} has {found} places, not one, like\n{whole}")
            begin = text.index(whole) + len(edit.before)
            place = (begin, begin + len(edit.part), edit.expression)
            places.setdefault(place, []).append((number, edit.instead))
    ends = sorted(places)
    for left, right in zip(ends, ends[1:]):
        if right[0] < left[1]:
            raise Wrong(f"{name}: two edits overlap at\n{text[right[0]:left[1]]}")
    return places


def switch(part, choices, expression):
    is_chosen = "::promtact::raft_mutants::chosen() == "
    if expression:
        text = f"({part})"
        for number, instead in reversed(choices):
            text = f"({is_chosen}{number} ? ({instead}) : {text})"
        return text
    text = "".join(
        f"if ({is_chosen}{number}) {{\n{instead}\n}} else " for number, instead in choices)
    return f"{text}{{\n{part}\n}}"


def mutated(mutants, name, text):
    pieces = []
    at = 0
    for (begin, end, expression), choices in sorted(places_of(mutants, name, text).items()):
        pieces += [text[at:begin], switch(text[begin:end], choices, expression)]
        at = end
    whole = "".join([*pieces, text[at:]])
    # Not evaluated, but used: no variable becomes superfluous.
    quiet = "#undef PROMTACT_ASSERT\n#define PROMTACT_ASSERT(c) static_cast<void>(sizeof(!(c)))\n"
    last = whole.rindex("#include")
    after = whole.index("\n", last) + 1
    return "#include \"chosen.hpp\"\n" + whole[:after] + quiet + whole[after:]


def quoted(text):
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def table(mutants):
    rows = "".join(
        f"    {{{quoted(m.name)}, {quoted(m.title)}, {quoted(m.kind)}, {str(m.hard).lower()}, "
        f"{quoted(m.digest)}, {quoted(m.absent)}}},\n" for m in mutants)
    return ("#include \"mutants.hpp\"\n\nnamespace promtact::raft_mutants {\n\n"
            "std::span<const Mutant> all() noexcept {\n    static constexpr Mutant mutants[] = {\n"
            f"{rows}    }};\n    return mutants;\n}}\n\n}} // namespace promtact::raft_mutants\n")


def main():
    if len(sys.argv) < 5:
        print(__doc__, file=sys.stderr)
        return 2
    catalogue, root, out = (Path(word) for word in sys.argv[1:4])
    names = sys.argv[4:]
    try:
        mutants = read_catalogue(catalogue.read_text())
        for mutant in mutants:
            for edit in mutant.edits:
                if edit.file not in names:
                    raise Wrong(f"{mutant.name}: {edit.file} is not built with mutants")
        written = {name: mutated(mutants, name, (root / name).read_text()) for name in names}
    except Wrong as wrong:
        print(f"{catalogue}: {wrong}", file=sys.stderr)
        return 2
    written["mutants.cpp"] = table(mutants)
    for name, text in written.items():
        path = out / name.replace("/", "_")
        path.parent.mkdir(parents=True, exist_ok=True)
        # What has not changed is not built again.
        if not path.exists() or path.read_text() != text:
            path.write_text(text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
