# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: real_mutants_test.py PROMTACT. LMDB passes, and fails once a commit skips its sync."""

import sys
import tempfile
from pathlib import Path

from real_mutants import UNMUTATED, Program, kills

with tempfile.TemporaryDirectory() as work:
    promtact, lmdb = Path(sys.argv[1]).resolve(), Program("lmdb", Path(work))
    mutant, = (one for one in lmdb.mutants() if one.startswith("skip") and "fdatasync" in one)
    unmutated = lmdb.search(promtact, UNMUTATED, flags=["--states", "60"])
    assert unmutated["verdict"] == "pass", unmutated
    mutated = lmdb.search(promtact, mutant, flags=["--states", "60"])
    assert kills(mutated, []), mutated
    assert any(" write data.mdb" in cause for cause in mutated["causes"]), mutated
