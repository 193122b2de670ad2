# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Measures the faults of `chaos --loopback` with ping and iperf3, before and after a change.

usage: accuracy.py PROMTACT

Prints every measurement as a share of its setting, and exits with 1 if one is off by over 10 %.
"""

import json
import math
import re
import shutil
import statistics
import subprocess
import sys


def output(*words: str) -> str:
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True, timeout=200).stdout


def delay(address: str) -> float:
    text = output("ping", "-n", "-c", "100", "-i", "0.02", address)
    return statistics.median(float(ms) for ms in re.findall(r"time=([\d.]+)", text))


def loss(address: str) -> float:
    """Of one direction. At 10 %, the tolerance is 6 standard deviations of this sample."""
    text = output("ping", "-nq", "-c", "20000", "-i", "0", "-l", "32", address)
    sent, received = re.findall(r"(\d+) packets transmitted, (\d+) received", text)[0]
    return 100 * (1 - math.sqrt(int(received) / int(sent)))


def rate(address: str) -> float:
    """The payload that one TCP connection delivers."""
    with subprocess.Popen(["iperf3", "--server", "--one-off", "--forceflush", "--bind", address],
                          stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout and any("listening" in line for line in server.stdout)
            result = json.loads(output("iperf3", "--client", address, "--time", "8", "--json"))
        finally:
            server.kill()
    return float(result["end"]["sum_received"]["bits_per_second"]) / 1e6


# The measurement, its unit, the setting at the start and that after the change.
FAULTS = {"delay": (delay, "ms", 25, 5), "loss": (loss, "%", 10, 20),
          "rate": (rate, "mbit", 10, 100)}


def inside(promtact: str, fault: str) -> int:
    measure, unit, first, second = FAULTS[fault]
    shares = []
    for when, wanted in ("at the start", first), ("after set", second):
        if wanted == second:
            output(promtact, "chaos", "set", f"--{fault}={wanted}{unit}")
        for address in "127.0.0.1", "::1":
            found = measure(address)
            shares.append(found / wanted)
            print(f"{fault} {wanted}{unit} {when}, {address}: {found:.2f}, {shares[-1]:.3f}",
                  flush=True)
    return int(any(abs(share - 1) > 0.1 for share in shares))


def main() -> int:
    if len(sys.argv) == 3:
        return inside(sys.argv[1], sys.argv[2])
    if len(sys.argv) != 2:
        print(__doc__, file=sys.stderr)
        return 2
    if not shutil.which("ping") or not shutil.which("iperf3"):
        print("skipped: needs ping and iperf3")
        return 77
    codes = {subprocess.call([sys.argv[1], "chaos", "--yes-really", "--loopback",
                              f"--{fault}={first}{unit}", "--", sys.executable, *sys.argv, fault])
             for fault, (_, unit, first, _) in FAULTS.items()}
    return 1 if codes - {0, 77} else max(codes)


if __name__ == "__main__":
    sys.exit(main())
