#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: tkrzw_acid_reproducer.py restore|header tkh|tkt ext4|xfs [control]

Synchronizes 100 records in a HashDBM or TreeDBM on a new loop device, and cuts the power:
  restore  after the process was killed, and the next Open has restored the database
  header   during the next update, when its bucket is on the disk and the file's header is not
The control adds the missing sync.
Needs root and libtkrzw. Exits with 1 if a record is lost, 2 on an error."""

import ctypes
import fcntl
import os
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path
from typing import Callable

SETTINGS = (b"sync_hard=true,update_mode=UPDATE_APPENDING,"
            b"restore_mode=RESTORE_SYNC:RESTORE_NO_SHORTCUTS:RESTORE_WITH_HARDSYNC")
KEYS = [b"key%d" % number for number in range(100)]
FS_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587d, 2
PAGE = 4096
WRITE_AND_WAIT = 7  # for sync_file_range
try:
    api = ctypes.CDLL("libtkrzw.so.1")
except OSError as error:
    print(error, file=sys.stderr)
    sys.exit(2)
api.tkrzw_dbm_open.restype = api.tkrzw_dbm_get.restype = ctypes.c_void_p
api.tkrzw_dbm_set.restype = api.tkrzw_dbm_synchronize.restype = ctypes.c_bool
api.tkrzw_get_last_status_message.restype = ctypes.c_char_p


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True)


def in_child(step: Callable[[], int]) -> int:
    """The child ends without closing the database."""
    if child := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    try:
        os._exit(step())
    except Exception:
        traceback.print_exc()
        os._exit(2)


def open_database(settings: bytes = SETTINGS) -> ctypes.c_void_p:
    return ctypes.c_void_p(api.tkrzw_dbm_open(bytes(file), True, settings))


def fill() -> ctypes.c_void_p:
    # TreeDBM would otherwise keep the next update in memory until Synchronize, where the same
    # stores happen but this script cannot pause.
    dbm = open_database(SETTINGS + b",page_update_mode=PAGE_UPDATE_WRITE" * (kind == "tkt"))
    assert dbm and all(api.tkrzw_dbm_set(dbm, key, -1, b"value", -1, True) for key in KEYS)
    shell("sync -f disk")
    assert api.tkrzw_dbm_synchronize(dbm, True, None, None, b"")
    return dbm


def cut() -> int:
    """Like the `shutdown` of xfs_io: flushes neither the page cache nor the journal."""
    fcntl.ioctl(os.open("disk", os.O_RDONLY), FS_IOC_SHUTDOWN, bytes(ctypes.c_uint32(NOLOGFLUSH)))
    return 0


def restore() -> int:
    assert in_child(lambda: int(not fill())) == 0
    other = os.open("disk/other", os.O_CREAT | os.O_WRONLY)
    assert open_database()
    if control:
        shell(f"sync {file}")
    os.fchmod(other, 0o600)
    os.fsync(other)  # Any other program's fsync commits the journal. So does a timer.
    return cut()


def header() -> int:
    dbm, descriptor = fill(), os.open(file, os.O_RDONLY)
    if control:
        os.fsync(descriptor)
    before = file.read_bytes()
    assert api.tkrzw_dbm_set(dbm, KEYS[0], -1, b"another value", -1, True)
    after = file.read_bytes()
    bucket = next(at for at in range(PAGE, len(before), PAGE)
                  if before[at:at + PAGE] != after[at:at + PAGE])
    assert ctypes.CDLL(None).sync_file_range(
        descriptor, ctypes.c_int64(bucket), ctypes.c_int64(PAGE), WRITE_AND_WAIT) == 0
    return cut()


def check() -> int:
    dbm, size = open_database(), ctypes.byref(ctypes.c_int32())
    errors = [api.tkrzw_get_last_status_message().decode() for key in KEYS
              if not dbm or not api.tkrzw_dbm_get(dbm, key, -1, size)]
    print(f"{len(errors)} of {len(KEYS)} records cannot be read", *set(errors) - {""},
          sep=": ", flush=True)
    return int(bool(errors))


def main() -> int:
    with tempfile.TemporaryDirectory() as work:
        os.chdir(work)
        shell(f"mkdir disk && truncate -s 320M image && mkfs.{file_system} -q image && "
              "mount -o loop image disk")
        try:
            assert in_child({"restore": restore, "header": header}[bug]) == 0
            shell("umount disk && mount -o loop image disk")
            return in_child(check)
        finally:
            shell("umount disk")


if __name__ == "__main__":
    if len(sys.argv) < 4:
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    bug, kind, file_system, *control = sys.argv[1:]
    file = Path(f"disk/db.{kind}")
    sys.exit(in_child(main))
