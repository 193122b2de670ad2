# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Open files of the simulated disk, and open() on top of them."""
from __future__ import annotations

import errno
import io
import itertools
import os
from typing import Any

from . import disk
from .disk import failure

by_number: dict[int, Descriptor] = {}
_numbers = itertools.count(2**29)  # above the real files, and below the sockets
_real_open = io.open
MODE_FLAGS = {"r": 0, "w": os.O_CREAT | os.O_TRUNC, "x": os.O_CREAT | os.O_EXCL,
              "a": os.O_CREAT | os.O_APPEND}


class Descriptor:
    """Its methods have the names and arguments of the functions of os and fcntl."""

    def __init__(self, name: str, flags: int) -> None:
        self.flags, self.offset = flags, 0
        self.readable = flags & os.O_ACCMODE != os.O_WRONLY
        self.writable = flags & os.O_ACCMODE != os.O_RDONLY
        self.directory = disk.is_directory(name)
        exists = self.directory or name in disk.contents()
        if exists and flags & os.O_CREAT and flags & os.O_EXCL:
            raise failure(errno.EEXIST, name)
        if flags & os.O_DIRECTORY:
            disk.require_directory(name)
        if not exists and flags & os.O_CREAT:
            disk.create(name)
        elif self.writable or not self.directory:
            disk.require_file(name)
        self.inode = disk.inode(name)
        if flags & os.O_TRUNC and self.writable:
            self.inode.truncate(0)
        self.number = next(_numbers)
        by_number[self.number] = self

    def close(self) -> None:
        del by_number[self.number]

    def pread(self, size: int, offset: int) -> bytes:
        if self.directory or not self.readable:
            raise failure(errno.EISDIR if self.directory else errno.EBADF)
        return self.inode.data[offset:offset + size]

    def read(self, size: int) -> bytes:
        data = self.pread(size, self.offset)
        self.offset += len(data)
        return data

    def pwrite(self, data: Any, offset: int) -> int:
        if not self.writable or offset < 0:
            raise failure(errno.EINVAL if self.writable else errno.EBADF)
        data = memoryview(data).tobytes()
        self.inode.write(len(self.inode.data) if self.flags & os.O_APPEND else offset, data)
        if self.flags & os.O_DSYNC:
            self.fsync()
        return len(data)

    def write(self, data: Any) -> int:
        size = self.pwrite(data, self.offset)
        self.offset = len(self.inode.data) if self.flags & os.O_APPEND else self.offset + size
        return size

    def writev(self, buffers: Any) -> int:
        return self.write(b"".join(buffers))

    def lseek(self, offset: int, whence: int) -> int:
        offset += {os.SEEK_CUR: self.offset, os.SEEK_END: len(self.inode.data)}.get(whence, 0)
        if offset < 0:
            raise failure(errno.EINVAL)
        self.offset = offset
        return offset

    def ftruncate(self, size: int) -> None:
        if not self.writable:
            raise failure(errno.EINVAL)
        self.inode.truncate(size)

    def posix_fallocate(self, offset: int, size: int) -> None:
        self.ftruncate(max(len(self.inode.data), offset + size))

    def fsync(self) -> None:
        return disk.sync(None) if self.directory else self.inode.sync()

    def fstat(self) -> os.stat_result:
        return disk.status(self.inode, self.directory)

    def fchmod(self, *arguments: Any) -> None:
        """The disk has no owners or permissions, and no other process competes for a lock."""

    fdatasync = fsync
    fchown = flock = lockf = set_inheritable = fchmod


class RawFile(io.RawIOBase):
    """io.FileIO."""

    def __init__(self, descriptor: Descriptor, name: Any, mode: str, closefd: bool) -> None:
        self._descriptor, self.name, self.mode, self.closefd = descriptor, name, mode, closefd

    def _open(self) -> Descriptor:
        if self.closed:
            raise ValueError("I/O operation on closed file")
        return self._descriptor

    def fileno(self) -> int:
        return self._open().number

    def readable(self) -> bool:
        return self._open().readable

    def writable(self) -> bool:
        return self._open().writable

    def seekable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        view = memoryview(buffer).cast("B")
        data = self._open().read(len(view))
        view[:len(data)] = data
        return len(data)

    def write(self, data: Any) -> int:
        return self._open().write(data)

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        return self._open().lseek(offset, whence)

    def truncate(self, size: int | None = None) -> int:
        size = self.tell() if size is None else size
        self._open().ftruncate(size)
        return size

    def close(self) -> None:
        if not self.closed and self.closefd:
            by_number.pop(self._descriptor.number, None)
        super().close()


def open_file(file: Any, mode: str = "r", buffering: int = -1, encoding: str | None = None,
              errors: str | None = None, newline: str | None = None, closefd: bool = True,
              opener: Any = None) -> Any:
    kinds = [letter for letter in mode if letter in MODE_FLAGS]
    if len(kinds) != 1 or set(mode) - set("rwxabt+"):
        raise ValueError(f"invalid mode: {mode!r}")
    access = os.O_RDWR if "+" in mode else os.O_RDONLY if kinds == ["r"] else os.O_WRONLY
    flags, number = MODE_FLAGS[kinds[0]] | access | os.O_CLOEXEC, file
    if not isinstance(file, int):
        file = os.fspath(file)
        name = None if opener else disk.simulated(file)
        number = opener(file, flags) if opener else name and Descriptor(name, flags).number
    if number not in by_number:
        return _real_open(file, mode, buffering, encoding, errors, newline, closefd,
                          opener and (lambda *arguments: number))
    descriptor = by_number[number]
    if descriptor.directory:
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), file)
    if kinds == ["a"]:
        descriptor.lseek(0, os.SEEK_END)
    raw = RawFile(descriptor, file, kinds[0] + "b" + "+" * ("+" in mode), closefd)
    if buffering == 0:
        return raw
    buffered: Any = {os.O_RDWR: io.BufferedRandom, os.O_RDONLY: io.BufferedReader,
                     os.O_WRONLY: io.BufferedWriter}[access]
    binary = buffered(raw, buffering if buffering > 1 else 4096)
    if "b" in mode:
        return binary
    text = io.TextIOWrapper(binary, encoding, errors, newline, buffering == 1)
    setattr(text, "mode", mode)
    return text
