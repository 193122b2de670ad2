# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""`gates watch` and the gates' diagnoses. usage: watch_test.py PROMTACT MODEL_DISK [CASE]

A busy machine adds causes, so these tests ask for the planted one and not that it comes first.
"""
import errno
import itertools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest
from dataclasses import replace
from pathlib import Path

import etcd
from machine import Disk, Machine, Unsupported, cgroup_parent, eventually, isolate, run
from problems import KINDS, Problem, draw
from watching import Watch, metrics, scrape

isolate()
PROGRAMS = Path(sys.argv.pop(1)), Path(sys.argv.pop(1))
NO_BPF = ("setpriv", "--bounding-set", "-bpf,-perfmon,-sys_admin")
PATIENT = "--probe-interval", "50ms", "--election-timeout", "1m"  # no load makes a probe late
# Runs each line of its input.
SERVER = """import mmap, os, socket, sys, threading, time
log = os.open("<b>\\x1b.wal", os.O_RDWR | os.O_CREAT)
def append(): os.write(log, bytes(2000)); os.fdatasync(log)
for line in sys.stdin: exec(line); print(flush=True)
"""


class Watched(unittest.TestCase):
    def build(self, kind="none", strength=0, filesystem="ext4", **host):
        self.problem = Problem(kind, strength, filesystem)
        known = Path("/proc/filesystems").read_text()
        if not shutil.which(f"mkfs.{filesystem}") or filesystem not in known:
            self.skipTest(f"needs {filesystem}")
        self.machine = Machine(replace(self.problem.host(size_mib=320), **host))
        self.addCleanup(self.machine.close)
        try:
            self.machine.build(*PROGRAMS)
            self.problem.confine(self.machine)
        except Unsupported as missing:
            self.skipTest(str(missing))

    def serve(self, *problem, **host):
        self.build(*problem, **host)
        self.start()

    def start(self):
        self.server = self.machine.start(
            *self.machine.inside(sys.executable, "-Sc", SERVER), cwd=self.machine.data,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.tell("append()")

    def tell(self, line, wait=True):
        print(line, file=self.server.stdin, flush=True)
        if wait:
            self.assertEqual(self.server.stdout.readline(), "\n")

    def watch(self, *flags, pid=None, **options):
        try:
            return Watch(self.machine, self.server.pid if pid is None else pid, *flags, **options)
        except Unsupported as missing:
            self.skipTest(str(missing))

    def await_metric(self, watch, name, least):
        self.assertTrue(
            eventually(lambda: metrics(watch.address)["promtact_watch_" + name] >= least, 30),
            watch.log.read_text())

    def stop_disk(self):
        self.machine.disk.send_signal(signal.SIGSTOP)
        self.addCleanup(self.machine.disk.send_signal, signal.SIGCONT)
        return lambda: self.machine.disk.send_signal(signal.SIGCONT)

    def outage(self, watch, wait, end):
        """Ends an outage once the watch shows it, and returns its stall."""
        self.await_metric(watch, "unfinished_seconds", 0.6)
        end()
        self.await_metric(watch, f'outages_total{{wait="{wait}"}}', 1)
        seen = watch.stop()
        self.assertEqual(seen["verdict"], "fail")
        return max(seen["longest"], key=lambda stall: stall["wait_ns"][wait])

    def planted(self, answer):
        found = [one for one in answer["diagnoses"]
                 if one["cause"] == KINDS[self.problem.kind].cause]
        self.assertEqual(len(found), 1, answer)
        return "\n".join([found[0]["summary"], *found[0]["evidence"], found[0]["remedy"]])


class Causes(Watched):
    def diagnose(self, wait, *problem, work="append()", **options):
        self.serve(*problem)
        self.problem.apply(self.machine)
        self.tell(f"while True: {work}", wait=False)
        watch = self.watch(**options)
        name = f'promtact_watch_stalled_seconds_total{{wait="{wait}"}}'
        self.assertTrue(eventually(lambda: metrics(watch.address)[name] > 0.7, 30),
                        watch.log.read_text())
        self.seen = watch.stop()
        for stall in self.seen["longest"]:
            self.assertEqual(sum(stall["wait_ns"].values()), stall["took_ns"], stall)
        self.page, self.log = watch.page.read_text(), watch.log.read_text()
        return self.planted(self.seen)

    def test_a_slow_disk_and_a_file_name_that_is_markup(self):
        self.assertIn("faster disk", self.diagnose("device", "slow_flush", 60))
        self.assertEqual((self.seen["verdict"], self.seen["neighbours"]), ("fail", []))
        self.assertRegex(self.log, r"ms  fdatasync <b>\\x1b.wal  device \d+ %")
        self.assertIn(r"&lt;b&gt;\x1b.wal", self.page)

    def test_a_neighbour_is_named(self):
        self.assertIn("of dd (pid", self.diagnose("neighbour", "buffered_writer", 60, "btrfs"))

    def test_a_limit_is_quoted(self):
        self.assertRegex(self.diagnose("io_limit", "iops_limit", 20, "xfs"), r": 7:\d+ .*20")

    def test_a_pause(self):
        self.assertIn("stopped", self.diagnose("stopped", "pause", 900))

    def test_a_cpu_quota(self):
        # On a slow disk, a server that only syncs would stay under its quota.
        work = "append(); sum(range(200_000))"
        self.assertIn("3 % of a CPU", self.diagnose("cpu_quota", "cpu_quota", 3, work=work))

    def test_without_bpf_there_is_an_estimate_and_no_verdict(self):
        said = self.diagnose("device", "slow_flush", 60, wrapper=NO_BPF)
        self.assertIn("tracing needs root", said)
        self.assertEqual(self.seen["verdict"], "unsupported")

    def test_a_write_that_never_returns(self):
        self.serve("freeze")
        watch = self.watch()
        run("fsfreeze", "--freeze", self.machine.data)
        self.addCleanup(run, "fsfreeze", "--unfreeze", self.machine.data)
        self.tell("append()", wait=False)
        self.assertTrue(eventually(lambda: "so far" in watch.log.read_text()))
        self.assertIn("frozen", self.planted(watch.stop()))
        self.assertEqual(watch.process.returncode, 1)

    def test_a_disk_that_never_answers(self):
        self.serve("disk_stall")
        watch = self.watch()
        self.stop_disk()
        self.tell("append()", wait=False)
        self.assertTrue(eventually(lambda: "so far" in watch.log.read_text()))
        self.assertRegex(watch.log.read_text(), r"so far .*wal  device")
        self.assertGreater(metrics(watch.address)["promtact_watch_unfinished_seconds"], 1)

    def test_pauses_of_the_whole_machine_are_not_blamed_on_the_disk(self):
        self.serve()
        watch = self.watch()
        end = self.stop_disk()
        self.tell("append()", wait=False)
        name = "promtact_watch_unfinished_seconds"
        self.assertTrue(eventually(lambda: metrics(watch.address)[name]))
        for seconds in 1, 0.3:
            watch.process.send_signal(signal.SIGSTOP)
            time.sleep(seconds)
            watch.process.send_signal(signal.SIGCONT)
            scrape(watch.address)
        end()
        self.assertGreater((seen := watch.stop())["wait_ns"]["unexplained"], 0.5e9, seen)

    def test_a_seed_draws_every_kind(self):
        self.assertEqual({one.kind for one in draw(1, 30)}, set(KINDS))
        self.assertEqual(draw(1, 30), draw(1, 30))
        self.assertNotEqual(draw(1, 30), draw(2, 30))


class Waits(Watched):
    """Outside syncs. Each outage is tried under a running watch, and before the watch starts."""

    def blocks(self, line, begin, wait, call):
        for early in (False, True):
            with self.subTest(early=early):
                watch = None if early else self.watch("--slow", "200ms")
                end = begin()
                self.tell(f"print(flush=True); {line}")
                stall = self.outage(watch or self.watch("--slow", "200ms"), wait, end)
                self.server.stdout.readline()
                self.assertEqual(stall["call"], call, stall)

    def uncached(self, size):
        self.tell(f"os.write(log, bytes({size})); os.fsync(log)")
        self.tell("os.posix_fadvise(log, 0, 0, os.POSIX_FADV_DONTNEED)")

    def cold_and_stopped(self):
        self.uncached(4096)
        return self.stop_disk()

    def freeze(self):
        run("fsfreeze", "--freeze", self.machine.data)
        thaw = ["fsfreeze", "--unfreeze", self.machine.data]
        self.addCleanup(subprocess.run, thaw, stderr=subprocess.DEVNULL)
        return lambda: run(*thaw)

    def test_a_full_log_pipe(self):
        self.serve()
        self.blocks("os.write(1, bytes(1 << 20))",
                    lambda: lambda: self.server.stdout.read(1 << 20), "output", "output")

    def test_a_full_syslog_socket(self):
        self.serve()

        def listen():
            (path := self.machine.data / "syslog").unlink(missing_ok=True)
            reader = self.machine.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
            reader.bind(str(path))
            return lambda: [reader.recv(9) for _ in range(2000)]

        self.tell("out = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)")
        self.blocks("[out.sendto(b'x', 'syslog') for _ in range(2000)]", listen, "output", "output")

    def test_a_read(self):
        self.serve()
        self.blocks("os.pread(log, 1, 0)", self.cold_and_stopped, "device", "read")

    def test_a_page_fault(self):
        self.serve()
        self.blocks("mmap.mmap(log, 1)[0]", self.cold_and_stopped, "device", "page_fault")

    def test_a_disk_that_resumes_slowly_explains_the_whole_wait(self):
        self.serve(disk=Disk(size_mib=320, iops=8))
        other = self.machine.data / "other"
        run("dd", "if=/dev/zero", f"of={other}", "bs=4k", "count=1", "conv=fsync", "status=none")
        device = os.stat(other).st_dev
        queue = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/inflight")
        self.uncached(4096)
        self.machine.impair()
        end = self.stop_disk()
        self.machine.start("dd", f"if={other}", "of=/dev/null", "bs=4k", "iflag=direct")
        self.assertTrue(eventually(lambda: queue.read_text().split()[0] != "0"))
        self.tell("print(flush=True); mmap.mmap(log, 1)[0]")
        stall = self.outage(self.watch("--slow", "200ms"), "device", end)
        self.assertGreater(stall["wait_ns"]["device"], stall["took_ns"] / 2, stall)

    def test_a_frozen_file_system(self):
        self.serve()
        self.blocks("append()", self.freeze, "frozen", "write")
        self.blocks("os.mkdir(str(time.time()))", self.freeze, "frozen", "metadata")

    def test_a_sync_that_a_limit_holds_for_the_whole_watch(self):
        self.serve("byte_limit", 1000)
        self.machine.limit_io("bps", 1000)
        self.addCleanup(self.machine.limit_io, "bps", 1 << 30)
        self.tell("os.write(log, bytes(1 << 20)); print(flush=True); os.fsync(log)")
        self.assertIn("1000", self.planted(self.watch("--duration", "1s").summary()))

    def test_a_server_that_was_already_stopped(self):
        self.serve()
        self.server.send_signal(signal.SIGSTOP)
        self.outage(self.watch(), "stopped", lambda: self.server.send_signal(signal.SIGCONT))

    def test_thrashing_adds_up_from_short_waits(self):
        self.serve(memory_mib=40, disk=Disk(size_mib=320, iops=500))
        self.tell("for _ in range(100): os.write(log, bytes(1 << 20)); os.fsync(log)")
        self.tell("pages = mmap.mmap(log, 0)")
        self.machine.impair()
        watch = self.watch()
        self.tell("for at in range(1 << 60): pages[at * 7654321 % len(pages)]", wait=False)
        self.await_metric(watch, 'outages_total{wait="memory"}', 1)

    def test_short_reads_add_up_although_writes_lie_between_them(self):
        self.serve(disk=Disk(size_mib=320, iops=200))
        self.uncached(4096)
        self.tell("raw = os.open(f'/proc/self/fd/{log}', os.O_DIRECT); page = mmap.mmap(-1, 4096)")
        self.tell("spill = os.open('spill', os.O_WRONLY | os.O_CREAT)")
        self.machine.impair()
        watch = self.watch("--slow", "1s")
        self.tell("while True: os.preadv(raw, [page], 0); os.pwrite(spill, b'x', 0)", wait=False)
        self.assertTrue(eventually(lambda: " read " in watch.log.read_text(), 30))
        self.assertEqual(watch.stop()["verdict"], "fail")

    def test_a_server_that_only_computes_and_gets_no_cpu(self):
        self.serve("busy_cpu", 2)
        watch = self.watch()
        self.problem.apply(self.machine)
        self.tell("while True: pass", wait=False)
        self.await_metric(watch, 'outages_total{wait="cpu"}', 1)

    def test_chosen_sleeps_are_no_stalls(self):
        self.serve()
        self.tell("import select; os.mkfifo('fifo'); door = socket.create_server(('127.0.0.1', 0))")
        sleeps = ("time.sleep(600)", "threading.Event().wait()", "select.epoll().poll()",
                  "os.read(os.pipe()[0], 1)", "open('fifo')", "os.system('yes | sleep 3')",
                  "os.popen('sleep 3; cat >/dev/null', 'w').write('x' * (1 << 20))",
                  "[pair[0].sendall(bytes(32 << 20)) for pair in [socket.socketpair()]]",
                  "socket.create_connection(door.getsockname()).sendall(bytes(32 << 20))")
        start = f"for one in {sleeps}: threading.Thread(None, eval, args=(one, globals())).start()"
        self.tell(start)
        watch = self.watch("--duration", "1500ms", "--slow", "1s")
        self.tell(start)
        seen = watch.summary()
        self.assertEqual((seen["verdict"], seen["stalls"]), ("pass", 0), seen)
        self.assertIn("lock", seen["cannot_see"][0])

    def test_a_watch_that_did_not_run_does_not_pass(self):
        self.serve()
        watch = self.watch()
        watch.process.send_signal(signal.SIGSTOP)
        time.sleep(1)
        watch.process.send_signal(signal.SIGCONT)
        self.await_metric(watch, "blind_seconds_total", 0.75)
        self.assertEqual(watch.stop()["verdict"], "unsupported")


class Requests(Watched):
    """Of io_uring and Linux AIO. fio's own log of their latencies is the truth."""
    ENGINES = "io_uring", "io_uring --registerfiles --fixedbufs", "libaio"

    def fio(self, engine, *flags):
        command = ("fio --thread --name=a --rw=write --size=160k --direct=1 --invalidate=0 "
                   f"--output=/dev/null --ioengine={engine} " + " ".join(flags))
        return f"os.system({command!r})"

    def setUp(self):
        self.serve("slow_flush", 5)
        self.tell(self.fio("psync", "--end_fsync=1"))

    def test_syncs_are_counted_and_timed(self):
        self.machine.impair()
        for engine in self.ENGINES:
            with self.subTest(engine):
                watch = self.watch("--slow", "1m")
                self.tell(self.fio(engine, "--sync=dsync --iodepth=4 --write_lat_log=a"))
                log = (self.machine.data / "a_lat.1.log").read_text().splitlines()[-40:]
                seen = watch.stop()
                ours = seen["syncs"]["sync_write"]
                self.assertEqual((seen["verdict"], ours["count"]), ("pass", 40), seen)
                self.assertGreater(ours["p50_ns"], 5e6)
                self.assertLess(ours["max_ns"], 1.01 * max(int(one.split(",")[1]) for one in log))

    def test_a_disk_that_stops_before_or_during_the_watch(self):
        for engine, early in itertools.product(("io_uring", "libaio"), (False, True)):
            with self.subTest(engine, early=early):
                watch = None if early else self.watch("--slow", "200ms")
                end = self.stop_disk()
                self.tell(self.fio(engine), wait=False)
                device = os.stat(self.machine.data).st_dev
                busy = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/inflight")
                self.assertTrue(eventually(lambda busy=busy: busy.read_text().split()[1] != "0"))
                self.outage(watch or self.watch("--slow", "200ms"), "device", end)
                self.server.stdout.readline()

    def test_errors(self):
        self.machine.disk.kill()
        self.machine.disk.wait()
        for engine in self.ENGINES:
            watch = self.watch("--slow", "1m")
            self.tell(self.fio(engine))
            self.assertEqual(watch.stop()["diagnoses"][0]["cause"], "volume", engine)

    def test_completions_that_the_kernel_does_not_deliver_never_pass(self):
        watch = self.watch("--slow", "1m")
        self.tell(self.fio("libaio --userspace_reap --iodepth=4 --iodepth_batch_complete=0",
                           "--thinktime=5ms"))
        self.assertEqual(watch.stop()["verdict"], "unsupported")


