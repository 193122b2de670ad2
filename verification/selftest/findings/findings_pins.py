# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The packages in which the findings were seen. `gallery.py --versions record` writes them."""

import json
import re
from pathlib import Path
from typing import Literal, Sequence

from findings_archive import Package, Unavailable, call
from findings_packages import holds, install, installed_version, unpack

FOLDER = Path(__file__).resolve().parent / "pins"
HEADER = "# package, version, path, SHA-256, SHA-1, roots; from gallery.py --versions record\n"
ROW = re.compile(r"(\S+)\t(\S+)\t(pool/\S+)\t([0-9a-f]{64})\t([0-9a-f]{40})\t(\S[^\t]*)")
NPM_LOCK = "package-lock.json"
Versions = Literal["pinned", "latest", "record"]


def debian_file() -> Path:
    return FOLDER / f"sid-{call('dpkg', '--print-architecture').strip()}.tsv"


def load(file: Path) -> dict[Package, set[str]]:
    """Each package, with the names of the roots that contain it."""
    pins = {}
    for number, line in enumerate(file.read_text().splitlines() if file.exists() else [], 1):
        if row := ROW.fullmatch(line):
            pins[Package(*row.groups()[:-1])] = set(row[6].split())
        elif not line.startswith("#"):
            raise Unavailable(f"{file}:{number}: not a package with its checksums and roots")
    return pins


def record(name: str, packages: Sequence[Package]) -> None:
    pins = {package: roots - {name} for package, roots in load(debian_file()).items()}
    for package in packages:
        pins.setdefault(package, set()).add(name)
    debian_file().write_text(HEADER + "".join(
        "\t".join([*package, " ".join(sorted(roots))]) + "\n"
        for package, roots in sorted(pins.items()) if roots))


def sid_version(packages: Sequence[str], root: Path, versions: Versions) -> str:
    """Installs the packages into `root`, and returns the version of the first."""
    if versions == "pinned":
        pinned = [package for package, roots in load(debian_file()).items() if root.name in roots]
        try:
            if not pinned:
                raise Unavailable(f"{debian_file()} has no packages for {root.name}")
            if not holds(root, pinned):
                print(f"installing {len(pinned)} pinned packages into {root}", flush=True)
                unpack(pinned, root)
            return installed_version(packages[0], root)
        except Unavailable as error:
            print(f"{error}\nwarning: using current packages, not the pinned ones", flush=True)
    current = install(packages, root)
    if versions == "record":
        record(root.name, current)
    return installed_version(packages[0], root)


def npm_version(package: str, root: Path, versions: Versions) -> str:
    """Installs all pinned modules into `root`; unless `pinned`, the newest release of this one."""
    lock, done = (FOLDER / NPM_LOCK).read_text(), root / "npm-installed.json"
    if versions != "pinned" or not done.exists() or done.read_text() != lock:
        done.unlink(missing_ok=True)
        (root / NPM_LOCK).write_text(lock)
        (root / "package.json").write_text(json.dumps(json.loads(lock)["packages"][""]))
        action = ["ci"] if versions == "pinned" else ["install", "-E", f"{package}@latest"]
        call("npm", *action, "--ignore-scripts", "--no-audit", "--no-fund",
             "--omit-lockfile-registry-resolved", "--prefix", root.resolve())
        done.write_text((root / NPM_LOCK).read_text())
    if versions == "record":
        (FOLDER / NPM_LOCK).write_text(done.read_text())
    return str(json.loads(done.read_text())["packages"][f"node_modules/{package}"]["version"])
