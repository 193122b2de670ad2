#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs the scenarios of docs/FINDINGS.md: each must fail for its reason, and its twin must pass.

Needs root. Exits 1 on a wrong verdict, and 77 if a server or a kernel feature is missing.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

EXAMPLES = Path(__file__).resolve().parent.parent / "examples/chaos"
# By scenario: the anomaly that it must show, and its twin.
FINDINGS = {
    "redis-failover": ("lost", "redis-wait"),
    "postgres-write-skew": ("G2-item", "postgres-serializable"),
    "postgres-standby": ("stale", "postgres-remote-apply"),
    "etcd-lock": ("two clients held one lock", "etcd-long-lease"),
    "nats-power": ("lost", "nats-crash"),
}
SKIPPED = 77


class Unavailable(Exception):
    """This host cannot run the scenario."""


def run(promtact: str, scenario: str, anomaly: str) -> tuple[float, str]:
    """Returns the seconds that the command took, and its reason. An empty anomaly means a pass."""
    with tempfile.TemporaryDirectory() as out:
        start = time.monotonic()
        ran = subprocess.run(
            [promtact, "chaos", "-c", EXAMPLES / f"{scenario}.json", "--yes-really", "--out", out],
            capture_output=True, text=True)
        seconds = time.monotonic() - start
        if ran.returncode == SKIPPED or (ran.returncode == 2 and "apt-get install" in ran.stderr):
            raise Unavailable(ran.stderr.strip())
        wrong = f"{scenario} must show {anomaly or 'nothing'}:\n{ran.stdout}{ran.stderr}"
        if ran.returncode != (1 if anomaly else 0):
            sys.exit(wrong)
        report = json.loads(Path(out, "report.json").read_text())
        found = [one["type"] for one in report["history"].get("anomalies", [])]
        found += [reason.split(":")[0] for reason in report["reasons"]]
        if anomaly and (report["verdict"] != "fail" or anomaly not in found):
            sys.exit(wrong)
        flags = report["workload"]["check_flags"].split()
        again = subprocess.run([promtact, "check", f"{out}/history.edn", *flags],
                               capture_output=True, text=True)
        if again.returncode != ran.returncode:
            sys.exit(f"{scenario}: promtact check disagrees:\n{again.stdout}{again.stderr}")
        return seconds, report["reasons"][0] if anomaly else report["workload"]["covered"]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("findings", nargs="*", metavar="FINDING", help=", ".join(FINDINGS))
    parser.add_argument("--promtact", default="build/release/bin/promtact")
    parser.add_argument("--runs", type=int, default=1, help="of each scenario")
    arguments = parser.parse_args()
    if arguments.runs < 1 or not set(arguments.findings) <= set(FINDINGS):
        parser.error("--runs must be positive, and a finding one of " + ", ".join(FINDINGS))
    code = 0
    for finding in arguments.findings or FINDINGS:
        anomaly, twin = FINDINGS[finding]
        try:
            for scenario, expected in ((finding, anomaly), (twin, "")):
                times = []
                for _ in range(arguments.runs):
                    seconds, reason = run(arguments.promtact, scenario, expected)
                    times.append(seconds)
                    print(f"  {seconds:4.1f} s  {reason}", flush=True)
                print(f"{scenario}: {'fail' if expected else 'pass'}, as expected; median "
                      f"{statistics.median(times):.0f} s, longest {max(times):.0f} s", flush=True)
        except Unavailable as error:
            print(f"{finding}: skipped: {error}")
            code = SKIPPED
    return code


if __name__ == "__main__":
    sys.exit(main())
