# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""`gates watch --probe`. usage: watch_probe_test.py PROMTACT MODEL_DISK [CASE]"""
import http.server
import os
import re
import shutil
import signal
import subprocess
import threading
import time
import unittest
from pathlib import Path
from unittest import mock

from machine import Disk, cgroup_parent, eventually, run
from watch_test import NO_BPF, PATIENT, PROGRAMS, Watched
from watching import scrape

GUIDE = Path(__file__).resolve().parents[3] / "docs/hosts/watch.md"
BLIND = "--probe", "true", "--election-timeout", "2s"  # this probe notices nothing


class Probes(Watched):
    def gone(self, file):
        return not any(Path("/proc", pid).exists() for pid in file.read_text().split())

    def refusal(self, *flags):
        done = subprocess.run([PROGRAMS[0], "gates", "watch", "--pid", str(self.server.pid),
                               "--html", "/dev/null", *flags], text=True, timeout=60,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, 2, done.stdout)
        self.assertNotIn("hunter2", done.stdout)
        return done.stdout

    def held_by(self, line, end):
        """The outage while the server runs `line` under a lock that the probe needs."""
        lock = self.machine.scratch / "lock"
        self.tell(f"import fcntl; lock = open('{lock}', 'w'); fcntl.flock(lock, fcntl.LOCK_EX)")
        self.tell(f"{line}; lock.close()", wait=False)
        watch = self.watch("--probe", f"flock {lock} true", "--probe-timeout", "500ms")
        self.await_metric(watch, "probe_outage_seconds", 1.2)
        end()
        self.server.stdout.readline()
        self.await_metric(watch, "probe_successes_total", 1)
        seen = watch.stop()
        self.assertEqual(seen["verdict"], "fail")
        outage = min(seen["probe"]["longest"], key=lambda one: one["at_ns"])
        for output in watch.log, watch.page:
            self.assertIn(outage["summary"][:20], output.read_text())
        return outage

    def test_outages_inside_the_server(self):
        self.serve(cpu_percent=400)
        slept = self.held_by("input()", lambda: self.tell("", wait=False))
        self.assertEqual(slept["server"], "sleeping")
        done = self.machine.scratch / "done"
        ran = self.held_by(f"any(iter(lambda: os.path.exists('{done}'), 2))", done.touch)
        if ran.get("wait") != "cpu":  # which is true on a busy machine
            self.assertEqual((ran["server"], ran["tid"]), ("computing", self.server.pid))

    def test_an_outage_that_the_disk_causes(self):
        self.serve()
        outage = self.held_by("append()", self.stop_disk())
        self.assertEqual((outage["wait"], outage["host_cleared"]), ("device", False))

    def test_a_stall_within_the_timeout_of_the_probe_is_only_listed(self):
        self.serve()
        watch = self.watch("--probe", "true", "--probe-timeout", "1m", "--slow", "2s")
        end = self.stop_disk()
        self.tell("append()", wait=False)
        self.await_metric(watch, "unfinished_seconds", 2)
        end()
        self.await_metric(watch, 'stalls_total{wait="device"}', 1)
        self.assertNotRegex(scrape(watch.address), r"outages_total\S* [1-9]")
        seen = watch.stop()
        self.assertEqual(seen["verdict"], "pass")
        self.assertIn("device", [one["cause"] for one in seen["diagnoses"]])
        self.assertIn("a stall took", seen["warning"])
        self.assertIn("Warning: a stall took", watch.page.read_text())

    def suspend_beside_the_server(self, code):
        """Stops a process that shares only its cgroup with the server, and kills it later."""
        self.build(disk=None)
        group = cgroup_parent("pids")[0] / f"promtact-watched-{os.getpid()}"
        group.mkdir()
        self.machine.callback(group.rmdir)
        self.machine.groups = [group]
        self.start()
        server = self.server
        self.start()
        self.tell(code)
        watch = self.watch("--cgroup", group, *BLIND, pid=0)
        self.await_metric(watch, "probe_up", 1)
        self.stop_server()
        self.await_metric(watch, "unfinished_seconds", 2.5)
        self.server.kill()
        self.await_metric(watch, 'stalls_total{wait="stopped"}', 1)
        seen = watch.stop()
        self.assertEqual(seen["pid"], server.pid)
        self.assertRegex(str(seen["diagnoses"]), rf"stopped: \S+ \(pid {self.server.pid}\)")
        return seen["hangs"]["stopped"]

    def test_a_suspended_command_in_the_cgroup_is_named_and_is_no_hang(self):
        self.assertEqual(self.suspend_beside_the_server("pass"), 0)

    def test_a_second_server_in_the_cgroup_can_hang(self):
        self.assertEqual(self.suspend_beside_the_server("held = socket.socket()"), 1)

    def hang(self, wait, begin, ends=True, **options):
        self.serve()
        watch = self.watch(*BLIND, **options)
        self.await_metric(watch, "probe_up", 1)
        end = begin()
        self.tell("append()", wait=False)
        self.await_metric(watch, f'hang_seconds{{wait="{wait}"}}', 2.3)
        if ends:
            end()
            self.await_metric(watch, f'hangs_total{{wait="{wait}"}}', 1)
            self.assertNotRegex(scrape(watch.address), r"hang_seconds\S* [1-9]")
            if not options:
                self.await_metric(watch, f'outages_total{{wait="{wait}"}}', 1)
        seen = watch.stop()
        self.assertEqual((seen["verdict"], seen["hangs"][wait]), ("fail", 1))
        return [one["cause"] for one in seen["diagnoses"]]

    def stop_server(self):
        self.server.send_signal(signal.SIGSTOP)
        return lambda: self.server.send_signal(signal.SIGCONT)

    def freeze(self):
        self.machine.set_stopped("filesystem", True)
        self.addCleanup(self.machine.set_stopped, "filesystem", False)

    def test_it_does_not_excuse_a_hung_disk(self):
        self.assertIn("device", self.hang("device", self.stop_disk))

    def test_it_does_not_excuse_a_stopped_server(self):
        self.assertIn("pause", self.hang("stopped", self.stop_server))

    def test_it_does_not_excuse_a_file_system_that_is_still_frozen(self):
        self.assertIn("filesystem", self.hang("frozen", self.freeze, ends=False))

    def test_a_hung_disk_needs_no_tracing(self):
        self.assertIn("device", self.hang("device", self.stop_disk, wrapper=NO_BPF))

    def test_a_stopped_server_needs_no_tracing(self):
        self.assertIn("pause", self.hang("stopped", self.stop_server, ends=False, wrapper=NO_BPF))

    def test_a_long_sync_on_storage_without_block_requests_does_not_pass(self):
        self.serve()
        self.tell(f"file = open('{self.machine.scratch}/fuse/disk')")
        watch = self.watch(*BLIND)
        end = self.stop_disk()
        self.tell("os.fsync(file)", wait=False)
        self.await_metric(watch, "unfinished_seconds", 3)
        end()
        self.await_metric(watch, 'outages_total{wait="unexplained"}', 1)
        self.assertEqual(watch.stop()["verdict"], "unsupported")

    def test_a_long_sync_on_a_busy_disk_is_no_hang(self):
        self.serve(disk=Disk(size_mib=320, iops=100))
        self.machine.impair()
        watch = self.watch(*BLIND)
        self.tell("[os.pwrite(log, b'x', at << 16) for at in range(300)]; os.fsync(log)")
        seen = watch.stop()
        self.assertGreater(seen["longest"][0]["took_ns"], 2e9)
        self.assertEqual(seen["verdict"], "pass", seen["reason"])
        self.assertIn("another network namespace", watch.log.read_text())

    @unittest.skipUnless(shutil.which("redis-server"), "needs redis-server")
    def test_the_guide_reads_a_password_from_a_file(self):
        self.build(disk=None)
        self.server = self.machine.start("redis-server", "--save", "", "--requirepass", "hunter2",
                                         "--bind", "127.0.0.1", user=65534,
                                         cwd=self.machine.scratch, stdout=subprocess.DEVNULL)
        file = self.machine.scratch / "password"
        run("install", "-m600", "-o65534", os.devnull, file)
        file.write_text("wrong\n")
        [probe] = re.findall(r"--probe '(REDISCLI_AUTH=.*)'", GUIDE.read_text())
        watch = self.watch("--probe", re.sub(r"/etc/[^)]+", str(file), probe), *PATIENT)
        self.assertTrue(eventually(lambda: "first probe exited" in watch.log.read_text()))
        file.write_text("hunter2\n")
        self.await_metric(watch, "probe_up", 1)
        self.assertNotIn("another network namespace", watch.log.read_text())

    def test_no_probe_waits_for_a_suspended_watch(self):
        self.serve(disk=None)
        calls = self.machine.scratch / "calls"
        watch = self.watch("--probe", f"echo $PPID >>{calls}", "--probe-interval", "10ms",
                           "--election-timeout", "1m")
        self.await_metric(watch, "probe_successes_total", 1)
        watch.process.send_signal(signal.SIGSTOP)
        pids = []
        while pids != (pids := calls.read_text().split()):
            time.sleep(0.5)
        waits_in = Path("/proc", pids[0], "wchan").read_text()
        watch.process.send_signal(signal.SIGCONT)
        self.assertNotIn("send", waits_in)
        self.await_metric(watch, "probe_successes_total", len(pids) + 2)
        self.assertEqual(watch.stop()["probe"]["outages"], 0)

    def test_its_user_and_its_secrets(self):
        self.build(disk=None, root=False)
        self.server = self.machine.start("sleep", 600, user=65534)
        facts = self.machine.scratch / "facts"
        probe = (f"echo hunter2; echo hunter2 >&2; echo proxy=$http_proxy. >>{facts}; "
                 f"cat /proc/$$/status /proc/$$/cmdline /proc/$PPID/cmdline >>{facts}; exit 3")
        with mock.patch.dict(os.environ, http_proxy="http://127.0.0.1:1"):
            watch = self.watch("--probe", probe, *PATIENT)
        self.assertTrue(eventually(lambda: "first probe exited" in watch.log.read_text()))
        shown = scrape(watch.address) + Path(f"/proc/{watch.process.pid}/cmdline").read_text()
        seen = watch.stop()
        self.assertEqual((seen["verdict"], seen["probe"]["outages"]), ("vacuous", 0))
        files = "".join(file.read_text() for file in (watch.log, watch.page, facts))
        self.assertNotIn("hunter2", shown + str(seen) + files)
        for line in r"Uid:(\s65534){4}", r"Gid:(\s65534){4}", r"CapPrm:\s0+\n", r"proxy=\.":
            self.assertRegex(facts.read_text(), line)
        self.assertIn("code 127", self.refusal("--probe", "hunter2"))
        self.assertIn("curl", self.refusal("--probe=https://a:hunter2@127.0.0.1"))
        self.assertIn("quoted", self.refusal("--probe", "login", "hunter2"))
        self.assertIn("no user", self.refusal("--probe", "hunter2", "--probe-user", "no one"))

    def test_one_runs_at_a_time_and_none_outlives_the_watch(self):
        self.serve()
        pids, overlap = self.machine.scratch / "pids", self.machine.scratch / "overlap"
        pids.touch()
        probe = (f"exec 3<{pids}; flock -n 3 || touch {overlap}; "
                 f"setsid sleep 600 & echo $$ $! >>{pids}; wait")
        with mock.patch.dict(os.environ, PROMTACT_PROBE=probe):
            watch = self.watch("--probe-timeout", "50ms")
        self.assertTrue(eventually(lambda: len(pids.read_text().split()) >= 6))
        watch.process.kill()
        self.assertTrue(eventually(lambda: self.gone(pids)))
        self.assertFalse(overlap.exists())

    def test_a_url_follows_no_redirect_and_uses_no_proxy(self):
        asked = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                asked.append((self.path, self.headers["Authorization"]))
                self.send_response_only(302 if len(asked) == 2 else 200)
                self.send_header("Location", "/elsewhere")
                self.end_headers()

        self.serve()
        web = self.machine.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=web.serve_forever).start()
        self.addCleanup(web.shutdown)
        address = f"127.0.0.1:{web.server_port}"
        with mock.patch.dict(os.environ, http_proxy=f"http://{address}"):
            watch = self.watch("--probe", f"http://a:b@{address}/ready", *PATIENT)
        self.await_metric(watch, "probe_successes_total", 2)
        [outage] = watch.stop()["probe"]["longest"]
        self.assertIn("302", outage["failure"])
        self.assertEqual(set(asked), {("/ready", "Basic YTpi")})


class Units(Watched):
    def test_a_unit_without_a_process_names_its_running_instances(self):
        self.build(disk=None)
        tops = run("sh", "-c", "findmnt -nt cgroup2 -o TARGET || true").split()
        if not tops or not os.access(tops[0], os.W_OK):
            self.skipTest("needs a writable cgroup v2")
        name = f"promtact-watched-{os.getpid()}"
        for path in ".service", ".slice", f".slice/{name}@14.service", f".slice/{name}@15.service":
            (group := Path(tops[0], name + path)).mkdir()
            self.machine.callback(group.rmdir)
        self.machine.groups = [group]
        self.start()
        for unit in name, f"{name}@16":
            with self.assertRaisesRegex(RuntimeError, f"name a running instance: {name}@15\\b"):
                self.watch("--unit", unit, pid=0)


unittest.main()
