#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: rocksdb_reproducer.py         LIBROCKSDB [control]
       rocksdb_options_reproducer.py LIBROCKSDB [control]
       rocksdb_ingest_reproducer.py  LIBROCKSDB ingest|flush

Under each of these names in examples/findings, compiles and runs a reproducer from the folder
rocksdb. Attach that C++ file to a report, and not this one. Needs c++ and the library's headers.
Exits with 1 if the bug is shown, 2 on an error."""

import subprocess
import sys
import tempfile
from pathlib import Path

SOURCES = {"rocksdb_reproducer.py": "reused_manifest.cpp",
           "rocksdb_options_reproducer.py": "set_options.cpp",
           "rocksdb_ingest_reproducer.py": "ingest.cpp"}
ARGUMENTS: dict[str, list[str]] = {
    "": [], "ingest": [], "control": ["control"], "flush": ["control"]}


def main() -> int:
    script, mode = Path(sys.argv[0]), " ".join(sys.argv[2:])
    if script.name not in SOURCES or len(sys.argv) < 2 or mode not in ARGUMENTS:
        raise ValueError(__doc__)
    library = Path(sys.argv[1]).resolve(strict=True)
    with tempfile.TemporaryDirectory() as work:
        subprocess.run(["c++", "-std=c++20", script.parent / "rocksdb" / SOURCES[script.name],
                        f"-I{library.parent}/../include", f"-L{library.parent}", library,
                        f"-Wl,-rpath,{library.parent}", "-o", f"{work}/reproducer"], check=True)
        code = subprocess.call([f"{work}/reproducer", *ARGUMENTS[mode]])
    return code if code in (0, 1) else 2


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Exception as error:
        print(error, file=sys.stderr)
        sys.exit(2)
