# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A tree of files on the node's flat directory. The runtime for Node.js has it in disk.cjs.

The *name* of data/log is "data%2Flog", and the directory data is an empty file "data%2F". What
really exists below the working directory can be read, and everything else there is simulated.
"""
from __future__ import annotations

import errno
import itertools
import os
import stat
import time
from typing import Any

from promtact_node import _patched

from . import guards
from .host import host
from .inputs import EPOCH_NS

SLASH = "%2F"
ROOT = os.path.join(os.getcwd(), "")
NAME_BYTES = 255 - len(SLASH)
FILE_BYTES = 2**30
_real_lstat = os.lstat
_inode_numbers = itertools.count(1)


def failure(code: int, name: str | None = None) -> OSError:
    return OSError(code, os.strerror(code), *([name.replace(SLASH, "/")] if name else []))


def contents() -> dict[str, bytes]:
    return host.node.files._contents


def name_of(path: Any) -> str | None:
    """None outside the working directory, whose own name is empty."""
    full = os.path.join(os.path.abspath(os.fsdecode(path)), "")
    return full[len(ROOT):-1].replace("/", SLASH) if full.startswith(ROOT) else None


def real_mode(path: Any) -> int:
    """0 if the host has no such file."""
    try:
        return _real_lstat(path).st_mode
    except OSError:
        return 0


def simulated(path: Any) -> str | None:
    """The name for a path, unless the host's file system must answer for it."""
    name = None if isinstance(path, int) else name_of(path)
    if not name or (name not in contents() and real_mode(path)):
        return None
    host.consult()
    return name


def children(name: str) -> list[str]:
    host.consult()
    prefix = name and name + SLASH
    below = (one[len(prefix):] for one in contents() if one.startswith(prefix))
    return sorted({one.partition(SLASH)[0] for one in below} - {""})


def is_directory(name: str) -> bool:
    """A crash may have kept a file and lost its directory's entry."""
    return name not in contents() and any(one.startswith(name + SLASH) for one in contents())


def require_file(name: str) -> None:
    if name not in contents():
        raise failure(errno.EISDIR if is_directory(name) else errno.ENOENT, name)


def require_place(name: str) -> None:
    """For a new file or directory."""
    parent = name.rpartition(SLASH)[0]
    if len(os.fsencode(name)) > NAME_BYTES:
        raise failure(errno.ENAMETOOLONG, name)
    if not name.isprintable():
        guards.refuse(f"the simulated disk takes only printable names, and not {name!r}")
    if not is_directory(parent) and not stat.S_ISDIR(
            real_mode(os.path.join(ROOT + parent.replace(SLASH, "/"), ""))):
        raise failure(errno.ENOTDIR if parent in contents() else errno.ENOENT, name)


def sync(name: str | None) -> None:
    """None stands for the directory. In a pool it blocks only the worker, and not the node."""
    effect, fields = ("sync", {"file": name}) if name else ("sync_directory", {})
    machine = host.machine
    if machine.workers.current is None:
        return host.node._emit(do=effect, **fields)
    token = next(machine.tokens)
    machine.syncs.add(token)
    host.node._emit(do=effect + "_async", token=token, **fields)
    host.wait(lambda: token not in machine.syncs, None)


class Inode:
    """A file, which stays usable through its descriptors when it is renamed or removed."""

    def __init__(self, name: str) -> None:
        self.name: str | None = name
        self.number, self.modified_ns = next(_inode_numbers), EPOCH_NS
        self._removed = b""

    @property
    def data(self) -> bytes:
        return contents().get(self.name, b"") if self.name else self._removed

    def write(self, offset: int, data: bytes) -> None:
        if not data:
            return
        self._change(offset + len(data))
        if self.name:
            host.node.files.write_at(self.name, offset, data)
        else:
            self._removed = _patched(self._removed, offset, data)

    def truncate(self, size: int) -> None:
        if size == len(self.data):
            return
        self._change(size)
        if self.name:
            host.node.files.truncate(self.name, size)
        else:
            self._removed = self._removed[:size].ljust(size, b"\0")

    def sync(self) -> None:
        if self.name in contents():
            sync(self.name)

    def unlink(self) -> None:
        self._removed, self.name = self.data, None

    def _change(self, end: int) -> None:
        if not 0 <= end <= FILE_BYTES:
            raise failure(errno.EINVAL if end < 0 else errno.EFBIG)
        self.modified_ns = time.time_ns()


_inodes: dict[str, Inode] = {}


def inode(name: str) -> Inode:
    if name not in _inodes:
        _inodes[name] = Inode(name)
    return _inodes[name]


def create(name: str) -> None:
    require_place(name)
    host.node.files.append(name, b"")
    inode(name).modified_ns = time.time_ns()


def remove(name: str) -> None:
    require_file(name)
    inode(name).unlink()
    del _inodes[name]
    host.node.files.remove(name)


def rename(name: str, new_name: str) -> None:
    if is_directory(name):
        guards.refuse("renaming a directory is not simulated; rename its files")
    require_file(name)
    require_place(new_name)
    if is_directory(new_name):
        raise failure(errno.EISDIR, new_name)
    if name != new_name:
        inode(new_name).unlink()
        moved = _inodes[new_name] = inode(name)
        moved.name = new_name
        del _inodes[name]
        host.node.files.rename(name, new_name)


def make_directory(name: str) -> None:
    if name in contents() or is_directory(name):
        raise failure(errno.EEXIST, name)
    require_place(name)
    host.node.files.append(name + SLASH, b"")


def require_directory(name: str) -> None:
    if not is_directory(name):
        raise failure(errno.ENOTDIR if name in contents() else errno.ENOENT, name)


def remove_directory(name: str) -> None:
    require_directory(name)
    if children(name):
        raise failure(errno.ENOTEMPTY, name)
    host.node.files.remove(name + SLASH)


def status(one: Inode, directory: bool) -> os.stat_result:
    mode = stat.S_IFDIR | 0o755 if directory else stat.S_IFREG | 0o644
    times: dict[str, Any] = {
        f"st_{kind}time{unit}": value for kind in "amc"
        for unit, value in (("", one.modified_ns / 10**9), ("_ns", one.modified_ns))}
    seconds, size = one.modified_ns // 10**9, len(one.data)
    make: Any = os.stat_result
    return make((mode, one.number, 0, int(bool(one.name)), os.getuid(), os.getgid(), size, seconds,
                 seconds, seconds), dict(times, st_blksize=4096, st_blocks=-(-size // 512)))
