# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A disk of the host cannot be unmounted while a run keeps it alive: host_disks_test.py PROMTACT

The kernel is the judge: it refuses O_EXCL on a device whose file system is alive."""

import ctypes
import os
import subprocess
import time

from rootless_test import USER, OrdinaryUser, main

CLONE_NEWNS = 0x20000


def shell(command):
    return subprocess.run(command, shell=True, capture_output=True, text=True,
                          env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.02)


class PrivateMounts(OrdinaryUser):
    propagation = "private"

    def setUp(self):
        super().setUp()
        self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNS), 0)
        self.disk, self.signs = self.home / "disk", self.home / "signs"
        self.disk.mkdir()
        self.signs.mkdir()
        os.chown(self.signs, USER, USER)
        made = shell(f"set -e; mount --make-rprivate /; mount --make-r{self.propagation} /;"
                     f"cd {self.home}; truncate -s 8M image; mkfs.ext4 -q image;"
                     "mount -o loop image disk; findmnt -no SOURCE disk")
        if made.returncode != 0:
            self.skipTest("needs a loop device with ext4: " + made.stderr)
        self.addCleanup(shell, f"umount --lazy {self.disk}")
        self.device = made.stdout.strip()
        self.addCleanup(os.close, os.open(self.device, os.O_RDONLY))  # so that it stays ours
        self.pause = self.pause_at("began", "go")

    def pause_at(self, sign, answer):
        return f": >{self.signs}/{sign}; until [ -e {self.signs}/{answer} ]; do sleep 0.05; done"

    def is_released(self):
        try:
            os.close(os.open(self.device, os.O_RDONLY | os.O_EXCL))
        except OSError:
            return False
        return True

    def expect_held(self, process):
        self.addCleanup(process.kill)
        wait_until(lambda: (self.signs / "began").exists() or process.poll() is not None)
        during = shell(f"nsenter --mount={self.namespace(process)} umount {self.disk}")
        (self.signs / "go").touch()
        self.finish(process, 0)
        self.assertIn("busy", during.stderr)
        wait_until(lambda: shell(f"umount {self.disk}").returncode == 0)
        wait_until(self.is_released)

    def expect_not_kept_alive(self, start):
        """Mounts the disk at the run's first pause, and tries to unmount it at the second."""
        self.assertEqual(shell(f"umount {self.disk}").returncode, 0)
        process = start()
        self.addCleanup(process.kill)
        wait_until(lambda: (self.signs / "began").exists() or process.poll() is not None)
        self.assertEqual(shell(f"mount {self.device} {self.disk}").returncode, 0)
        (self.signs / "go").touch()
        wait_until(lambda: (self.signs / "again").exists() or process.poll() is not None)
        kept_alive = shell(f"umount {self.disk}").returncode == 0 and not self.is_released()
        (self.signs / "end").touch()
        self.finish(process, 0)
        self.assertTrue((self.signs / "again").exists())
        self.assertFalse(kept_alive)

    def namespace(self, process):
        """as_user() starts the run in a namespace of its own, which is then its host."""
        return f"/proc/{process.pid if process.args[0] == 'unshare' else os.getpid()}/ns/mnt"

    def one_command(self):
        return ("--share", str(self.signs), "--confirm", "none", "--survives", "kill",
                "--setup", "echo old >f; " + self.pause, "--",
                "sh", "-ec", "echo new >t; sync t; mv t f; sync .")

    def test_powercut(self):
        self.expect_held(self.start("powercut", *self.one_command()))

    def test_powercut_without_root(self):
        self.expect_held(self.as_user(*self.one_command()))

    def test_chaos(self):
        self.expect_held(self.chaos({"command": ["sleep", "600"]}, self.pause))

    def test_a_chaos_link(self):
        self.expect_held(self.start("chaos", "--yes-really", "--", "sh", "-c", self.pause))

    def test_a_disk_that_is_mounted_before_the_checks(self):
        self.expect_not_kept_alive(lambda: self.start(
            "powercut", "--checker", self.pause_at("again", "end") + "; grep -qe old -e new f",
            "--promise", "atomic", *self.one_command()))

    def test_a_disk_that_is_mounted_before_a_cluster_starts_again(self):
        self.signs = self.out  # the only place where a node's writes reach the host
        pause = self.pause_at("began", "go")
        trace = "/usr/bin/python3 -Sc 'import ctypes as c, os; os._exit(c.CDLL(None).ptrace(0))'"
        node = {"command": ["sh", "-ec", f"{pause}; {trace}; : >{{data}}/up;"
                            "while sleep 0.1; do echo >{data}/f; done"],
                "ready": {"command": ["sh", "-c", "test -e {data}/up"], "timeout": "2m"}}
        # A tracer keeps the node from using ptrace, so the cluster starts again without one.
        held = {"type": "pause", "nodes": 1, "for": 1, "on": {"event": "write", "match": "f"}}
        writes = "cd data/1; for n in 1 2 3; do rm -f f; until [ -e f ]; do sleep 0.1; done; done"
        load = self.pause_at("again", "end") + "; " + writes
        self.expect_not_kept_alive(lambda: self.chaos(node, load, faults=[held], steps=60000))


class SharedMounts(PrivateMounts):
    propagation = "shared"


main()
