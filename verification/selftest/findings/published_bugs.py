# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Bugs from other projects' trackers, each with the cause that powercut should name.

Commit a bug before powercut first runs on it, and keep it if it is missed."""

import re
from typing import Any, NamedTuple

from published_releases import Release


class Cause(NamedTuple):
    """Each field is a regular expression for the whole value of the JSON key of that name."""
    kind: str
    call: str
    file: str
    error: str = ""
    harm: str = "destroyed|lost"
    after_restart: str = "True|False"

    def matches(self, cause: dict[str, Any]) -> bool:
        return all(re.fullmatch(pattern, str(cause[key]))
                   for key, pattern in self._asdict().items())


class Bug(NamedTuple):
    report: str  # a path on GitHub
    summary: str
    broken: Release
    fixed: Release
    promise: str
    cause: Cause
    commands: dict[str, str]  # run in the data directory, with $PROGRAM and $SUBJECTS replaced
    known: bool = False  # whether it was used while powercut was developed


def npm(package: str, broken: str, fixed: str) -> tuple[Release, Release]:
    return Release("npm", package, broken), Release("npm", package, fixed)


def conda(package: str, version: str, program: str = "") -> Release:
    return Release("conda-forge", package, version, program)


def store(name: str) -> dict[str, str]:
    script = f"node $SUBJECTS/stores.js {name} $PROGRAM"
    return {"writer": script + " {run}", "checker": script + " check"}


def redis(mode: str) -> dict[str, str]:
    script = f"python3 -B $SUBJECTS/redis_files.py {mode}"
    return {"writer": script + " {run} $PROGRAM", "checker": script + " check $PROGRAM"}


def rewrite(name: str) -> dict[str, str]:
    script = f"node $SUBJECTS/rewrites.js {name} $PROGRAM"
    return {"setup": script + " old", "command": script + " new"}


def replace(write_tmp: str) -> dict[str, str]:
    """For a program that promises only to report write errors. The shell does the rest."""
    return {"setup": "seq 3000 > f", "command": f"{write_tmp} && sync tmp && mv tmp f && sync ."}


UNSYNCED = "ordering|unsynced_data"
IN_PLACE = "not_atomic|torn_write|size_without_data"
BEHIND_TORN_RECORD = Cause("torn_write", "write", r"db\.wal", after_restart="True")
ZOXIDE = "_ZO_DATA_DIR={data} $PROGRAM"
RESTIC = "RESTIC_PASSWORD=x $PROGRAM --quiet --no-cache --repo ."

BUGS = {
    "xz": Bug(
        "tukaani-project/xz/pull/151", "deletes its input before the output is durable",
        Release("bookworm", "xz-utils", "5.4.1", "xz"), conda("xz", "5.8.3"), "atomic",
        Cause(f"{UNSYNCED}|unsynced_name", "create|write", r"f\.xz", harm="destroyed"),
        {"setup": "seq 20000 > f", "command": "$PROGRAM f"}, known=True),
    "zoxide": Bug(
        "ajeetdsouza/zoxide/issues/550", "renames unsynced data",
        Release("bookworm", "zoxide", "0.4.3"), conda("zoxide", "0.9.9"), "atomic",
        Cause(UNSYNCED, "write|truncate", r".*tmp.*|db\.zo"),
        {"setup": f"{ZOXIDE} add /usr", "command": f"{ZOXIDE} add /etc",
         "checker": f"{ZOXIDE} query usr && "
                    f"if read -r succeeded; then {ZOXIDE} query etc; fi"}, known=True),
    "kuzu": Bug(
        "kuzudb/kuzu/pull/5852", "appends behind a torn record",
        *npm("kuzu", "0.11.1", "0.11.2"), "durable", BEHIND_TORN_RECORD, store("kuzu"), known=True),
    "sonic-boom": Bug(
        "pinojs/sonic-boom/pull/164", "`flushSync` ignores a short write",
        *npm("sonic-boom", "3.2.0", "3.2.1"), "durable",
        Cause("io_error", "write", r"log\d+", "short"), store("sonic"), known=True),
    "redis-nodes": Bug(
        "redis/redis/pull/10924", "overwrites `nodes.conf` in place",
        conda("redis-server", "7.0.12"), conda("redis-server", "7.2.0"), "durable",
        Cause(IN_PLACE, "write|truncate", r"nodes\.conf"), redis("nodes"), known=True),
    "redis-rdb": Bug(
        "redis/redis/pull/10737", "`SAVE` does not sync its rename",
        conda("redis-server", "7.0.0"), conda("redis-server", "7.0.4"), "durable",
        Cause("unsynced_name", "rename", r"dump\.rdb"), redis("rdb")),
    "redis-aof": Bug(
        "redis/redis/pull/8347", "`appendfsync always` ignores a failed sync",
        Release("bullseye", "redis-server", "6.0.16"), conda("redis-server", "6.2.5"), "durable",
        Cause("failed_sync", "write|fdatasync", r"appendonly\.aof", ".*"), redis("aof"),
        known=True),
    "duckdb": Bug(
        "duckdb/duckdb/pull/14785", "appends behind a torn record",
        *npm("@duckdb/node-api", "1.1.3-alpha.12", "1.4.4-r.1"), "durable",
        BEHIND_TORN_RECORD, store("duckdb")),
    "turso": Bug(
        "tursodatabase/turso/issues/4467", "truncates the WAL before the database is synced",
        *npm("@tursodatabase/database", "0.3.2", "0.5.3"), "durable",
        Cause(UNSYNCED, "write", "db"), store("turso")),
    "nedb": Bug(
        "louischatriot/nedb/pull/318", "compaction renames unsynced data",
        *npm("nedb", "1.2.1", "1.5.0"), "atomic", Cause(UNSYNCED, "write", "db~"),
        {**rewrite("nedb"), "checker": "node $SUBJECTS/rewrites.js nedb $PROGRAM check"}),
    "write-file-atomic": Bug(
        "npm/write-file-atomic/commit/ae7c8a8767ef42a1979e12520b12cec99d1af764",
        "renames unsynced data", *npm("write-file-atomic", "1.3.1", "2.1.0"), "atomic",
        Cause(UNSYNCED, "write", r"f\.\d+"), rewrite("atomic")),
    "conf": Bug(
        "sindresorhus/conf/issues/12", "truncates its file and then writes it",
        *npm("conf", "1.1.2", "1.2.0"), "atomic",
        Cause(IN_PLACE, "truncate|write", r"config\.json"), rewrite("conf")),
    "restic": Bug(
        "restic/restic/pull/3436", "writes repository files under their final names",
        Release("bullseye", "restic", "0.11.0"), Release("bookworm", "restic", "0.14.0"), "atomic",
        Cause(IN_PLACE, "create|write", "(data/..|index|snapshots)/[0-9a-f]{64}"),
        {"setup": f"{RESTIC} init && seq 3000 | {RESTIC} backup --stdin",
         "command": f"seq 4000 | {RESTIC} backup --stdin",
         "checker": f"{RESTIC} --no-lock check --read-data && "
                    "test $(ls snapshots | grep -vc tmp) -gt $(wc -l)"}),
    "node": Bug(
        "nodejs/node/pull/49211", "`fs.WriteStream` ignores a short write",
        conda("nodejs", "20.1.0", "node"), conda("nodejs", "20.12.2", "node"), "durable",
        Cause("io_error", "write", "tmp", "short"),
        replace("$PROGRAM $SUBJECTS/rewrites.js stream fs new"), known=True),
    "uutils-head": Bug(
        "uutils/coreutils/issues/7029", "exits with 0 on a full disk",
        Release("bookworm", "rust-coreutils", "0.0.17", "coreutils"),
        Release("trixie", "rust-coreutils", "0.0.30", "coreutils"), "durable",
        Cause("io_error", "write", "tmp", "ENOSPC|EIO"), replace("$PROGRAM head f > tmp")),
}

# What each pair is run with as --survives: the event that its report names or, if it names only
# the faulty call, the event that shows that fault. Never change an entry after its first run.
HAZARDS = {
    "xz": "power-cut",  # a missing sync
    "zoxide": "power-cut",  # the report names power loss
    "kuzu": "power-cut",  # a log without its last bytes
    "sonic-boom": "full-disk",  # a short write
    "redis-nodes": "power-cut",  # continues the report of redis-rdb
    "redis-rdb": "power-cut",  # the report names a power outage
    "redis-aof": "disk-errors",  # the report names a failed sync
    "duckdb": "power-cut",  # a log without its last bytes
    "turso": "power-cut",  # a missing sync
    "nedb": "power-cut",  # a missing sync
    "write-file-atomic": "power-cut",  # a missing sync
    "conf": "kill",  # the report names a crash of Node.js
    "restic": "kill",  # the report names a crash or a disconnect while a file is written
    "node": "full-disk",  # a short write
    "uutils-head": "full-disk",  # an ignored ENOSPC
}
