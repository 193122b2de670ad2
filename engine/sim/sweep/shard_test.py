# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""sweep --shard auto under mpirun, and with the variables of Slurm and Kubernetes.

Usage: shard_test.py PROMTACT Launchers|OpenMpi
"""
import ctypes
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

PROMTACT = os.path.abspath(sys.argv.pop(1))
SCENARIO = pathlib.Path(__file__).parents[3] / "examples/scenarios/paxos.json"
SWEEP = "./promtact sweep -c paxos.json --strategy swarm --faults 2 --from 7"
# Open MPI 5 has another launcher, with other names for staying on loopback.
LOCAL = ("--mca plm isolated --mca oob_tcp_if_include lo"
         if shutil.which("orted") else "--prtemca prte_if_include lo")
MPIRUN = f"mpirun --host localhost --oversubscribe --mca btl self {LOCAL}"
NOBODY = 65534
CLONE_NEWNET = 0x40000000


def array(*values: int) -> str:
    names = ("ID", "MIN", "MAX", "STEP", "COUNT")
    return " ".join(f"SLURM_ARRAY_TASK_{name}={value}" for name, value in zip(names, values))


class Sweeps(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(PROMTACT, self.folder)
        shutil.copy(SCENARIO, self.folder)
        self.user = NOBODY if os.geteuid() == 0 else None  # mpirun is not meant for root
        if self.user:
            for path in (self.folder, *self.folder.iterdir()):
                os.chown(path, self.user, -1)

    def shell(self, command: str, code: int = 0) -> str:
        home = str(self.folder)
        done = subprocess.run(command, shell=True, cwd=home, user=self.user, text=True,
                              env={"PATH": os.environ["PATH"], "HOME": home, "TMPDIR": home},
                              stdin=subprocess.DEVNULL, capture_output=True)
        self.assertEqual(done.returncode, code, f"{command}\n{done.stdout}{done.stderr}")
        return done.stderr if code == 2 else done.stdout

    def assert_merges_to_whole(self, seeds: int) -> None:
        merged = json.loads(self.shell("./promtact sweep --json part*.json"))
        whole = json.loads(self.shell(f"{SWEEP} --json --seeds {seeds}"))
        for key in ("wallNs", "shard", "merged"):
            del merged[key], whole[key]
        self.assertEqual(merged, whole)


class OpenMpi(Sweeps):
    def test_merged_equals_unsharded_and_missing_parts_are_named(self) -> None:
        self.shell(f"{MPIRUN} -n 4 {SWEEP} --seeds 101 --shard auto --out part{{shard}}.json")
        self.assert_merges_to_whole(101)
        self.assertIn("missing: shard 0, 2-3", self.shell("./promtact sweep part1.json", 1))

    def test_an_empty_shard_is_no_error(self) -> None:
        output = self.shell(f"{MPIRUN} -n 5 {SWEEP} --seeds 3 --shard auto --out part.json")
        self.assertEqual(output.count("this shard has no seeds"), 2)
        self.assert_merges_to_whole(3)


class Launchers(Sweeps):
    def test_each_launcher_covers_every_seed_once(self) -> None:
        for shard, tasks in [
            ("auto", [array(i, 1, 3, 1, 3) for i in (1, 2, 3)]),
            ("auto", [array(i, 10, 20, 5, 3) for i in (10, 15, 20)]),
            ("auto/4", [f"{array(i, 0, 1, 1, 2)} SLURM_PROCID={rank} SLURM_STEP_NUM_TASKS=2"
                        for i in (0, 1) for rank in (0, 1)]),
            ("auto", [f"PMI_RANK={i} PMI_SIZE=3 SLURM_PROCID=0 SLURM_STEP_NUM_TASKS=1"
                      for i in (0, 1, 2)]),
            ("auto", [f"{array(i, 0, 1, 1, 2)} PMI_RANK={rank} PMI_SIZE=2"
                      for i in (0, 1) for rank in (0, 1)]),
            ("auto/2", [f"JOB_COMPLETION_INDEX={i}" for i in (0, 1)]),
            ("auto", [f"JOB_COMPLETION_INDEX={i} JOB_COMPLETIONS=2" for i in (0, 1)]),
        ]:
            with self.subTest(tasks[0]):
                self.shell("rm -f part*.json")
                for task in tasks:
                    self.shell(f"{task} {SWEEP} --seeds 40 --shard {shard} --out part.json")
                self.assert_merges_to_whole(40)

    def task(self, variables: str, shard: str = "auto", code: int = 0) -> str:
        return self.shell(f"{variables} {SWEEP} --seeds 40 --shard {shard} --out part.json", code)

    def test_resubmitted_tasks_keep_their_shards(self) -> None:
        for shard, ids, again in [
            ("auto", range(4), [(3, 3, 3, 1, 1)]),
            ("auto", range(4), [(0, 0, 0, 1, 1)]),
            ("auto/4", range(1, 5), [(2, 2, 3, 1, 2), (3, 2, 3, 1, 2)]),
            ("auto", range(10, 41, 10), [(20, 20, 20, 1, 1)]),
            ("auto", range(5), [(i, 0, 4, 1, 3) for i in (0, 1, 4)]),
        ]:
            with self.subTest(again):
                self.shell("rm -f part*.json")
                for i in set(ids) - {values[0] for values in again}:
                    self.task(array(i, ids[0], ids[-1], ids.step, len(ids)), shard)
                self.assertIn("missing: shard", self.shell("./promtact sweep part*.json", 1))
                for values in again:
                    self.task(array(*values), shard)
                self.assert_merges_to_whole(40)

    def test_no_shard_replaces_another(self) -> None:
        self.task("PMI_RANK=0 PMI_SIZE=4")
        kept = (self.folder / "part.0.json").read_text()
        for variables in ["PMI_RANK=0 PMI_SIZE=1", "JOB_COMPLETION_INDEX=0 JOB_COMPLETIONS=2",
                          array(3, 3, 3, 1, 1), array(1, 1, 1, 1, 1), array(3, 2, 3, 1, 2)]:
            self.assertIn("--shard I/", self.task(variables, code=2))
        self.assertEqual((self.folder / "part.0.json").read_text(), kept)

    def test_the_merge_decides_whether_a_sweep_is_vacuous(self) -> None:
        (self.folder / "paxos.json").write_text(
            '{"protocol": "paxos", "seed": 1, "nodes": 3, "steps": 9}')
        for i in (0, 1):
            self.shell(f"JOB_COMPLETION_INDEX={i} {SWEEP} --seeds 4 --shard auto/2 --out p.json")
        self.assertIn("goal not reached", self.shell("./promtact sweep p.0.json p.1.json", 1))

    def test_an_unusable_environment_is_refused(self) -> None:
        for variables, shard, named in [
            ("", "auto", "--shard I/N"),
            ("JOB_COMPLETION_INDEX=1", "auto", "auto/N"),
            ("JOB_COMPLETION_INDEX=2", "auto/2", "JOB_COMPLETION_INDEX is 2"),
            ("OMPI_COMM_WORLD_RANK=-1", "auto", "OMPI_COMM_WORLD_RANK"),
            ("OMPI_COMM_WORLD_RANK=1", "auto", "OMPI_COMM_WORLD_SIZE"),
            ("PMI_RANK=1", "auto", "PMI_SIZE"),
            (array(2, 1, 7, 1, 3), "auto", "evenly spaced"),
            (array(1, 1, 1, 0, 1), "auto", "STEP"),
            (array(5, 5, 5, 1, 1), "auto/8", "not 8"),
        ]:
            self.assertIn(named, self.shell(f"{variables} {SWEEP} --shard {shard}", 2))


if "OpenMpi" in sys.argv and not (shutil.which("mpirun") and shutil.which("ompi_info")):
    print("skipped: no Open MPI (apt-get install openmpi-bin)")
    sys.exit(77)
if "OpenMpi" in sys.argv and not shutil.which("orted"):
    # Open MPI 5 uses loopback only where there is no other interface.
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        print("skipped: Open MPI 5 needs a network namespace to stay on loopback")
        sys.exit(77)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
unittest.main()
