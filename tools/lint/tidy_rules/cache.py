# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Results kept in the user's cache directory, shared by every checkout on the machine."""

import contextlib
import hashlib
import os
import shlex
import subprocess
from collections.abc import Sequence
from pathlib import Path


def folder() -> Path:
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "promtact"


def write(path: Path, text: str) -> None:
    """Atomic. A cache that cannot be written only costs time."""
    with contextlib.suppress(OSError):
        path.parent.mkdir(parents=True, exist_ok=True)
        partial = path.with_name(f"{path.name}.{os.getpid()}")
        partial.write_text(text)
        partial.replace(path)


def translation_unit_key(compiler: str, root: Path, paths: Sequence[str], options: Sequence[str],
                         salt: str) -> str | None:
    """A digest of the options and of every file that the preprocessor reads for `paths`, system
    headers included. It does not depend on where `root` is. None if preprocessing fails."""
    done = subprocess.run([compiler, *options, "-M", "-MT", "unit", "-x", "c++", "-"], cwd=root,
                          input="".join(f'#include "{root / path}"\n' for path in paths),
                          capture_output=True, text=True, errors="replace")
    if done.returncode != 0:
        return None
    digest = hashlib.sha256(repr([salt, *paths, *options]).replace(str(root), "").encode())
    for name in shlex.split(done.stdout.replace("\\\n", " "))[1:]:
        digest.update(name.removeprefix(f"{root}/").encode() + b"\0")
        digest.update(hashlib.sha256((root / name).read_bytes()).digest())
    return digest.hexdigest()