class Groups(Watched):
    def group(self, path):
        try:
            path.mkdir()
        except OSError as error:
            self.skipTest(f"needs a writable cgroup: {error}")
        self.machine.callback(lambda: path.exists() and path.rmdir())
        return path

    def follow(self, group, *flags):
        count = 'sync_duration_seconds_count{call="fdatasync"}'
        inner = self.group(group / "inner")
        self.machine.groups = [group]
        self.start()
        first = self.server
        watch = self.watch(*flags, "--for", "consul", "--election-timeout", "2s", pid=0)
        self.machine.groups = [inner]
        self.start()
        before = metrics(watch.address)["promtact_watch_" + count]
        self.tell("append()")
        self.await_metric(watch, count, before + 1)

        def unwatched():
            before = metrics(watch.address)["promtact_watch_" + count]
            self.tell("append()")
            return metrics(watch.address)["promtact_watch_" + count] == before

        (group.parent / "cgroup.procs").write_text(str(self.server.pid))
        self.assertTrue(eventually(unwatched))
        first.communicate("sys.exit(3)\n")
        inner.rmdir()
        group.rmdir()
        self.assertEqual(metrics(watch.address)["promtact_watch_server_up"], 0)
        self.await_metric(watch, "unfinished_seconds", 0.6)
        group.mkdir()
        self.machine.groups = [group]
        self.start()
        self.assertFalse(unwatched())
        self.await_metric(watch, 'outages_total{wait="absent"}', 1)
        seen = watch.stop()
        self.assertEqual([seen[key] for key in ("pid", "crashes", "restarts", "ended", "slow_ns")],
                         [self.server.pid, 1, 1, False, 20e6])
        self.assertIn("exited with code 3; 1 restart", seen["reason"])

    def test_a_cgroup_is_followed(self):
        self.build()
        group = self.group(cgroup_parent("pids")[0] / f"promtact-watched-{os.getpid()}")
        self.follow(group, "--cgroup", group)

    def test_a_unit_is_followed(self):
        self.build()
        mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
        tops = [Path(words[1]) for words in mounts if words[2] == "cgroup2"]
        if not tops:
            self.skipTest("needs cgroup v2")
        name = f"promtact-watched-{os.getpid()}"
        self.follow(self.group(self.group(tops[0] / f"{name}.slice") / f"{name}.service"),
                    "--unit", name)

    def test_an_alias_and_a_restart_under_a_probe(self):
        self.build()
        tops = run("sh", "-c", "findmnt -nt cgroup2 -o TARGET || true").split()
        if not tops:
            self.skipTest("needs cgroup v2")
        name = f"promtact-watched-{os.getpid()}"
        self.machine.groups = [self.group(Path(tops[0], f"{name}@a.service"))]
        run("mount", "-t", "tmpfs", "none", "/run")  # in our own mount namespace
        self.addCleanup(run, "umount", "/run")
        (units := Path("/run/systemd/system")).mkdir(parents=True)
        (units / f"{name}-alias@.service").symlink_to(f"/lib/systemd/system/{name}@.service")
        (units / f"{name}.service").symlink_to(f"{name}-alias@a.service")
        self.start()
        down = self.machine.scratch / "down"
        watch = self.watch("--unit", name, "--probe", f"test ! -e {down}", *PATIENT, pid=0)
        self.await_metric(watch, "probe_up", 1)
        down.touch()
        self.server.communicate("")
        self.await_metric(watch, "probe_outage_seconds", 0.1)
        self.start()
        down.unlink()
        self.await_metric(watch, 'probe_outages_total{server="restarting"}', 1)
        self.assertEqual(watch.stop()["probe"]["outages"], 1)


