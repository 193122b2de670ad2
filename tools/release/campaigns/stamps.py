# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Remembers on which files a campaign passed, so that it runs again only when one has changed."""

import functools
import hashlib
import re
import subprocess
from pathlib import Path

from tidy_rules.includes import LAYERS, Layers, parse_layers

from .catalog import Campaign

FOLDER = Path("build/nightly")
SUMMARY = "results/RELEASE.md"
# Every other file is the product. If it is in no unit, as the build system is, every campaign
# depends on it. A file that nobody has thought of therefore costs a rerun, and keeps no stale pass.
OUTSIDE_PRODUCT = re.compile(
    r"^(\.|docs/|results/|tools/|gates/testing/|verification/(campaigns|selftest)/)"
    r"|/(corpus|subjects|testdata|tests)/|\.md$|_(test|bench|fuzz|campaign)\.(cpp|py|sh)$")
TEMPLATE_PAGE = re.compile(r"harness/templates/.*\.md$")  # compiled into the program


def git(*words: str) -> str:
    return subprocess.check_output(["git", *words], text=True, errors="backslashreplace")


@functools.cache
def layers() -> Layers:
    parsed: Layers = parse_layers(Path(LAYERS).read_text().splitlines())
    return parsed


@functools.cache
def units_below(tested: tuple[str, ...]) -> frozenset[str]:
    """These units, and all that they may include, directly or not."""
    if unknown := set(tested) - {name for name, _, _ in layers().units}:
        raise SystemExit(f"nightly: {LAYERS} has no unit {', '.join(sorted(unknown))}")
    found = set(tested)
    while more := {unit for name, _, allowed in layers().units if name in found
                   for unit in allowed} - found:
        found |= more
    return frozenset(found)


def tests_file(campaign: Campaign, path: str) -> bool:
    unit = layers().unit_of(path) if campaign.units else None
    return unit is None or unit[0] in units_below(campaign.units)


def depends_on(campaign: Campaign, path: str) -> bool:
    in_product = not OUTSIDE_PRODUCT.search(path) or TEMPLATE_PAGE.match(path)
    if in_product and tests_file(campaign, path):
        return True
    return path != SUMMARY and any(re.search(pattern, path) for pattern in campaign.reads)


def uncommitted(campaign: Campaign) -> list[str]:
    """New results do not count, because the campaigns themselves write them."""
    lines = git("status", "--porcelain", "-z", "--no-renames", "-uall", "--", ":!results")
    return [line[3:] for line in lines.split("\0") if line and depends_on(campaign, line[3:])]


def fingerprint(campaign: Campaign) -> str | None:
    """Of the command and the content of its files. None if no commit has that content."""
    if uncommitted(campaign):
        return None
    files = [line for line in git("ls-tree", "-rz", "HEAD").split("\0")
             if line and depends_on(campaign, line.split("\t", 1)[1])]
    return hashlib.sha256(repr((campaign.command, campaign.build, files)).encode()).hexdigest()


def stamp_of(campaign: Campaign) -> Path:
    return FOLDER / f"{campaign.name}.stamp"


def has_passed(campaign: Campaign) -> bool:
    stamp = stamp_of(campaign)
    return stamp.exists() and stamp.read_text() == fingerprint(campaign)
