# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""SQLite, through Python's module. With a rollback journal, only EXTRA promises durability."""

import re
import sqlite3
from contextlib import closing
from typing import Any

from sql_database import Database
from sql_workload import main

# SQLite ignores an unknown pragma, and takes an unknown value for some default.
CHOICES = {"synchronous": "OFF|NORMAL|FULL|EXTRA|ON|NO|YES|FALSE|TRUE|0|1|2|3",
           "journal_mode": "DELETE|TRUNCATE|PERSIST|MEMORY|WAL|OFF",
           "locking_mode": "NORMAL|EXCLUSIVE", "auto_vacuum": "NONE|FULL|INCREMENTAL|0|1|2",
           "temp_store": "DEFAULT|FILE|MEMORY|0|1|2",
           "page_size": "|".join(str(512 << shift) for shift in range(8))}
NUMBER_OR_SWITCH = r"[-+]?\d+|0X[0-9A-F]+|ON|OFF|YES|NO|TRUE|FALSE|FAST"


class SQLite(Database):
    varied = {"page_size": (512, 4096, 65536), "auto_vacuum": ("NONE", "FULL", "INCREMENTAL"),
              "locking_mode": ("NORMAL", "EXCLUSIVE"), "cache_size": (-40, -2000),
              "journal_mode": ("DELETE", "TRUNCATE", "PERSIST", "WAL", "WAL", "WAL"),
              "wal_autocheckpoint": (20, 1000), "journal_size_limit": (-1, 32768)}
    maintenance = ["VACUUM", "ANALYZE", "REINDEX {table}", "PRAGMA incremental_vacuum",
                   "PRAGMA wal_checkpoint", "PRAGMA wal_checkpoint(TRUNCATE)"]
    list_columns = """SELECT t.name, c.name, c.type FROM sqlite_master t, pragma_table_info(t.name)
        c WHERE t.type = 'table' AND t.name NOT LIKE 'sqlite%' ORDER BY c.cid"""
    list_indexes = "SELECT tbl_name, name FROM sqlite_master WHERE type = 'index' AND sql NOT NULL"
    index_hint, truncate, widen_column = "INDEXED BY {index}", "DELETE FROM {table}", ""
    integrity_checks = ["PRAGMA integrity_check"]
    choices = CHOICES

    def probe(self) -> Any:
        """A connection to an empty database in memory."""
        return sqlite3.connect(":memory:")

    def check_setting(self, name: str, value: str) -> None:
        name, value = name.lower().removeprefix("main."), value.upper().strip("'\"")
        if name in self.choices:
            if value not in self.choices[name].split("|"):
                raise ValueError("expected one of " + self.choices[name].replace("|", ", "))
            return
        with closing(self.probe()) as connection:
            names = [row[0] for row in connection.execute("PRAGMA pragma_list")]
            if names and name not in names:  # an old release has no list
                raise ValueError("the database has no such pragma")
            rows = list(connection.execute(f"PRAGMA {name}"))
        if rows and isinstance(rows[0][0], int) and not re.fullmatch(NUMBER_OR_SWITCH, value):
            raise ValueError("expected a number, ON or OFF")

    def connect(self) -> Any:
        connection = sqlite3.connect(f"{self.data}/test.db", isolation_level=None)
        for name, value in {"synchronous": "EXTRA", **self.settings}.items():
            connection.execute(f"PRAGMA {name} = {value}").fetchall()
        return connection


if __name__ == "__main__":
    main(SQLite)
