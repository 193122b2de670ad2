# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Layers and include style: who may include whom, and how an include is spelled."""

import graphlib
import posixpath
import re
from dataclasses import dataclass, field

from .tree import Finding, matches

LAYERS = "cmake/layers.txt"
INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*([<"])([^>"]+)[>"]', re.MULTILINE)
PURE_BANNED_HEADERS = {
    "thread": "pure units are single-threaded", "future": "single-threaded",
    "mutex": "pure units are single-threaded", "condition_variable": "single-threaded",
    "random": "its distributions differ between libraries: base/choice.h",
    "unordered_map": "its order is not fixed: std::map or a sorted vector",
    "unordered_set": "its order is not fixed: std::set or a sorted vector",
    "fstream": "no files", "filesystem": "no files", "iostream": "no streams", "ctime": "no clock",
    "unistd.h": "no system calls", "fcntl.h": "no system calls", "time.h": "no clock",
}


# What the second engine may have in common with the first: the form of a protocol and the fold of
# the trace.
REFERENCE_MAY_SHARE = {"promtact/engine/concepts.hpp", "promtact/engine/event.hpp"}


@dataclass
class Layers:
    """cmake/layers.txt, parsed."""

    units: list = field(default_factory=list)  # (name, patterns, allowed)
    rank: dict = field(default_factory=dict)  # top folder: its position in the order
    traits: set = field(default_factory=set)  # ("pure" | "no-float" | "no-exec", unit)
    tests: list = field(default_factory=list)  # ("tests" | "fixture", patterns, allowed)
    libraries: list = field(default_factory=list)  # (header, patterns)
    folders: dict = field(default_factory=dict)  # path: the folders in it, in order

    def is_upward(self, path, dependency):
        """Whether both are in ordered folders, and the dependency's is not to the left."""
        for top, order in self.folders.items():
            if path.startswith(top) and dependency.startswith(top) and "/" in path[len(top):]:
                here, there = (top_folder(one[len(top):]) for one in (path, dependency))
                left = order[:order.index(here)] if here in order else []
                return here != there and there not in left
        return False

    def unit_of(self, path):
        found = None
        for name, patterns, allowed in self.units:
            if any(matches(path, pattern) for pattern in patterns):
                found = (name, allowed)
        return found

    def has(self, path, trait):
        unit = self.unit_of(path)
        return unit is not None and (trait, unit[0]) in self.traits

    def for_test(self, source, kind):
        """The extra units that lines of this kind allow a test file."""
        return {unit for said, patterns, allowed in self.tests for unit in allowed
                if said == kind and is_test_code(source)
                and any(matches(source.path, pattern) for pattern in patterns)}

    def in_order(self, path, dependency):
        here, there = top_folder(path), top_folder(dependency)
        return here == there or self.rank.get(there, len(self.rank)) < self.rank.get(here, 0)


def top_folder(path):
    return path.split("/")[0]


def is_test_code(source):
    return source.is_test or "_test_" in source.path or "fixture" in source.path


def read_layers(tree):
    return parse_layers(tree.file(LAYERS).lines)


def parse_layers(lines: list[str]) -> Layers:
    layers = Layers()
    for number, line in enumerate(lines, 1):
        words = line.split("#", 1)[0].split()
        if not words:
            continue
        kind, rest = words[0], words[1:]
        if kind in ("pure", "no-float", "no-exec"):
            layers.traits |= {(kind, name) for name in rest}
        elif kind == "order":
            layers.rank = {folder: rank for rank, group in enumerate(" ".join(rest).split("<"))
                           for folder in group.split()}
        elif kind == "folders" and rest[1:2] == [":"]:
            layers.folders.setdefault(rest[0], []).extend(name for name in rest[2:] if name != "<")
        elif kind in ("tests", "fixture") and ":" in rest:
            colon = rest.index(":")
            layers.tests.append((kind, rest[:colon], set(rest[colon + 1:])))
        elif kind in ("unit", "library") and ":" in rest:
            colon = rest.index(":")
            if kind == "unit":
                layers.units.append((rest[0], rest[1:colon], set(rest[colon + 1:])))
            else:
                layers.libraries.append((rest[0], rest[colon + 1:]))
        else:
            raise SystemExit(f"cmake/layers.txt:{number}: cannot read '{line}'")
    return layers


def pure_headers(tree):
    """The headers of base that a pure unit may include, as they are included."""
    if not tree.exists("base/pure_headers.txt"):
        return set()
    lines = tree.file("base/pure_headers.txt").lines
    names = {line.split("#")[0].strip() for line in lines} - {""}
    return {f"promtact/base/{name}" for name in names}


def is_generated(tree, header):
    """True for a header some CMake file says it writes."""
    name = header.rsplit("/", 1)[-1]
    return name.endswith(".skel.h") or any(
        name in source.text for source in tree.files("CMakeLists.txt", ".cmake"))


def includes(source):
    for match in INCLUDE.finditer(source.code_with_strings):
        yield source.line_of(match.start()), match.group(1), match.group(2)


def qualified_folders(tree, gate):
    """The folders a gate names in GateInfo::qualifies."""
    if tree.exists(path := f"gates/{gate}/gate.cpp"):
        found = re.search(r"qualif\w*[^;]*?\{([^}]*)\}", tree.file(path).code_with_strings)
        if found:
            return set(re.findall(r'"(\w+)[\w/.]*"', found.group(1)))
    return set()


def resolve(tree, source, bracket, header):
    """The path of an included file, or None if it is not in the tree. A quoted name is relative to
    the file's folder or a folder above it; tests also see the testing folders."""
    if bracket == "<":
        in_example = f"examples/{header}"
        return tree.public_headers.get(header) or (in_example if tree.exists(in_example) else None)
    parts = source.path.split("/")
    places = ["/".join(parts[:depth]) for depth in range(len(parts) - 1, 0, -1)]
    if is_test_code(source):
        places += [f"{place}/testing" for place in (*places, "base")]
    paths = (posixpath.normpath(f"{place}/{header}") for place in places)
    return next(filter(tree.exists, paths), None)


def _check_declarations(layers):
    """The declared units exist, follow the order and form no cycle."""
    home = {name: patterns[0] for name, patterns, _ in layers.units}
    graph = {name: set() for name in home}
    for name, _, allowed in layers.units:
        graph[name] |= allowed
        for other in sorted(allowed & home.keys()):
            if not layers.in_order(home[name], home[other]):
                yield Finding(LAYERS, 1, "layers", f"{name} depends on {other} against the order")
    named = {name for _, name in layers.traits}.union(*(r[2] for r in layers.units + layers.tests))
    for name in sorted(named - home.keys()):
        yield Finding(LAYERS, 1, "layers", f"unknown unit {name}")
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as cycle:
        yield Finding(LAYERS, 1, "layers", f"cycle: {' -> '.join(reversed(cycle.args[1]))}")


def _reachable(tree, source, layers):
    """The units whose headers a file may include."""
    unit, allowed = layers.unit_of(source.path)
    gate = re.match(r"gates/([a-z0-9_]+)/[^/]+$", source.path)
    if gate and tree.exists(f"gates/{gate.group(1)}/gate.cpp"):
        folders = qualified_folders(tree, gate.group(1))
        qualified = {name for name, patterns, _ in layers.units
                     if any(top_folder(pattern) in folders for pattern in patterns)}
        below = [more for name, _, more in layers.units if name in qualified]
        allowed = allowed.union(qualified, *below)
    return {unit} | allowed | layers.for_test(source, "tests")


def _check_dependency(tree, source, line, target, layers):
    unit, owner = layers.unit_of(source.path)[0], layers.unit_of(target)
    if owner is None or owner[0] in layers.for_test(source, "fixture"):
        return
    if not layers.in_order(source.path, target) or (
            layers.is_upward(source.path, target) and not is_test_code(source)):
        yield Finding(source.path, line, "layers",
                      f"{posixpath.dirname(source.path)} may not include {target}: it is against "
                      f"the order in {LAYERS}")
    elif is_test_code(source) and "/include/" not in target:
        return  # tests share their private helpers
    elif owner[0] not in (reachable := _reachable(tree, source, layers)):
        yield Finding(source.path, line, "layers",
                      f"{unit} may not include {owner[0]} ({target}); {LAYERS} allows "
                      f"{', '.join(sorted(reachable))}")


def check_layers(tree):
    layers = read_layers(tree)
    pure = pure_headers(tree)
    yield from _check_declarations(layers)
    for source in tree.cpp():
        if layers.unit_of(source.path) is None:
            yield Finding(source.path, 1, "layers", f"belongs to no unit of {LAYERS}")
            continue
        is_pure = not source.is_test and (
            layers.has(source.path, "pure") or source.path.removeprefix("base/include/") in pure)
        for line, bracket, header in includes(source):
            if source.path.startswith("engine/reference/") and header.startswith(
                    "promtact/engine/") and header not in REFERENCE_MAY_SHARE:
                yield Finding(source.path, line, "layers",
                              f"<{header}> in the reference engine: it shares only "
                              f"{', '.join(sorted(REFERENCE_MAY_SHARE))}, or it proves nothing")
            if target := resolve(tree, source, bracket, header):
                yield from _check_dependency(tree, source, line, target, layers)
            if is_pure and header.startswith("promtact/base/") and header not in pure:
                yield Finding(source.path, line, "layers",
                              f"<{header}> is not in base/pure_headers.txt, and this file is pure")
            for library, patterns in layers.libraries:
                owns = header.startswith(library) if library.endswith("/") else header == library
                if owns and not any(matches(source.path, pattern) for pattern in patterns):
                    yield Finding(source.path, line, "layers",
                                  f"<{header}> is included only by {', '.join(patterns)}: use the "
                                  "wrapper there")
            if is_pure and header in PURE_BANNED_HEADERS:
                yield Finding(source.path, line, "layers",
                              f"<{header}> in a pure unit: {PURE_BANNED_HEADERS[header]}")


def check_include_style(tree):
    """Brackets name public headers, quotes name private headers of the same top folder."""
    for source in tree.cpp():
        folder, top = posixpath.dirname(source.path), top_folder(source.path)
        if source.path.endswith(".hpp") and "#pragma once" not in source.text:
            yield Finding(source.path, 1, "includes", "#pragma once is missing")
        name = source.path.partition("/include/")[2]
        if name and tree.public_headers.get(name) != source.path:
            yield Finding(source.path, 1, "includes",
                          "public headers live in include/promtact/, each under a unique name")
        for line, bracket, header in includes(source):
            found = resolve(tree, source, bracket, header)
            if bracket == '"':
                if header.startswith("promtact/"):
                    yield Finding(source.path, line, "includes",
                                  f'"{header}" is a public header: <{header}>')
                elif top_folder(posixpath.normpath(f"{folder}/{header}")) != top:
                    yield Finding(source.path, line, "includes",
                                  f'"{header}" climbs out of {top}/: use a public header')
                elif not found and not is_generated(tree, header):
                    yield Finding(source.path, line, "includes",
                                  f'"{header}" is not a file of this unit: brackets cross a unit')
            elif header.startswith("promtact/") and header.count("/") > 1 and not found:
                yield Finding(source.path, line, "includes", f"<{header}> does not exist")
