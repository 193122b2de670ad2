# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A modelled host: its own disk, network namespace, cgroups and resource limits. Needs root."""
import errno
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import Any, Callable, Literal, Optional

HOST_ADDRESS, PEER_ADDRESS = "192.0.2.1", "192.0.2.2"
NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
Part = Literal["disk", "host", "link", "filesystem"]


class Unsupported(Exception):
    """This machine lacks something that the model needs."""


@dataclass(frozen=True)
class Disk:
    filesystem: str = "ext4"
    size_mib: int = 1280
    flush_us: int = 300
    mb_per_s: int = 0
    iops: int = 0
    credit_mb: int = 0
    discard_us_per_mib: int = 0
    burst_us: int = 0


@dataclass(frozen=True)
class Outage:
    part: Part
    seconds: float
    period: float


@dataclass(frozen=True)
class Host:
    name: str = "host"
    model: str = ""
    report: str = ""  # a path on github.com
    disk: Optional[Disk] = Disk()
    outage: Optional[Outage] = None
    neighbour: bool = False
    free_mib: int = 0
    cpu_percent: int = 0
    memory_mib: int = 0
    limits: tuple[str, ...] = ()  # options of prlimit
    root: bool = True
    peer: bool = False
    log_disk: Optional[Disk] = None  # a second disk, for the log alone


def run(*words: object) -> str:
    return subprocess.run([str(word) for word in words], check=True, text=True,
                          stdout=subprocess.PIPE).stdout


def eventually(condition: Callable[[], object], seconds: float = 60) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


def isolate() -> None:
    """Runs this program again in private mount and network namespaces, or exits 77."""
    if os.environ.get("MODELLED_HOSTS_PID") == str(os.getpid()):
        os.environ["PATH"] += ":/usr/sbin"
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        run("ip", "link", "set", "lo", "up")
        return
    devices = all(os.access(path, os.W_OK) for path in ("/dev/fuse", "/dev/loop-control"))
    if not devices or subprocess.run(["unshare", "-mn", "true"]).returncode != 0:
        print("needs root, FUSE and loop devices")
        sys.exit(77)
    os.environ["MODELLED_HOSTS_PID"] = str(os.getpid())
    os.execvp("unshare", ["unshare", "-mn", sys.executable, "-B", *sys.argv])


def cgroup_parent(controller: str) -> tuple[Path, int]:
    """Where to make a group, and the cgroup version."""
    top = Path("/sys/fs/cgroup")
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if controller in controllers.split(","):
            return top / controller / path.lstrip("/"), 1
    return top, 2  # only the root can have both processes and limited children


def members(group: Path) -> list[int]:
    return [int(pid) for pid in (group / "cgroup.procs").read_text().split()]


def joining(groups: list[Path]) -> list[object]:
    """A command that runs its arguments in these cgroups."""
    return [word for group in groups
            for word in ("sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs")]


