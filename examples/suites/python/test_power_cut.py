# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
from os import environ
from pathlib import Path

import pytest
from settings_store import put


@pytest.mark.skipif("PROMTACT_ACK" not in environ, reason="needs promtact powercut")
def test_write(tmp_path: Path) -> None:
    (tmp_path / "count").write_text("0")  # the fixture needs no sync
    Path(environ["PROMTACT_READY"]).write_text(str(tmp_path))
    for count in range(1, 4):
        put(tmp_path, "count", str(count))
        Path(environ["PROMTACT_ACK"]).write_text(f"{count}\n")


@pytest.mark.skipif("PROMTACT_DATA" not in environ, reason="runs after each crash")
def test_recover() -> None:
    acked = len(Path(environ["PROMTACT_ACKED"]).read_text().splitlines())
    found = Path(environ["PROMTACT_DATA"], "count").read_text()
    assert found in (str(acked), str(acked + 1))  # one put may have been in flight