class Names(Watched):
    def test_the_open_of_musl(self):
        if os.uname().machine != "x86_64":
            self.skipTest("only x86-64 has the system call open")
        self.serve(limits=("--nofile=32",))
        self.tell("import ctypes; call = ctypes.CDLL(None).syscall")
        watch = self.watch("--slow", "1m")
        self.tell("for _ in range(32): call(2, b'.', 0)")
        self.assertEqual(watch.stop()["first_errno"], errno.EMFILE)

    def test_a_log_pipe_that_is_not_standard_output(self):
        self.serve()
        watch = self.watch()
        self.tell("os.write(os.dup(1), bytes(1 << 20))", wait=False)
        self.outage(watch, "output", lambda: self.server.stdout.read(1 << 20))

    def test_the_slow_disk_of_a_mirror(self):
        self.build(filesystem="btrfs", disk=Disk(size_mib=160), log_disk=Disk(size_mib=160))
        loops = []
        for point, name in (self.machine.data, "fuse"), (self.machine.log, "log_fuse"):
            run("umount", point)
            run("mount", "-t", "tmpfs", "none", point)  # for the machine to unmount
            loops += run("losetup", "-f", "--show", self.machine.scratch / name / "disk").split()
            self.addCleanup(run, "losetup", "-d", loops[-1])
        for order in loops, loops[::-1]:
            run("wipefs", "-a", *order)  # over an old mirror, mkfs reads every disk of the host
            run("mkfs.btrfs", "-qKM", "-draid1", "-mraid1", *order)
            run("mount", f"-onodiscard,device={order[1]}", order[0], self.machine.data)
            try:
                self.start()
                watch = self.watch()
                end = self.stop_disk()
                self.tell("append()", wait=False)
                self.assertEqual("/dev/" + self.outage(watch, "device", end)["disk"], loops[0])
            finally:
                self.machine.disk.send_signal(signal.SIGCONT)
                self.server.communicate("")
                run("umount", self.machine.data)


