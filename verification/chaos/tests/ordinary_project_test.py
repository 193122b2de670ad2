# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A plain user with real sudo, and servers that were started outside the run.

The host of these tests is a set of namespaces, with its own sudoers, name and localhost.

usage: ordinary_project_test.py PROMTACT
"""

import contextlib
import glob
import json
import os
import pathlib
import pty
import shutil
import signal
import socket
import struct
import subprocess
import sys
import textwrap
import threading
import time
import unittest

if os.geteuid() == 0 and not os.environ.get("OWN_HOST"):
    UNSHARE = ["unshare", "--mount", "--net", "--uts", "--pid", "--kill-child", "--mount-proc"]
    if subprocess.call([*UNSHARE, "ip", "link", "set", "lo", "up"]) != 0:
        print("skipped: needs namespaces")
        sys.exit(77)
    # The shell is init, and reaps the orphans.
    os.execvpe("unshare", [*UNSHARE, "sh", "-c", 'ip link set lo up && "$@"; exit', "sh",
                           sys.executable, "-B", *sys.argv], {**os.environ, "OWN_HOST": "1"})

from script_fixture import PROMTACT, Case, main  # noqa: E402

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "examples/suites/postgres"
PYTHON = "/usr/bin/python3"
USER = {"user": 65534, "group": 65534, "extra_groups": [4301, 4302]}
SECRET = "s3cret of the user"
SERVER = {"command": ["sh", "-c", "env; : >{data}/up; exec sleep 600"],
          "ready": {"command": ["test", "-e", "{data}/up"], "timeout": "100s"}}
SEND = "echo >/dev/udp/192.0.2.1/9; "
COUNTER = (pathlib.Path(__file__).parent / "testdata/redis_counter.py").read_text()


def processes():
    return {name for name in os.listdir("/proc") if name.isdigit()}


class Host(Case):
    def setUp(self):
        super().setUp()
        socket.sethostname("box")
        (self.home / "hosts").write_text("127.0.0.1 localhost\n198.51.100.7 box.example box\n")
        self.mount("--bind", self.home / "hosts", "/etc/hosts")

    def mount(self, *words):
        subprocess.run(["mount", *words], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", words[-1]], check=True)


class Forward(Host):
    def serve(self, address, port, handle):
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        server = self.enterContext(socket.create_server((address, port), family=family))

        def accept():
            with contextlib.suppress(OSError):
                while True:
                    threading.Thread(target=handle, args=server.accept()[:1], daemon=True).start()
        threading.Thread(target=accept, daemon=True).start()
        self.addCleanup(server.shutdown, socket.SHUT_RDWR)

    def link(self, flags, script):
        prelude = ("import os, socket, subprocess, threading, unittest\n"
                   "raises = unittest.TestCase().assertRaises\n"
                   "def to(port, host='127.0.0.1'):\n"
                   "    return socket.create_connection((host, port), 60)\n")
        return self.start("chaos", "--yes-really", "--loopback", *flags.split(), "--",
                          PYTHON, "-uc", prelude + textwrap.dedent(script))

    @staticmethod
    def echo(connection):
        with connection, contextlib.suppress(OSError):
            while data := connection.recv(65536):
                connection.sendall(data)

    def test_only_the_named_ports_lead_to_the_host_by_any_name(self):
        for port in 7000, 7001:
            self.serve("127.0.0.1", port, self.echo)
        hosts = ["127.0.0.1", "box", "box.example"] + ["::1"] * os.path.exists("/proc/net/if_inet6")
        self.finish(self.link("--forward 7000,7002", f"""
            for host in {hosts}:
                client, data = to(7000, host), os.urandom(3 << 20)
                threading.Thread(target=lambda: (client.sendall(data), client.shutdown(1))).start()
                assert client.makefile("rb").read() == data
            raises(ConnectionRefusedError, to, 7001)
            raises(ConnectionResetError, lambda: to(7002).recv(1))
            """), 0, "every connection to port 7002 was refused by the host")
        self.assertIn("198.51.100.7", pathlib.Path("/etc/hosts").read_text())

    def test_last_words_arrive_before_a_reset_and_after_the_test(self):
        def complain(connection):
            connection.recv(1)
            connection.sendall(b"fatal")
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.close()
        self.serve("127.0.0.1", 7000, complain)
        with socket.create_server(("127.0.0.1", 7001)) as sink:
            self.finish(self.link("--forward 7000,7001 --delay 200ms", """
                client = to(7000)
                client.send(b"x")
                assert client.recv(9) == b"fatal"
                raises(ConnectionResetError, client.recv, 1)
                to(7001).send(b"bye")
                os._exit(0)
                """), 0)
            sink.setblocking(False)
            with sink.accept()[0] as connection:
                self.assertEqual(connection.recv(9), b"bye")

    def test_the_server_gets_the_whole_tail_or_else_a_reset(self):
        with socket.create_server(("127.0.0.1", 7000)) as sink:
            script = "client = to(7000); client.sendall(bytes(60_000)); "
            run = self.link("--forward 7000 --rate 200kbit", script)
            with sink.accept()[0] as connection, connection.makefile("rb") as stream:
                self.assertEqual(len(stream.read()), 60_000)
            self.assertNotIn("warning", self.finish(run, 0))
            run = self.link("--forward 7000 --port 7000 --cut --direction requests", script)
            with sink.accept()[0] as connection:
                self.assertRaises(ConnectionResetError, connection.recv, 1)
            self.finish(run, 0, "warning: reset 1 connection to port 7000")

    def test_other_clients_meet_no_fault(self):
        self.serve("127.0.0.1", 7000, self.echo)
        with socket.create_connection(("127.0.0.1", 7000), 60) as other:
            run = self.link("--forward 7000 --reject", """
                raises(ConnectionRefusedError, to, 7000)
                print("refused")
                while not os.path.exists("go"): threading.Event().wait(.02)
                """)
            self.assertIn("refused\n", run.stdout)
            other.send(b"x")
            self.assertEqual(other.recv(1), b"x")
            (self.home / "go").touch()
            self.finish(run, 0)


@unittest.skipUnless(shutil.which("sudo"), "needs sudo")
class Sudo(Host):
    def setUp(self):
        super().setUp()
        self.home.chmod(0o755)
        self.project = self.home / "project"
        self.project.mkdir()
        os.chown(self.project, USER["user"], USER["group"])
        (self.home / "bin").mkdir()
        (self.home / "bin/promtact").touch()
        self.mount("--bind", PROMTACT, self.home / "bin/promtact")
        self.mount("-t", "tmpfs", "-o", "mode=755", "rules", "/etc/sudoers.d")
        self.allow("nobody ALL=(ALL) NOPASSWD: ALL")
        self.environment = {"PATH": f"{self.project}/venv/bin:{self.home}/bin:/usr/bin:/bin",
                            "HOME": str(self.project), "MINE": SECRET}
        (self.project / "s.json").write_text(json.dumps(
            {"seed": "1", "nodes": 1, "tick": "10ms", "steps": 20, "cluster": SERVER}))
        os.chown(self.project / "s.json", USER["user"], USER["group"])

    def allow(self, rule):
        """This sudo would pass on any variable that it is given."""
        pathlib.Path("/etc/sudoers.d/test").write_text(
            f"Defaults !syslog, !env_reset, !fqdn, use_pty, logfile={self.home}/sudo.log\n{rule}\n")

    def as_user(self, *words, **options):
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE,
                   "stderr": subprocess.STDOUT, **options}
        return subprocess.Popen(words, cwd=self.project, env=self.environment, text=True,
                                umask=0o027, start_new_session=True, **USER, **streams)

    def sudo(self, flags, *test):
        return self.as_user("promtact", "chaos", "--yes-really", "--sudo", *flags.split(), "--",
                            *test)

    def assert_nothing_is_left(self, before):
        deadline = time.monotonic() + 60
        while processes() - before and time.monotonic() < deadline:
            time.sleep(.02)
        self.assertEqual(processes() - before, set())
        self.assertEqual([path for path in self.project.rglob("*") if path.lstat().st_uid == 0], [])

    def test_the_test_is_what_it_would_be_without_promtact(self):
        show = ("grep -E '^(Uid|Gid|Groups|Cap[IPEA]|Umask|NoNewPrivs)' /proc/self/status; pwd; "
                "ulimit -Sn; ls /proc/self/fd; env | grep -vi no_proxy | sort")
        plain = self.finish(self.as_user("sh", "-c", show), 0, SECRET, "4301 4302")
        script = f"({show}) >seen; promtact chaos set --cut"
        self.finish(self.sudo("--loopback", "sh", "-ec", script), 1, "in force: --cut", "vacuous")
        self.assertEqual((self.project / "seen").read_text(), plain)
        self.assertNotIn("MINE", (self.home / "sudo.log").read_text())

    def test_a_search_runs_its_test_as_the_user_and_leaves_no_file_of_roots(self):
        before = processes()
        script = (SEND + 'echo "$(id -u) has $MINE" >/dev/stdout; touch made; '
                  'find . >/dev/null && [ "${CHAOS_OUT##*/}" = 0 ]')
        flags = "-c s.json --search --jobs 1 --shrink-time 0 --reruns 0 --junit j.xml --save f.json"
        output = self.finish(self.sudo(flags, "bash", "-c", script), 1, "--yes-really --sudo --")
        self.assertIn(f"  | 65534 has {SECRET}", output)
        self.assertRegex(output, "no faults +pass")  # a test runner can walk the project
        log = (self.project / "chaos-search/runs/0/logs/node-1.log").read_text()
        self.assertIn("SUDO_UID=65534", log)
        self.assertNotIn(SECRET, log)
        self.assert_nothing_is_left(before)

    def test_no_process_outlives_a_signal(self):
        script = ("trap 'touch torn-down; exit' TERM; setsid sleep 600 & echo >started; "
                  "while :; do sleep .02; done")
        for flags in "--loopback", "-c s.json":
            for number, code in (signal.SIGTERM, 143), (signal.SIGKILL, -9):
                before = processes()
                run = self.sudo(flags, "sh", "-c", script)
                while not (self.project / "started").exists() and run.poll() is None:
                    time.sleep(.02)
                run.send_signal(number)
                self.finish(run, code)
                self.assert_nothing_is_left(before)
                self.assertEqual((self.project / "torn-down").exists(), number == signal.SIGTERM)
                for name in "started", "torn-down":
                    (self.project / name).unlink(missing_ok=True)

    def test_the_test_reads_its_terminal_and_gets_ctrl_c(self):
        script = ("trap 'echo torn down; exit 130' INT; echo ask >/dev/stderr; read -r a </dev/tty;"
                  ' echo "got $a"; while :; do sleep .02; done')
        command = 'promtact chaos --yes-really --sudo --loopback -- "$@"'
        # In a pipeline, sudo starts the runner in the background.
        for line, code in (f"exec {command}", 130), (f"{command} | cat", 0):
            before = processes()
            ours, theirs = pty.openpty()
            os.fchown(theirs, USER["user"], -1)
            run = self.as_user("sh", "-c", f'exec <"$0" >"$0" 2>&1; {line}', os.ttyname(theirs),
                               "sh", "-c", script)
            with open(ours, "r+b", buffering=0) as terminal, open(theirs, "rb"):
                for awaited, typed in (b"ask", b"yes\n"), (b"got yes", b"\3"), (b"torn down", b""):
                    self.assertTrue(any(awaited in said for said in terminal))
                    terminal.write(typed)
                self.finish(run, code)
            self.assert_nothing_is_left(before)

    def test_what_cannot_work_is_refused(self):
        self.finish(self.sudo("--loopback", "absent"), 2, "run absent")
        self.finish(self.sudo("-c s.json --node-program", "true"), 2, "node programs run as root")
        self.allow("nobody ALL=(ALL) NOPASSWD: !ALL")
        run = self.sudo("--loopback", "true")
        self.assertIn("sudo did not run", run.communicate()[0])
        self.assertEqual(run.returncode, 77)

    def test_named_files_need_the_users_own_permission(self):
        closed, shared = self.home / "closed", self.home / "shared"
        for folder, mode in (closed, 0o755), (shared, 0o1777), (self.home / "mount", 0o755):
            folder.mkdir()
            folder.chmod(mode)
        report = '<testsuites><testsuite name="other"/></testsuites>'
        for file in closed / "j.xml", shared / "j.xml":
            file.write_text(report)
        secret = self.home / "mount/secret"
        secret.write_text((self.project / "s.json").read_text())
        secret.chmod(0o600)
        for flags in (f"--junit {closed}/j.xml", f"--junit {shared}/j.xml", f"--out {closed}/new",
                      f"--html {closed}/r.html", f"--search --save {closed}/f.json",
                      f"--search --accept {secret}"):
            self.finish(self.sudo("-c s.json " + flags, "true"), 2, "permission denied")
        self.finish(self.sudo(f"-c {secret}", "true"), 2, "permission denied")
        mounts = [{"target": "/m", "from": str(secret.parent)}]
        for fields in ({"files": {"f": {"from": str(secret)}}}, {"root": f"{secret}:tag"},
                       {"root": str(closed), "container": {"mounts": mounts}, "command": None}):
            cluster = {key: value for key, value in {**SERVER, **fields}.items() if value}
            (self.project / "s.json").write_text(json.dumps(
                {"seed": "1", "nodes": 1, "tick": "10ms", "steps": 20, "cluster": cluster}))
            self.finish(self.sudo("-c s.json", "true"), 2, "secret: permission denied")
        self.assertEqual([file.read_text() for file in (*closed.iterdir(), *shared.iterdir())],
                         [report] * 2)

    def start_redis(self):
        if not shutil.which("redis-server"):
            self.skipTest("needs redis-server")
        server = self.as_user("redis-server", "--bind", "127.0.0.1", "--save", "")
        self.enterContext(server)
        self.addCleanup(server.terminate)
        self.assertTrue(any("Ready to accept" in line for line in server.stdout))

    def test_a_default_search_finds_the_bugs_of_a_redis_client_and_passes_its_fix(self):
        self.start_redis()
        before = processes()
        for bug, code, row in (("increments-twice", 1, r"lost-reply +fail .* \(INCR on"),
                               ("keeps-half", 1, "truncated-reply +fail"),
                               ("none", 0, "truncated-reply +pass .* survived 7 of 7")):
            run = self.sudo("--loopback --forward 6379 --search", PYTHON, "-Sc", COUNTER, bug)
            output = self.finish(run, code, "many times against the host's port 6379")
            self.assertRegex(output, row)
            self.assertEqual("reproduced: in 3 of 3" in output, code == 1, output)
        self.assert_nothing_is_left(before)

    def test_the_test_of_the_guide_fails_as_it_says(self):
        if subprocess.call([PYTHON, "-c", "import pytest, redis"]) != 0:
            self.skipTest("needs python3-pytest and python3-redis")
        self.start_redis()
        guide = (EXAMPLE.parents[2] / "docs/chaos/link.md").read_text()
        (self.project / "test_count.py").write_text(guide.split("```python")[1].split("```")[0])
        flags = "--loopback --forward 6379 --search --weights lost-reply --shrink-time 0 --reruns 0"
        self.finish(self.sudo(flags, PYTHON, "-m", "pytest"), 1, "(INCRBY on", "b'6' == b'5'")

    def test_the_postgresql_example_in_a_virtualenv(self):
        servers = glob.glob("/usr/lib/postgresql/*/bin")
        if not servers or subprocess.call([PYTHON, "-c", "import psycopg2, pytest, venv"]) != 0:
            self.skipTest("needs postgresql, python3-psycopg2 and python3-pytest")
        self.environment.update(PGUSER="app", PGDATABASE="postgres")
        self.finish(self.as_user("sh", "-ec", f"""
            {PYTHON} -m venv --without-pip --system-site-packages venv
            {servers[0]}/initdb --no-sync -A trust -U app db
            {servers[0]}/pg_ctl -D db -l db.log -o '-k "" -F -h 127.0.0.1' start"""), 0)
        self.addCleanup(lambda: self.finish(
            self.as_user(f"{servers[0]}/pg_ctl", "-D", "db", "-m", "immediate", "stop"), 0))
        before = processes()
        shutil.copy(EXAMPLE / "test_network_errors.py", self.project)
        os.chown(self.project / "test_network_errors.py", USER["user"], -1)
        output = self.finish(self.sudo("--loopback --forward 5432", "python", "-m", "pytest"), 0,
                             "5 passed")
        self.assertNotIn("warning", output)
        self.assert_nothing_is_left(before)


main()
