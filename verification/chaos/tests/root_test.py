# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Roots and images in `promtact chaos` and `promtact powercut`. Usage: root_test.py PROMTACT"""

import gzip
import json
import lzma
import os
import pathlib
import random
import shutil
import subprocess
from typing import Any

from image_fixture import (ARCHITECTURE, DIRECTORY, FILE, LINK, SYMLINK, Entry, Layout,
                           configuration, digest, fingerprint, oci, server, tar, tar_of, zstd)
from script_fixture import CANNOT_TUNE, Case, main, make_root


class Directories(Case):
    def setUp(self) -> None:
        super().setUp()
        self.root = self.home / "a:b,c"
        make_root(self.root, "1")

    def test_a_node_sees_its_root_and_leaves_it_unchanged(self) -> None:
        (self.home / "beside").write_text("scenario\n")
        before = fingerprint(self.root)
        cluster = server(
            "echo $(cat /version {config}/c {data}/init /etc/hostname) $(id -u) $(id -G) $HOME"
            " ${OF_HOST-unset} $X; echo x >/dev/null; echo x >/tmp/x; echo x >/dev/shm/x;"
            " cat /proc/sys/kernel/random/boot_id /etc/hosts",
            root=self.root.name, user="keeper", env={"X": "{id}"}, files={"c": "conf\n"},
            init={"command": ["/bin/sh", "-c", "cat /version >{data}/init"]},
            overrides=[
                {"nodes": 2, "user": "0:7",
                 "init": {"command": ["sh", "-c", "cat beside >{data}/init; echo 9 >/version"]},
                 "ready": {"command": ["cat", "/version", "{data}/ready"], "inRoot": True}},
                {"nodes": 3, "root": None, "user": "root", "init": [],
                 "command": ["sh", "-c", "echo $OF_HOST; : >{data}/ready; sleep 600"]}])
        self.finish(self.chaos(cluster, ":", nodes=3), 0, "verdict: pass")
        first, second = self.log("node-1"), self.log("node-2")
        self.assertEqual(first[0], "1 conf 1 promtact-1 4201 4300 4301 /srv/keeper unset 1")
        self.assertEqual(second[0], "9 conf scenario promtact-2 0 7 /root unset 2")
        self.assertEqual(self.log("node-3"), ["1"])
        host = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        self.assertEqual(len({first[1], second[1], host}), 3)
        self.assertIn("192.0.2.3 promtact-3", first)
        self.assertEqual(fingerprint(self.root), before)

    def test_no_program_can_change_the_settings_of_the_hosts_kernel(self) -> None:
        cluster = server(CANNOT_TUNE, setup=["sh", "-ec", CANNOT_TUNE],
                         overrides=[{"nodes": 2, "root": self.root.name}])
        before = os.statvfs("/sys").f_flag
        self.finish(self.chaos(cluster, CANNOT_TUNE, nodes=2), 0, "verdict: pass")
        self.assertEqual(os.statvfs("/sys").f_flag, before)

    def test_a_missing_health_check_of_an_image_is_named(self) -> None:
        container = {"cmd": ["sleep", "600"], "imageHealthcheck": True}
        self.finish(self.chaos({"root": self.root.name, "container": container}, ":"), 1,
                    "verdict: error", "has no HEALTHCHECK")

    def test_a_power_cut_empties_run_and_a_crash_does_not(self) -> None:
        cluster = server("echo -n x >>/run/x; echo -n y >>{data}/disk; sync {data}/disk {data};"
                         " echo $(cat /run/x {data}/disk)", root=self.root.name)
        for fault, second in (("crash", "xxyy"), ("power", "xyy")):
            script = "until [ $(wc -l <logs/node-1.log) = 2 ]; do sleep 0.02; done"
            faults = [{"type": fault, "nodes": 1, "start": 0, "end": 1}]
            self.finish(self.chaos(cluster, script, faults=faults), 0)
            self.assertEqual(self.log("node-1"), ["xy", second])

    def test_a_node_in_a_root_has_its_own_clock(self) -> None:
        cluster = server("date +%s", root=self.root.name, clockOffset="87600h")
        ahead = "[ $(cat logs/node-1.log) -gt $(($(date +%s) + 9999999)) ]"
        self.finish(self.chaos(cluster, ahead), 0)

    def test_what_a_root_lacks_is_named_before_anything_starts(self) -> None:
        for fields, phrase in (({"command": ["ls"]}, 'executable "ls" in the root'),
                               ({"env": {"PATH": "/opt"}}, 'executable "sh" in the root'),
                               ({"user": "nobody"}, 'user "nobody" in the root'),
                               ({"root": "absent"}, "absent"),
                               ({"root": "client.sh"}, "not a whole tar archive")):
            self.finish(self.chaos({**server(":", root=self.root.name), **fields}, ":"), 2, phrase)
            self.assertFalse(self.out.exists())

    def test_powercut_runs_its_commands_in_the_root(self) -> None:
        checker = "while read f; do read v <{data}/$f && [ $v = 1 ] || exit 1; done"
        before = fingerprint(self.root)
        for file_system in (["posix", "--confirm", "none", "--states", "40"],
                            ["ext4", "--cuts", "2", "--states", "0"]):
            for sync, code, verdict in (("sync $f .", 0, "pass: "), (":", 1, "fail: ")):
                writer = ("set -e; cd {data}; for i in 1 2 3; do f={run}-$i; cat /version >$f;"
                          f" echo x >/x; {sync}; echo $f; done; sleep 600")
                self.finish(self.start("powercut", "--root", self.root.name, "--writer", writer,
                                       "--checker", checker, "--fs", *file_system), code, verdict)
        self.assertEqual(fingerprint(self.root), before)


