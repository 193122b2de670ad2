#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: rocksdb_wal_reproducer.py LIBROCKSDB ext4|xfs [control]

Writes 1 batch to 2 column families without a sync, reopens the database, calls FlushWAL(true),
flushes 1 family and cuts the power of a new loop device.
The control leaves avoid_flush_during_recovery off.
Needs root and xfs_io. Exits with 1 if a part of the batch is lost, 2 on an error."""

import contextlib
import os
import subprocess
import sys
import tempfile
import traceback
from ctypes import CDLL, byref, c_char_p, c_size_t, c_void_p
from typing import Any, Iterator

FAMILIES = (b"default", b"other")
ONE = c_size_t(1)


def call(name: str, *arguments: Any) -> c_void_p:
    function = getattr(CDLL(sys.argv[1]), "rocksdb_" + name)
    function.restype = c_void_p
    return c_void_p(function(*arguments))


def checked(name: str, *arguments: Any) -> c_void_p:
    error = c_char_p()
    result = call(name, *arguments, byref(error))
    assert not error.value, error.value
    return result


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True)


@contextlib.contextmanager
def database() -> Iterator[tuple[c_void_p, list[c_void_p]]]:
    options, handles = call("options_create"), (c_void_p * 2)()
    settings = (b"create_if_missing=true;create_missing_column_families=true;"
                b"avoid_flush_during_recovery=" + (b"false" if "control" in sys.argv else b"true"))
    checked("get_options_from_string", call("options_create"), settings, options)
    db = checked("open_column_families", options, b"disk/db", 2, (c_char_p * 2)(*FAMILIES),
                 (c_void_p * 2)(options, options), handles)
    try:
        yield db, list(map(c_void_p, handles))
    finally:
        for handle in handles:
            call("column_family_handle_destroy", c_void_p(handle))
        call("close", db)


def main() -> int:
    with database() as (db, families):
        batch = call("writebatch_create")
        for family in families:
            call("writebatch_put_cf", batch, family, b"k", ONE, b"v", ONE)
        checked("write", db, call("writeoptions_create"), batch)
    with database() as (db, families):
        checked("flush_wal", db, 1)
        checked("flush_cf", db, call("flushoptions_create"), families[0])
        shell("xfs_io -x -c shutdown disk")  # flushes neither the page cache nor the journal
    shell("umount disk && mount -o loop image disk")
    with database() as (db, families):
        found = sum(bool(checked("get_cf", db, call("readoptions_create"), family, b"k", ONE,
                                 byref(c_size_t()))) for family in families)
    print(f"after the cut, {found} of the batch's 2 keys can be read")
    return int(found < 2)


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[2] not in ("ext4", "xfs"):
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    sys.argv[1] = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory() as work, contextlib.chdir(work):
        try:
            shell(f"mkdir disk && truncate -s 1G image && mkfs.{sys.argv[2]} -q image && "
                  "mount -o loop image disk")
            sys.exit(main())
        except Exception:
            traceback.print_exc()
            sys.exit(2)
        finally:
            subprocess.run("umount disk", shell=True)
