# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Makes seeded calls on the files below a directory, and prints each result.

usage: host_calls.py DIRECTORY SEED"""

import os
import random
import stat
import sys
from typing import Callable

NAMES = ["a", "b", "d", "d/a", "d/e", "d/e/a", "n", "n/a", "l", "l/a", "d/e/../b", "d/", "m"]


def write(path: str, flags: int) -> int:
    fd = os.open(path, os.O_WRONLY | flags)
    try:
        return os.write(fd, path.encode()[-3:])
    finally:
        os.close(fd)


def look(path: str) -> object:
    status = os.lstat(path)
    if stat.S_ISDIR(status.st_mode):
        return {name: look(f"{path}/{name}") for name in sorted(os.listdir(path))}
    if stat.S_ISLNK(status.st_mode):
        return os.readlink(path)
    with open(path, "rb") as file:
        return status.st_mode, file.read()


def visit(path: str) -> object:
    try:
        os.chdir(path)
        return os.getcwd(), sorted(os.listdir()), os.path.exists("../a")
    finally:
        os.chdir(sys.argv[1])


CALLS: dict[str, Callable[[str, str], object]] = {
    "append": lambda one, _: write(one, os.O_APPEND),
    "replace": lambda one, _: write(one, os.O_CREAT | os.O_TRUNC),
    "create": lambda one, _: write(one, os.O_CREAT | os.O_EXCL),
    "truncate": lambda one, _: os.truncate(one, 1),
    "chmod": lambda one, _: os.chmod(one, 0o600) if os.path.isfile(one) else None,
    "mkdir": lambda one, _: os.mkdir(one),
    "rmdir": lambda one, _: os.rmdir(one),
    "unlink": lambda one, _: os.unlink(one),
    "rename": os.rename,
    "link": os.link,
    "symlink": lambda one, other: os.symlink(os.path.basename(one) or "d", other),
    "access": lambda one, _: os.access(one, os.R_OK),
    "visit": lambda one, _: visit(one),
    "look": lambda one, _: look(one)}

os.chdir(sys.argv[1])
draw = random.Random(sys.argv[2])
for _ in range(60):
    call = draw.choice(list(CALLS))
    paths = [draw.choice(["", sys.argv[1] + "/"]) + draw.choice(NAMES) for _ in range(2)]
    try:
        print(call, paths, CALLS[call](*paths))
    except OSError:
        print(call, paths, "failed")
print(look("."))
