# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What the SQL writer and checker need to know about a database. An adapter is a subclass."""

import os
import subprocess
import time
from typing import Any, Mapping, Sequence

Rows = Sequence[Sequence[Any]]


class Database:
    # Values to draw from. The database must promise durability under every combination.
    # None leaves a setting out.
    varied: Mapping[str, Sequence[object]] = {}
    # Statements that change no row or definition. They may name a {table}.
    maintenance: Sequence[str] = ()

    # Returns (table, column, type), with each table's columns in their order.
    list_columns = """SELECT table_name, column_name, data_type FROM information_schema.columns
        WHERE table_schema = current_schema() ORDER BY ordinal_position"""
    # Returns (table), if list_columns leaves out a table that cannot be opened.
    list_tables = ""
    # Returns (table, index), without primary keys.
    list_indexes: str
    # Follows a table's name in a query, and makes it use the {index}.
    index_hint = ""
    # Queries whose rows are complaints, unless they end in "ok" or NULL. They may name a {table}.
    integrity_checks: Sequence[str] = ()

    text_type = "TEXT"  # must hold text_size_max characters
    text_size_max = 300_000  # of a literal
    begin_statement = "BEGIN"
    multi_row_values = True  # otherwise each row gets an INSERT, all in one transaction
    savepoints = True
    transactional_ddl = True
    alters_indexed_tables = True

    # Schema changes. An empty one is never drawn.
    drop_table = "DROP TABLE {table}"
    rename_table = "ALTER TABLE {table} RENAME TO {new}"
    truncate = "TRUNCATE TABLE {table}"
    add_column = "ALTER TABLE {table} ADD COLUMN {column} INTEGER DEFAULT {default}"
    drop_column = "ALTER TABLE {table} DROP COLUMN {column}"
    rename_column = "ALTER TABLE {table} RENAME COLUMN {column} TO {new}"
    widen_column = "ALTER TABLE {table} ALTER COLUMN {column} TYPE BIGINT"
    create_index = "CREATE INDEX {index} ON {table} ({column})"
    drop_index = "DROP INDEX {index}"

    workload_options: Mapping[str, str] = {}  # from the command line; the seed decides the others

    def __init__(self, data: str, settings: Mapping[str, Any]) -> None:
        self.data = data
        self.settings = settings

    def check_setting(self, name: str, value: str) -> None:
        """Raises ValueError for a setting that the database would silently ignore."""

    def create(self) -> None:
        """Prepares an empty directory, if open() cannot."""

    def connect(self) -> Any:
        """Opens the database in self.data, in autocommit mode.

        Returns a DB-API connection, or an object with close() and an execute() like ours."""
        raise NotImplementedError

    def open(self) -> None:
        self.connection = self.connect()

    def execute(self, sql: str) -> Rows:
        """Runs a statement to its end, or raises. Numbers may be strings, and NULL None or ""."""
        if not hasattr(self.connection, "cursor"):
            return self.connection.execute(sql)
        cursor = self.connection.cursor()
        cursor.execute(sql)
        return cursor.fetchall() if cursor.description else []

    def close(self) -> None:
        """Shuts the database down cleanly."""
        self.connection.close()


class Server(Database):
    """A database in another process, which SIGTERM shuts down."""

    not_ready: type[Exception] = ConnectionError  # what connect() raises during a start
    defaults: Mapping[str, object] = {}  # settings for every seed

    def flags(self) -> list[str]:
        return [f"--{name}={value}" for name, value in {**self.defaults, **self.settings}.items()]

    def start(self) -> "subprocess.Popen[bytes]":
        """Starts the server on self.data. self.socket is an unused path."""
        raise NotImplementedError

    def open(self) -> None:
        """The deadline is powercut's."""
        self.socket = f"/dev/shm/{os.urandom(8).hex()}"  # a killed server leaves its files
        self.process, pause = self.start(), 0.02
        while self.process.poll() is None:
            time.sleep(pause)
            try:
                return super().open()
            except self.not_ready:
                pause = min(pause * 1.3, 0.5)
        raise RuntimeError(f"the server did not start: exit code {self.process.returncode}")

    def close(self) -> None:
        super().close()
        self.process.terminate()
        self.process.wait()
