# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: tkrzw_subject.py setup FILE [unclosed] | write FILE RUN | check FILE

Uses Tkrzw's "Settings for Higher Durability". The extension selects SkipDBM (.tks), HashDBM (.tkh)
or TreeDBM (.tkt). Further words each work around one bug:
  sync-restore  restores the database before Open would, and syncs the copy before its rename
  sync-header   syncs the file whenever Tkrzw has marked it as open"""

import ctypes
import os
import sys
from pathlib import Path
from typing import Optional, Sequence

import records

OLD_KEY = "0-1"
SKIP = b"sync_hard=true"
TREE = (b"sync_hard=true,update_mode=UPDATE_APPENDING,"
        b"restore_mode=RESTORE_SYNC:RESTORE_NO_SHORTCUTS:RESTORE_WITH_HARDSYNC")
SETTINGS = {".tks": SKIP, ".tkh": TREE + b",num_buckets=1000", ".tkt": TREE + b",num_buckets=5000"}


def sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Tkrzw:
    def __init__(self, file: Path, workarounds: Sequence[str]) -> None:
        self.file = file
        self.api = ctypes.CDLL("libtkrzw.so.1")
        self.api.tkrzw_dbm_open.restype = self.api.tkrzw_dbm_get.restype = ctypes.c_void_p
        self.api.tkrzw_get_last_status_message.restype = ctypes.c_char_p
        self.api.tkrzw_dbm_is_healthy.restype = ctypes.c_bool
        self.api.tkrzw_dbm_restore_database.restype = ctypes.c_bool
        if "sync-restore" in workarounds and file.exists():
            self.restore()
        self.open(writable=True)

    def restore(self) -> None:
        self.open(writable=False)
        healthy = self.api.tkrzw_dbm_is_healthy(self.handle)
        self.call("close")
        if healthy:
            return
        for leftover in self.file.parent.glob("restored.*"):
            leftover.unlink()
        copy, last_synchronize = self.file.with_stem("restored"), ctypes.c_int64(0)
        if not self.api.tkrzw_dbm_restore_database(bytes(self.file), bytes(copy), b"",
                                                   last_synchronize, None):
            sys.exit(f"restore: {self.api.tkrzw_get_last_status_message().decode()}")
        sync(copy)
        copy.rename(self.file)
        sync(self.file.parent)

    def open(self, writable: bool) -> None:
        self.handle = ctypes.c_void_p(
            self.api.tkrzw_dbm_open(bytes(self.file), writable, SETTINGS[self.file.suffix]))
        if not self.handle:
            sys.exit(f"open: {self.api.tkrzw_get_last_status_message().decode()}")

    def call(self, name: str, *arguments: object) -> None:
        function = getattr(self.api, "tkrzw_dbm_" + name)
        function.restype = ctypes.c_bool
        if not function(self.handle, *arguments):
            sys.exit(f"{name}: {self.api.tkrzw_get_last_status_message().decode()}")

    def store(self, key: str) -> None:
        self.call("set", key.encode(), -1, records.value_of(key), -1, True)
        self.call("synchronize", True, None, None, b"")

    def read(self, key: str) -> Optional[bytes]:
        size = ctypes.c_int32()
        value = self.api.tkrzw_dbm_get(self.handle, key.encode(), -1, ctypes.byref(size))
        return ctypes.string_at(value, size.value) if value else None


if __name__ == "__main__":
    tkrzw = Tkrzw(Path(sys.argv[2]), sys.argv[3:])
    if sys.argv[1] == "write":
        for key in records.keys(sys.argv[3]):
            if "sync-header" in sys.argv[3:]:
                sync(tkrzw.file)
            tkrzw.store(key)
            records.acknowledge(key)
    elif sys.argv[1] == "check":
        records.check("records", tkrzw.read)
        if tkrzw.read(OLD_KEY) != records.value_of(OLD_KEY):
            sys.exit("lost 1 record of the setup")
    else:
        tkrzw.store(OLD_KEY)
    if "unclosed" not in sys.argv[3:]:  # else the next Open restores the database
        tkrzw.call("close")
