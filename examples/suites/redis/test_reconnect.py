# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Cuts a client off from Redis, and checks that it times out and then reconnects.

It needs redis-server, pytest and redis-py. Run it as yourself:

    promtact chaos --yes-really --sudo --loopback -- pytest test_reconnect.py
"""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import redis  # type: ignore[import]

PORT = 6379  # always free, because the run has a localhost of its own


def chaos(*words: str) -> None:
    """Returns once the change is in force."""
    subprocess.run(["promtact", "chaos", *words], check=True)


@pytest.fixture
def client(tmp_path: Path) -> Iterator[redis.Redis]:
    chaos("heal")  # fails outside a run, where the port could belong to a real Redis
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(PORT), "--save", ""]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout and any("Ready to accept" in line for line in server.stdout)
            yield redis.Redis("127.0.0.1", PORT, socket_timeout=2)
        finally:
            server.terminate()
            chaos("heal")


def test_times_out_and_reconnects(client: redis.Redis) -> None:
    client.set("colour", "green")
    connection = client.client_id()

    chaos("set", "--cut", "--port", str(PORT))
    with pytest.raises(redis.TimeoutError):
        client.get("colour")

    chaos("heal")
    assert client.get("colour") == b"green"
    assert client.client_id() != connection
