#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: rocksdb_reproducer.py         LIBROCKSDB [control]
       rocksdb_options_reproducer.py LIBROCKSDB [control]
       rocksdb_ingest_reproducer.py  LIBROCKSDB ingest|flush

Under these names in examples/findings, shows the bugs of reused_manifest.cpp, set_options.cpp and
ingest.cpp through the C API, without a compiler or headers. Attach the C++ file to a report.
Needs strace, and root for the last 2. Exits with 1 if the bug is shown, 2 on an error."""

import contextlib
import itertools
import os
import signal
import subprocess
import sys
import tempfile
import traceback
from ctypes import CDLL, byref, c_char_p, c_size_t, c_void_p
from pathlib import Path
from typing import Any, Iterator

KEY = b"k"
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


def missing_after_open(folder: str, put: bool = False) -> list[str]:
    """Returns the column families that lack the key."""
    options, handles = call("options_create"), (c_void_p * 2)()
    settings = (b"create_if_missing=true;create_missing_column_families=true;"
                b"reuse_manifest_on_open=" + (b"false" if "control" in sys.argv else b"true"))
    checked("get_options_from_string", call("options_create"), settings, options)
    db = checked("open_column_families", options, folder.encode(), 2, (c_char_p * 2)(*FAMILIES),
                 (c_void_p * 2)(options, options), handles)
    synced, missing = call("writeoptions_create"), []
    call("writeoptions_set_sync", synced, 1)
    for name, family in zip(FAMILIES, map(c_void_p, handles)):
        if put:
            checked("put_cf", db, synced, family, b"k", ONE, b"v", ONE)
        if not checked("get_cf", db, call("readoptions_create"), family, b"k", ONE,
                       byref(c_size_t())):
            missing.append(name.decode())
        call("column_family_handle_destroy", family)
    call("close", db)
    return missing


def reuse_manifest() -> int:
    if folder := os.environ.get("ONLY_OPEN"):
        return len(missing_after_open(folder))
    losses = 0
    for write in itertools.count(1):
        with tempfile.TemporaryDirectory() as folder:
            assert not missing_after_open(folder, put=True)
            manifests = [f"-P{folder}/MANIFEST-{number:06}" for number in range(30)]
            code = subprocess.call(
                ["strace", "-o/dev/null", *manifests, f"-EONLY_OPEN={folder}",
                 f"-einject=write:signal=KILL:when={write}", sys.executable, *sys.argv])
            if code == 0 and write > 1:
                break
            assert code == -signal.SIGKILL, "the process was not killed"
            missing = missing_after_open(folder)
            print(f"killed before write {write}:", f"lost in {missing}" if missing else "intact")
            losses += len(missing)
    return int(losses > 0)


@contextlib.contextmanager
def failing_manifest_sync(folder: Path, when: int) -> Iterator[None]:
    file = folder / (folder / "CURRENT").read_text().strip()
    with subprocess.Popen(["strace", "-f", f"-p{os.getpid()}", "-o/dev/null", f"-P{file}",
                           f"-einject=fdatasync:error=EIO:when={when}"],
                          stderr=subprocess.PIPE) as strace:
        try:
            said = strace.stderr.readline().decode() if strace.stderr else ""
            assert "attached" in said, said
            yield
        finally:
            strace.terminate()


def opens(folder: Path, options: c_void_p) -> bool:
    error = c_char_p()
    db = call("open", options, bytes(folder), byref(error))
    print("open:", (error.value or b"OK").decode())
    if db:
        call("close", db)
    return bool(db)


def ingest(work: Path) -> int:
    folder, external, size = work / "db", bytes(work / "new.sst"), c_size_t(len(KEY))
    options, synced = call("options_create"), call("writeoptions_create")
    call("options_set_create_if_missing", options, 1)
    call("writeoptions_set_sync", synced, 1)
    writer = call("sstfilewriter_create", call("envoptions_create"), options)
    checked("sstfilewriter_open", writer, external)
    checked("sstfilewriter_put", writer, KEY.upper(), size, b"v", ONE)
    checked("sstfilewriter_finish", writer)
    db, error = checked("open", options, bytes(folder)), c_char_p()
    checked("put", db, synced, KEY, size, b"v", ONE)
    when = 2 if sys.argv[2] == "ingest" else 1  # an ingestion first reserves a file number
    with failing_manifest_sync(folder, when):
        if sys.argv[2] == "flush":
            call("flush", db, call("flushoptions_create"), byref(error))
        else:
            call("ingest_external_file", db, byref(c_char_p(external)), ONE,
                 call("ingestexternalfileoptions_create"), byref(error))
    assert error.value, "the sync did not fail"
    print(f"{sys.argv[2]}:", error.value.decode())
    call("close", db)
    return int(not opens(folder, options))


def set_options(folder: Path) -> int:
    options, synced = call("options_create"), call("writeoptions_create")
    call("options_set_create_if_missing", options, 1)
    call("writeoptions_set_sync", synced, 1)
    db, error = checked("open", options, bytes(folder)), c_char_p()
    checked("put", db, synced, b"k", ONE, b"v", ONE)
    with failing_manifest_sync(folder, when=1):
        call("flush", db, call("flushoptions_create"), byref(error))
    assert error.value, "the sync did not fail"
    print("flush:", error.value.decode())
    if "control" not in sys.argv:
        checked("set_options", db, 1, byref(c_char_p(b"disable_auto_compactions")),
                byref(c_char_p(b"false")))
    call("close", db)
    return int(not opens(folder, options))


def main() -> int:
    name, mode = Path(sys.argv[0]).name, " ".join(sys.argv[2:])
    if len(sys.argv) > 1:
        if name == "rocksdb_reproducer.py":
            return reuse_manifest()
        with tempfile.TemporaryDirectory() as work:
            if name == "rocksdb_options_reproducer.py" and mode in ("", "control"):
                return set_options(Path(work))
            if name == "rocksdb_ingest_reproducer.py" and mode in ("ingest", "flush"):
                return ingest(Path(work))
    print(__doc__, file=sys.stderr)
    return 2


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Exception:
        traceback.print_exc()
        sys.exit(2)
