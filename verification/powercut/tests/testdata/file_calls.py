# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Saves one file in each way that Linux offers. With the argument `broken`, none is synced."""

import ctypes
import mmap
import os
import socket
import subprocess
import sys
import threading
from typing import Callable

LIBC = ctypes.CDLL(None)
DATA = b"new\n"
SYNCS = sys.argv[1] != "broken"
AT_FDCWD, AT_SYMLINK_FOLLOW, RENAME_EXCHANGE, OPENAT2 = -100, 0x400, 2, 437


def save(name: str, write: Callable[[int], object], flags: int = 0,
         sync: Callable[[int], object] = os.fsync) -> None:
    fd = os.open(name, os.O_RDWR | flags)
    write(fd)
    if SYNCS:
        sync(fd)


def passed(fd: int) -> None:
    ours, theirs = socket.socketpair()
    socket.send_fds(ours, [b"x"], [fd])
    os.write(socket.recv_fds(theirs, 1, 1)[1][0], DATA)


def spliced(fd: int) -> None:
    source, sink = os.pipe()
    threading.Timer(0.01, os.write, (sink, DATA)).start()
    LIBC.splice(source, None, fd, None, 100, 0)


def exec_from_thread(fd: int) -> None:
    if os.fork() == 0:
        os.dup2(fd, 1)
        threading.Thread(target=os.execvp, args=("echo", ["echo", "new"])).start()
        threading.Event().wait()
    os.wait()


def through_lost_name(_: int) -> None:
    os.link("unlinked", "other")
    fd = os.open("other", os.O_WRONLY)
    os.unlink("other")
    os.write(fd, DATA)


def unnamed(fd: int) -> None:
    os.write(fd, DATA)
    LIBC.linkat(AT_FDCWD, b"/proc/self/fd/%d" % fd, AT_FDCWD, b"t", AT_SYMLINK_FOLLOW)
    LIBC.renameat2(AT_FDCWD, b"t", AT_FDCWD, b"tmpfile", RENAME_EXCHANGE)
    os.unlink("t")


def mapped(fd: int) -> None:
    LIBC.mmap.restype = ctypes.c_void_p
    page = ctypes.c_void_p(LIBC.mmap(None, 4, mmap.PROT_READ, mmap.MAP_SHARED, fd, None))
    LIBC.mprotect(page, 4, mmap.PROT_READ | mmap.PROT_WRITE)
    ctypes.memmove(page, DATA, 4)
    ms_async, ms_sync = 1, 4
    LIBC.msync(page, 4, ms_sync if SYNCS else ms_async)


def by_openat2(_: int) -> None:
    in_root = 0x10
    how = (ctypes.c_uint64 * 3)(os.O_WRONLY | os.O_TRUNC, 0, in_root)
    os.write(LIBC.syscall(OPENAT2, os.open(".", os.O_PATH), b"/../openat2", how, 24), DATA)


SOURCE = os.open("source", os.O_RDONLY)
save("sync", lambda fd: os.write(fd, DATA), sync=lambda _: os.sync())
save("syncfs", lambda fd: os.write(fd, DATA), sync=LIBC.syncfs)
save("dup", lambda fd: os.writev(os.dup(fd), [b"ne", b"", b"w\n"]))
save("append", lambda fd: os.pwrite(fd, DATA, 0), os.O_APPEND)
save("dsync", lambda fd: os.write(fd, DATA), os.O_DSYNC * SYNCS, sync=id)
save("rwf", lambda fd: os.pwritev(fd, [DATA], 0, os.RWF_APPEND | os.RWF_SYNC * SYNCS), sync=id)
save("inherited", lambda fd: subprocess.run("echo new >/dev/stdout", shell=True, stdout=fd))
save("passed", passed)
save("copied", lambda fd: os.copy_file_range(SOURCE, fd, 100, 0, 2))
save("sent", lambda fd: os.sendfile(fd, SOURCE, 0, 100))
save("spliced", spliced)
save("exec", exec_from_thread)
save("unlinked", through_lost_name)
save("allocated", lambda fd: os.posix_fallocate(fd, 0, 9000))
save("openat2", by_openat2)
save("mapped", mapped, sync=id)
save(".", unnamed, os.O_TMPFILE)
LIBC.fsync(os.open("dup", os.O_PATH))  # which fails
os.fsync(os.open(".", os.O_RDONLY))