class Images(Case):
    def setUp(self) -> None:
        super().setUp()
        make_root(self.home / "base", "1")
        self.base = tar_of(self.home / "base")

    def run_image(self, data: bytes, script: str = ":", tag: str = "") -> Any:
        (self.home / "image").unlink(missing_ok=True)
        (self.home / "image").write_bytes(data)
        return self.chaos(server(script, root="image" + tag, env={"B": "scenario"}), ":")

    def test_layers_apply_in_order_with_their_whiteouts(self) -> None:
        layers = [
            self.base,
            tar(("d/gone", FILE, b""), ("d/kept", FILE, b"old "), ("o/hidden", FILE, b""),
                ("o/sub/hidden", FILE, b""), ("tree/a/b", FILE, b""), ("real/stays", FILE, b""),
                ("was-link", SYMLINK, "real"), ("link", SYMLINK, "real"),
                ("d/same", LINK, "d/kept")),
            tar(("o/early", FILE, b""), ("o/.wh..wh..opq", FILE, b""), ("d/.wh.gone", FILE, b""),
                (".wh.tree", FILE, b""), ("d/kept", FILE, b"new "), ("d/.wh.kept", FILE, b""),
                ("was-link", DIRECTORY, ""), ("was-link/.wh..wh..opq", FILE, b""),
                ("link/\u00e9", FILE, b""), ("opt/bin/tool", FILE, b"#!/bin/sh\necho $A $B\n"))]
        layers[2] = layers[2].rstrip(b"\0")  # as `umoci insert` writes it
        stored = [gzip.compress(layers[0], 1), lzma.compress(layers[1]), zstd(layers[2])]
        script = "cd /; echo d/* o/* o/.wh* tree* real/*; cat d/kept d/same; tool"
        self.finish(self.run_image(oci(layers, stored).archive(), script), 0)
        self.assertEqual(self.log("node-1"), [
            "d/kept d/same o/early o/.wh* tree* real/stays real/\u00e9", "new old image scenario"])

    def test_each_format_gives_the_same_files(self) -> None:
        def layers(version: str) -> list[bytes]:
            return [self.base, tar(), tar(("version", FILE, version.encode())), tar()]

        old = layers("old")
        name = digest(configuration(old)) + ".json"
        paths = [f"{i}/layer.tar" for i in range(4)]
        manifest = json.dumps([{"Config": name, "Layers": paths}]).encode()
        docker_old = tar(*[(paths[i], FILE, old[i]) for i in range(3)],
                         (paths[3], SYMLINK, "../" + paths[1]), (name, FILE, configuration(old)),
                         ("manifest.json", FILE, manifest))
        new = oci(layers("new")).index()
        new.files["manifest.json"] = json.dumps([{
            "Config": "blobs/sha256/" + digest(configuration(layers("new"))), "RepoTags": None,
            "Layers": ["blobs/sha256/" + digest(one) for one in layers("new")]}]).encode()
        multi = Layout()
        absent = {"digest": "sha256:" + "0" * 64,
                  "platform": {"os": "linux", "architecture": "mips"}}
        ours = multi.image(layers("multi"), platform={"os": "linux", "architecture": ARCHITECTURE})
        multi.index(multi.blob(json.dumps({"manifests": [absent, ours]}).encode()))
        for data, version in ((gzip.compress(docker_old, 1), "old"), (new.archive(), "new"),
                              (multi.archive(), "multi"), (self.base, "1")):
            self.finish(self.run_image(data, "cat /version"), 0)
            self.assertEqual(self.log("node-1"), [version])
        self.finish(self.run_image(Layout().index(absent).archive()), 2, "only for linux/mips")

    def test_a_tag_chooses_between_images(self) -> None:
        layout = Layout()
        layout.index(*[layout.image([self.base, tar(("version", FILE, tag.encode()))],
                                    annotations={"org.opencontainers.image.ref.name": "db:" + tag})
                       for tag in ("a", "b")])
        self.finish(self.run_image(layout.archive()), 2, "several images", "db:a, db:b")
        self.finish(self.run_image(layout.archive(), tag=":c"), 2, 'no image has the tag "c"')
        self.finish(self.run_image(layout.archive(), "cat /version", ":db:b"), 0)
        self.assertEqual(self.log("node-1"), ["b"])

    def test_concurrent_runs_unpack_a_layout_once(self) -> None:
        oci([self.base]).write(self.home / "layout")
        cluster = server("echo changed >/version", root="layout")
        for process in [self.chaos(cluster, ":", f"out{i}") for i in range(3)]:
            self.finish(process, 0)
        self.assertEqual([one.name for one in self.cache.iterdir()],
                         [digest(configuration([self.base]))])
        before = fingerprint(self.cache)
        (self.home / "layout/blobs/sha256" / digest(self.base)).unlink()
        self.finish(self.chaos(server("cat /version", root="layout"), ":"), 0)
        self.assertEqual(self.log("node-1"), ["1"])
        self.assertEqual(fingerprint(self.cache), before)

    def test_no_entry_lands_outside_the_root(self) -> None:
        outside = self.home / "outside"
        outside.mkdir()
        (outside / "victim").write_text("intact")
        up = "../" * 12 + str(outside).lstrip("/")
        before = fingerprint(outside)
        rows: list[list[Entry]] = [
            [("a", SYMLINK, "a"), ("a/new", FILE, b"")], [("..", SYMLINK, str(outside))],
            [("a", DIRECTORY, ""), (".wh...", FILE, b"")],
            [("hard", LINK, up + "/victim")], [("hard", LINK, f"{outside}/victim")],
            [("a", SYMLINK, up), ("hard", LINK, "a/victim")]]
        for row in rows:
            named = f'entry "{row[-1][0]}"'
            self.finish(self.run_image(oci([tar(one) for one in row]).archive()), 2, named)
            if ".wh." not in named:
                self.finish(self.run_image(oci([tar(*row)]).archive()), 2, "layer 1: " + named)
                self.finish(self.run_image(tar(*row)), 2, named)
        manifest = json.dumps([{"Config": up + "/victim", "Layers": []}]).encode()
        self.finish(self.run_image(tar(("manifest.json", FILE, manifest))), 2, "escapes the image")
        self.assertEqual(list(self.cache.iterdir()), [])
        inside = tar((up + "/1", FILE, b""), (f"{outside}/2", FILE, b""), ("/", DIRECTORY, ""),
                     ("a", SYMLINK, str(outside)), ("a/3", FILE, b""), ("b", SYMLINK, up),
                     ("b/4/new", FILE, b""), ("a/5", LINK, "/b/1"), ("a/.wh.victim", FILE, b""),
                     ("b/.wh..wh..opq", FILE, b""))
        self.finish(self.run_image(oci([self.base, inside]).archive(), f"cd {outside}; echo *"), 0)
        self.assertEqual(self.log("node-1"), ["1 2 3 4 5"])
        # A file replaces a link, and is not written through it.
        replaced = tar(("a", SYMLINK, f"{outside}/victim"), ("a", FILE, b"own"))
        self.finish(self.run_image(oci([self.base, replaced]).archive(), "cat /a"), 0)
        self.assertEqual(self.log("node-1"), ["own"])
        self.assertEqual(fingerprint(outside), before)

    def test_a_damaged_image_is_refused(self) -> None:
        layer = tar(("file", FILE, bytes(range(256)) * 400))
        for name in (one for one in oci([layer]).files if one.startswith("blobs")):
            layout = oci([layer])
            layout.files[name] += b" "
            self.finish(self.run_image(layout.archive()), 2, name + " is damaged")
            del layout.files[name]
            self.finish(self.run_image(layout.archive()), 2, "lacks " + name)
        for data, phrase in ((oci([layer], [tar()]).archive(), "configuration says"),
                             (oci([layer], [gzip.compress(layer)[:-200]]).archive(), "layer 1"),
                             (oci([layer]).archive()[:50_000], "truncated"), (b"", "no files")):
            self.finish(self.run_image(data), 2, phrase)
        self.assertEqual(list(self.cache.iterdir()), [])


