# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Installs one release of a program into a folder of its own."""

import shlex
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

import findings_packages
from findings_archive import Unavailable


class Release(NamedTuple):
    source: str  # npm, conda-forge or a Debian suite
    package: str
    version: str
    program: str = ""  # if its name differs from the package's


def install(release: Release, root: Path) -> None:
    source, package, version, _ = release
    if source == "npm":
        command = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund",
                   "--prefix", str(root), f"{package}@{version}"]
    elif source == "conda-forge":
        command = ["micromamba", "create", "--yes", "--override-channels", "--channel", source,
                   "--prefix", str(root), f"{package}=={version}"]
    else:
        findings_packages.install([package], root, source, tools=False)
        if (found := findings_packages.installed_version(package, root)) != version:
            raise Unavailable(f"Debian {source} has {package} {found}, not {version}")
        return
    if not shutil.which(command[0]):
        raise Unavailable(f"{command[0]} is missing")
    commands = [command]
    if package == "kuzu":  # its script copies the binary that the package contains
        commands.append(["npm", "rebuild", "--prefix", str(root), package])
    print(f"installing {package} {version} from {source} into {root}", flush=True)
    for command in commands:
        ran = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if ran.returncode != 0:
            raise Unavailable(f"{shlex.join(command)} failed:\n{ran.stdout}")


def provide(release: Release, cache: Path) -> str:
    """Shell words that start the program, or name the npm module. Installs it on first use."""
    root = cache / f"{release.source}-{release.package.replace('/', '-')}-{release.version}"
    if not (root / "installed").exists():
        if root.exists():
            shutil.rmtree(root)
        install(release, root)
        (root / "installed").touch()
    program = release.program or release.package
    if release.source == "npm":
        return shlex.quote(str(root / "node_modules" / program))
    if release.source == "conda-forge":
        return shlex.quote(str(root / "bin" / program))
    # The suite's own loader and libraries make the program independent of the host's.
    libraries = [*root.glob("lib/*-linux-gnu"), *root.glob("usr/lib/*-linux-gnu")]
    loader = next(path for folder in libraries for path in folder.glob("ld-linux*"))
    folder = "usr/sbin" if (root / "usr/sbin" / program).exists() else "usr/bin"
    return shlex.join([str(loader), "--library-path", ":".join(map(str, libraries)),
                       str(root / folder / program)])
