# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Scores `promtact powercut --fs posix` on generated stores. Exits with 1 unless every broken
store fails and every twin passes, and with 77 if the host cannot run them."""

import argparse
import sys
from collections import Counter
from pathlib import Path

from generator import Store
from score_run import search_store


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("promtact", type=Path)
    parser.add_argument("seeds", type=int, nargs="+")
    parser.add_argument("--layouts", type=int, nargs="+", default=[0],
                        help="each surrounds the same bug with other correct work")
    parser.add_argument("--only", choices=("broken", "twin"))
    parser.add_argument("--twin-states", help="replaces the default budget for twins")
    parser.add_argument("--keep", type=Path, help="a directory that gets the C sources")
    options = parser.parse_args()
    tried, right = Counter(), Counter()
    for seed, layout in ((seed, layout) for seed in options.seeds for layout in options.layouts):
        store = Store(seed, layout)
        for variant in [options.only] if options.only else ["broken", "twin"]:
            broken = variant == "broken"
            source = store.source(broken)
            if options.keep:
                options.keep.mkdir(parents=True, exist_ok=True)
                (options.keep / f"{seed}-{layout}-{variant}.c").write_text(source)
            flags = ["--states", options.twin_states] if options.twin_states and not broken else []
            result = search_store(options.promtact.resolve(), source, flags)
            verdict, causes = result["verdict"], result["causes"]
            good = verdict == ("fail" if broken else "pass")
            row = store.place if broken else "twins"
            tried[row] += 1
            right[row] += good
            print("ok   " if good else "WRONG", f"seed {seed} layout {layout} {variant} ({store}):",
                  verdict, *causes[:1], flush=True)
    for row in sorted(tried):
        print(f"{row}: {right[row]} of {tried[row]} right")
    return int(+right != tried)


if __name__ == "__main__":
    sys.exit(main())