def contents(root: pathlib.Path) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for parent, directories, files in os.walk(root):
        for path in (pathlib.Path(parent, name) for name in directories + files):
            found[str(path.relative_to(root))] = (
                os.readlink(path) if path.is_symlink()
                else path.is_dir() or (path.read_bytes(), path.stat().st_nlink))
    return found


class RandomLayers(Case):
    def draw(self, dice: random.Random) -> list[Entry]:
        """Even if taken literally, every name stays in the test's own directory."""
        def directory() -> str:
            start = dice.choice(["", "", "./", "../", f"{self.home}/outside/o/o/o/o/o/o/"])
            return start + dice.choice(["", "", "", "a/", "b/", "a/b/", "c//", "b/../"])

        entries: list[Entry] = []
        for number in range(dice.randint(3, 8)):
            files = [name for name, kind, data in entries if kind == FILE and data]
            entries.append(dice.choice([
                (directory() + dice.choice("fgfgfgc"), FILE, b"%d" % dice.getrandbits(30)),
                (directory() + dice.choice("abcf"), DIRECTORY, ""),
                (directory() + dice.choice("abc"), SYMLINK, directory() + dice.choice("cde.")),
                (directory() + ".wh." + dice.choice([*"abfg", ".wh..opq"]), FILE, b""),
                (directory() + f"h{number}", LINK, files[-1]) if files else ("f", FILE, b"f")]))
        return entries

    def test_they_unpack_as_with_umoci(self) -> None:
        """LAYER_SEEDS=FIRST-END chooses other seeds."""
        if not shutil.which("umoci"):
            self.skipTest("needs umoci")
        (self.home / "outside/o/o/o/o/o/o").mkdir(parents=True)
        (self.home / "outside/o/o/o/o/o/o/f").touch()
        before = fingerprint(self.home / "outside")
        seeds = range(*map(int, os.environ.get("LAYER_SEEDS", "0-40").split("-")))
        compared = 0
        for seed in seeds:
            dice = random.Random(seed)
            entries = [self.draw(dice) for _ in range(3)]
            layers = [tar(*one) for one in entries]
            layout, work = Layout(), self.home / str(seed)
            tag = {"org.opencontainers.image.ref.name": "latest"}
            layout.index(layout.image(layers, annotations=tag)).write(work)
            umoci = subprocess.run(["umoci", "raw", "unpack", "--image", work, work / "theirs"],
                                   capture_output=True, check=False)
            output = self.finish(self.chaos({"root": str(work), "command": ["absent"]}, ":"), 2)
            ours = self.cache / digest(configuration(layers)) / "files"
            with self.subTest(seed=seed, entries=entries):
                self.assertEqual(ours.exists(), umoci.returncode == 0, (output, umoci.stderr))
                if ours.exists():
                    self.assertEqual(contents(ours), contents(work / "theirs"))
                    compared += 1
        self.assertGreater(compared, len(seeds) // 2)
        self.assertEqual(fingerprint(self.home / "outside"), before)


main()
