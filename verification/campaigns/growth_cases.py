# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The inputs of growth.py. A case writes its input for a scale of 1 or 10, and returns the
arguments to measure. The small input must cost clearly more than the command's start."""

import datetime
import hashlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any, Callable, NamedTuple

TREE = Path(__file__).resolve().parents[2]
Words = tuple[str, ...]
# It keeps its values only in memory, so a restart loses them.
NODE = """from promtact_node import Node, run
class Log(Node):
    def on_start(self):
        self.values = {}
    def on_request(self, request):
        if request.f == "write":
            self.files.append("log", b"x" * 1024)
            self.files.sync("log")
            self.values[request.key] = request.value
        self.reply(request.id, self.values.get(request.key))
run(Log, "log")
"""
# On a runtime, each write also leaves a file, a pending timer and objects on the heap.
ASYNCIO_NODE = """import asyncio, os
from promtact_asyncio import Node, run
class Log(Node):
    values, entries = {}, []
    def on_request(self, request):
        if request.f == "write":
            with open("log", "ab", 0) as log:
                log.write(b"x" * 1024)
                os.fsync(log)
            open(f"file{request.id}", "w").close()
            asyncio.get_running_loop().call_later(3600, int)
            self.entries += [[number] for number in range(100)]
            self.values[request.key] = request.value
        self.reply(request.id, self.values.get(request.key))
run(Log, "log")
"""
NODEJS_NODE = """import fs from "node:fs";
import { Node, run } from "./project/promtact_nodejs/index.mjs";
const [values, entries, log] = [{}, [], fs.openSync("log", "a")];
await run(class extends Node {
    onRequest({ id, f, key, value }) {
        if (f === "write") {
            fs.writeSync(log, "x".repeat(1024));
            fs.fsyncSync(log);
            fs.writeFileSync(`file${id}`, "");
            setTimeout(Object, 3_600_000);
            entries.push(...Array.from({ length: 100 }, (_, number) => [number]));
            values[key] = value;
        }
        this.reply(id, values[key]);
    }
}, { name: "log" });
"""


class CommandFailed(Exception):
    def __init__(self, words: Words, code: int, output: str) -> None:
        super().__init__(f"`{' '.join(words[:2])}` exited with {code}: {output}")
        self.code = code


class Workspace:
    """The directory of one measurement."""

    def __init__(self, promtact: Path, folder: Path) -> None:
        self.promtact, self.folder = promtact, folder
        self.clean_ups: list[Words] = []  # commands that end what the case has started

    def run(self, *words: str, exits: tuple[int, ...] = (0,), under: Words = (),
            output: str = "output") -> None:
        """The file `input` is the standard input."""
        (self.folder / "input").touch()
        # The audit of a runtime's clocks has a fixed cost, which would hide the growth.
        environment = {**os.environ, "PROMTACT_SKIP_CLOCK_CHECK": "1",
                       "XDG_CACHE_HOME": f"{self.folder}/cache",
                       "XDG_STATE_HOME": f"{self.folder}/state"}
        with open(self.folder / "input") as source, open(self.folder / output, "w") as sink:
            done = subprocess.run([*under, self.promtact, *words], cwd=self.folder, stdin=source,
                                  stdout=sink, stderr=subprocess.PIPE, env=environment)
        if done.returncode not in exits:
            said = (self.folder / output).read_bytes()[-300:] + done.stderr[-300:]
            raise CommandFailed(words, done.returncode, said.decode(errors="replace").strip())

    def write(self, name: str, text: str) -> str:
        (self.folder / name).write_text(text)
        return name

    def scenario(self, fields: dict[str, Any]) -> Words:
        return "-c", self.write("scenario.json", json.dumps(fields))


class Case(NamedTuple):
    name: str
    prepare: Callable[[Workspace, int], Words]
    cpu_max: int = 15
    memory_max: int = 15
    exits: tuple[int, ...] = (0,)


def raft(steps: int, clients: int = 6, keys: int = 3) -> dict[str, Any]:
    part = steps // 40
    return {"protocol": "raft", "seed": 1, "nodes": 5, "steps": steps, "dropPermille": 10,
            "maxDelay": 3, "workload": {"clients": clients, "keys": keys, "end": 22 * part},
            "faults": [{"type": "isolate", "nodes": [node + 1], "start": (4 * node + 1) * part,
                        "end": (4 * node + 3) * part} for node in range(5)]}


def simulate_steps(work: Workspace, scale: int) -> Words:
    return "simulate", *work.scenario(raft(14_000 * scale)), "--out", "case.json"


def simulate_keys(work: Workspace, scale: int) -> Words:
    return "simulate", *work.scenario(raft(4000 * scale, clients=60, keys=300 * scale))


