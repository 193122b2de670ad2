# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Shows a client each way in which its connection to PostgreSQL can fail.

It needs pytest, psycopg2 and a server on localhost, in which it creates and drops a table. PGUSER,
PGPASSWORD and PGPORT say how to connect. Run it as yourself:

    promtact chaos --yes-really --sudo --loopback --forward 5432 -- pytest test_network_errors.py
"""

import os
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import psycopg2  # type: ignore[import]
import pytest

PORT = os.environ.get("PGPORT", "5432")


def chaos(*words: str) -> None:
    """Returns once the change is in force."""
    subprocess.run(["promtact", "chaos", *words, "--port", PORT], check=True)


def connect(**options: Any) -> Any:
    # Without TLS, the messages of the errors are those of TCP.
    return psycopg2.connect(host="localhost", port=PORT, sslmode="disable", **options)


def commit(sql: str) -> Any:
    """Runs a statement on a new connection, and returns its first row."""
    with closing(connect()) as connection, connection, connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchone() if cursor.description else None


@pytest.fixture
def table() -> Iterator[str]:
    chaos("heal")  # fails outside a run
    name = "orders_" + uuid.uuid4().hex
    commit(f"CREATE TABLE {name} (id int)")
    yield name
    chaos("heal")
    commit(f"DROP TABLE {name}")


@pytest.fixture
def db(table: str) -> Iterator[Any]:
    with closing(connect()) as connection:
        yield connection
        chaos("heal")


def test_timeout(db: Any) -> None:
    chaos("set", "--cut")
    with pytest.raises(psycopg2.OperationalError, match="timeout expired"):
        connect(connect_timeout=2)


def test_refusal(db: Any) -> None:
    chaos("set", "--reject")
    with pytest.raises(psycopg2.OperationalError, match="Connection refused"):
        connect()


def test_reset(db: Any) -> None:
    chaos("set", "--reject")
    chaos("heal")
    with pytest.raises(psycopg2.OperationalError, match="closed the connection"):
        db.cursor().execute("SELECT 1")
    assert commit("SELECT 1") == (1,)


def test_truncated_reply(db: Any) -> None:
    chaos("set", "--cut-after", "1000")
    db.cursor().execute("SELECT 1")
    with pytest.raises(psycopg2.OperationalError, match="closed the connection"):
        db.cursor().execute("SELECT repeat('x', 5000)")


def test_a_commit_whose_reply_is_lost(db: Any, table: str) -> None:
    db.cursor().execute(f"INSERT INTO {table} VALUES (1)")
    chaos("set", "--reject", "--direction", "replies")
    with pytest.raises(psycopg2.OperationalError):
        db.commit()
    chaos("heal")
    assert commit(f"SELECT count(*) FROM {table}") == (1,)  # a blind retry would insert it twice
