# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Remembers on which files a campaign passed, so that it runs again only when one has changed."""

import hashlib
import re
import subprocess
from pathlib import Path

from .catalog import Campaign

FOLDER = Path("build/nightly")
SUMMARY = "results/RELEASE.md"
# Every other file is the product, on which every campaign depends. A file that nobody has thought
# of therefore costs a rerun, and cannot keep a stale pass.
OUTSIDE_PRODUCT = re.compile(
    r"^(\.|docs/|results/|tools/|gates/testing/|verification/(campaigns|findings|kernels)/)"
    r"|/(corpus|subjects|testdata|tests)/|\.md$|_(test|bench|fuzz|campaign)\.(cpp|py|sh)$")
TEMPLATE_PAGE = re.compile(r"engine/sim/skeleton/.*\.md$")  # compiled into the program


def git(*words: str) -> str:
    return subprocess.check_output(["git", *words], text=True, errors="backslashreplace")


def depends_on(campaign: Campaign, path: str) -> bool:
    if not OUTSIDE_PRODUCT.search(path) or TEMPLATE_PAGE.match(path):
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
