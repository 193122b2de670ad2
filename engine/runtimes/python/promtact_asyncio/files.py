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

from . import descriptors, disk, guards, inputs
from .descriptors import by_number
from .host import host

DESCRIPTOR_CALLS = {
    os: "read pread write pwrite writev lseek ftruncate posix_fallocate fstat fchmod fchown "
        "set_inheritable",
    fcntl: "lockf"}
# In the first revision, these and the next reached the host, which does not know the file.
NEWER_DESCRIPTOR_CALLS = {os: "dup posix_fadvise", fcntl: "fcntl"}
REFUSED_CALLS = ("dup2 readv preadv pwritev chdir fchdir pathconf fpathconf getxattr get_blocking "
                 "set_blocking get_inheritable")
# A file system may lack these, so their callers fall back.
OPTIONAL_CALLS = {os: "sendfile copy_file_range splice", fcntl: "ioctl"}
Call = Callable[..., Any]
_real_directories: dict[int, str | None] = {}  # the names of what os.open() has opened on the host


def _number(file: Any) -> Any:
    return file.fileno() if hasattr(file, "fileno") else file


def _is_open(file: Any) -> bool:
    return isinstance(file, int) and file in by_number


def _on_descriptor(real: Call, method: str, newer: bool = False) -> Call:
    def call(file: Any, *arguments: Any, **options: Any) -> Any:
        number = _number(file)
        if number in by_number and not (newer and host.machine.first_revision):
            simulate = disk.preempting(getattr(by_number[number], method))
            return simulate(*arguments, *options.values())
        return real(file, *arguments, **options)
    return call


def _refuse(name: str) -> None:
    if not host.machine.first_revision:
        guards.refuse_call(name)


def _on_path(real: Call, simulate: Call, otherwise: Call | None = None) -> Call:
    def call(path: Any, *arguments: Any, **options: Any) -> Any:
        if _is_open(options.get("dir_fd")):
            _refuse(f"{real.__name__}() with dir_fd")
        if _is_open(path):
            name = by_number[path].inode.name
        else:
            name = disk.simulated(path) if options.get("dir_fd") is None else None
        if name:
            return preempting(name, *arguments, **options)
        return (otherwise or real)(path, *arguments, **options)

    preempting = disk.preempting(simulate)
    return call


def _refused(real: Call) -> Call:
    def call(file: Any, *arguments: Any, **options: Any) -> Any:
        if _is_open(file) or disk.simulated(file) or any(map(_is_open, arguments)):
            _refuse(f"{real.__name__}()")
        return real(file, *arguments, **options)
    return call


def _optional(real: Call) -> Call:
    def call(*arguments: Any, **options: Any) -> Any:
        if any(_is_open(_number(one)) for one in arguments[:2]) and not host.machine.first_revision:
            raise OSError(errno.EOPNOTSUPP, f"{real.__name__}() is not simulated")
        return real(*arguments, **options)
    return call


def _check_mapping(number: int, *others: Any) -> None:
    if _is_open(number):
        _refuse("mmap()")


def _fsync(file: Any) -> None:
    number = _number(file)
    if number in by_number:
        return by_number[number].fsync()
    # A real directory may hold simulated files. A real file has no changes.
    if stat.S_ISDIR(os.fstat(number).st_mode):
        name = (_real_directories[number] if number in _real_directories
                else disk.name_of(os.readlink(f"/proc/self/fd/{number}")))
        if name is not None or host.machine.first_revision:
            disk.sync_directory(name or "")


def _mixed_calls() -> dict[Any, Any]:
    """These also matter for real files."""
    def open_real(path: Any, *arguments: Any, **options: Any) -> int:
        number = real_open(path, *arguments, **options)
        if options.get("dir_fd") is None:
            _real_directories[number] = disk.name_of(path)
        return number

    def close(number: int) -> None:
        _real_directories.pop(number, None)
        return close_simulated(number) if number in by_number else real_close(number)

    def flock_real(file: Any, operation: int) -> None:
        if operation & fcntl.LOCK_EX and not host.machine.first_revision:
            guards.refuse("flock() of a real file would lock out the other nodes; lock a new file")
        real_flock(file, operation)

    def statvfs(path: Any) -> os.statvfs_result:
        inside = _is_open(path) or (not isinstance(path, int) and disk.name_of(path) is not None)
        if not inside or host.machine.first_revision:
            return real_statvfs(path)
        os.stat(path)
        return disk.space()

    real_open, real_close, real_flock, real_statvfs = os.open, os.close, fcntl.flock, os.statvfs
    close_simulated = disk.preempting(descriptors.close)
    return {os.open: _on_path(os.open, _open, open_real), os.close: close, os.statvfs: statvfs,
            os.fstatvfs: statvfs, fcntl.flock: _on_descriptor(flock_real, "flock")}


