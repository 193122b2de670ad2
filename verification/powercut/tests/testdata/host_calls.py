# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Makes seeded calls on the files below DIRECTORY/SEED, and prints each result.

usage: host_calls.py create|run DIRECTORY FIRST LAST"""

import ctypes
import errno
import fcntl
import os
import random
import stat
import struct
import sys
from typing import Any, Callable

NAMES = ["a", "b", "d", "d/a", "d/e", "d/e/a", "n", "n/a", "l", "l/a", "d/e/../b", "d/", "m", "e"]
FIXTURE = [".", "d", "d/e", "a", "b", "d/a", "d/e/a"]
OLD = 10 ** 9  # the time of the fixture
LIBC = ctypes.CDLL(None, use_errno=True)


def create(top: str) -> None:
    os.makedirs(top + "/d/e")
    os.symlink("d", top + "/l")
    os.symlink(top + "/n", top + "/m")
    for name in FIXTURE[3:]:
        with open(f"{top}/{name}", "w") as file:
            file.write("old")
    for name in FIXTURE:
        os.setxattr(f"{top}/{name}", "user.old", name.encode())
        os.utime(f"{top}/{name}", (OLD, OLD))


class Sequence:
    def __init__(self, top: str, seed: int) -> None:
        self.top, self.draw = top, random.Random(seed)
        os.chdir(top)
        # These are older than any copy, and keep the inode numbers from being used again.
        self.open = [os.open(name, os.O_RDONLY) for name in FIXTURE]
        self.first = {os.fstat(fd).st_ino: name for fd, name in zip(self.open, FIXTURE)}
        self.writable: list[int] = []
        self.paths: list[str] = []  # of the present call

    def path(self) -> str:
        self.paths.append(self.draw.choice(["", "", self.top + "/"]) + self.draw.choice(NAMES))
        return self.paths[-1]

    def fd(self) -> int:
        return self.draw.choice(self.open + self.writable)

    def here_or_fd(self) -> Any:
        return self.draw.choice([".", self.fd()])

    def summary(self, inode: int, mode: int, links: int, size: int, time: int) -> object:
        return (self.first.get(inode), oct(mode), links, stat.S_ISDIR(mode) or size,
                time if time < OLD + 100 else "new")

    def status(self, found: os.stat_result) -> object:
        return self.summary(found.st_ino, found.st_mode, found.st_nlink, found.st_size,
                            int(found.st_mtime))

    def statx(self, path: str) -> object:
        answer = ctypes.create_string_buffer(256)
        if LIBC.statx(-100, path.encode(), 0, 0x7ff, answer) != 0:
            raise OSError(ctypes.get_errno(), "")
        links, mode, inode, size, time = struct.unpack_from("16xI8xH2xQQ64xq", answer)
        return self.summary(inode, mode, links, size, time)

    def write(self, flags: int, directory: Any = None) -> int:
        path = self.path()
        fd = os.open(path, os.O_WRONLY | flags, 0o644, dir_fd=directory)
        try:
            return os.write(fd, path.encode()[-3:])
        finally:
            os.close(fd)

    def lock(self, call: Callable[[int, int], object]) -> None:
        self.writable.append(os.open(self.path(), os.O_RDWR))
        call(self.writable[-1], fcntl.LOCK_EX | fcntl.LOCK_NB)

    def look(self, path: str) -> object:
        found = os.lstat(path)
        if stat.S_ISLNK(found.st_mode):
            return os.readlink(path)
        facts = self.status(found), {key: os.getxattr(path, key) for key in os.listxattr(path)}
        if stat.S_ISDIR(found.st_mode):
            return facts, {name: self.look(f"{path}/{name}") for name in sorted(os.listdir(path))}
        with open(path, "rb") as file:
            return facts, file.read()

    def calls(self) -> dict[str, Callable[[], object]]:
        path, fd, draw = self.path, self.fd, self.draw
        return {
            "append": lambda: self.write(os.O_APPEND),
            "replace": lambda: self.write(os.O_CREAT | os.O_TRUNC),
            "create": lambda: self.write(os.O_CREAT | os.O_EXCL),
            "create at": lambda: self.write(os.O_CREAT, fd()),
            "write": lambda: os.write(draw.choice(self.writable or [-1]), b"more"),
            "truncate": lambda: os.truncate(path(), 1),
            "chmod": lambda: os.chmod(self.top + "/" + draw.choice(NAMES), 0o750),
            "utime": lambda: os.utime(path(), (OLD, OLD + draw.randrange(100))),
            "setxattr": lambda: os.setxattr(path(), "user.new", b"value"),
            "removexattr": lambda: os.removexattr(path(), "user.old"),
            "flock": lambda: self.lock(fcntl.flock),
            "lockf": lambda: self.lock(fcntl.lockf),
            "mkdir": lambda: os.mkdir(path()),
            "rmdir": lambda: os.rmdir(path()),
            "unlink": lambda: os.unlink(path()),
            "unlink at": lambda: os.unlink(path(), dir_fd=fd()),
            "rename": lambda: os.rename(path(), path()),
            "rename at": lambda: os.rename(path(), path(), src_dir_fd=fd(), dst_dir_fd=fd()),
            "link": lambda: os.link(path(), path()),
            "symlink": lambda: os.symlink(os.path.basename(path()) or "d", path()),
            "access": lambda: os.access(path(), os.R_OK),
            "chdir": lambda: os.chdir(path()),
            "fchdir": lambda: os.fchdir(fd()),
            "getcwd": lambda: (os.getcwd(), os.readlink("/proc/self/cwd")),
            "list": lambda: sorted(os.listdir(self.here_or_fd())),
            "stat": lambda: self.status(os.stat(self.here_or_fd())),
            "statx": lambda: self.statx(path()),
            "look": lambda: self.look(path())}

    def run(self, seed: int) -> None:
        calls = self.calls()
        for step in range(80):
            name = self.draw.choice(list(calls))
            self.paths.clear()
            try:
                result = calls[name]()
            except OSError as error:
                result = errno.errorcode[error.errno or 0]
            print("seed", seed, "step", step, name, self.paths, result)
        print("seed", seed, self.look(self.top))
        for fd in self.open + self.writable:
            print("seed", seed, "descriptor", self.status(os.fstat(fd)))
            os.close(fd)


for number in range(int(sys.argv[3]), int(sys.argv[4]) + 1):
    if sys.argv[1] == "create":
        create(f"{sys.argv[2]}/{number}")
    else:
        Sequence(f"{sys.argv[2]}/{number}", number).run(number)
