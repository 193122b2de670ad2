# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Builds the packages, and prints their names. Usage: build.py VERSION DIRECTORY [python|npm]

It needs setuptools and wheel for the first, and tsc for the types of the second.
"""
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent


def stage(source: str, folder: Path, manifest: str, version: str) -> None:
    shutil.copytree(HERE / source, folder, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(HERE.parents[1] / "LICENSE", folder)
    (folder / manifest).write_text((folder / manifest).read_text().replace("0.0.0", version))


def build_wheel(folder: Path, version: str, out: Path) -> str:
    stage("python", folder, "pyproject.toml", version)
    backend = "import sys, setuptools.build_meta as backend; backend.build_wheel(sys.argv[1])"
    subprocess.run([sys.executable, "-W", "ignore", "-c", backend, out], cwd=folder,
                   stdout=subprocess.DEVNULL, check=True)
    return f"promtact-{version}-py3-none-any.whl"


def build_tarball(folder: Path, version: str, out: Path) -> str:
    stage("npm/promtact", folder, "package.json", version)
    types = folder.parent / "node_modules/@types/node"
    types.mkdir(parents=True)
    shutil.copy(HERE / "npm/node.d.ts", types / "index.d.ts")
    flags = "--declaration --emitDeclarationOnly --allowJs --strict --skipLibCheck " \
            "--target es2022 --lib es2022 --module node16 --types node index.cjs testing.cjs"
    subprocess.run(["tsc", *flags.split()], cwd=folder, stdout=sys.stderr, check=True)
    name = f"promtact-{version}.tgz"
    subprocess.run(["tar", "--sort=name", "--owner=0", "--group=0", "--mtime=2024-01-01 UTC",
                    "-czf", out / name, folder.name], cwd=folder.parent, check=True)
    return name


def main() -> None:
    builders = {"python": build_wheel, "npm": build_tarball}
    if len(sys.argv) < 3 or not set(sys.argv[3:]) <= set(builders):
        sys.exit(__doc__)
    for kind in sys.argv[3:] or builders:
        with tempfile.TemporaryDirectory() as top:
            print(builders[kind](Path(top, "package"), sys.argv[1], Path(sys.argv[2]).resolve()))


if __name__ == "__main__":
    main()
