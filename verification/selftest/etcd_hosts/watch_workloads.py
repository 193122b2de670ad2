# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The cases of watch_probed.py: routine maintenance, stalls inside servers, and hangs.

The sizes are ours: change them only by the client's waits, never by the watch's answer.
"""
import http.client
import json
import os
import subprocess
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Callable

from clients import Postgres, Redis
from disturbances import Rig, evict
from etcd import TESTED
from machine import PEER_ADDRESS, Part, eventually, run
from servers import POSTGRES

ADDRESS = f"{TESTED.address}:{TESTED.port}"
WHERE = f"-h {TESTED.address} -p {TESTED.port}"
PSQL = f"{POSTGRES}/psql {WHERE} -U postgres -Xw"
READ = "set statement_timeout = 5000; select from events limit 1"
COMMIT = "select pg_advisory_xact_lock(9420); select pg_logical_emit_message(true, 'probe', '')"


def probe_of(server: str, promtact: Path) -> str:
    """Those of docs/hosts/watch.md, with this server's address."""
    return {"etcd": f"http://{ADDRESS}/health",
            "postgres": f'{PSQL} -c "{READ}; {COMMIT}"',
            "redis": f"redis-cli {WHERE} -e get probe",
            "promtactd": f"{promtact} ctl --address {ADDRESS} range --limit 1"}[server]


def quietly(*words: object) -> None:
    done = subprocess.run([str(word) for word in words], stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, text=True, timeout=60)
    if done.returncode != 0:
        raise RuntimeError(f"{words[0]}: {done.stderr}")


def sql(*statements: str) -> None:
    with closing(Postgres()) as session:
        for statement in statements:
            session.query(statement)


def redis(line: str) -> None:
    with closing(Redis()) as connection:
        connection.command(line)


def etcd(path: str, **body: object) -> None:
    with closing(http.client.HTTPConnection(ADDRESS, timeout=30)) as connection:
        connection.request("POST", f"/v3/{path}", json.dumps(body))
        response = connection.getresponse()
        if response.status != 200:
            raise RuntimeError(f"{path}: {response.read()!r}")


@dataclass(frozen=True)
class Operator:
    """Each method raises an error unless the server did what was asked."""
    rig: Rig
    promtact: Path

    def fill(self) -> None:
        server = self.rig.incident.server
        if server == "postgres":
            sql("CREATE TABLE big (id int, value text)",
                "ALTER TABLE big ALTER value SET STORAGE PLAIN",
                "INSERT INTO big SELECT id, repeat('x', 7000) FROM generate_series(1, 25000) id",
                "VACUUM (FREEZE) big", "CHECKPOINT")
        elif server == "redis":
            redis("EVAL \"for i=1,15000 do redis.call('SETRANGE',i,9999,'x') end return 0\" 0")
        elif server == "etcd":
            if not all(TESTED.put(256 << 10) for _ in range(200)):
                raise RuntimeError("etcd refused a write")
        else:
            value = self.rig.machine.scratch / "value"
            for key in range(100):
                value.write_bytes(os.urandom(512 << 10))
                quietly(self.promtact, "ctl", "--address", ADDRESS, "--value-file", value, "put",
                        f"large{key}")

    def postgres_tool(self, line: str) -> None:
        """The cache is cold, as for a database that is larger than memory."""
        evict(self.rig.folder / "base")
        tool, *flags = line.split()
        quietly(POSTGRES / tool, *WHERE.split(), "-Upostgres", *flags)

    def cold_sql(self, *statements: str) -> None:
        evict(self.rig.folder / "base")
        sql(*statements)

    def redis_fork(self, command: str) -> None:
        def state() -> str:
            return run("redis-cli", *WHERE.split(), "info", "persistence")

        redis(command)
        time.sleep(1)
        if not eventually(lambda: "in_progress:1" not in state()) or ":err" in state():
            raise RuntimeError(f"{command} failed")

    def etcd_snapshot(self) -> None:
        quietly(*TESTED.save(self.rig.machine.data / "backup"))

    def etcd_compaction(self) -> None:
        for _ in range(40):
            etcd("kv/put", key="aG90", value="eHh4" * 20_000)
        etcd("kv/compaction", revision=TESTED.status()["header"]["revision"], physical=True)

    def promtactd_backup(self) -> None:
        file = self.rig.machine.data / "backup"
        quietly(self.promtact, "backup", "create", "--address", ADDRESS, "--timeout", "30s",
                "--file", file)
        file.unlink()

    def lock_queue(self) -> None:
        with closing(Postgres()) as report:
            report.query("SET idle_in_transaction_session_timeout = 4000")
            report.query("BEGIN; SELECT count(*) FROM events")
            sql("ALTER TABLE events ADD COLUMN note text")

    def client_pause(self) -> None:
        redis("CLIENT PAUSE 2500")
        redis("PING")

    def hang(self, part: Part) -> None:
        with self.rig.undo:
            self.rig.stop(part)
            time.sleep(4)

    def lost_standby(self) -> None:
        """The probes that the watch gives up must not each keep a connection."""
        sql("ALTER SYSTEM SET synchronous_standby_names = 'lost'", "SELECT pg_reload_conf()")
        time.sleep(13)
        waiting = run(*PSQL.split(), "-Atc", "SELECT count(*) FROM pg_stat_activity "
                      "WHERE application_name = 'psql' AND wait_event = 'SyncRep'")
        sql("ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()")
        if int(waiting) != 1:
            raise RuntimeError(f"{int(waiting)} probes waited for the standby")

    def lost_quorum(self) -> None:
        etcd("cluster/member/add", peerURLs=[f"http://{PEER_ADDRESS}:2380"])
        time.sleep(16)


