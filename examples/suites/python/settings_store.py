# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The code under test: one file for each key."""

import os
from pathlib import Path


def put(directory: Path, key: str, value: str) -> None:
    with open(directory / "new", "w") as file:
        file.write(value)
        file.flush()
        os.fsync(file.fileno())  # delete this line to see a failure
    os.replace(directory / "new", directory / key)
    parent = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(parent)
    finally:
        os.close(parent)
