# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Measures how much of a search on etcd the workload fills. Run it as root on an idle machine."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

TOP = Path(__file__).resolve().parents[3]
EXAMPLES = TOP / "examples/chaos"
BUGS = TOP / "verification/selftest/findings/clusters"
# With whether each needs etcd 3.5 to start, or to be free of its bug.
SCENARIOS = {EXAMPLES / "etcd-search.json": False, EXAMPLES / "etcd-snapshot-search.json": True,
             BUGS / "etcd-14370.json": False, BUGS / "etcd-15271.json": True}
PHASES = ("network", "machines", "startup", "workload", "recovery", "read_back", "check",
          "teardown")


def search(promtact: Path, source: Path, path: str, runs: int) -> Any:
    """Returns search.json. A failure neither ends the search nor adds runs to it."""
    with tempfile.TemporaryDirectory(prefix="promtact-share-", dir="/var/tmp") as folder:
        for client in EXAMPLES.glob("*.py"):
            shutil.copy(client, folder)
        content = json.loads(source.read_text())
        Path(folder, source.name).write_text(json.dumps(content.get("scenario", content)))
        ran = subprocess.run(
            [promtact.resolve(), "chaos", "-c", source.name, "--yes-really", "--json", "--search",
             "--no-checklist", "--runs", str(runs), "--keep-going",
             "--shrink-time", "0s", "--reruns", "0"],
            cwd=folder, env=os.environ | {"PATH": path}, stdout=subprocess.PIPE, check=False)
    report = json.loads(ran.stdout or "{}")
    if len(report.get("runs", [])) < runs:
        sys.exit(f"{source.name}: the search ended early, with exit code {ran.returncode}")
    return report


def print_row(*cells: str) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path)
    parser.add_argument("--etcd35", type=Path, metavar="DIR",
                        help="holds etcd 3.5; without it, the scenarios that need it are left out")
    parser.add_argument("--runs", type=int, default=4, help="of each search")
    options = parser.parse_args()
    print_row("Scenario", "etcd", "Verdict", "Share", *(f"`{name}`" for name in PHASES))
    print_row(*["---"] * (4 + len(PHASES)))
    for source, newer in SCENARIOS.items():
        if newer and not options.etcd35:
            continue
        path = os.environ["PATH"]
        etcd = shutil.which("etcd", path=options.etcd35.resolve() if newer else path)
        if etcd is None:
            sys.exit(f"there is no etcd in {options.etcd35 if newer else 'PATH'}")
        version = subprocess.check_output([etcd, "--version"], text=True).split()[2]
        report = search(options.promtact, source, f"{Path(etcd).parent}:{path}" if newer else path,
                        options.runs)
        runs = report["runs"]
        means = (sum(run["phases"][f"{name}_ns"] for run in runs) / len(runs) for name in PHASES)
        print_row(source.stem, version, report["verdict"],
                  f"{report['workload_share_ppm'] // 10_000} %",
                  *(f"{ns / 1e9:.2f}" for ns in means))
    print(f"\n{report['jobs']} jobs, load average {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
