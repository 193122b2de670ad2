# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Mutants of the host's SQLite, LMDB and Redis: one call site skips its sync, or ignores that it
failed. The sites are found without Promtact."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterable, Sequence

from score_run import SKIPPED, Json, search

SOURCES = Path(__file__).resolve().parent / "testdata"
# Debian's package, and the compiler's arguments
PROGRAMS = {"lmdb": ("liblmdb-dev", ["real_lmdb.c", "-llmdb"]),
            "sqlite-journal": ("libsqlite3-dev", ["real_sqlite.c", '-DMODE="delete"', "-lsqlite3"]),
            "sqlite-wal": ("libsqlite3-dev", ["real_sqlite.c", '-DMODE="wal"', "-lsqlite3"]),
            "redis": ("redis-server", ["real_redis.c"])}
UNMUTATED = "unmutated"


def is_installed(package: str) -> bool:
    if header := re.fullmatch("lib(.*)-dev", package):
        return subprocess.run(["cc", "-E", "-"], input=f"#include <{header[1]}.h>", text=True,
                              capture_output=True, check=False).returncode == 0
    return shutil.which(package) is not None


def kills(result: Json, unmutated_causes: Iterable[str]) -> bool:
    return result["verdict"] == "fail" and not set(result["causes"]) <= set(unmutated_causes)


class Program:
    """Built in `work` without debug information, so that no cause names the mutator."""

    def __init__(self, name: str, work: Path) -> None:
        package, arguments = PROGRAMS[name]
        if not is_installed(package):
            print(f"the mutants of {name} need the package {package}", file=sys.stderr)
            sys.exit(SKIPPED)
        self.name, self.work = name, work
        self.binary, self.mutator = str(work / name), str(work / "mutator.so")
        for words in ([self.binary, *arguments],
                      [self.mutator, "-shared", "-fPIC", "-U_FORTIFY_SOURCE", "sync_mutator.c"]):
            subprocess.run(["cc", "-O1", "-o", *words], cwd=SOURCES, check=True)

    def sites(self, exit_at: str = "") -> dict[str, str]:
        """Those of two runs on one store, with their descriptions. The first may end at a site."""
        found: dict[str, str] = {}
        with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
            os.mkdir(data := f"{folder}/data")
            for run, end in (("1", exit_at), ("2", "")):
                done = subprocess.run(
                    [self.binary, data, run], capture_output=True, text=True, timeout=300,
                    check=not end, env={**os.environ, "LD_PRELOAD": self.mutator, "SYNC_LIST": "1",
                                        "SYNC_EXIT": end, "REDIS_SOCKET": f"{folder}/socket"})
                for site, call, functions, file in re.findall(
                        r"^sync-site (\S+) (\S+) (\S+) (\S+)", done.stderr, re.MULTILINE):
                    found.setdefault(site, f"{call}({re.sub('[0-9]+', '#', file)}) {functions}")
        return found

    def mutants(self) -> list[str]:
        """Each is "skip" or "ignore", the site, and its description."""
        sites = self.sites()
        for site in list(sites):
            sites = self.sites(exit_at=site) | sites
        return [f"{change} {site} {text}" for change in ("skip", "ignore")
                for site, text in sorted(sites.items())
                if change == "skip" or not text.startswith("O_DSYNC")]

    def search(self, promtact: Path, mutant: str, accepted: Iterable[str] = (),
               flags: Sequence[str] = ()) -> Json:
        command = ["env", f"LD_PRELOAD={self.mutator}", "REDIS_SOCKET=/dev/shm/redis"]
        if mutant != UNMUTATED:
            change, site, _ = mutant.split(" ", 2)
            command.append(f"SYNC_{change.upper()}={site}")
        command += [self.binary, "{data}"]
        plan: Json = {"writer": [*command, "{run}"], "checker": command}
        if self.name == "lmdb":  # it does not sync a new database
            plan["setup"] = [self.binary, "{data}"]
        if lines := "".join(f"{line}\n" for line in sorted(accepted)):
            (self.work / "accepted").write_text(lines)
            plan["accept"] = "accepted"
        (self.work / "plan.json").write_text(json.dumps(plan))
        return search(promtact, self.work, ["-c", "plan.json", *flags])
