# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Entry points and volumes. Usage: volumes_test.py PROMTACT"""

import json
import os
from typing import Any

from image_fixture import fingerprint, oci, server, tar_of
from script_fixture import Case, main, make_root

POWER = [{"type": "power", "nodes": 1, "start": 0, "end": 1}]
READY = server(":")["ready"]


def await_lines(count: int) -> str:
    return f"until [ $(wc -l <logs/node-1.log) = {count} ]; do sleep 0.02; done"


class ImageCase(Case):
    def setUp(self) -> None:
        super().setUp()
        self.root = self.home / "root"
        make_root(self.root, "1")
        self.db = self.root / "srv/db"
        self.db.mkdir(parents=True, mode=0o750)
        (self.db / "seed").write_text("s")
        os.link(self.db / "seed", self.db / "twin")
        for path in (self.db, self.db / "seed"):
            os.chown(path, 4201, 4300)
        (self.root / "db").symlink_to("/srv/db")
        (self.root / "srv/start").write_text(
            '#!/bin/sh\necho "$@" $PWD $(id -u):$(id -g) $A $HOME; : >$READY; exec sleep 600\n')
        (self.root / "srv/start").chmod(0o755)

    def image(self, name: str = "image", **config: Any) -> str:
        (self.home / name).write_bytes(oci([tar_of(self.root)], **config).archive())
        return name


class EntryPoints(ImageCase):
    def first_line(self, root: str, **fields: Any) -> str:
        cluster = {"root": root, "ready": READY, "env": {"READY": "{data}/ready"}, **fields}
        self.finish(self.chaos(cluster, ":"), 0)
        return self.log("node-1")[0]

    def test_the_image_says_what_the_scenario_does_not(self) -> None:
        root = self.image(Entrypoint=["./start", "{x}"], Cmd=["cmd"], User="keeper:extra",
                          WorkingDir="/srv")
        self.assertEqual(self.first_line(root), "{x} cmd /srv 4201:4301 image /srv/keeper")
        self.assertEqual(self.first_line(root, args=["{id}"], user="0"),
                         "{x} 1 /srv 0:0 image /root")
        self.assertEqual(self.first_line(root, command=["/srv/start"]),
                         "/run/promtact-scenario 0:0 image /root")

    def test_the_image_gives_the_stop_signal_and_the_groups(self) -> None:
        script = ("for n in 2 3 15 37; do trap \"echo $n $(id -G); exit\" $n; done; exec 2>&-; "
                  ": >$READY; while :; do sleep 0.05; done")
        for name, user, line in (("SIGINT", "keeper:keepers", "2 4300"), ("3", "7", "3 0"),
                                 ("rtmin+3", "keeper", "37 4300 4301"), ("", "7", "15 0")):
            root = self.image("image" + name, Cmd=["sh", "-c", script], StopSignal=name, User=user)
            cluster = {"root": root, "ready": READY, "env": {"READY": "{data}/ready"},
                       "actions": [{"type": "restart", "nodes": 1},
                                   {"type": "run", "command": ["mkdir", "out/data/done"]}]}
            wait = "until [ -e data/done ]; do sleep 0.05; done"
            with self.chaos(cluster, wait) as run:
                run.communicate(timeout=200)
            self.assertEqual(self.log("node-1"), [line])
        self.finish(self.chaos({"root": self.image(Cmd=["sh"], StopSignal="SIGNO")}, ":"), 2,
                    '"SIGNO" is no signal')

    def test_options_extend_a_lone_cmd(self) -> None:
        root = self.image(Cmd=["/srv/start", "a"], WorkingDir="/new", User="7",
                          Env=["HOME=/own"])
        self.assertEqual(self.first_line(root, args=["-b"]), "a -b /new 7:0 /own")

    def test_an_older_cache_entry_is_completed(self) -> None:
        root = self.image(Cmd=["/srv/start"])
        expected = self.first_line(root)
        configuration = next(self.cache.glob("*/configuration")).resolve()
        configuration.unlink()
        before = fingerprint(configuration.parent / "files")
        self.assertEqual(self.first_line(root), expected)
        self.assertEqual(fingerprint(configuration.parent / "files"), before)

    def test_what_cannot_run_is_named_before_anything_starts(self) -> None:
        for cluster, phrase in (
                ({"root": "root"}, "has no entry point"), ({"root": None}, "has no image"),
                ({"root": self.image("a", Cmd=["ls"])}, 'entry point: executable "ls"'),
                ({"root": self.image("b", Cmd=["sh"], User="who")}, 'user "who"'),
                (server(":", root="root", volumes=["/version"]), "is not a directory"),
                (server(":", volumes=["db"]), "must be an absolute path"),
                (server(":", volumes=["/a/.."]), "overlaps the mounts")):
            self.finish(self.chaos(cluster, ":"), 2, phrase)
            self.assertFalse(self.out.exists())


