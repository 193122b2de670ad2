# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""RocksDB through its C API, with `sync` on every write and a column family for each space."""

import glob
import os
from ctypes import CDLL, POINTER, byref, c_char_p, c_size_t, c_void_p, cast, string_at
from typing import Any, Optional

from kv_steps import KINDS
from kv_store import SPACES, Changes, Refusal, Store, UsageError
from kv_workload import main

FAMILIES = dict(zip(SPACES, (b"default", b"b", b"c")))
SPARE = b"spare"  # a family without keys, which comes and goes
SWITCH = ("false", "true")


def installed_library() -> str:
    found = glob.glob("/usr/lib*/librocksdb.so*") + glob.glob("/usr/lib/*-linux-*/librocksdb.so*")
    return min(found, default="librocksdb.so")


def sized(data: bytes) -> tuple[bytes, c_size_t]:
    return data, c_size_t(len(data))


class RocksDB(Store):
    kinds = KINDS
    maintenance = ("restart", "flush", "compact", "set_options", "change_families")
    defaults = {"create_if_missing": "true", "create_missing_column_families": "true"}
    varied = {"atomic_flush": SWITCH, "enable_blob_files": SWITCH,
              "track_and_verify_wals_in_manifest": SWITCH, "write_buffer_size": ("64K", "64M"),
              "max_manifest_file_size": ("1K", "1G"),
              "compaction_style": ("kCompactionStyleLevel", "kCompactionStyleUniversal")}
    db: Optional[c_void_p] = None

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        try:
            self.library = CDLL(self.program or installed_library())
        except OSError as error:
            raise UsageError(f"{error}: install RocksDB, or set program=PATH") from error
        self.options, self.synced, self.reading, self.flushing, self.ingesting, self.files = (
            self.call(f"{kind}options_create")
            for kind in ("", "write", "read", "flush", "ingestexternalfile", "env"))
        self.call("writeoptions_set_sync", self.synced, 1)
        text = ";".join(map("=".join, {"db_log_dir": self.scratch, **self.settings}.items()))
        try:
            self.checked("get_options_from_string", self.call("options_create"), text.encode(),
                         self.options)
        except Refusal as error:
            raise UsageError(error) from error
        self.last_written = FAMILIES[SPACES[0]]

    def call(self, name: str, *arguments: Any) -> c_void_p:
        function = getattr(self.library, "rocksdb_" + name)
        function.restype = c_void_p
        return c_void_p(function(*arguments))

    def checked(self, name: str, *arguments: Any) -> c_void_p:
        error = c_char_p()
        result = self.call(name, *arguments, byref(error))
        if error.value:
            raise Refusal(f"{name}: {error.value.decode(errors='replace')}")
        return result

    def open(self) -> None:
        names, path, count = list(FAMILIES.values()), os.fsencode(self.data), c_size_t()
        # An error leaves the list empty. Unless the database is new, opening it then fails too.
        listed = self.call("list_column_families", self.options, path, byref(count),
                           byref(c_char_p()))
        names += [SPARE] * (SPARE in cast(listed, POINTER(c_char_p))[:count.value])
        handles, size = (c_void_p * len(names))(), len(names)
        self.db = self.checked("open_column_families", self.options, path, size,
                               (c_char_p * size)(*names),
                               (c_void_p * size)(*[self.options] * size), handles)
        self.families = dict(zip(names, map(c_void_p, handles)))

    def close(self) -> None:
        if self.db:
            for family in self.families.values():
                self.call("column_family_handle_destroy", family)
            self.call("close", self.db)
        self.db = None

    def write(self, kind: str, changes: Changes) -> None:
        self.last_written = FAMILIES[min(changes)[0]]
        if kind == "load":
            return self.ingest(changes)
        batch = self.call("writebatch_create")
        if kind == "delete_range":
            self.call("writebatch_delete_range_cf", batch, self.current(),
                      *sized(min(changes).encode()), *sized(max(changes).encode() + b"\0"))
        else:
            for key, value in changes.items():
                where = batch, self.families[FAMILIES[key[0]]], *sized(key.encode())
                if value is None:
                    self.call("writebatch_delete_cf", *where)
                else:
                    self.call("writebatch_put_cf", *where, *sized(value))
        self.checked("write", self.db, self.synced, batch)
        self.call("writebatch_destroy", batch)

    def ingest(self, changes: Changes) -> None:
        path = os.fsencode(f"{self.scratch}/load.sst")
        writer = self.call("sstfilewriter_create", self.files, self.options)
        self.checked("sstfilewriter_open", writer, path)
        for key, value in changes.items():
            assert value is not None
            self.checked("sstfilewriter_put", writer, *sized(key.encode()), *sized(value))
        self.checked("sstfilewriter_finish", writer)
        self.call("sstfilewriter_destroy", writer)
        self.checked("ingest_external_file_cf", self.db, self.current(), byref(c_char_p(path)),
                     c_size_t(1), self.ingesting)

    def read(self) -> dict[str, bytes]:
        found, size = {}, c_size_t()
        for name, family in self.families.items():
            cursor = self.call("create_iterator_cf", self.db, self.reading, family)
            self.call("iter_seek_to_first", cursor)
            while (self.call("iter_valid", cursor).value or 0) & 0xff:  # it returns 1 byte
                raw, value = (string_at(self.call(part, cursor, byref(size)), size.value)
                              for part in ("iter_key", "iter_value"))
                key = raw.decode(errors="replace")
                found[key if FAMILIES.get(key[:1]) == name else f"{key} in {name.decode()}"] = value
                self.call("iter_next", cursor)
            self.checked("iter_get_error", cursor)
            self.call("iter_destroy", cursor)
        return found

    def current(self) -> c_void_p:
        return self.families[self.last_written]

    def flush(self) -> None:
        self.checked("flush_cf", self.db, self.flushing, self.current())

    def compact(self) -> None:
        self.call("compact_range_cf", self.db, self.current(), None, c_size_t(), None, c_size_t())

    def set_options(self) -> None:
        """Flushes with compactions switched off, as a bulk loader does."""
        name = byref(c_char_p(b"disable_auto_compactions"))
        self.checked("set_options_cf", self.db, self.current(), 1, name, byref(c_char_p(b"true")))
        try:
            self.flush()
        finally:
            self.checked("set_options_cf", self.db, self.current(), 1, name,
                         byref(c_char_p(b"false")))

    def change_families(self) -> None:
        if SPARE in self.families:
            self.checked("drop_column_family", self.db, self.families[SPARE])
            self.call("column_family_handle_destroy", self.families.pop(SPARE))
        else:
            self.families[SPARE] = self.checked("create_column_family", self.db, self.options,
                                                SPARE)


if __name__ == "__main__":
    main(RocksDB)
