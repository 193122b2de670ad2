# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Compares builds on a node program in CPU time, in interleaved rounds. It prints every round."""
import argparse
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from growth import counted_seconds, counting_to


def measure(build: str, arguments: list[str], **variables: str) -> tuple[float, str]:
    """The CPU seconds of the simulator and its programs, and the output."""
    promtact, *program = shlex.split(build)
    with tempfile.TemporaryDirectory() as folder:
        cpu = Path(folder, "cpu")
        done = subprocess.run([*counting_to(cpu), promtact, *arguments, "--", *program], text=True,
                              env={**os.environ, **variables}, capture_output=True, check=False)
        if done.returncode != 0:
            raise SystemExit(f"{build} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
        return counted_seconds(cpu), done.stdout


def simulate(build: str, arguments: list[str], cache: str) -> str:
    audited, _ = measure(build, arguments, XDG_CACHE_HOME=cache)
    waived, _ = measure(build, arguments, PROMTACT_SKIP_CLOCK_CHECK="1")
    return f"{audited:.2f} s, {audited / waived:.2f} times the {waived:.2f} s without clock check"


def sweep(build: str, arguments: list[str], cache: str) -> str:
    seconds, output = measure(build, arguments, XDG_CACHE_HOME=cache)
    messages = int(re.findall(r"(\d+) deliveries,", output)[0])
    verdicts = re.findall("^runs +(.*)", output, re.MULTILINE)[0]
    return f"{seconds:.2f} s, {messages} messages, {messages / seconds:.0f} per s; {verdicts}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", help="such as 'simulate -c scenario.json' or 'sweep -c ...'")
    parser.add_argument("builds", nargs="+", help="each is 'PROMTACT PROGRAM [ARGUMENT...]'")
    parser.add_argument("--rounds", type=int, default=3, help="the first has an empty audit cache")
    parser.add_argument("--cold", action="store_true", help="so has every other round")
    options = parser.parse_args()
    arguments = shlex.split(options.command)
    run = sweep if arguments[0] == "sweep" else simulate
    with tempfile.TemporaryDirectory() as cache:
        for number in range(1, options.rounds + 1):
            for build in options.builds if number % 2 else reversed(options.builds):
                if options.cold:
                    shutil.rmtree(Path(cache, "promtact/audits"), ignore_errors=True)
                print(f"round {number}, load {os.getloadavg()[0]:.1f}, {build}: "
                      f"{run(build, arguments, cache)}", flush=True)


if __name__ == "__main__":
    main()
