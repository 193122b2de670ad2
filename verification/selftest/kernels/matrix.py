# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs the README's commands in emulated Debian guests, and writes the page on platforms.

Each cell's result and log stay in RESULTS/GUEST, and the page shows the latest result of each.
Exits with 0 if every chosen cell is right, 1 if not, and 77 if a tool is missing.
"""

import argparse
import datetime
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import hardware_cells
import server
from guest import CELLS, EVERYWHERE, HARDWARE_GUESTS, SETUPS
from page import page

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def prepare_share(share: Path, native: Path, cells: list[str]) -> None:
    shutil.copytree(HERE, share / "cells")
    shutil.copytree(ROOT / "examples/chaos", share / "chaos")
    # Checksums take different code for different lengths.
    (share / "lines").write_text("".join(f"{n}," * n * n + "\n" for n in range(1, 60)))
    subprocess.run(["sh", "-ec", '"$0" wal create log -segment-bytes 131072; '
                    '"$0" wal append log <lines; '
                    '"$0" wal export log >host-log.jsonl; tar -cSf host-log.tar log; rm -r log',
                    native], cwd=share, check=True, stdout=subprocess.DEVNULL)
    if any(name.startswith("podman_") for name in cells):
        package = ROOT / "tools/release/portable/package.py"
        subprocess.run([sys.executable, package, native, share / "image"],
                       check=True, stdout=subprocess.DEVNULL)
    (share / "job").write_text(
        f"runuser -l user -c 'python3 -B /share/cells/guest.py {' '.join(cells)}'\n")
    subprocess.run(["chmod", "-R", "a+rwX", share], check=True)


def reads_guest_log(share: Path, native: Path) -> bool:
    return subprocess.run(["sh", "-ec", 'tar -xf guest-log.tar; "$0" wal verify log >/dev/null; '
                           '"$0" wal export log | cmp - guest-log.jsonl', native],
                          cwd=share).returncode == 0


def keep_result(name: str, share: Path, native: Path, kept: Path) -> bool:
    result = {"kernel": "", "right": False, "text": "the guest did not finish it"}
    if (share / f"{name}.json").exists():
        result = json.loads((share / f"{name}.json").read_text())
    if name == "wal" and result["right"] and not reads_guest_log(share, native):
        result |= {"right": False, "text": "the host cannot read the guest's log"}
    (kept / f"{name}.json").write_text(json.dumps(result | {"date": str(datetime.date.today())}))
    (share / f"{name}.log").touch()
    shutil.copy(share / f"{name}.log", kept)
    if not result["right"]:
        print(f"{kept / name}.log: {result['text']}", file=sys.stderr)
    return bool(result["right"])


def boot(guest: str, cells: list[str], settings: dict[str, str],
         options: argparse.Namespace) -> bool:
    print(f"booting {guest} {settings.get('APPEND', '')}", flush=True)
    kept = options.results / guest
    kept.mkdir(parents=True, exist_ok=True)
    native = options.amd64.resolve()
    with tempfile.TemporaryDirectory(dir=kept) as private:
        share = Path(private) / "share"
        prepare_share(share, native, cells)
        program = options.arm64 if guest.startswith("arm64") else native
        if subprocess.run([HERE / "boot.sh", guest, program, share / "job", share],
                          env=os.environ | settings).returncode == 77:
            sys.exit(77)
        return all([keep_result(name, share, native, kept) for name in cells])


def boot_server(guest: str, cells: list[str], options: argparse.Namespace) -> bool:
    """The disks outlast the first boot, and the second finds them in the opposite order."""
    renamed = hardware_cells.renamed.__name__
    first = [hardware_cells.before_reboot.__name__ if name == renamed else name for name in cells]
    # QEMU's arguments cannot hold the commas or spaces that a checkout's path may have.
    with tempfile.TemporaryDirectory(dir="/var/tmp") as disks:
        right = boot(guest, first, server.settings(Path(disks), reverse=False), options)
        if renamed in cells:
            right &= boot(guest, [renamed], server.settings(Path(disks), reverse=True), options)
    return right


def run_guest(guest: str, options: argparse.Namespace) -> bool:
    own = EVERYWHERE + SETUPS[guest] + hardware_cells.TABLE * (guest in HARDWARE_GUESTS)
    hardware = [cell.__name__ for cell in hardware_cells.TABLE]
    asked = options.cells or [cell.__name__ for cell in own]
    names = [name for one in asked for name in (hardware if one == "hardware" else [one])]
    boots: dict[str, list[str]] = {}
    for name in names:
        if name not in hardware:
            boots.setdefault("ipv6.disable=1" if name == "no_ipv6" else "", []).append(name)
    right = all([boot(guest, cells, {"APPEND": append}, options)
                 for append, cells in boots.items()])
    on_server = [name for name in hardware if name in names and guest in HARDWARE_GUESTS]
    return (not on_server or boot_server(guest, on_server, options)) and right


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--amd64", type=Path, help="the portable file of this host")
    parser.add_argument("--arm64", type=Path, help="the portable file for arm64")
    parser.add_argument("--guests", nargs="*", choices=SETUPS, default=list(SETUPS))
    parser.add_argument("--cells", nargs="+", choices=[*CELLS, "hardware"],
                        help="default: those of each guest")
    parser.add_argument("--results", type=Path, default=ROOT / "build/kernels/results")
    parser.add_argument("--page", type=Path, help="where to write the page")
    options = parser.parse_args()
    for guest in options.guests:
        for architecture in ("amd64", guest.split("-")[0]):
            if not (getattr(options, architecture) or Path()).is_file():
                parser.error(f"{guest} needs a portable file in --{architecture}")
    right = all([run_guest(guest, options) for guest in options.guests])
    if options.page:
        options.page.write_text(page(options.results))
    return 0 if right else 1


if __name__ == "__main__":
    sys.exit(main())