class SmallFiles(Watched):
    """Needs an idle machine, since load slows the modelled device."""

    def setUp(self):
        self.serve(disk=Disk(size_mib=1280, iops=1000))
        self.machine.impair()

    def unpack(self):
        for number in range(30_000):
            folder = self.machine.data / str(number // 5)
            folder.mkdir(exist_ok=True)
            (folder / str(number)).write_bytes(b"x")

    def diagnose(self, work):
        watch = self.watch("--slow", "80ms")
        self.tell("while True: append(); time.sleep(0.01)", wait=False)
        work()
        run("sync", "-f", self.machine.data)
        found = watch.stop()["diagnoses"]
        self.assertNotIn("device", [one["cause"] for one in found], watch.log.read_text())
        return found[0]

    def test_their_data_and_metadata_go_to_their_writer(self):
        self.assertIn(f"(pid {os.getpid()}", self.diagnose(self.unpack)["summary"])

    def test_a_writer_from_before_the_watch_is_not_the_device(self):
        self.unpack()
        self.assertIn(self.diagnose(lambda: None)["cause"], ("filesystem", "neighbour"))


class Gates(Watched):
    def diagnose(self, gate, *problem):
        self.build(*problem)
        self.problem.apply(self.machine)
        flags = "--duration", "2s", "--bulk-io", "force"
        verdict = self.machine.gates("run", gate, *flags)["verdict"]
        [record] = self.machine.scratch.glob(f"out/*/*/{gate}.json")
        method = json.loads(record.read_text())["parameters"]["sync_tracing"]
        if method.startswith("tracing needs"):
            self.skipTest(method)
        self.assertEqual((method, verdict["answer"]), ("BPF", "no"))
        return self.planted(verdict)

    def test_a_limit_is_not_blamed_on_the_disk(self):
        self.assertIn("cgroup I/O limit", self.diagnose("durable_write_file", "iops_limit", 60))

    def test_discards_after_a_snapshot(self):
        self.assertIn("nodiscard", self.diagnose("disk_at_work", "discard", 100))

    def test_a_frozen_file_system(self):
        self.assertIn("frozen", self.diagnose("host_health", "freeze", 900, "xfs"))


class Counts(Watched):
    def test_each_kind_of_sync_and_those_of_children(self):
        self.serve()
        watch = self.watch("--slow", "1m")
        self.tell("append(); append(); os.fsync(log); os.pwritev(log, [b'x'], 0, os.RWF_DSYNC)")
        self.tell("for flag in os.O_SYNC, os.O_DSYNC, 0: "
                  "os.write(os.open('b', os.O_WRONLY | os.O_CREAT | flag), b'x')")
        self.tell("mmap.mmap(log, 1).flush(); os.spawnlp(os.P_WAIT, 'sync', 'sync', '-f', '.')")
        run("sync", self.machine.data / "b")  # not the server's
        self.server.terminate()
        seen = watch.summary()
        self.assertEqual({call: one["count"] for call, one in seen["syncs"].items()},
                         {"fsync": 1, "fdatasync": 2, "sync_write": 3, "msync": 1, "syncfs": 1})
        self.assertEqual((seen["verdict"], watch.process.returncode), ("pass", 0))

    def test_a_full_volume_fails_but_a_refused_probe_does_not(self):
        self.serve()
        watch = self.watch("--slow", "1m")
        self.tell("from contextlib import suppress; append()")
        for call, count in ("os.fsync(0)", 0), ("os.posix_fallocate(log, 0, 1 << 30)", 1):
            self.tell(f"with suppress(OSError): {call}")
            self.assertEqual(metrics(watch.address)["promtact_watch_failed_calls_total"], count)
        seen = watch.stop()
        self.assertEqual((seen["verdict"], seen["first_errno"], seen["ended"]),
                         ("fail", errno.ENOSPC, False))

    def test_a_server_that_dies_of_a_failed_sync(self):
        self.serve()
        watch = self.watch("--slow", "1m")
        self.tell("append(); os.write(log, b'x')")
        self.machine.disk.kill()
        self.machine.disk.wait()
        self.tell("os.fdatasync(log)", wait=False)
        seen = watch.summary()
        self.assertEqual((seen["verdict"], seen["failed_calls"], seen["server_exit_code"]),
                         ("fail", 1, self.server.wait()))
        self.assertEqual(seen["diagnoses"][0]["cause"], "volume")

    def test_a_killed_server_with_threads(self):
        self.serve()
        watch = self.watch("--slow", "1m")
        self.tell("threading.Timer(600, print).start(); append()")
        self.server.kill()
        seen = watch.summary()
        self.assertEqual((seen["schema"], seen["server_signal"], watch.process.returncode),
                         ("promtact.watch/1", signal.SIGKILL, 1))

    def test_in_a_pid_namespace(self):
        self.serve()
        self.assertEqual(self.watch("--slow", "1m").stop()["verdict"], "pass")
        box = self.machine.start("unshare", "-p", "--kill-child", "--mount-proc", sys.executable,
                                 "-Sc", SERVER, cwd=self.machine.data, stdin=subprocess.PIPE,
                                 stdout=subprocess.PIPE)
        self.server = box
        self.tell("pass")
        enter = ("nsenter", "--root", "-m", "-t", box.pid,
                 f"--pid=/proc/{box.pid}/ns/pid_for_children")
        watch = self.watch(pid=1, wrapper=enter)
        self.tell("append()")
        name = 'promtact_watch_sync_duration_seconds_count{call="fdatasync"}'
        self.assertEqual(metrics(watch.address)[name], 1)

    def test_too_many_open_files(self):
        self.serve(limits=("--nofile=32",))
        watch = self.watch("--slow", "1m")
        self.tell("kept = [socket.socket() for _ in range(32)]", wait=False)
        seen = watch.summary()
        self.assertEqual((seen["first_errno"], seen["diagnoses"][0]["cause"]),
                         (errno.EMFILE, "limit"))

    def test_a_child_may_fail_or_be_killed_by_the_server_but_not_crash(self):
        self.serve(limits=("--core=0",), memory_mib=64)
        watch = self.watch("--slow", "1m")
        self.tell("os.system('false; sleep 60 & kill -9 $!; wait')")
        self.assertEqual(metrics(watch.address)["promtact_watch_crashes_total"], 0)
        self.tell("os.system('kill -SEGV $$')")
        seen = watch.stop()
        self.assertEqual((seen["verdict"], seen["crashes"], seen["ended"]), ("fail", 1, False))
        if len(Path("/proc/swaps").read_text().splitlines()) == 1:
            watch = self.watch("--slow", "1m")
            self.tell("os.system('dd if=/dev/zero of=/dev/null bs=200M count=1')")
            self.assertEqual(watch.stop()["diagnoses"][0]["cause"], "memory")

    def test_agrees_with_the_wal_histogram_of_etcd(self):
        if not shutil.which("etcd"):
            self.skipTest("needs etcd-server")
        self.build("slow_flush", 10)
        # Only the WAL is synced while the backend has no reason to commit.
        self.server = self.machine.start(*self.machine.inside(
            *etcd.TESTED.command(self.machine.data, [etcd.TESTED]), "--backend-batch-interval=1h"),
            stderr=subprocess.DEVNULL)
        own = f"{etcd.TESTED.address}:{etcd.TESTED.port}"
        self.assertTrue(eventually(lambda: etcd.TESTED.put(1)))
        self.assertTrue(eventually(lambda: "etcd_cluster_version{" in scrape(own)))
        wal = "etcd_disk_wal_fsync_duration_seconds"

        def settled():
            # etcd may answer a write before it has synced it, but not a later read.
            self.assertTrue(etcd.TESTED.call("kv/range", key="AA=="))
            return metrics(own)

        before = settled()
        watch = self.watch()
        for number in range(100):
            if number == 70:
                self.machine.impair()
            self.assertTrue(etcd.TESTED.put(100))
        theirs = {name.removeprefix(wal): value - before[name]
                  for name, value in settled().items() if name.startswith(wal)}
        ours = metrics(watch.address)
        stem = "promtact_watch_sync_duration_seconds"
        self.assertEqual(ours[stem + '_count{call="fdatasync"}'], theirs["_count"])
        self.assertGreaterEqual(theirs["_count"], 100)
        self.assertLessEqual(ours[stem + '_sum{call="fdatasync"}'], theirs["_sum"])
        bounds = {name.split('"')[1]: count for name, count in theirs.items() if "le=" in name}
        # etcd's clock encloses ours, so each of our quantiles is at most its own.
        for bound, count in bounds.items():
            mine = ours[f'{stem}_bucket{{call="fdatasync",le="{bound}"}}']
            print(f"at most {bound} s: etcd {count:.0f}, watch {mine:.0f}")
            self.assertGreaterEqual(mine, count, bound)
        self.assertLessEqual(ours[stem + '_bucket{call="fdatasync",le="0.008"}'],
                             theirs["_count"] - 30)

    def test_metrics_outlast_idle_and_malformed_clients(self):
        self.serve()
        watch = self.watch("--probe", "true")
        for request in [b"", b"GET /met", b"\xff" * 20000, b"PUT / HTTP/1.1\r\n\r\n"] * 10:
            client = socket.create_connection(tuple(watch.address.split(":")))
            self.machine.enter_context(client).sendall(request)
        self.assertIn(b" 405 ", client.recv(100))
        text = scrape(watch.address)
        self.assertIn("promtact_watch_traced 1\n", text)
        if shutil.which("promtool"):
            subprocess.run(["promtool", "check", "metrics"], input=text, text=True, check=True)
        alerts = (Path(__file__).parents[3] / "examples/watch/alerts.yml").read_text()
        for name in re.findall(r"promtact_watch_\w+", alerts):
            self.assertRegex(text, rf"(?m)^{name}[ {{]")

    def test_a_killed_watch_leaves_nothing_in_the_kernel(self):
        self.serve()
        watch = self.watch()
        objects = set(re.findall(r"(prog|map|link)_id:\s+(\d+)", watch.descriptors()))

        def left():
            return {(kind, number) for kind in ("prog", "map", "link")
                    for number in re.findall(r"(?m)^(\d+):", run("bpftool", kind))} & objects

        self.assertGreater(len(left()), 20)
        watch.process.kill()
        self.assertTrue(eventually(lambda: not left()))


if __name__ == "__main__":
    unittest.main()
