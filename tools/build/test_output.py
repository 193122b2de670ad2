# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Condenses the output of ctest, from stdin. usage: test_output.py each|reasons JUNIT_FILE

A terminal gets one line of progress that is redrawn, and a log a line for each tenth.
"""

import os
import re
import signal
import sys
import textwrap
from collections import defaultdict
from xml.etree import ElementTree

NOISE = re.compile(r" +Start +\d+: |Internal ctest changing into directory")
ENDED = re.compile(r" *(\d+)/(\d+) Test +#\d+: .*?(   Passed|\*\*\*Skipped)? +[\d.]+ sec$")
SKIPPED = re.compile(r"\s*\d+ - .* \(Skipped\)$")
SKIP_HEADING = "The following tests did not run:"
# GoogleTest, unittest -v, and otherwise the last line of a script.
REASONS = (r": Skipped\n(.+)", r"skipped ['\"](.+)['\"]$", r"(?:^skip(?:ped)?: *|^)(.+)\s*\Z")


def reason_in(output: str) -> str:
    for pattern in REASONS:
        if found := re.search(pattern, output, re.MULTILINE):
            return textwrap.shorten(found[1], 90)
    return "no reason given"


def skips_by_reason(junit: str) -> str:
    suites: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    try:
        cases = list(ElementTree.parse(junit).iter("testcase"))
    except ElementTree.ParseError as error:
        return f"ctest left no list of the skipped tests: {error}\n"
    for case in cases:
        skip, name = case.find("skipped"), case.attrib["name"]
        if skip is not None and skip.get("message", "").startswith("SKIP_"):
            suites[reason_in(case.findtext("system-out", ""))][name.split(".")[0]].append(name)
    text = "Skipped, by reason:\n"
    for reason, tests in sorted(suites.items()):
        names = [found[0] if len(found) == 1 else f"{suite}.*\xa0({len(found)})"
                 for suite, found in sorted(tests.items())]
        text += textwrap.fill(f"{reason}: {', '.join(names)}", 100, initial_indent="  ",
                              subsequent_indent="      ", break_long_words=False) + "\n"
    return text.replace("\xa0", " ")


def main(skips: str, junit: str) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # ctest gets it too, and closes the pipe
    redraws = sys.stdout.isatty() and os.environ.get("TERM", "dumb") != "dumb"
    erase, tenth, skipped = "\r\033[K" * redraws, 0, False
    with open(0, encoding="utf-8", errors="replace") as lines:
        for line in lines:
            ended = ENDED.match(line)
            if ended and ended[3]:
                done, total = int(ended[1]), int(ended[2])
                if redraws or (total >= 100 and 10 * done // total > tenth):
                    print(f"{erase}{done} of {total} tests done", end="\n" * (not redraws))
                tenth = 10 * done // total
            elif skips == "reasons" and (SKIPPED.match(line) or line.startswith(SKIP_HEADING)):
                skipped = True
            elif not NOISE.match(line):
                print(erase + line, end="")
            sys.stdout.flush()
    if skipped:
        print(skips_by_reason(junit), end="")


if __name__ == "__main__":
    main(*sys.argv[1:])
