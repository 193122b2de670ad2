# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Compares the estimate of disk_at_work with `--bulk-io force`, and prints a Markdown table.

Every run gets a new disk and is shown. Run it as root on an idle machine.
"""
import argparse
import json
import statistics
from pathlib import Path

from compare import built
from machine import Disk, Host, isolate

DISKS = [*(Host(str(rate), f"{rate} MB/s", disk=Disk(mb_per_s=rate))
           for rate in (50, 125, 250, 400, 600)),
         Host("bucket", "125 MB/s, with a burst of 0.5 s",
              disk=Disk(mb_per_s=125, burst_us=500_000)),
         Host("flush", "600 MB/s, 20 ms flushes", disk=Disk(mb_per_s=600, flush_us=20_000)),
         Host("own", "this machine's own", disk=None)]


def stalls_ms(host: Host, bulk_io: str, options: argparse.Namespace) -> tuple[int, int]:
    """The stall that the disk is judged by, and the longest that the load really caused."""
    with built(host, options) as machine:
        machine.hold_a_file()
        machine.impair()
        answer = machine.gates("run", "disk_at_work", "--bulk-io", bulk_io)
        record = json.loads((Path(answer["campaign"]) / "disk_at_work.json").read_text())
    values = {one["name"]: one for one in record["measurements"]}
    caused = [one["max"] for name, one in values.items() if name.startswith("log_sync_during")]
    if not caused or ("estimated_stall" in values) != (bulk_io == "auto"):
        raise RuntimeError(f"{host.model}: {record['reason']}")
    judged = values["estimated_stall"]["value"] if bulk_io == "auto" else max(caused)
    return judged // 1_000_000, max(caused) // 1_000_000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path)
    parser.add_argument("model_disk", type=Path)
    parser.add_argument("--disk", action="append", choices=[host.name for host in DISKS])
    parser.add_argument("--rounds", type=int, choices=range(1, 10), default=2)
    options = parser.parse_args()
    isolate()
    print("| Disk | Estimate, ms | `--bulk-io force`, ms | Ratio of the means |"
          " Longest stall under the gradual load, ms |\n|---|---|---|---|---|")
    for host in DISKS:
        if options.disk and host.name not in options.disk:
            continue
        estimated, caused, measured = zip(*(
            (*stalls_ms(host, "auto", options), stalls_ms(host, "force", options)[0])
            for _ in range(options.rounds)))
        ratio = statistics.mean(estimated) / statistics.mean(measured)
        cells = [", ".join(map(str, values)) for values in (estimated, measured)]
        print(f"| {host.model} | {' | '.join(cells)} | {ratio:.2f} | {max(caused)} |", flush=True)


if __name__ == "__main__":
    main()
