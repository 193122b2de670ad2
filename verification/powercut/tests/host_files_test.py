# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Which writes of `promtact powercut` reach the host: host_files_test.py PROMTACT

SEEDS=FIRST-LAST chooses other sequences of file operations."""

import os
import pathlib
import random
import shutil
import struct
import subprocess

from rootless_test import BECOME, HOST, PROMTACT, USER, Case, main

FIRST, LAST = map(int, os.environ.get("SEEDS", "1-6").split("-"))
MODEL = ("--confirm", "none", "--failed-syncs", "false", "--states", "3", "--jobs", "2")
ACL = "system.posix_acl_access"
FILES = ("a", "b", "acl", "big", "linked", "link", "new", "d/a", "d/new", "d/e/a", "logs/a")
DIRECTORIES = ("d", "d/e", "logs", "fresh")
OPERATIONS = ("echo {t} >{f}", "echo {t} >>{f}", "echo {t} >>{f}", "mv {f} {g}", "cp -p {f} {g}",
              "mv --backup=numbered {f} {d}/", "mv {f} {g}; echo {t} >{f}", "rm {f}", ": >>{f}",
              "ln -f {f} {g}", "ln -sfr {f} {g}", "sed -i 1i{t} {f}", "truncate -s0 {f}",
              "mv {d} {e}", "rm -r {d}; mkdir {d}", "cp -a {d} {e}", "rm -r {d}; echo {t} >{d}",
              "rm {f}; mkdir {f}", "chmod 600 {f}")


def operations(draws, role):
    return "".join(
        "(" + draws.choice(OPERATIONS).format(
            t=f"{role}-{step}", **dict(zip("fg", draws.sample(FILES, 2))),
            **dict(zip("de", draws.sample(DIRECTORIES, 2)))) + ") 2>/dev/null\n"
        for step in range(draws.randint(3, 9)))


def describe(path):
    return (path.read_bytes().replace(b"\0", b""), path.stat().st_mode, path.stat().st_uid,
            {name: os.getxattr(path, name) for name in os.listxattr(path)})


def snapshot(top):
    return {path: describe(path) for path in top.rglob("*")
            if not path.is_symlink() and path.is_file()}


def shape(top):
    """Every name with its mode and its distinct lines, since each check adds to a log."""
    def content(path):
        if path.is_symlink():
            return os.readlink(path)
        return path.is_file() and set(describe(path)[0].splitlines())
    return {path: (path.lstat().st_mode, content(path)) for path in top.rglob("*")
            if "powercut-out" not in path.parts and path.name != "twin"}


def lines_of(files):
    return {line for content, *_ in files.values() for line in content.splitlines()}


class AsRoot(Case):
    user, become = 0, ""

    def setUp(self):
        super().setUp()
        self.home.chmod(0o755)
        self.top = self.home / "top"
        self.fill()

    def fill(self):
        shutil.rmtree(self.top, ignore_errors=True)
        for name in ("d/e", "logs", "mounted"):
            (self.top / name).mkdir(parents=True)
        for name in ("a", "b", "acl", "big", "linked", "d/a", "d/e/a", "logs/a"):
            (self.top / name).write_text("\0" * (name == "big") * 1_100_000 + f"user {name}\n")
        os.link(self.top / "linked", self.top / "twin")
        (self.top / "link").symlink_to("b")
        (self.top / "count").touch()
        rows = ((1, 6, -1), (2, 6, USER), (4, 0, -1), (16, 6, -1), (32, 0, -1))
        try:
            os.setxattr(self.top / "acl", ACL, struct.pack("<I" + "HHi" * 5, 2, *sum(rows, ())))
            os.setxattr(self.top / "acl", "user.tag", b"kept")
        except OSError as error:
            self.skipTest(f"needs ACLs and extended attributes: {error}")
        for path in (self.top, *self.top.rglob("*")):
            os.lchown(path, self.user, self.user)

    def powercut(self, *words, code=0, mounts=":"):
        script = HOST.format(mode="666", more=mounts, become=self.become)
        return self.finish(subprocess.Popen(
            ["unshare", "-m", "sh", "-ec", script, PROMTACT, *words], cwd=self.top, text=True,
            env={**os.environ, "HOME": str(self.top), "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT), code)

    def once(self, command, checker, *flags, **more):
        (self.home / "check").write_text(checker + "\ngrep -qx -e old -e new $1/f")
        (self.home / "check").chmod(0o644)
        return self.powercut(
            *MODEL, *flags, "--promise", "atomic", "--setup", "echo old >f",
            "--checker", "sh ../check {data}", "--",
            "sh", "-c", command + "\ncd {data}; echo new >t; sync t; mv t f; sync .", **more)

    def text(self, name):
        return (self.top / name).read_text()

    def test_what_survives_seeded_operations_without_promtact_survives_with_it(self):
        for seed in range(FIRST, LAST + 1):
            draws = random.Random(seed)
            command = operations(draws, "command") if seed % 3 != 0 else ""
            checker = operations(draws, "checker") if seed % 6 != 1 else ""
            with self.subTest(seed=seed, command=command, checker=checker):
                self.fill()
                subprocess.run(["sh", "-c", command + checker], cwd=self.top, check=False)
                bare, whole = snapshot(self.top), shape(self.top)
                self.fill()
                before, nothing = snapshot(self.top), shape(self.top)
                mounts = draws.choice((":", "mount -t tmpfs t mounted"))
                output = self.once(command, checker, mounts=mounts)
                after = snapshot(self.top)
                for path, (content, _, *rest) in before.items():
                    self.assertIn(rest, [list(one[2:]) for one in after.values()
                                         if one[0].startswith(content)], path)
                if not checker:
                    self.assertEqual(after, before)
                # Without root, a directory beside a mount cannot be removed.
                if not command and (not self.user or mounts == ":"):
                    self.assertLessEqual(lines_of(bare), lines_of(after))
                    withheld = "has other hard links" in output
                    self.assertEqual(shape(self.top), nothing if withheld else whole, output)

    def test_a_log_has_the_line_of_every_check_and_a_report_only_the_last(self):
        rights = describe(self.top / "acl")[1:]
        checker = ("mkdir lock || exit; echo 1 >lock/pid; grep -s ran logs/run;"
                   "echo x | tee -a count new acl big linked logs/new >report;"
                   "[ -e table ] || echo heading >table; echo x >>table")
        for _ in range(2):
            self.once("echo ran >>logs/run", checker, "--share", "count",
                      mounts="mount -t tmpfs t mounted")
            shutil.rmtree(self.top / "lock")
            checks = self.text("count")
            self.assertGreater(checks.count("x"), 3)
            for name, start in (("new", ""), ("logs/new", ""), ("table", "heading\n"),
                                ("acl", "user acl\n"), ("big", "user big\n"),
                                ("twin", "user linked\n")):
                self.assertEqual(self.text(name).lstrip("\0"), start + checks, name)
            self.assertEqual(self.text("report"), "x\n")
        self.assertEqual(describe(self.top / "acl")[1:], rights)
        self.assertFalse((self.top / "powercut-out").exists())

    def test_a_log_has_every_check_of_a_store_that_passes_or_fails(self):
        for sync, code in (("sync {data}/{run} {data}", 0), (":", 1)):
            self.fill()
            self.powercut(
                *MODEL[:4], "--states", "3" if self.user or code == 0 else "0",
                "--cuts", "200" if code else "3", "--load", "10ms", "--share", "count", "--writer",
                "echo v >{data}/{run}; " + sync + "; echo {run}", "--checker",
                "echo x | tee -a new >report; echo x >>count;"
                "while read k; do [ -s {data}/$k ] || exit 1; done", code=code)
            checks = self.text("new")
            self.assertTrue(checks.startswith(self.text("count")))  # a cut may stop a check
            self.assertEqual(self.text("report"), "x\n")
        self.powercut("--recheck", "powercut-out/failure-1", code=1)
        self.assertEqual(self.text("new"), checks + "x\n")

    def test_a_moved_file_arrives_with_its_acl(self):
        old = describe(self.top / "acl")
        output = self.once("echo ran >>logs/run", "mv acl logs/; echo new >acl")
        self.assertEqual(describe(self.top / "logs/acl"), old)
        self.assertEqual(self.text("acl"), "new\n")
        self.assertIn(f"in powercut-out/checker-1/previous: {self.top.resolve()}/acl", output)

    def test_a_recovery_adds_nothing_to_a_real_store(self):
        before = snapshot(self.top)
        self.once("echo 1 | tee -a a >>d/a", "cp d/a d/new; mkdir d/x; :>d/x/y; echo 1 >>a-wal")
        kept = f"powercut-out/checker-1/recovery/written{self.top.resolve()}/a-wal"
        self.assertEqual(self.text(kept), "1\n")
        shutil.rmtree(self.top / "powercut-out")
        self.assertEqual(snapshot(self.top), before)

    def test_a_file_that_is_mounted_by_itself(self):
        self.once("echo ran >>a || exit", "echo new >b",
                  mounts="mount --bind d/a a; mount --bind logs/a b")
        kept = f"powercut-out/checker-1/previous{self.top.resolve()}/b"
        self.assertEqual([self.text(name) for name in ("d/a", "logs/a", kept)],
                         ["user d/a\n", "new\n", "user logs/a\n"])

    def test_what_cannot_be_covered_is_read_only_unless_shared(self):
        os.truncate(self.top / "a", 40 << 20)
        stacked = ("mkdir /run/1 /run/2 /run/3 /run/4 /run/5; chmod 777 /run/4;"
                   "mount -t overlay -o lowerdir=/run/1:/run/2 t /run/3;"
                   "mount -t overlay -o lowerdir=/run/3,upperdir=/run/4,workdir=/run/5 t mounted")
        for path, mounts in (("mounted/f", stacked), ("a", "mount --bind a a")):
            command, place = f"echo >>{path} || exit", pathlib.Path(path).parts[0]
            output = self.once(command, "", code=1, mounts=mounts)
            self.assertRegex(output, f"/{place} .*could only read there")
            self.assertEqual((self.top / "a").stat().st_size, 40 << 20)
            self.once(command, "", "--share", place, mounts=mounts)


class WithoutRoot(AsRoot):
    user, become = USER, BECOME


main()
