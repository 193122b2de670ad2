#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Chooses what the steps slow, asan and tsan of .ci/run build and test.

A step covers the units that differ from its base, and their dependants. The base is $CI_BASE, or
else the newest ancestor that passed the step on this machine, is the last release, or is the point
where the branch left origin/main. Without a base (CI_BASE=none) the step covers everything.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools"))

from tidy_rules import cache, changes, includes  # type: ignore # noqa: E402
from tidy_rules.tree import Tree  # type: ignore # noqa: E402

BUILD_FILE = re.compile(r"(^|/)CMakeLists\.txt$|\.cmake$")
# No sanitized program is made from these. The tests that read them run in every `make test`.
UNSANITIZED = re.compile(r"""
    results/ | docs/images/ | (?!.*/testdata/).*\.md$
  | tools/(?!CMakeLists\.txt$|run_tests\.sh$)
  | verification/(campaigns/|findings/|kernels/|[^/]+\.(py|sh)$)
  | cmake/(generate_manuals\.sh|install_guides\.py|installed_headers\.txt|[^/]+\.in)$
  | \.ci/(affected(_test)?\.py|packages\.fedora\.txt)$
  | (\.clang-format|\.clang-tidy|\.editorconfig|\.flake8|\.gitignore|LICENSE|Makefile|NOTICE)$
""", re.VERBOSE)
# Tests of any unit may start the commands of this one.
COMMANDS = "harness"
SEARCHES = {"chaos", "chaos_search", "durability"}
# By label, the units whose programs the slow tests start without linking them.
STARTED = {"chaos": {"chaos_search", "compose", "examples", "node_host"},
           "durability": {"powercut_subjects"}}


@dataclass(frozen=True)
class Base:
    """`proven` is false for a commit that is only assumed to pass."""

    commit: str
    proven: bool


@dataclass(frozen=True)
class Target:
    """A CMake target. `program` is its path in the build tree, or empty for a library."""

    sources: frozenset[str]
    needs: frozenset[str]
    program: str = ""


def git(root: Path, *words: str) -> str:
    return subprocess.run(["git", *words], cwd=root, check=True, text=True,
                          stdout=subprocess.PIPE).stdout.strip()


def pass_record(step: str, tree_hash: str) -> Path:
    return cache.folder() / "ci" / step / tree_hash


def find_base(root: Path, step: str) -> Base | None:
    named = os.environ.get("CI_BASE")
    if named == "none":
        return None
    if named:
        return Base(git(root, "rev-parse", "--verify", f"{named}^{{commit}}"), proven=False)
    fork = subprocess.run(["git", "merge-base", "HEAD", "origin/main"], cwd=root, text=True,
                          capture_output=True).stdout.strip()
    for age, line in enumerate(git(root, "log", "--topo-order", "--format=%H %T").splitlines()):
        commit, tree_hash = line.split()
        if commit == changes.RELEASE or pass_record(step, tree_hash).exists():
            return Base(commit, proven=True)
        if commit == fork and age > 0:  # in a fresh clone origin/main is HEAD, which says nothing
            return Base(commit, proven=False)
    return None


def provable_tree(root: Path, step: str) -> str:
    """The hash of the tree that a pass of the step would prove, or an empty string."""
    base = find_base(root, step)
    if git(root, "status", "--porcelain") or (base and not base.proven):
        return ""
    return git(root, "rev-parse", "HEAD^{tree}")


def record_pass(root: Path, step: str, tree_at_start: str) -> None:
    if tree_at_start and tree_at_start == provable_tree(root, step):
        cache.write(pass_record(step, tree_at_start), "")


def with_dependants(changed: Iterable[str], needs: Mapping[str, Iterable[str]]) -> set[str]:
    found = set(changed)
    while more := {name for name in needs.keys() - found if not found.isdisjoint(needs[name])}:
        found |= more
    return found


def changed_units(root: Path, base: Base | None) -> set[str] | None:
    """None stands for every unit."""
    if base is None:
        return None
    changed = git(root, "diff", "--no-renames", "--name-only", "-z", base.commit, "--") + "\0"
    changed += git(root, "ls-files", "--others", "--exclude-standard", "-z")
    tree = Tree(root)
    layers = includes.read_layers(tree)
    units = set()
    for path in changed.split("\0"):
        if not path or UNSANITIZED.match(path):
            continue
        unit = layers.unit_of(path)
        if unit is None:
            return None
        units.add(unit[0])
        if BUILD_FILE.search(path):  # its settings reach the folders below it
            below = (other for other in tree.paths if other.startswith(f"{Path(path).parent}/"))
            units.update(found[0] for found in map(layers.unit_of, below) if found)
    return units


def affected_units(root: Path, base: Base | None) -> set[str] | None:
    """The changed units and their dependants. None stands for every unit."""
    units = changed_units(root, base)
    if units is None:
        return None
    needs: dict[str, set[str]] = {}
    for name, _, allowed in includes.read_layers(Tree(root)).units:
        needs.setdefault(name, set()).update(allowed)
    return with_dependants(units, needs)


