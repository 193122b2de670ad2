# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Turso, through turso_bridge.js. Needs `npm install @tursodatabase/database`."""

from sql_drivers import TursoBridge
from sql_workload import main
from sqlite_sql import SQLite


class Turso(SQLite):
    varied = {"page_size": (512, 4096, 65536), "cache_size": (200, 2000)}
    maintenance = ["ANALYZE", "PRAGMA wal_checkpoint", "PRAGMA wal_checkpoint(RESTART)",
                   "PRAGMA wal_checkpoint(TRUNCATE)"]
    choices = {**SQLite.choices, "journal_mode": "WAL|MVCC|EXPERIMENTAL_MVCC"}

    def probe(self) -> TursoBridge:
        return TursoBridge(":memory:", {})

    def connect(self) -> TursoBridge:
        return TursoBridge(f"{self.data}/test.db", self.settings)


if __name__ == "__main__":
    main(Turso)
