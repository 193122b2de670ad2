# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs a server on a modelled host, and disturbs it there. Knows no diagnosis rule."""
import fcntl
import io
import os
import resource
import shutil
import signal
import socket
import subprocess
import tarfile
import termios
from contextlib import ExitStack, suppress
from pathlib import Path

import servers
from etcd import TESTED
from incidents import Incident
from machine import NOBODY, Machine, Part, eventually, joining, members, run
from problems import one_cpu

MEMORY_BYTES = 1 << 30  # of the server, and of its neighbours


def evict(folder: Path) -> None:
    """Drops the folder's clean pages from the page cache."""
    for file in filter(Path.is_file, folder.rglob("*")):
        with suppress(FileNotFoundError), file.open("rb") as opened:
            os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def kill_all(group: Path) -> bool:
    """True once the cgroup is empty."""
    pids = members(group)
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    return not pids


class Rig:
    """The constructor starts the server, in cgroups of its own. The machine ends it."""

    def __init__(self, machine: Machine, incident: Incident, data: Path, promtact: Path,
                 log: Path) -> None:
        assert machine.host.disk and machine.data.is_mount()
        self.machine, self.incident = machine, incident
        self.log = machine.enter_context(log.open("w"))
        self.folder = machine.data / "server"
        self.undo = ExitStack()
        self._make_groups()
        run("cp", "-a", "--sparse=never", data, self.folder)
        program, *words = servers.command(incident.server, self.folder, promtact)
        if incident.program_on_disk:
            program = shutil.copy(str(shutil.which(str(program))), machine.data)
        self._prepare_files()
        run("sync", "-f", machine.data)
        evict(machine.data)  # the pages that the server reads are then charged to its cgroup
        self.output = self._open_output()
        machine.wrapper = ["unshare", "--ipc"]  # frees the shared memory of a killed PostgreSQL
        self.server = machine.start(*machine.inside(program, *words, *incident.flags.split()),
                                    cwd=machine.data, stdin=subprocess.DEVNULL, stdout=self.output,
                                    stderr=self.output, preexec_fn=os.setpgrp)
        machine.callback(self.end)
        servers.await_start(incident.server, self.server)

    def end(self) -> None:
        self.undo.close()
        self.machine.disk.kill()  # or its queue would have to drain
        for group in (self.memory, *self.others):
            eventually(lambda: kill_all(group))

    def disturb(self) -> None:
        """Closing `undo` ends the disturbance, although a slow or failed disk stays so."""
        self.machine.disk.send_signal(signal.SIGUSR1)
        if self.incident.action:
            name, *arguments = self.incident.action
            getattr(self, name)(*arguments)

    def stop(self, part: Part) -> None:
        self.machine.set_stopped(part, True)
        self.undo.callback(self.machine.set_stopped, part, False)

    def cold_cache(self) -> None:
        evict(self.folder)

    def neighbour(self, script: str) -> None:
        self._start_other(self.others, *NOBODY, "sh", "-c", script)

    def stress(self, options: str) -> None:
        self.neighbour(f"exec stress-ng --timeout 60 {options}")

    def limit_io(self, direction: str, unit: str, rate: int) -> None:
        self.machine.limit_io(unit, rate, direction)
        self.undo.callback(self.machine.limit_io, unit, 1 << 30, direction)
        if direction == "read":
            self.cold_cache()

    def quota(self, quota_us: int, period_us: int, sidecar: str = "") -> None:
        control = self.machine.control
        if sidecar:
            self._sidecar(sidecar)
        control("cpu", {"cpu.cfs_period_us": period_us, "cpu.cfs_quota_us": quota_us},
                {"cpu.max": f"{quota_us} {period_us}"})
        self.undo.callback(control, "cpu", {"cpu.cfs_quota_us": -1}, {"cpu.max": "max"})

    def crowd(self, options: str) -> None:
        """The server has the weight of a pod without requests, on one CPU with the stressor."""
        control = self.machine.control
        for pid in members(self.memory):
            run("taskset", "-acp", one_cpu()[-1], pid)
        control("cpu", {"cpu.shares": 4096}, {"cpu.weight": 2048}, name="others")
        self.stress(f"--taskset {one_cpu()[-1]} {options}")
        control("cpu", {"cpu.shares": 2}, {"cpu.weight": 1})
        self.undo.callback(control, "cpu", {"cpu.shares": 1024}, {"cpu.weight": 100})

    def suspend(self) -> None:
        self._suspend(self.server)

    def trace(self) -> None:
        self._start_other(self.others, "strace", "-o", os.devnull, "-p", self.server.pid,
                          "-e", "inject=all:delay_enter=60s")

    def limit_memory(self, spare_mib: int, sidecar: str = "") -> None:
        """Leaves this much above the memory that cannot be reclaimed."""
        self._lower_memory(self._pinned_bytes() + (spare_mib << 20))
        if sidecar:
            self._sidecar(sidecar)

    def cap_memory(self, mib: int) -> None:
        self._lower_memory(mib << 20)

    def hold_memory(self, spare_mib: int) -> None:
        """At this limit the server waits, and is not killed."""
        control, limit = self.machine.control, self._pinned_bytes() + (spare_mib << 20)
        control("memory", {"memory.oom_control": 1, "memory.limit_in_bytes": limit},
                {"memory.high": limit})
        self.undo.callback(control, "memory", {"memory.limit_in_bytes": MEMORY_BYTES},
                           {"memory.high": "max"})

    def fill(self) -> None:
        ballast = self.machine.data / "ballast"
        with ballast.open("wb") as file:
            for size in (1 << 24, 1 << 18, 1 << 12):
                with suppress(OSError):
                    while True:
                        os.posix_fallocate(file.fileno(), ballast.stat().st_size, size)
        self.undo.callback(ballast.unlink)

    def fail_disk(self) -> None:
        self.machine.disk.kill()

    def block_log(self) -> None:
        if self.incident.log == "terminal":
            termios.tcflow(self.output, termios.TCOOFF)
            self.undo.callback(termios.tcflow, self.output, termios.TCOON)
        else:
            self._suspend(self.log_reader)

    def use_descriptors(self, limit: int) -> None:
        resource.prlimit(self.server.pid, resource.RLIMIT_NOFILE, (limit, limit))
        for _ in range(limit):
            self.undo.enter_context(socket.create_connection((TESTED.address, TESTED.port), 30))

    def _make_groups(self) -> None:
        control = self.machine.control
        for controller in ("cpu", "blkio", "freezer"):
            control(controller, {}, {})
        self.memory = self._set_memory(MEMORY_BYTES)
        self.others = [self._set_memory(MEMORY_BYTES, "others"),
                       control("cpu", {}, {}, name="others")]

    def _set_memory(self, limit: int, name: str = "model") -> Path:
        return self.machine.control(
            "memory", {"memory.swappiness": 0, "memory.limit_in_bytes": limit},
            {"memory.swap.max": 0, "memory.max": limit}, name=name)

    def _lower_memory(self, limit: int) -> None:
        # cgroup v1 refuses while a query uses more, or while pages that are being read do.
        def accepted() -> bool:
            with suppress(OSError):
                self._set_memory(limit)
                return True
            return False

        if not eventually(accepted, 10):
            raise RuntimeError(f"the server always uses more than {limit >> 20} MiB")
        self.undo.callback(self._set_memory, MEMORY_BYTES)

    def _pinned_bytes(self) -> int:
        stat = dict(line.split() for line in (self.memory / "memory.stat").read_text().splitlines())
        used = self.memory / "memory.current"
        if not used.exists():
            used = self.memory / "memory.usage_in_bytes"
        return int(used.read_text()) - int(stat["active_file"]) - int(stat["inactive_file"])

    def _prepare_files(self) -> None:
        if self.incident.file == "backup":
            (self.machine.data / "backup").write_bytes(b"x" * (48 << 20))
        elif self.incident.file == "layer.tar":
            with tarfile.open(self.machine.data / "layer.tar", "w:gz", compresslevel=1) as layer:
                for number in range(600):
                    member = tarfile.TarInfo(f"layer/{number % 100}/{number}")
                    member.size = 128 << 10
                    layer.addfile(member, io.BytesIO(bytes(member.size)))

    def _open_output(self) -> int:
        """The buffers are small, so that a few lines fill them."""
        if self.incident.log == "file":
            return self.log.fileno()
        if self.incident.log == "terminal":
            source, sink = os.openpty()
        elif self.incident.log == "pipe":
            source, sink = os.pipe()
            fcntl.fcntl(sink, fcntl.F_SETPIPE_SZ, 4096)
        else:
            pair = socket.socketpair()
            pair[1].setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
            source, sink = (end.detach() for end in pair)
        for end in (source, sink):
            self.machine.callback(os.close, end)
        self.log_reader = self.machine.start("cat", stdin=source, stdout=self.log)
        return sink

    def _suspend(self, process: "subprocess.Popen[str]") -> None:
        process.send_signal(signal.SIGSTOP)
        self.undo.callback(process.send_signal, signal.SIGCONT)

    def _sidecar(self, options: str) -> None:
        before = len(members(self.memory))
        self._start_other(self.machine.groups, *NOBODY, "stress-ng", "--timeout", 60,
                          *options.split())
        if not eventually(lambda: len(members(self.memory)) > before + 1, 10):
            raise RuntimeError("stress-ng started no worker")

    def _start_other(self, groups: list[Path], *words: object) -> None:
        process = self.machine.start(*joining(groups), *words, cwd=self.machine.data,
                                     stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log,
                                     preexec_fn=os.setpgrp)
        self.undo.callback(os.killpg, process.pid, signal.SIGKILL)
