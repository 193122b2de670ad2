# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Installs Debian packages, into a folder or on the host."""

import os
import subprocess
import tempfile
from pathlib import Path
from typing import Sequence

from findings_archive import Archive, Package, Unavailable, call

# What a scenario's commands need besides the program under test.
TOOLS = ("base-files", "coreutils", "dash", "python3")
VERSIONS = "versions.tsv"
SETUP = Path(__file__).resolve().parents[3] / ".ci/setup"


def archive_for(root: Path) -> Archive:
    return Archive(root.parent / "downloads")


def listing(packages: Sequence[Package]) -> str:
    return "".join("\t".join(package) + "\n" for package in packages)


def holds(root: Path, packages: Sequence[Package]) -> bool:
    return (root / VERSIONS).exists() and (root / VERSIONS).read_text() == listing(packages)


def prepare_chroot(root: Path) -> None:
    if os.geteuid() != 0:
        raise Unavailable("needs root")
    call("cp", "-a", "/dev/null", "/dev/zero", "/dev/random", "/dev/urandom", root / "dev")
    # No package script runs, so each start of a checker would compile Python's library again.
    call("chroot", root, "/usr/bin/python3", "-m", "compileall", "-q",
         *(folder.relative_to(root) for folder in root.glob("usr/lib/python3.*")))


def unpack(packages: Sequence[Package], root: Path) -> None:
    """Replaces `root` unless it has exactly these packages. A failure leaves it as it was."""
    if holds(root, packages):
        return
    files = archive_for(root).fetch_all(packages)
    partial, old = (root.with_name(root.name + suffix) for suffix in (".partial", ".old"))
    call("rm", "-rf", "--one-file-system", partial, old)
    for file in files:
        call("dpkg-deb", "--extract", file, partial)
    if {"base-files", "python3"} <= {package.name for package in packages}:
        prepare_chroot(partial)
    (partial / VERSIONS).write_text(listing(packages))
    if root.exists():
        root.rename(old)
    partial.rename(root)
    call("rm", "-rf", "--one-file-system", old)


def install(packages: Sequence[str], root: Path, suite: str = "sid",
            tools: bool = True) -> list[Package]:
    """Unpacks the suite's current versions, and returns them."""
    print(f"installing {', '.join(packages)} from Debian {suite} into {root}", flush=True)
    current = archive_for(root).current([*(TOOLS if tools else ()), *packages], suite)
    unpack(current, root)
    return current


def upstream(version: str) -> str:
    """Without Debian's epoch, revision and suffix for repacked source."""
    return version.split(":")[-1].rsplit("-", 1)[0].split("+")[0]


def installed_version(package: str, root: Path) -> str:
    listed = root / VERSIONS
    for line in listed.read_text().splitlines() if listed.exists() else []:
        if line.startswith(package + "\t"):
            return upstream(line.split("\t")[1])
    raise Unavailable(f"{listed} does not list {package}: delete {root} to install it again")


def install_on_host(packages: Sequence[str]) -> None:
    """Installs those that are missing as `make setup` does, which disables their services."""
    with tempfile.NamedTemporaryFile("w") as rows:
        rows.writelines(f"{package} 0 build required make findings\n" for package in packages)
        rows.flush()
        if subprocess.run([SETUP, "--for", "build", "--list", rows.name]).returncode != 0:
            raise Unavailable(f"cannot install {' '.join(packages)}")


def host_version(packages: Sequence[str]) -> str:
    """That of the first package, if all of them are installed."""
    rows = call("dpkg-query", "-Wf", "${db:Status-Status} ${Package} ${Version}\n").splitlines()
    versions = {row[1]: row[2] for row in map(str.split, rows) if row[0] == "installed"}
    for package in packages:
        if package not in versions:
            raise Unavailable(f"{package} is missing: apt-get install {' '.join(packages)}")
    return upstream(versions[packages[0]])
