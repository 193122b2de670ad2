# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The commands and the data directories of the servers that the clients time."""
import os
import subprocess
from contextlib import closing
from pathlib import Path

from clients import FAILURES, Connection, Etcd, Postgres, Promtactd, Redis
from etcd import TESTED
from machine import PEER_ADDRESS, Host, Machine, eventually, run

POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin"), default=Path("/usr/bin"))
CONNECTIONS: dict[str, type[Connection]] = {
    "etcd": Etcd, "postgres": Postgres, "redis": Redis, "promtactd": Promtactd}


def command(server: str, folder: Path, promtact: Path) -> list[object]:
    commands: dict[str, list[object]] = {
        "etcd": [*TESTED.command(folder, [TESTED]), "--snapshot-count=100000"],
        "postgres": [POSTGRES / "postgres", "-D", folder, "-h", TESTED.address, "-p", TESTED.port,
                     "-k", "", "--shared_buffers=4MB", "--dynamic_shared_memory_type=sysv",
                     "--max_parallel_workers_per_gather=0"],
        "redis": ["redis-server", "--dir", folder, "--bind", TESTED.address, "--port", TESTED.port,
                  "--protected-mode", "no"],
        "promtactd": [promtact, "serve", "-id", 1, "-data-dir", folder, "-insecure",
                      "-client-address", f"{TESTED.address}:{TESTED.port}",
                      "-peer-address", f"127.0.0.1:{TESTED.port + 1}"]}
    return commands[server]


def await_start(server: str, process: "subprocess.Popen[str]") -> None:
    def answers() -> bool:
        try:
            with closing(CONNECTIONS[server]()) as connection:
                connection.ask("write")
            return True
        except FAILURES:
            return False

    settled = eventually(lambda: process.poll() is not None or answers())
    if not settled or process.poll() is not None:
        raise RuntimeError(f"{server} did not start")


def make_data(server: str, copy: Path, promtact: Path, model_disk: Path) -> None:
    with Machine(Host(disk=None, root=server != "postgres")) as machine:
        machine.build(promtact, model_disk)
        folder = machine.scratch / "server"
        run(*machine.inside("mkdir", folder))
        if server == "postgres":
            run(*machine.inside("env", "-C", folder, POSTGRES / "initdb", "--no-sync",
                                "--no-locale", "-Atrust", "-Upostgres", "--wal-segsize=4", folder))
            (folder / "pg_hba.conf").write_text(
                f"host all,replication all {PEER_ADDRESS}/32 trust\n")
            make_tables(machine, folder)
        else:
            process = machine.start(*machine.inside(*command(server, folder, promtact)),
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                    preexec_fn=os.setpgrp)
            await_start(server, process)
            if server == "redis":
                with closing(Redis()) as redis:
                    redis.command("EVAL \"for i=1,30000 do redis.call('SET',i,i) end return 0\" 0")
            process.terminate()
            process.wait(60)
        run("cp", "-a", folder, copy)


def make_tables(machine: Machine, folder: Path) -> None:
    """`archive` has 24 MB, so most of a scan comes from the page cache."""
    single = machine.start(*machine.inside(POSTGRES / "postgres", "--single", "-D", folder,
                                           "--exit_on_error=on", "--log_checkpoints=off",
                                           "--wal_level=minimal", "--max_wal_senders=0",
                                           "postgres"),
                           cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
    single.communicate("CREATE TABLE events (value text)\n"
                       "CREATE TABLE archive AS SELECT repeat('x', 1900) AS value "
                       "FROM generate_series(1, 12000)\nVACUUM ANALYZE archive\n")
    if single.returncode != 0:
        raise RuntimeError("PostgreSQL did not make its tables")
