# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A saved failure is private, can be repeated elsewhere, and its directory can be used again.

usage: saved_failures_test.py PROMTACT
"""

import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest

PROMTACT = os.path.abspath(sys.argv.pop(1))
RELEASED = pathlib.Path(__file__).resolve().parents[1] / "testdata/c11fda1d.tar.gz"
RUN = "chaos --yes-really -c s.json --out out -- false"
INVOKER = 4711 if os.geteuid() == 0 else os.geteuid()
NODE = "cd {data}; mkfifo a z; mkdir sub; echo x >sub/.wal; ln -s absent link; exec sleep 600"


class SavedFailures(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.root = pathlib.Path(scratch.name).resolve()
        self.home = self.root / "runner"
        (self.home / "tests").mkdir(parents=True)
        (self.home / "s.json").write_text(json.dumps({
            "seed": 1, "nodes": 1, "tick": "10ms", "steps": 5,
            "cluster": {"command": ["sh", "-c", NODE], "files": {"key": "text"},
                        "ready": {"command": ["test", "-L", "{data}/link"]}}}))

    def expect(self, line, code, phrase="", cwd=None, umask=0o077):
        done = subprocess.run([PROMTACT, *shlex.split(line)], cwd=cwd or self.home, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, umask=umask,
                              env={**os.environ, "SUDO_UID": "4711", "SUDO_GID": "4712"})
        if done.returncode == 77:
            self.skipTest(done.stdout)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertIn(phrase, done.stdout)

    def expect_private(self, directory):
        for path in (directory, *directory.rglob("*")):
            status, needed = path.lstat(), 0o500 if path.is_dir() else 0o400
            self.assertEqual(status.st_uid, INVOKER, path)
            if not path.is_symlink():
                self.assertEqual(status.st_mode & (needed | 0o6077), needed, path)

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_no_other_user_reads_a_secret_during_or_after_a_run(self):
        for path in (self.root, self.home):
            path.chmod(0o755)
        volume = self.root / "closed/volume"
        volume.parent.mkdir(mode=0o700)
        volume.mkdir()
        (volume / "key").write_text("secret-1")
        scenario = json.loads((self.home / "s.json").read_text())
        scenario["cluster"].update(volumes=[str(volume)], files={"key": "secret-2"},
                                   command=["sh", "-c", "cat {config}/key; " + NODE])
        (self.home / "s.json").write_text(json.dumps(scenario))
        (self.home / "s.json").chmod(0o600)

        def search(user):
            return f"setpriv --reuid {user} --regid {user} --clear-groups grep -rls secret-[12] ."

        self.expect(RUN.replace("false", f"sh -c '{search(65534)} | grep . || exit 9'"), 9, umask=0)
        self.expect(f"powercut --jobs 1 --confirm none --volumes {volume} --junit cut.xml "
                    f"--html cut.html -- sed -i s/e/E/ {volume}/key", 1, umask=0)
        self.assertEqual((self.home / "cut.xml").stat().st_uid, INVOKER)
        self.assertEqual(subprocess.getoutput(f"cd {self.home}; {search(65534)}"), "")
        found = subprocess.getoutput(f"cd {self.home}; {search(INVOKER)}")
        for name in ("node-1.log", "config/1/key", "1-volumes", "old.state"):
            self.assertIn(name, found)

    def test_a_link_in_the_data_gives_away_no_file_outside(self):
        (self.home / "tests/file").write_text("")
        outside = [self.home / "tests", self.home / "tests/file"]
        before = [(path.stat().st_uid, path.stat().st_mode) for path in outside]
        links = f"ln tests/file out/data/1/hard && ln -s {outside[0]} out/data/1/soft && exit 9"
        self.expect(RUN.replace("false", f"sh -c '{links}'"), 9)
        self.assertEqual([(path.stat().st_uid, path.stat().st_mode) for path in outside], before)

    def test_a_power_cut_follows_its_checkout(self):
        (self.home / "tests/check.sh").write_text('grep -qf "$2" "$1/f" || { cat "$2"; exit 1; }')
        (self.home / "values").write_text("old\nnew\n")
        (self.home / "tests/p.json").write_text(json.dumps({
            "setup": "echo old >f", "command": "sed -i s/old/new/ f", "confirm": "none", "jobs": 1,
            "checker": f"sh check.sh {{data}} {self.home}/values"}))
        self.expect("powercut -c tests/p.json --out out", 1)
        self.expect_private(self.home / "out")
        self.home = self.home.rename(self.root / "my laptop")
        case = self.home / "out/failure-1"
        alone = shutil.copytree(case, self.root / "download")
        self.expect(f"powercut --recheck {alone} --html {alone}/report.html", 2, "is read by")
        for _ in ("as saved", "as releases up to 0.3.0 saved it"):
            self.expect(f"powercut --recheck '{case}'", 1, "| new", cwd="/")
            self.expect(f"powercut --recheck {alone}", 1, "| new")
            self.expect(f"powercut --recheck {alone}", 2, "need check.sh", cwd="/")
            self.expect(f"powercut --recheck {alone} --checker true", 0, cwd="/")
            for directory in (case, alone):
                (directory / "plan.origin").unlink(missing_ok=True)

    def test_a_disk_image_may_lose_its_holes(self):
        self.expect("powercut --fs ext4 --jobs 1 --size 320MiB --memory 64MiB --out out "
                    "--setup 'echo old >f' -- sed -i s/old/new/ f", 1)
        self.expect_private(self.home / "out")
        [image] = self.home.glob("out/*/disk.img")
        subprocess.run(["cp", "-r", "--sparse=never", image.parent, self.root / "case"], check=True)
        shutil.rmtree(self.home)
        self.expect("powercut --recheck case", 1, "on the saved disk", cwd=self.root)

    def test_a_chaos_failure_finds_its_programs(self):
        subprocess.run(["tar", "-xzf", RELEASED, "-C", self.home, "chaos"], check=True)
        self.home /= "chaos"
        old = (self.home / "chaos-search").rename(self.root / "old")
        replay = f"chaos --yes-really -c {old}/failure.json --runs 1 --shrink-time 0 --reruns 0"
        self.expect(replay, 1, "lost writes")
        self.expect_private(self.home / "chaos-search")
        new = (self.home / "chaos-search").rename(self.root / "new")
        self.expect(f"chaos --yes-really -c {new}/failure.json", 1, "lost", cwd=self.root)
        (new / "runs/1/notes").write_text("mine")
        self.expect(f"{replay} --out {new}", 3, "runs/1/notes was added")
        (new / "runs/1/notes").rename(new / "runs/notes")
        self.expect(f"{replay} --out {new} --save {new}/failure.json", 1, "lost writes")
        self.assertEqual((new / "runs/notes").read_text(), "mine")
        self.expect(f"chaos --yes-really -c {new}/previous-1/failure.json", 1, "lost")
        self.expect(f"{replay} --save copy.json", 1, "lost writes", umask=0)
        self.expect_private(self.home / "copy.json")  # as the directory above the scenario is

    def test_a_fifo_does_not_end_the_copy_of_a_disk(self):
        scenario = json.loads((self.home / "s.json").read_text())
        scenario["cluster"]["disk"] = {"fs": "ext4"}
        (self.home / "s.json").write_text(json.dumps(scenario))
        self.expect(RUN, 1)
        self.expect_private(self.home / "out")
        self.assertEqual((self.home / "out/data/1/sub/.wal").read_text(), "x\n")
        self.assertTrue((self.home / "out/data/1/link").is_symlink())

    def test_a_reused_directory_keeps_what_the_user_put_there(self):
        out = self.home / "out"
        self.expect(RUN, 1)
        self.expect_private(out)
        for name in ("data/1/sub/notes", "config/notes", "logs/node-2.log", "report.html"):
            (out / name).write_text("mine")
            self.expect(RUN, 3, name + " was added or changed")
            self.assertEqual((out / name).read_text(), "mine")
            self.assertTrue((out / "data/1/sub/.wal").exists())
            (out / name).unlink()
        kept = [out / "notes", out / "logs/notes"]
        for path in kept:
            path.write_text("mine")
            path.chmod(0o600)
        self.expect(RUN, 1, "result:")
        self.assertEqual([path.stat().st_mode & 0o777 for path in kept], [0o600] * 2)

        (out / ".promtact-chaos").write_text("")  # as in releases up to 0.3.0
        (out / "data/notes").write_text("mine")
        os.utime(out / "data/notes", (0, (out / "report.json").stat().st_mtime + 1))
        self.expect(RUN, 3, "data/notes was added or changed")
        os.utime(out / "data/notes", (0, 0))
        self.expect(RUN, 1, "previous-1")
        self.assertEqual((out / "previous-1/data/notes").read_text(), "mine")


if __name__ == "__main__":
    result = unittest.main(exit=False).result
    sys.exit(1 if not result.wasSuccessful() else 77 if result.skipped else 0)