def simulate_service(work: Workspace, scale: int) -> Words:
    fields = json.loads((TREE / "examples/scenarios/service-operations.json").read_text())
    del fields["expect"]
    fields["steps"] *= scale
    for fault in fields["faults"]:
        fault.update(start=fault["start"] * scale, end=fault["end"] * scale)
    return "simulate", *work.scenario(fields)


def replay(work: Workspace, scale: int) -> Words:
    work.run(*simulate_steps(work, scale))
    return "replay", "case.json"


def diff(work: Workspace, scale: int) -> Words:
    work.run("simulate", *work.scenario(raft(2000 * scale)), "--out", "case.json")
    return "diff", "case.json", "case.json"


def regress(work: Workspace, scale: int) -> Words:
    work.run("simulate", *work.scenario(raft(1000)), "--out", "case.json")
    (work.folder / "cases").mkdir()
    for number in range(10 * scale):
        shutil.copy(work.folder / "case.json", work.folder / f"cases/{number}.json")
    return "regress", "cases"


def sweep(work: Workspace, fields: dict[str, Any], runs: int) -> Words:
    return "sweep", *work.scenario(fields), "--runs", str(runs), "--jobs", "1", "--twin-every", "0"


def sweep_seeds(work: Workspace, scale: int) -> Words:
    return sweep(work, raft(1000), 20 * scale)


def sweep_leader_faults(work: Workspace, scale: int) -> Words:
    faults = [{"type": "isolate", "nodes": ["leader"], "start": 200 * number + 100,
               "end": 200 * number + 150} for number in range(30 * scale)]
    return sweep(work, {**raft(6600 * scale), "faults": faults,
                        "workload": {"clients": 6, "keys": 3, "end": 6000 * scale}}, 1)


def python_node(work: Workspace) -> Words:
    return "--", sys.executable, work.write("node.py", NODE)


def one_node(steps: int) -> dict[str, Any]:
    return {"seed": 1, "nodes": 1, "steps": steps,
            "workload": {"clients": 3, "keys": 2, "reads": 200_000, "compareAndSets": 0}}


def sweep_appends(work: Workspace, scale: int) -> Words:
    return *sweep(work, one_node(500 * scale), 1), *python_node(work)


def sweep_asyncio(work: Workspace, scale: int) -> Words:
    return (*sweep(work, one_node(1000 * scale), 1), "--", sys.executable, "-m", "promtact_asyncio",
            work.write("node.py", ASYNCIO_NODE))


def sweep_nodejs(work: Workspace, scale: int) -> Words:
    work.run("new", "project", "--template", "nodejs")
    return (*sweep(work, one_node(1000 * scale), 1), "--", "node", "project/promtact_nodejs",
            work.write("node.mjs", NODEJS_NODE))


def shrink(work: Workspace, scale: int) -> Words:
    fields = one_node(400 * scale)
    fields["faults"] = [{"type": "restart", "nodes": [1], "start": 360}]
    fields["workload"].update(keys=8, reads=500_000)
    work.run("simulate", *work.scenario(fields), "--out", "case.json", *python_node(work),
             exits=(1,))
    return "shrink", "case.json", *python_node(work)


def check(work: Workspace, scale: int) -> Words:
    return "check", work.write("history.edn", "".join(
        f"{{:process {process}, :type :{kind}, :f :{call}, :value {value}}}\n"
        for value in range(10_000 * scale) for kind in ("invoke", "ok")
        for process, call in enumerate(("write", "read"))))


def wal_append(work: Workspace, scale: int) -> Words:
    work.run("wal", "create", "log")
    work.write("input", "".join(f"{number:0100}\n" for number in range(100_000 * scale)))
    return "wal", "append", "log"


def wal_reader(verb: str) -> Callable[[Workspace, int], Words]:
    def prepare(work: Workspace, scale: int) -> Words:
        work.run(*wal_append(work, scale))
        return "wal", verb, "log"
    return prepare


def wal_import(work: Workspace, scale: int) -> Words:
    work.run(*wal_reader("export")(work, scale), output="export")
    return "wal", "import", "copy", "--file", "export"


def filled_cluster(work: Workspace, scale: int) -> Words:
    work.run("cluster", "up", "--directory", "cluster", "--nodes", "1")
    work.clean_ups.append(("cluster", "down", "--directory", "cluster"))
    config, value = ("-c", "cluster/cluster.json"), work.write("value", "v" * 500_000)
    for key in range(20 * scale):
        work.run("ctl", *config, "put", f"k{key}", "--value-file", value)
    return config


def ctl_range(work: Workspace, scale: int) -> Words:
    return "ctl", *filled_cluster(work, scale), "range", "--limit", "0"


