# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The file functions of os, on the simulated disk. Other paths reach the host, and its guards."""
from __future__ import annotations

import errno
import fcntl
import io
import os
import stat
import sys
from typing import Any, Callable, Iterator

from . import descriptors, disk, guards
from .descriptors import Descriptor, by_number

DESCRIPTOR_CALLS = {
    os: "close read pread write pwrite writev lseek ftruncate posix_fallocate fstat fchmod fchown "
        "set_inheritable",
    fcntl: "flock lockf"}
Call = Callable[..., Any]


def _on_descriptor(real: Call, method: str) -> Call:
    def call(file: Any, *arguments: Any, **options: Any) -> Any:
        number = file.fileno() if hasattr(file, "fileno") else file
        if number in by_number:
            return getattr(by_number[number], method)(*arguments, *options.values())
        return real(file, *arguments, **options)
    return call


def _on_path(real: Call, simulate: Call) -> Call:
    def call(path: Any, *arguments: Any, **options: Any) -> Any:
        if isinstance(path, int) and path in by_number:
            name = by_number[path].inode.name
        else:
            name = disk.simulated(path) if options.get("dir_fd") is None else None
        return simulate(name, *arguments, **options) if name else real(path, *arguments, **options)
    return call


def _sync_real(number: int) -> None:
    """A real directory may hold simulated files. A real file has no changes."""
    if stat.S_ISDIR(os.fstat(number).st_mode):
        disk.sync(None)


def _fsync(file: Any) -> None:
    number = file if isinstance(file, int) else file.fileno()
    return by_number[number].fsync() if number in by_number else _sync_real(number)


def _stat(name: str, *arguments: Any, **options: Any) -> os.stat_result:
    directory = disk.is_directory(name)
    if not directory:
        disk.require_file(name)
    return disk.status(disk.inode(name), directory)


def _require(name: str, *arguments: Any, **options: Any) -> None:
    _stat(name)


def _truncate(name: str, length: int) -> None:
    disk.require_file(name)
    disk.inode(name).truncate(length)


def _readlink(name: str, **options: Any) -> None:
    _stat(name)
    raise disk.failure(errno.EINVAL, name)


def _rename(src: Any, dst: Any, **directories: int | None) -> None:
    names = disk.simulated(src), disk.simulated(dst)
    if not names[0] or not names[1] or any(one is not None for one in directories.values()):
        guards.refuse(guards.FILE)
    disk.rename(names[0], names[1])


def _mkdir(path: Any, mode: int = 0o777, *, dir_fd: int | None = None) -> None:
    if dir_fd is None and disk.real_mode(path):
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), os.fspath(path))
    name = disk.simulated(path) if dir_fd is None else None
    disk.make_directory(name or guards.refuse(guards.FILE))


class Entry:
    """os.DirEntry."""

    def __init__(self, directory: Any, name: Any) -> None:
        self.name, self.path = name, os.path.join(directory, name)

    def __fspath__(self) -> Any:
        return self.path

    def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
        return os.stat(self.path, follow_symlinks=follow_symlinks)

    def is_dir(self, *, follow_symlinks: bool = True) -> bool:
        return os.path.isdir(self.path) and (follow_symlinks or not self.is_symlink())

    def is_file(self, *, follow_symlinks: bool = True) -> bool:
        return os.path.isfile(self.path) and (follow_symlinks or not self.is_symlink())

    def is_symlink(self) -> bool:
        return os.path.islink(self.path)

    def is_junction(self) -> bool:
        return False


class Scan:
    """What os.scandir() returns."""

    def __init__(self, path: Any) -> None:
        self._entries = iter([Entry(path, name) for name in os.listdir(path)])

    def __iter__(self) -> Iterator[Entry]:
        return self

    def __next__(self) -> Entry:
        return next(self._entries)

    def __enter__(self) -> Scan:
        return self

    def close(self, *error: object) -> None:
        self._entries = iter([])

    __exit__ = close


def _listing_calls() -> dict[Any, Any]:
    def is_inside(path: Any) -> bool:
        # A search for installed packages must not make the imports depend on the node's files.
        return (not isinstance(path, int) and disk.name_of(path) is not None
                and not sys._getframe(2).f_globals.get("__name__", "").startswith("importlib"))

    def listdir(path: Any = ".") -> list[Any]:
        if path is None or not is_inside(path):
            return real_listdir(path)
        if name := disk.simulated(path):
            disk.require_directory(name)
        names = {*disk.children(disk.name_of(path) or ""),
                 *([] if name else real_listdir(os.fsdecode(path)))}
        return sorted(map(os.fsencode, names) if isinstance(path, bytes) else names)

    def scandir(path: Any = ".") -> Any:
        return Scan(os.fspath(path)) if path is not None and is_inside(path) else real_scandir(path)

    real_listdir, real_scandir = os.listdir, os.scandir
    return {os.listdir: listdir, os.scandir: scandir}


def replacements() -> dict[Any, Any]:
    on_paths: dict[Any, Call] = {
        os.open: lambda name, flags, *mode, **options: Descriptor(name, flags).number,
        os.stat: _stat, os.lstat: _stat, os.truncate: _truncate, os.readlink: _readlink,
        os.chmod: _require, os.chown: _require, os.utime: _require,
        os.listxattr: lambda name, **options: [],
        os.access: lambda name, *mode, **_: name in disk.contents() or disk.is_directory(name),
        os.remove: lambda name, **options: disk.remove(name),
        os.unlink: lambda name, **options: disk.remove(name),
        os.rmdir: lambda name, **options: disk.remove_directory(name)}
    table = {real: _on_path(real, simulate) for real, simulate in on_paths.items()}
    for module, names in DESCRIPTOR_CALLS.items():
        for name in names.split():
            table[getattr(module, name)] = _on_descriptor(getattr(module, name), name)
    return {**table, **_listing_calls(), io.open: descriptors.open_file, os.mkdir: _mkdir,
            os.rename: _rename, os.replace: _rename, os.fsync: _fsync, os.fdatasync: _fsync}