@dataclass(frozen=True)
class Case:
    name: str  # begins with the server
    model: str
    work: Callable[[Operator], None]
    doing: str = ""  # what the server does in its stall, or its hang; maintenance has none
    flags: str = ""  # of the server
    probe: str = ""  # instead of the guide's


SCRIPT = ("local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end "
          "local stop = now() + 4 while now() < stop do end return 0")
MIGRATION = ("DO $$ BEGIN LOCK events; "
             "WHILE clock_timestamp() < now() + interval '4s' LOOP END LOOP; END $$")
RAW = "--rdbcompression no"  # the values are zeros

CASES = [
    Case("postgres_basebackup", "`pg_basebackup`",
         lambda it: it.postgres_tool("pg_basebackup -c fast -X none -Ft -D -")),
    Case("postgres_dump", "`pg_dump`", lambda it: it.postgres_tool("pg_dump postgres")),
    Case("postgres_vacuum", "VACUUM after deletions",
         lambda it: it.cold_sql("DELETE FROM big WHERE random() < 0.02",
                                "VACUUM (ANALYZE, DISABLE_PAGE_SKIPPING) big")),
    Case("postgres_index", "CREATE INDEX CONCURRENTLY",
         lambda it: it.cold_sql("CREATE INDEX CONCURRENTLY ON big (id)")),
    Case("postgres_checkpoint", "CHECKPOINT after an update of 8 MB",
         lambda it: it.cold_sql("UPDATE big SET id = id WHERE id % 25 = 0", "CHECKPOINT")),
    Case("redis_save", "BGSAVE", lambda it: it.redis_fork("BGSAVE"), flags=f"{RAW} --save"),
    Case("redis_rewrite", "BGREWRITEAOF, with `everysec`",
         lambda it: it.redis_fork("BGREWRITEAOF"), flags=f"{RAW} --appendonly yes --save"),
    Case("etcd_snapshot", "`etcdctl snapshot save` to the same disk", Operator.etcd_snapshot),
    Case("etcd_compaction", "compaction of old revisions", Operator.etcd_compaction),
    Case("promtactd_backup", "`promtact backup create` to the same disk",
         Operator.promtactd_backup),

    Case("redis_script", "a Lua script runs for 4 s", lambda _: redis(f'EVAL "{SCRIPT}" 0'),
         "computing"),
    Case("redis_pause", "CLIENT PAUSE for 2.5 s", Operator.client_pause, "sleeping"),
    Case("postgres_lock_queue", "ALTER TABLE waits 4 s for an idle transaction",
         Operator.lock_queue, "sleeping"),
    Case("postgres_migration", "a procedure locks the table and computes for 4 s",
         lambda _: sql(MIGRATION), "computing"),
    Case("etcd_no_quorum", "a second member is added and never starts", Operator.lost_quorum,
         "sleeping"),
    Case("postgres_no_standby", "its synchronous standby is away for 13 s", Operator.lost_standby,
         "sleeping"),

    Case("postgres_hung_disk", "the disk stops for 4 s, and the probe only reads",
         lambda it: it.hang("disk"), "device", probe=f'{PSQL} -c "{READ}"'),
    Case("redis_paused", "its cgroup is frozen for 4 s, and the probe always succeeds",
         lambda it: it.hang("host"), "stopped", probe="true"),
]