class Machine(ExitStack):
    """Enter it, call build(), put files in `data`, then call impair(). Leaving undoes it all."""

    def __init__(self, host: Host) -> None:
        super().__init__()
        self.host = host
        self.groups: list[Path] = []
        self.made: set[Path] = set()
        self.network: list[object] = []
        self.wrapper: list[object] = []  # a command that runs the host's programs
        self.scratch = self._folder()
        self.data = self._folder()
        self.log = self._folder() if host.log_disk else None

    def build(self, promtact: Path, model_disk: Path) -> None:
        self._mount(self.scratch, "-t", "tmpfs", "none")
        self.promtact = shutil.copy(promtact, self.scratch)  # where any user can reach it
        if self.host.disk:
            self.disk = self._add_disk(self.host.disk, model_disk, self.data, "fuse")
        if self.host.log_disk and self.log:
            second = self._add_disk(self.host.log_disk, model_disk, self.log, "log_fuse")
            second.send_signal(signal.SIGUSR1)
        self.data.chmod(0o777)
        self._add_network()
        if quota := self.host.cpu_percent * 1000:
            # With the highest weight, the quota is the only limit.
            self.control("cpu", {"cpu.cfs_quota_us": quota, "cpu.shares": 262144},
                         {"cpu.max": quota, "cpu.weight": 10000})
        if memory := self.host.memory_mib << 20:
            self.control("memory", {"memory.limit_in_bytes": memory}, {"memory.max": memory})
        if self.host.outage and self.host.outage.part == "host":
            self.set_stopped("host", False)

    def impair(self) -> None:
        if not self.host.root:
            run("chown", "-R", "65534", self.data)
        if self.host.free_mib:
            excess = shutil.disk_usage(self.data).free - (self.host.free_mib << 20)
            run("fallocate", "-l", excess, self.data / "ballast")
        if self.host.disk:
            run("sync", "-f", self.data)
            self.disk.send_signal(signal.SIGUSR1)
        if self.host.neighbour:
            self.repeat(0, lambda: run("dd", "if=/dev/zero", f"of={self.data}/neighbour", "bs=1M",
                                       "count=128", "conv=fsync,notrunc", "status=none"))
        if outage := self.host.outage:
            self.repeat(outage.period - outage.seconds, partial(self._interrupt, outage))

    def hold_a_file(self) -> None:
        """Starts an idle program that has a file locked, as a container runtime does."""
        script = 'exec 3<>"$0" && flock 3 && sync "$0" && echo && exec cat'
        holder = self.start("sh", "-c", script, self.data / "meta.db", stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE)
        assert holder.stdout
        if not holder.stdout.readline():
            raise RuntimeError("cannot lock a file on the modelled disk")

    def limit_io(self, unit: str, rate: int, direction: str = "write") -> None:
        """Limits the reads or writes of the modelled disk, in "iops" or "bps"."""
        assert self.host.disk
        device = os.stat(run("findmnt", "-no", "SOURCE", self.data).strip()).st_rdev
        number = f"{os.major(device)}:{os.minor(device)}"
        self.control("blkio", {f"blkio.throttle.{direction}_{unit}_device": f"{number} {rate}"},
                     {"io.max": f"{number} {direction[0]}{unit}={rate}"})

    def control(self, controller: str, *settings: dict[str, object], name: str = "model") -> Path:
        """Makes a cgroup, and writes the settings for version 1 or 2. inside() joins "model"."""
        parent, version = cgroup_parent(controller)
        group = parent / f"promtact-{name}-{os.getpid()}"
        try:
            if group not in self.made:
                group.mkdir()
                self.callback(group.rmdir)
                self.callback(eventually, lambda: not members(group))
                self.made.add(group)
                if name == "model":
                    self.groups.append(group)
            for file, value in settings[version - 1].items():
                (group / file).write_text(str(value))
        except OSError as error:
            if error.errno == errno.EBUSY:  # it uses more memory than the new limit
                raise
            raise Unsupported(f"needs a writable {controller} cgroup: {error}") from error
        return group

    def set_stopped(self, part: Part, stopped: bool) -> None:
        if part == "disk":
            self.disk.send_signal(signal.SIGSTOP if stopped else signal.SIGCONT)
        elif part == "filesystem":
            assert self.host.disk and self.data.is_mount()  # never this machine's own
            run("fsfreeze", "--freeze" if stopped else "--unfreeze", self.data)
        elif part == "link":
            run("ip", "link", "set", "wire", "down" if stopped else "up")
        else:
            self.control("freezer", {"freezer.state": "FROZEN" if stopped else "THAWED"},
                         {"cgroup.freeze": int(stopped)})

    def inside(self, *words: object) -> list[object]:
        """The command that runs `words` on this host."""
        command = joining(self.groups)
        command += [*self.network, *self.wrapper, "prlimit", *self.host.limits, "--"]
        if not self.host.root:
            command += NOBODY
        return [*command, *words]

    def start(self, *words: object, **options: Any) -> "subprocess.Popen[str]":
        process = self.enter_context(
            subprocess.Popen([str(word) for word in words], text=True, **options))
        self.callback(process.kill)
        return process

    def repeat(self, rest: float, action: Callable[[], object]) -> None:
        stop = threading.Event()

        def loop() -> None:
            while not stop.wait(rest):
                action()

        thread = threading.Thread(target=loop)
        thread.start()
        self.callback(thread.join)
        self.callback(stop.set)

    def start_gates(self, *words: object) -> "subprocess.Popen[str]":
        places = [self.log, "--snapshot-directory", self.data] if self.log else [self.data]
        command = self.inside(self.promtact, "gates", *words, "--json", "--directory", *places,
                              "--out", self.scratch / "out")
        # No earlier result of this machine may count.
        environment = {**os.environ, "XDG_STATE_HOME": str(self.scratch)}
        return self.start(*command, cwd=self.scratch, env=environment, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE)

    def gates(self, *words: object) -> Any:
        output, errors = self.start_gates(*words).communicate()
        if not output:
            raise RuntimeError(f"promtact gates gave no verdict: {errors}")
        return json.loads(output)

    def _folder(self) -> Path:
        return Path(self.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))

    def _mount(self, point: Path, *words: object) -> None:
        run("mount", *words, point)
        self.callback(run, "umount", "--lazy", point)

    def _add_disk(self, disk: Disk, model_disk: Path, point: Path,
                  name: str) -> "subprocess.Popen[str]":
        image = self.scratch / name / "disk"
        image.parent.mkdir()
        options = [f"-o{key}={value}" for key, value in asdict(disk).items() if key != "filesystem"]
        # Ctrl-C must not end it while the filesystem is mounted.
        server = self.start(model_disk, "-f", "-s", "-oallow_other", *options, image.parent,
                            preexec_fn=os.setpgrp)
        if not eventually(image.exists):
            raise RuntimeError("the modelled disk did not start")
        mount = "loop,discard" if disk.discard_us_per_mib else "loop,nodiscard"
        if disk.filesystem == "xfs":
            run("mkfs.xfs", "-q", "-K", image)
        elif disk.filesystem == "btrfs":
            run("mkfs.btrfs", "-q", "-K", image)
        else:
            run("mkfs.ext4", "-q", "-b4096", "-m0", "-Enodiscard,lazy_journal_init=1", image)
            mount += ",noinit_itable"
        self._mount(point, "-o", mount, image)
        return server

    def _add_network(self) -> None:
        holder = self.start("unshare", "-n", "sh", "-c", "echo; exec cat", stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE, preexec_fn=os.setpgrp)
        assert holder.stdout
        holder.stdout.readline()
        self.network = ["nsenter", "-n", "-t", holder.pid]
        run("ip", "link", "add", "wire", "type", "veth", "peer", "wire", "netns", holder.pid)
        self.callback(run, "ip", "link", "delete", "wire")
        sides: dict[str, list[object]] = {HOST_ADDRESS: self.network, PEER_ADDRESS: []}
        for address, side in sides.items():
            run(*side, "ip", "address", "add", f"{address}/24", "dev", "wire")
            run(*side, "ip", "link", "set", "wire", "up")
        run(*self.network, "ip", "link", "set", "lo", "up")

    def _interrupt(self, outage: Outage) -> None:
        self.set_stopped(outage.part, True)
        time.sleep(outage.seconds)
        self.set_stopped(outage.part, False)
