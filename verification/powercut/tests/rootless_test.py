# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""`promtact powercut` for an ordinary user. Usage: rootless_test.py PROMTACT"""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import tarfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "chaos/tests"))
from script_fixture import CANNOT_TUNE, PROMTACT, Case, main, make_root  # noqa: E402

USER = 54321
BECOME = f"setpriv --reuid {USER} --regid {USER} --clear-groups"
# Only this mount namespace sees the new device node, and a /run in which root has never run a test.
HOST = """mount -t tmpfs -o mode=755 test /run; mkdir /run/service
touch /run/program; mount --bind "$0" /run/program
mknod -m {mode} /run/fuse c 10 229; mount --bind /run/fuse /dev/fuse; {more}
exec {become} /run/program powercut "$@"
"""
SED = ("--setup", "echo old >f", "--", "sed", "-i", "s/old/new/", "f")
ALONE = "verdict of the crash model alone; confirmation on a real file system needs root"


def store(sync: str) -> tuple[str, ...]:
    return ("--states", "40", "--jobs", "2", "--writer",
            f"set -e; for k in {{run}}a {{run}}b; do echo v >{{data}}/$k; {sync}; echo $k; done",
            "--checker", "while read k; do [ -s {data}/$k ] || exit 1; done")


class OrdinaryUser(Case):
    def setUp(self) -> None:
        super().setUp()
        os.chown(self.home, USER, USER)
        probe = f"test -c /dev/fuse && unshare -m {BECOME} unshare -Urmpfn --mount-proc ls -d $PWD"
        if subprocess.run(probe, shell=True, cwd=self.home, capture_output=True).returncode != 0:
            self.skipTest("needs FUSE and unprivileged user namespaces")

    def as_user(self, *words: str, mode: str = "666", more: str = "",
                become: str = BECOME) -> "subprocess.Popen[str]":
        script = HOST.format(mode=mode, more=more, become=become)
        return subprocess.Popen(["unshare", "-m", "sh", "-ec", script, PROMTACT, *words], text=True,
                                env={**os.environ, "HOME": str(self.home), "XDG_CACHE_HOME": "",
                                     "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
                                cwd=self.home, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                start_new_session=True)

    def expect(self, process: "subprocess.Popen[str]", code: int, *phrases: str) -> str:
        """Unlike finish(), this does not skip the test for `denied`."""
        self.addCleanup(process.kill)
        output = process.communicate(timeout=200)[0]
        self.assertEqual(process.returncode, code, output)
        for phrase in phrases:
            self.assertIn(phrase, output)
        return output


class Rootless(OrdinaryUser):
    def test_a_tmpfs_without_attributes_gives_way_to_a_directory_that_is_removed(self) -> None:
        if subprocess.getoutput(f"stat -fc %t {self.home}") not in ("ef53", "58465342", "9123683e"):
            self.skipTest("needs a temporary directory on ext4, XFS or btrfs")
        source = pathlib.Path(__file__).parents[1] / "subjects/testdata/without_call.c"
        subprocess.run(["cc", "-DCALL=SYS_setxattr", "-o", self.home / "old", source], check=True)
        for name in ("tmp", "tmp/promtact-overlay-killed", "tmp/promtact-overlay-notes"):
            (self.home / name).mkdir()
            os.chown(self.home / name, USER, USER)
        os.setxattr(self.home / "tmp/promtact-overlay-killed", "user.promtact.overlay", b"")
        self.expect(self.as_user(
            "--survives", "kill", "--", "sh", "-ec", "grep -q volatile /proc/mounts; mkdir d",
            more="mount --bind tmp /var/tmp", become="./old /usr/bin/env " + BECOME), 0)
        self.assertEqual(os.listdir(self.home / "tmp"), ["promtact-overlay-notes"])

    def test_reads_and_closes_fail_too(self) -> None:
        for call, write in (("read", "cat f | cat - >t; echo new >>t"),
                            ("close", "exec 3>t; echo new >&3; exec 3>&-")):
            self.expect(self.as_user("--setup", "echo old >f", "--", "sh", "-ec",
                                     write + "; sync t; mv t f; sync ."), 1, f' {call}("')

    def test_a_command_fails_and_the_user_owns_the_case(self) -> None:
        for more in ("", "mkdir /run/promtact-powercut"):
            output = self.expect(self.as_user(*SED, more=more), 1, "process    sed", ALONE,
                                 "not tried on a real file system, which needs root")
            self.assertNotIn("could not be read", output)
            self.assertNotIn("cannot keep writes private", output)
        self.assertEqual((self.home / "powercut-out/failure-1/report.html").stat().st_uid, USER)

    def test_a_writer_gets_the_verdict_of_the_model(self) -> None:
        correct = store("sync {data}/$k {data}; ls /run/service >outside")
        self.expect(self.as_user(*correct), 0, ALONE)
        self.assertFalse((self.home / "outside").exists())
        self.expect(self.as_user("--json", *store("sync {data}")), 1, ALONE, "unsynced_data")
        self.expect(self.as_user("--recheck", "powercut-out/failure-1"), 1, "on the saved state")

    def test_root_does_not_change_what_a_program_survives(self) -> None:
        for hazard, code in (("power-cut", 0), ("posix", 1)):
            words = ("--survives", hazard, "--cuts", "1", *store("sync {data}/$k"))
            self.expect(self.as_user(*words), code, "power-cut     survived")
            self.finish(self.start("powercut", *words), code, "power-cut     survived")

    def test_a_command_gets_the_model_also_as_root_with_a_file_of_settings(self) -> None:
        (self.home / "c.json").write_text("{}")
        for sync, code, phrase in ((":", 1, "fail: "), ("sync f", 0, "POSIX permits a loss")):
            words = ("-c", "c.json", "--", "sh", "-ec", "echo new >t; sync t; mv t f; " + sync)
            self.expect(self.as_user(*words), code, phrase)
            self.finish(self.start("powercut", "--out", "of-root", *words), code, phrase)

    def test_root_cannot_change_the_settings_of_the_hosts_kernel(self) -> None:
        script = "set -e; " + CANNOT_TUNE
        self.finish(self.start("powercut", "--survives", "power-cut", "--setup", script,
                               *store(script + "; sync {data}/$k {data}")), 0)

    def test_a_real_file_system_is_denied(self) -> None:
        (self.home / "p.json").write_text(
            json.dumps({"writer": "true", "checker": "true", "fs": "ext4"}))
        for words in (("--fs", "ext4", *store(":")), ("--fs", "posix,xfs", *SED), ("-c", "p.json")):
            self.expect(self.as_user("--json", *words), 77, '"denied"', "needs root", "--fs posix")

    def test_what_the_host_lacks_is_named_or_done_without(self) -> None:
        fuse = ("--recorder", "fuse", *SED)
        self.expect(self.as_user(*fuse, mode="600"), 77, "permission to open /dev/fuse")
        self.expect(self.as_user("--writer", "true", mode="600"), 2, "give a writer and a checker")
        masked = "for p in $(findmnt -nlt proc -o TARGET); do mount -t tmpfs test $p/fs || :; done"
        self.expect(self.as_user(*fuse, more=masked), 77, "unprivileged user namespaces", "/proc")
        ubuntu = ("; mount -t tmpfs test /proc/sys/kernel;"
                  "echo 1 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns")
        self.expect(self.as_user(*fuse, more=masked + ubuntu), 77, "AppArmor restricts them")
        for lack in ({"mode": "600"}, {"more": masked},
                     {"become": "setpriv --bounding-set -sys_admin"}):
            self.expect(self.as_user(*SED, **lack), 1, "recorder      ptrace", ALONE)

    def test_root_without_loop_devices_gets_the_verdict_of_the_model(self) -> None:
        host = {"become": "", "more": "mount -t tmpfs test /dev; mknod /dev/fuse c 10 229;"
                                      "mknod /dev/null c 1 3"}
        for sync, code in (("sync {data}/$k", 0), ("sync {data}", 1)):
            self.expect(self.as_user(*store(sync), **host), code, "model alone", "loop-control")
        self.expect(self.as_user("--fs", "ext4", *store(":"), **host), 77, "loop-control")

    def test_saved_files_of_other_users_are_denied(self) -> None:
        self.finish(self.start("powercut", "--fs", "posix", "--confirm", "none", "--setup",
                               "chown 7 {data}", *store(":")), 1)
        for path in (self.home / "powercut-out").rglob("*"):  # as after sudo
            os.chown(path, USER, USER)
        self.expect(self.as_user("--recheck", "powercut-out/failure-1"), 77, "other users")

    def test_roots_with_files_of_other_users(self) -> None:
        make_root(self.home / "root", "1")
        os.chown(self.home / "root/version", 7, 7)
        with tarfile.open(self.home / "root.tar", "w") as archive:
            archive.add(self.home / "root", ".")
        self.expect(self.as_user("--root", "root.tar", "--", "sh", "-c", "cat /version >f"), 1,
                    "\ncause ")
        self.assertTrue((self.home / ".cache/promtact/rootless").is_dir())
        self.expect(self.as_user("--root", "root", "--", "sync"), 77, "directory of another user")
        subprocess.run(["chown", "-R", f"{USER}:{USER}", self.home / "root"], check=True)
        self.expect(self.as_user("--root", "root", "--", "sh", "-c", "cat /version >f"), 1,
                    "\ncause ")

    def wait_for(self, condition) -> None:
        deadline = time.monotonic() + 120
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.02)

    def processes(self) -> list[str]:
        names = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (process.stat().st_uid == USER
                        and f"HOME={self.home}\0".encode() in (process / "environ").read_bytes()):
                    names.append((process / "comm").read_text().strip())
        return names

    def test_a_signal_ends_every_process(self) -> None:
        for number, code, phrase in ((signal.SIGINT, 130, "interrupted"), (signal.SIGKILL, -9, "")):
            process = self.as_user("--timeout", "10m", "--", "sleep", "600")
            self.addCleanup(process.kill)
            self.wait_for(lambda: "sleep" in self.processes())
            os.killpg(process.pid, number)
            self.expect(process, code, phrase)
            self.wait_for(lambda: not self.processes())


if __name__ == "__main__":
    main()