def backup(work: Workspace, scale: int) -> Words:
    return "backup", "create", *filled_cluster(work, scale), "--file", "backup"


def copy_to_earlier_days(campaign: Path, host: Path, days: int) -> None:
    """Leaves what a nightly run of the gates would have left."""
    day = datetime.datetime.strptime(campaign.name[:8], "%Y%m%d")
    names = [line.split()[1] for line in (campaign / "SHA256SUMS").read_text().splitlines()]
    files = {name: (campaign / name).read_text() for name in names
             if name.endswith(".json") and "/" not in name}
    for back in range(1, days + 1):
        then = day - datetime.timedelta(days=back)
        copy = host / f"{then:%Y%m%d}{campaign.name[8:]}"
        copy.mkdir(parents=True)
        sums = ""
        for name, text in files.items():
            if name != "host.json":
                text = text.replace(f"{day:%Y-%m-%dT}", f"{then:%Y-%m-%dT}")
            (copy / name).write_text(text)
            sums += f"{hashlib.sha256(text.encode()).hexdigest()}  {name}\n"
        (copy / "SHA256SUMS").write_text(sums)


def earlier_runs(work: Workspace, days: int, *gates: str) -> str:
    # Any verdict will do. A short run on a busy disk is undecided, but leaves its measurements.
    work.run("gates", "run", *gates, "--out", "results", "--directory", ".", exits=(0, 1, 77))
    [result] = work.folder.glob(f"results/*/*/{gates[0]}.json")
    copy_to_earlier_days(result.parent, result.parents[1], days)
    return "results"


def probe_small_runs(work: Workspace, scale: int) -> Words:
    return "probe", "--results", earlier_runs(work, 1500 * scale, "uring_probe")


def probe_large_runs(work: Workspace, scale: int) -> Words:
    gates = ("direct_wal", "durable_write_file", "--duration", "1s")
    return "probe", "--results", earlier_runs(work, 200 * scale, *gates)


def gates_summary(work: Workspace, scale: int) -> Words:
    return "gates", "summary", earlier_runs(work, 300 * scale, "uring_probe")


def evidence_accept(work: Workspace, scale: int) -> Words:
    root = work.folder / "root"
    for name in ("results", "docs"):
        shutil.copytree(TREE / name, root / name)
    shutil.copy(TREE / "README.md", root)
    latest = max(root.glob("results/hosts/*/*/disk_at_work.json"), key=lambda one: one.parent.name)
    copy_to_earlier_days(latest.parent, latest.parents[1], 16 * scale)
    return "evidence", "accept", "--root", "root"


def powercut(work: Workspace, scale: int) -> Words:
    writer = (f"set -e; cd {{data}}; for i in $(seq {20 * scale}); do "
              "echo {run}-$i >>log; sync log .; echo {run}-$i; done")
    return ("powercut", "--survives", "power-cut", "--fs", "posix", "--jobs", "1", "--load", "1m",
            "--states", str(50 * scale), "--cuts-per-disk", "1", "--setup", ":>{data}/log",
            "--writer", writer, "--checker", "! grep -avxFf {data}/log {acks}")


def chaos(work: Workspace, scale: int) -> Words:
    fields = {"seed": 1, "nodes": 3, "tick": "10ms", "steps": 300 * scale, "dropPermille": 10}
    return "chaos", *work.scenario(fields), "--yes-really"


# A limit below 15 belongs to an input that the command need not keep, or need not run.
CASES = (
    Case("simulate: steps", simulate_steps),
    Case("simulate: steps and keys", simulate_keys),
    Case("simulate: the service's steps", simulate_service),
    Case("replay: steps", replay),
    Case("diff: steps", diff),
    Case("regress: cases", regress),
    Case("sweep: seeds", sweep_seeds),
    Case("sweep: faults at the leader", sweep_leader_faults),
    Case("sweep: appends in Python", sweep_appends),
    Case("sweep: state in asyncio", sweep_asyncio),
    Case("sweep: state in Node.js", sweep_nodejs),
    Case("shrink: steps after the bug", shrink, cpu_max=3),
    Case("check: operations", check),
    Case("wal append: records", wal_append),
    *(Case(f"wal {verb}: records", wal_reader(verb)) for verb in ("verify", "dump", "export")),
    Case("wal import: records", wal_import),
    Case("ctl range: values", ctl_range, memory_max=3),
    Case("backup create: values", backup),
    Case("probe: small earlier runs", probe_small_runs),
    Case("probe: large earlier runs", probe_large_runs, memory_max=3),
    Case("gates summary: earlier runs", gates_summary, exits=(0, 1, 77)),
    Case("evidence accept: campaigns", evidence_accept),
    Case("powercut: lines and states", powercut),
    Case("chaos: steps", chaos))