def affected_targets(root: Path, units: set[str], targets: Mapping[str, Target]) -> set[str]:
    """Follows includes and links too: gates and tests may use more than their unit declares."""
    tree = Tree(root)
    layers = includes.read_layers(tree)
    included = {source.path: {includes.resolve(tree, source, *include[1:])
                              for include in includes.includes(source)} for source in tree.cpp()}
    files = with_dependants((path for path in included
                             if (layers.unit_of(path) or [""])[0] in units), included)
    return with_dependants((name for name, target in targets.items() if target.sources & files),
                           {name: target.needs for name, target in targets.items()})


def read_targets(build: Path) -> dict[str, Target]:
    """From the reply of CMake's file API, which .ci/run asks for before it configures."""
    reply = build / ".cmake/api/v1/reply"
    if not any(reply.glob("index-*.json")):
        sys.exit(f"{build} has no reply of CMake's file API; `.ci/run asan` configures one")
    index = json.loads(max(reply.glob("index-*.json")).read_text())
    model = json.loads((reply / index["reply"]["codemodel-v2"]["jsonFile"]).read_text())
    targets = {}
    for entry in model["configurations"][0]["targets"]:
        target = json.loads((reply / entry["jsonFile"]).read_text())
        targets[target["name"]] = Target(
            frozenset(source["path"] for source in target.get("sources", ())),
            frozenset(need["id"].split("::")[0] for need in target.get("dependencies", ())),
            target["artifacts"][0]["path"] if target["type"] == "EXECUTABLE" else "")
    return targets


def choose(root: Path, step: str, build: Path, candidates: list[str]) -> list[str]:
    """The candidates (target names or paths in the build tree) that the change affects. The others
    are deleted, so that ctest runs no outdated program."""
    base = find_base(root, step)
    units = affected_units(root, base)
    covered = "every unit" if units is None else " ".join(sorted(units)) or "no unit changed"
    print(f"{step}: base {base.commit[:12] if base else 'unknown'}: {covered}", file=sys.stderr)
    if units is None:
        return candidates
    if not units:
        return []
    targets = read_targets(build)
    wanted = affected_targets(root, units, targets) | {"promtact"}  # tests start it by its path
    by_path = {target.program: name for name, target in targets.items()}
    names = {candidate: by_path.get(candidate, candidate) for candidate in candidates}
    for name in set(names.values()) - wanted:
        (build / targets[name].program).unlink(missing_ok=True)
    return [candidate for candidate in candidates if names[candidate] in wanted]


def units_behind_commands(root: Path, step: str) -> set[str] | None:
    """affected_units() for tests that start `promtact`, which any change to a command may break."""
    base = find_base(root, step)
    return None if COMMANDS in (changed_units(root, base) or ()) else affected_units(root, base)


def affects_searches(root: Path, step: str) -> bool:
    units = units_behind_commands(root, step)
    return units is None or not units.isdisjoint(SEARCHES)


def unaffected_labels(root: Path, step: str, build: Path) -> set[str]:
    """The ctest labels of the units whose test programs the change leaves as they were."""
    units = units_behind_commands(root, step)
    if units is None:
        return set()
    targets = read_targets(build)

    def labels(names: Iterable[str]) -> set[str]:
        return {found[1] for name in names
                if (found := re.fullmatch(r"(.+?)(_kernel|_slow)?_tests", name))}

    started = {label for label, others in STARTED.items() if units & others}
    return labels(targets) - labels(affected_targets(root, units, targets)) - started


def tests_without_program(build: Path) -> str:
    """A regular expression for `ctest -E`."""
    absent = {str(build / target.program) for target in read_targets(build).values()
              if not (build / target.program).exists()}
    listing = subprocess.run(["ctest", "--test-dir", build, "--show-only=json-v1"], check=True,
                             stdout=subprocess.PIPE).stdout
    names = [test["name"] for test in json.loads(listing)["tests"]
             if "command" not in test or absent.intersection(test["command"])]
    return f"^({'|'.join(map(re.escape, names or ['_NOT_BUILT']))})$"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    verbs = parser.add_subparsers(dest="verb", required=True)
    for verb, operands, text in (
            ("choose", "step build", "filter the programs on standard input"),
            ("searches", "step", "print `promtact` if the change affects chaos or power cuts"),
            ("unaffected", "step build", "print a pattern for the labels that need no run"),
            ("unbuilt", "build", "print a pattern for the tests whose program is not built"),
            ("begin", "step", "print the tree that a pass would prove"),
            ("passed", "step tree", "record a pass, given what `begin` printed")):
        command = verbs.add_parser(verb, help=text)
        for operand in operands.split():
            command.add_argument(operand)
    given = parser.parse_args()
    if given.verb == "choose":
        candidates = sys.stdin.read().split()
        if not candidates:
            parser.error("no programs on standard input")
        print(*choose(ROOT, given.step, Path(given.build).absolute(), candidates))
    elif given.verb == "searches":
        print("promtact" if affects_searches(ROOT, given.step) else "")
    elif given.verb == "unaffected":
        labels = unaffected_labels(ROOT, given.step, Path(given.build).absolute())
        print(f"^({'|'.join(sorted(labels)) or 'none'})$")
    elif given.verb == "unbuilt":
        print(tests_without_program(Path(given.build).absolute()))
    elif given.verb == "begin":
        print(provable_tree(ROOT, given.step))
    else:
        record_pass(ROOT, given.step, given.tree)


if __name__ == "__main__":
    main()