def _open(name: str, flags: int, mode: int = 0o777, **options: Any) -> int:
    return descriptors.Descriptor(name, flags, mode).number


def _stat(name: str, *arguments: Any, **options: Any) -> os.stat_result:
    directory = disk.is_directory(name)
    if not directory:
        disk.require_file(name)
    return disk.status(disk.inode(name), directory)


def _on_inode(method: Call) -> Call:
    def call(name: str, *arguments: Any, **options: Any) -> None:
        _stat(name)
        method(disk.inode(name), *arguments, **options)
    return call


def _access(name: str, mode: int, **options: Any) -> bool:
    """As for root, permissions restrict only execution."""
    if name not in disk.contents():
        return disk.is_directory(name)
    return not mode & os.X_OK or host.machine.first_revision or bool(_stat(name).st_mode & 0o111)


def _truncate(name: str, length: int) -> None:
    disk.require_file(name)
    disk.inode(name).truncate(length)


def _readlink(name: str, **options: Any) -> None:
    _stat(name)
    raise disk.failure(errno.EINVAL, name)


@disk.preempting
def _rename(src: Any, dst: Any, **directories: int | None) -> None:
    names = disk.simulated(src), disk.simulated(dst)
    if not names[0] or not names[1] or any(one is not None for one in directories.values()):
        guards.refuse(guards.FILE, f"os.rename({src!r}, {dst!r})")
    disk.rename(names[0], names[1])


def _mkdir(path: Any, mode: int = 0o777, *, dir_fd: int | None = None) -> None:
    if dir_fd is None and disk.real_mode(path):
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), os.fspath(path))
    name = disk.simulated(path) if dir_fd is None else None
    if not name:
        guards.refuse(guards.FILE, f"os.mkdir({path!r})")
    disk.preempting(disk.make_directory)(name, mode)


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
        if _is_open(path):
            _refuse("listdir() of a descriptor")
        if path is None or not is_inside(path):
            return real_listdir(path)
        if name := disk.simulated(path):
            disk.require_directory(name)
        names = {*disk.children(disk.name_of(path) or ""),
                 *([] if name else real_listdir(os.fsdecode(path)))}
        host.machine.workers.preempt()
        return sorted(map(os.fsencode, names) if isinstance(path, bytes) else names)

    def scandir(path: Any = ".") -> Any:
        if _is_open(path):
            _refuse("scandir() of a descriptor")
        return Scan(os.fspath(path)) if path is not None and is_inside(path) else real_scandir(path)

    real_listdir, real_scandir = os.listdir, os.scandir
    return {os.listdir: listdir, os.scandir: scandir}


def _replacements() -> dict[Any, Any]:
    on_paths: dict[Any, Call] = {
        os.stat: _stat, os.lstat: _stat, os.truncate: _truncate, os.readlink: _readlink,
        os.chmod: _on_inode(disk.Inode.chmod), os.chown: _on_inode(disk.Inode.chown),
        os.utime: _on_inode(disk.Inode.utime), os.access: _access,
        os.listxattr: lambda name, **options: [],
        os.remove: lambda name, **options: disk.remove(name),
        os.unlink: lambda name, **options: disk.remove(name),
        os.rmdir: lambda name, **options: disk.remove_directory(name)}
    table = {real: _on_path(real, simulate) for real, simulate in on_paths.items()}
    for calls, wrap in (
            (DESCRIPTOR_CALLS, lambda real: _on_descriptor(real, real.__name__)),
            (NEWER_DESCRIPTOR_CALLS, lambda real: _on_descriptor(real, real.__name__, True)),
            ({os: REFUSED_CALLS}, _refused), (OPTIONAL_CALLS, _optional)):
        for module, names in calls.items():
            for name in filter(vars(module).__contains__, names.split()):
                table[vars(module)[name]] = wrap(vars(module)[name])
    return {**table, **_listing_calls(), **_mixed_calls(), io.open: descriptors.open_file,
            os.mkdir: _mkdir, os.rename: _rename, os.replace: _rename, os.fsync: _fsync,
            os.fdatasync: _fsync, os.sync: disk.sync_all}


def install() -> None:
    inputs.replace_everywhere(_replacements())
    guards.checks["mmap.__new__"] = _check_mapping
