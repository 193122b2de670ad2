# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Writes the text of `promtact licenses` as a C file.

usage: licenses.py OUTPUT.c ROOT DEBIAN_PACKAGE...

ROOT is where the packages are installed: /, or the sysroot of a cross build.
"""

import re
import subprocess
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
COMMON = Path("/usr/share/common-licenses")
# NOTICE names these. The LGPL 3 is a supplement to the GPL 3, and the BPF programs are GPL 2.
ALWAYS = {"GPL-2", "GPL-3", "LGPL-2.1", "LGPL-3"}


def section(title: str, text: str) -> str:
    return f"{'=' * 80}\n{title}\n{'=' * 80}\n\n{text.rstrip()}\n\n"


def read(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8", errors="replace")
    except OSError as error:
        sys.exit(f"licenses: cannot read {path}, which the portable file must contain: "
                 f"{error.strerror}")


def source_of(root: Path, package: str) -> str:
    """The Debian source package of an installed package, as NAME=VERSION."""
    query = subprocess.run(
        ["dpkg-query", f"--admindir={root}/var/lib/dpkg", "-W", "-f",
         "${source:Package}=${source:Version}\n", package],
        text=True, capture_output=True)
    if query.returncode != 0 or query.stdout.endswith("=\n"):
        sys.exit(f"licenses: the package {package} is not installed")
    return query.stdout.split()[0]


def licenses(root: Path, packages: list[str]) -> str:
    notices: dict[str, str] = {}
    for package in packages:
        notices[source_of(root, package)] = read(root / "usr/share/doc" / package / "copyright")
    # Debian's copyright files refer to the common licences instead of quoting them.
    cited = re.findall(r"common-licenses/([\w.+-]*\w)", "".join(notices.values()))
    common = ALWAYS | {(COMMON / name).resolve().name for name in cited if (COMMON / name).exists()}
    return "".join([
        section("Promtact: NOTICE", read(TOP / "NOTICE")),
        section("Debian source packages of the libraries", "\n".join(sorted(notices))),
        section("Promtact: LICENSE", read(TOP / "LICENSE")),
        *(section(f"Copyright of {source}", notices[source]) for source in sorted(notices)),
        *(section(str(COMMON / name), read(COMMON / name)) for name in sorted(common))])


def c_string(line: bytes) -> str:
    return '"' + "".join(chr(byte) if 32 <= byte < 127 and byte not in b'"\\?' else f"\\{byte:03o}"
                         for byte in line) + '"\n'


def main() -> None:
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    lines = licenses(Path(sys.argv[2]), sys.argv[3:]).encode().splitlines(keepends=True)
    Path(sys.argv[1]).write_text(
        "const char promtact_licenses[] =\n" + "".join(map(c_string, lines)) + ";\n")


if __name__ == "__main__":
    main()
