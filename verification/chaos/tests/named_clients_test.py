# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Two commands lead from a Compose project of real servers to a verdict, and print no password.

usage: named_clients_test.py PROMTACT

The host's own files serve as each image.
"""

import json
import os
import shutil
import unittest
from unittest import mock

from script_fixture import Case, main

SECRET = "hunter2"
PASSWORD = SECRET + " {id}'\"é"
POSTGRES = "/usr/lib/postgresql/15/bin"
CUT = {"type": "power", "nodes": "leader", "start": 5, "for": "200ms"}


def needs(program):
    return unittest.skipUnless(shutil.which(program), "needs " + program)


def shell(script):
    return ["sh", "-ec", script.replace("$", "$$")]


def redis(flags=""):
    words = ("redis-server --appendonly yes --appendfsync always --repl-diskless-sync-delay 0 "
             + flags).split()
    return {"command": [*words, "--requirepass", PASSWORD, "--masterauth", PASSWORD]}


class NamedClients(Case):
    def verdict(self, name, services, code, *phrases, flags=(), cluster=(), **scenario):
        (self.home / "c.json").write_text(json.dumps({
            "services": {key: {"image": name, "working_dir": "/store", **fields}
                         for key, fields in services.items()},
            "x-promtact": {"scenario": {"steps": 20, **scenario, "cluster": {
                "client": {"minOperations": 20, "timeout": "3s"}, **dict(cluster)}}}}))
        output = self.finish(self.start("compose", "c.json", "--client", name, "--out", "s.json",
                                        "--image", name + "=/", *flags), 0)
        output += self.finish(self.start("chaos", "-c", "s.json", "--yes-really", "--out", "out",
                                         "--junit", "junit.xml"), code, *phrases)
        self.assertNotIn(SECRET, output)
        for file in (*self.out.glob("*.*"), *self.out.glob("logs/*"), self.home / "junit.xml"):
            self.assertFalse(SECRET in file.read_text(errors="replace"), file)

    def refuses_a_wrong_password(self, name, services, cause):
        with mock.patch.dict(os.environ, WRONG=SECRET + "x"):
            self.verdict(name, services, 1, "verdict: error", cause,
                         flags=["--client-password-env", "WRONG"])

    @needs("redis-server")
    def test_redis_loses_writes_only_if_it_does_not_sync(self):
        pair = {"copy": redis("--replicaof main 7000"), "main": redis("--port 7000")}
        self.verdict("redis", pair, 0, faults=[CUT])
        cut = {"type": "power", "nodes": 1, "for": "100ms",
               "on": {"event": "write", "match": "*.aof", "skip": 10}}
        self.verdict("redis", {"db": redis("--appendfsync no")}, 1, "verdict: fail", "lost",
                     faults=[cut], steps=40)
        self.refuses_a_wrong_password("redis", pair, "refuses the credentials")

    @needs("redis-server")
    def test_a_search_keeps_the_password_private_and_says_where_it_is(self):
        self.verdict("redis", {"db": redis()}, 1, "verdict: fail",
                     cluster={"checks": [{"name": "never", "command": ["false"]}]})
        self.home.chmod(0o755)
        (self.home / "s.json").chmod(0o644)
        output = self.finish(self.start(*(
            "chaos -c s.json --yes-really --runs 1 --shrink-time 0 --reruns 0 --out search "
            "--save saved.json --junit search.xml").split()), 1, "holds the client's password")
        self.assertNotIn(SECRET, output)
        copies = {str(file.relative_to(self.home)): file.stat().st_mode & 0o077
                  for file in self.home.rglob("*") if file.name not in ("c.json", "s.json")
                  and file.is_file() and SECRET.encode() in file.read_bytes()}
        self.assertEqual(copies, {"saved.json": 0, "search/runs/1.json": 0})

    @needs("redis-server")
    def test_a_search_kills_the_leader_or_says_that_none_was_reported(self):
        def search(flags, **client):
            command = ("redis-server --bind {address} --protected-mode no --dir {data} "
                       "--appendonly yes --appendfsync always --repl-diskless-sync-delay 0")
            (self.home / "s.json").write_text(json.dumps({
                "seed": 1, "nodes": 2, "tick": "100ms", "steps": 10, "workload": {"type": "set"},
                "cluster": {
                    "command": command.split(), "ready": {"port": 6379},
                    "overrides": [{"nodes": 1, "args": ["--replicaof", "192.0.2.2", "6379"]}],
                    "client": {"name": "redis", "minOperations": 20, "timeout": "3s", **client}}}))
            words = "chaos -c s.json --yes-really --search --weights crash --runs 1 --faults 1"
            return self.finish(self.start(*words.split(), "--longest-run", "2s", *flags), 0)

        output = search([])
        self.assertRegex(output, r"(?s)run 1/\d+, [^\n]*pass; crash 2\b.*kill the leader +pass")
        self.assertNotIn("no leader was reported", output)
        self.assertIn("no leader was reported", search(["--no-checklist"], status=False))

    @needs("redis-server")
    def test_redis_has_registers_and_a_counter(self):
        for workload in ({"type": "register", "deletes": 100000}, {"type": "counter"}):
            self.verdict("redis", {"db": redis()}, 0, workload=workload)

    @needs("redis-server")
    def test_a_reply_that_quotes_the_password_is_not_logged(self):
        server = redis("--rename-command AUTH OTHER")
        self.verdict("redis", {"db": server}, 1, "verdict: error", "NOAUTH")

    @needs("redis-server")
    def test_unrelated_servers_get_no_workload(self):
        two = {"cache": redis(), "queue": redis()}
        self.verdict("redis", two, 1, "at startup", "not one store",
                     cluster={"ready": {"timeout": "5s"}})
        self.verdict("redis", two, 0, flags=["--client-service", "queue"])

    @needs("redis-server")
    def test_clients_follow_a_sentinel_to_the_new_primary(self):
        server = "redis-server --protected-mode no --repl-diskless-sync-delay 0".split()
        watch = shell(": >s.conf; exec redis-server s.conf --sentinel monitor m 172.18.0.2 6379 1 "
                      "--sentinel down-after-milliseconds m 1000")
        services = {"a": {"command": server}, "watch": {"command": watch},
                    "b": {"command": [*server, "--replicaof", "a", "6379"]}}
        promoted = {"type": "run", "retry": True, "command": [
            "sh", "-c", "redis-cli -h b role | grep master && redis-cli -h b get k0 | grep ."]}
        # No write is lost, because none precedes the failover.
        self.verdict("redis", services, 0, steps=60,
                     workload={"type": "register", "keys": 1, "start": 20},
                     cluster={"client": {"groups": [{"nodes": [1, 2]}]}, "actions": [
                         {"type": "stop", "nodes": 1}, promoted, {"type": "retire", "nodes": 1}]})

    @needs("etcdctl")
    def test_etcd_logs_in_again_after_a_cut(self):
        services = {"db": {"environment": {"ETCD_ROOT_PASSWORD": PASSWORD}, "command": shell(
            "unset ETCD_ROOT_PASSWORD; exec etcd --bcrypt-cost 4 --listen-client-urls "
            "http://0.0.0.0:4001 --advertise-client-urls http://db:4001")}}
        services["users"] = {
            "environment": {"P": PASSWORD, "ETCDCTL_ENDPOINTS": "db:4001"}, "restart": "on-failure",
            "command": shell('etcdctl user add "root:$P" || :; etcdctl auth enable')}
        services["app"] = {"image": "app", "command": ["sleep", "600"], "depends_on": {
            "users": {"condition": "service_completed_successfully"}}}
        self.verdict("etcd", services, 0, faults=[CUT], flags=["--image", "app=/"], steps=40,
                     workload={"clients": 1})
        with mock.patch.dict(os.environ, WRONG=SECRET + "x"):
            self.verdict("etcd", services, 1, "verdict: error", "authentication failed",
                         flags=["--image", "app=/", "--client-password-env", "WRONG"])

    @needs("/usr/sbin/nats-server")
    def test_nats_takes_a_password_or_a_token(self):
        for login in (["--user", "u", "--pass", PASSWORD], ["--auth", PASSWORD]):
            services = {"db": {"command": ["nats-server", "-js", "-sd", ".", "-p", "99", *login]}}
            self.verdict("nats", services, 0, faults=[{**CUT, "type": "crash"}])
        self.refuses_a_wrong_password("nats", services, "refuses the credentials")
        self.verdict("nats", {"db": {"command": ["nats-server"]}}, 1, "JetStream is not enabled")

    @needs(POSTGRES + "/postgres")
    def test_postgres_with_each_method_and_workload(self):
        for method, workload in (("scram-sha-256", "set"), ("md5", "list-append"),
                                 ("password", "bank"), ("scram-sha-256", "rw-register")):
            services = {"db": {
                "user": "postgres", "volumes": [{"type": "volume", "target": "/store"}],
                "environment": {"POSTGRES_USER": "me", "POSTGRES_PASSWORD": PASSWORD,
                                "POSTGRES_DB": "postgres", "PGPORT": "99", "PGDATA": "db"},
                "command": shell(
                    f'echo "$POSTGRES_PASSWORD" >pw; [ -e db ] || {POSTGRES}/initdb -N -U me '
                    f"--no-locale -E UTF8 -A {method} --pwfile pw; "
                    f"echo host all all all {method} >db/pg_hba.conf; "
                    f"exec {POSTGRES}/postgres -h '*' -k ''")}}
            self.verdict("postgres", services, 0, workload={"type": workload},
                         faults=[CUT] if workload == "set" else [])
        self.refuses_a_wrong_password("postgres", services, "password authentication failed")


if __name__ == "__main__":
    main()
