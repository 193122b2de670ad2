# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: leveldb_subject.py fill|check DATA

`fill` opens the database and puts enough to switch logs once. Only its last put asks for a sync."""

import sys

import plyvel  # type: ignore

KEYS = [b"%03d" % number for number in range(45)]
VALUE = b"v" * 100_000

database = plyvel.DB(sys.argv[2], create_if_missing=True)
if sys.argv[1] == "fill":
    for key in KEYS:
        database.put(key, VALUE, sync=key == KEYS[-1])
elif sys.argv[1] == "check":
    found = [key for key, value in database if value == VALUE]
    if found != KEYS[:len(found)] or (sys.stdin.read() and found != KEYS):
        sys.exit(f"found {len(found)} of {len(KEYS)} keys: {b' '.join(found).decode()}")