class Volumes(ImageCase):
    def test_they_are_seeded_and_lose_only_unsynced_data(self) -> None:
        root = self.image(Volumes={"/db/": {}, "/db/inner": {}, "/sys/fs/cgroup": {}})
        script = ("cd /db; : >inner/a; echo -n x >>seed; sync seed; echo -n y >>/etc/new/lost;"
                  " echo $(cat twin /etc/new/lost)")
        cluster = server(script, root=root, user="keeper", volumes=["/etc/new"],
                         init="cd {data}; set -- * .??*; [ \"$*\" = '* .??*' ]")
        for fs in ("ext4", "posix"):
            self.finish(self.chaos({**cluster, "disk": {"fs": fs}}, await_lines(2) + "; false",
                                   faults=POWER), 1, "volumes/etc/new/lost")
            self.assertEqual(self.log("node-1"), ["sxy", "sxxy"])
            self.assertEqual((self.out / "data/1-volumes/srv/db/seed").read_text(), "sxx")

    def test_the_seed_alone_does_not_make_a_cut_count(self) -> None:
        for fs in ("ext4", "posix"):
            cluster = {"root": "root", "command": ["sleep", "600"], "volumes": ["/db"],
                       "disk": {"fs": fs}}
            self.finish(self.chaos(cluster, ":", faults=POWER), 1, "never fired")

    def test_each_node_has_its_own_and_the_host_is_unchanged(self) -> None:
        before = fingerprint(self.root)
        (self.home / "kept").mkdir()
        new = self.root / "absent/db"
        cluster = server(f"cd {self.db}; echo {{id}} >>seed; cp seed {new}; cat {new}/seed",
                         volumes=[str(self.db), str(new)])
        self.finish(self.chaos(cluster, ": >../kept/file", nodes=2), 0)
        self.assertTrue((self.home / "kept/file").exists())
        self.assertEqual(self.log("node-1") + self.log("node-2"), ["s1", "s2"])
        self.assertEqual(fingerprint(self.root), before)

    def test_an_upgrade_keeps_all_files_and_a_wipe_none(self) -> None:
        script = "for f in /db/seed /other; do echo -n x >>$f; done; echo $(cat /db/seed /other)"
        cluster = server(script, root="root", actions=[
            {"type": "restart", "nodes": 1, "root": self.image(Volumes={"/db": {}}),
             "ready": {"command": ["grep", "sxxxx", "out/logs/node-1.log"]}},
            {"type": "wipe", "nodes": 1, "ready": {"command": READY["command"]}},
            {"type": "run", "command": ["sh", "-c", "echo end >>out/logs/node-1.log"]}])
        process = self.chaos(cluster, await_lines(4) + "; false", nodes=2)
        self.finish(process, 1)
        self.assertEqual(self.log("node-1"), ["sxx", "sxxxx", "sxx", "end"])

    def test_a_trigger_names_a_file_by_its_absolute_path(self) -> None:
        script = "echo up; while sleep 0.02; do echo >/db/seed; done & :"
        fault = {"type": "restart", "nodes": 1, "on": {"event": "write", "match": "/srv/db/s*"}}
        self.finish(self.chaos(server(script, root="root", volumes=["/db"]), await_lines(2),
                               faults=[fault], steps=20000), 0, "/srv/db/seed")


class PowerCuts(ImageCase):
    def powercut(self, code: int, *words: str) -> str:
        return self.finish(self.start("powercut", *words), code)

    def test_a_writer_on_the_host_is_tested_in_its_volumes(self) -> None:
        before = fingerprint(self.root)
        new = self.root / "absent/db"
        checker = f"[ -s {self.db}/seed ] && while read f; do [ -s {new}/$f ] || exit 1; done"
        for fs in (["posix", "--confirm", "none", "--states", "40"],
                   ["ext4", "--cuts", "2", "--states", "0"]):
            for sync, code, verdict in (("sync $f .", 0, "pass"), (":", 1, "fail")):
                writer = (f"set -e; cd {new}; for f in {{run}}a {{run}}b; do echo v >$f; {sync};"
                          f" echo $f; done; echo >>{self.db}/seed")
                output = self.powercut(code, "--volumes", f"{self.db},{new}", "--writer", writer,
                                       "--checker", checker, "--fs", *fs)
                self.assertIn("result: " + verdict, output)
        self.assertEqual(fingerprint(self.root), before)

    def test_an_entry_point_runs_as_its_user_and_fails_again(self) -> None:
        root = self.image(Cmd=["sh", "-ec", "[ $(id -u)$HOME = 4201/srv/keeper ]; echo new >seed"],
                          User="keeper", WorkingDir="/db", Volumes={"/db": {}})
        for fs in ("posix", "ext4"):
            for words in (["--root", root, "--fs", fs, "--confirm", "none", "--out", fs],
                          ["--recheck", fs + "/failure-1"]):
                output = self.powercut(1, *words)
                self.assertIn("volumes/srv/db/seed", output)
                self.assertIn("result: fail", output)
        self.assertIn("has no volume", self.powercut(2, "--root", self.image(Cmd=["sh"])))

    def test_an_entry_point_that_runs_once_defaults_to_the_model(self) -> None:
        root = self.image(Cmd=["sh", "-c", "echo new >/db/seed"], Volumes={"/db": {}})
        for fields, saved in (({}, True), ({"fs": "ext4"}, False)):
            (self.home / "p.json").write_text(json.dumps({"root": root, **fields}))
            self.powercut(1, "-c", "p.json", "--confirm", "none", "--out", str(saved))
            self.assertEqual((self.home / f"{saved}/failure-1/crash.state").exists(), saved)

    def test_a_disk_that_was_saved_without_volumes_gets_none(self) -> None:
        self.powercut(1, "--root", "root", "--confirm", "none", "--setup", "echo a >f",
                      "--checker", "[ -s f ]", "--", "sh", "-c", "echo b >f")
        saved = self.home / "powercut-out/failure-1"
        self.assertNotIn("volumes", json.loads((saved / "plan.json").read_text()))
        self.powercut(0, "--recheck", str(saved), "--root", self.image(Volumes={"/db": {}}),
                      "--checker", "[ -e {data}/f ]")


main()
