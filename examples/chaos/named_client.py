# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What `cluster.client.name` runs: the clients beside this file, for a whole deployment.

docs/chaos/compose.md describes them. The credentials are in CHAOS_USER, CHAOS_PASSWORD and
CHAOS_DATABASE, and the password must never be printed.
"""

import argparse
import http.client
import os
import sys
import time
from abc import ABC, abstractmethod
from typing import Any, Callable, Sequence

from chaos_client import Connection, Denied, Json, Rejected, Uncertain, serve
from etcd_client import BadReply, Etcd, encode
from nats_client import STREAM, JetStream
from postgres_client import Failover, Login
from redis_client import ErrorReply, call, command_for

Address = tuple[str, int]
FAILURES = (Rejected, Uncertain, OSError)
USER, PASSWORD, DATABASE = (os.environ.get("CHAOS_" + name, "")
                            for name in ("USER", "PASSWORD", "DATABASE"))
TABLES = ("elements (element bigint)", "accounts (id bigint PRIMARY KEY, balance bigint)",
          "lists (key bigint PRIMARY KEY, elements bigint[])",
          "registers (key bigint PRIMARY KEY, value bigint)")


def soon() -> float:
    """The deadline of one step of the setup."""
    return time.monotonic() + 3


class Server(ABC):
    forwards = True  # otherwise only the primary takes requests

    def __init__(self, address: Address) -> None:
        self.address = address

    @abstractmethod
    def perform(self, request: Json, deadline: float) -> Json:
        """Also answers `status`."""

    @abstractmethod
    def close(self) -> None:
        """Makes sure that no late answer is taken for that of the next request."""

    @abstractmethod
    def store(self) -> str:
        """Returns what only the servers of one store have in common, once this one is ready."""

    def prepare(self, servers: Sequence[Any]) -> None:
        """Creates what the workloads need. It may be called again."""


class EtcdServer(Server):
    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self.etcd = Etcd("%s:%d" % address, serializable=False)

    def close(self) -> None:
        self.etcd.connection.close()

    def log_in(self) -> None:
        try:
            reply = self.etcd.post("auth/authenticate",
                                   {"name": USER or "root", "password": PASSWORD})
        except (OSError, http.client.HTTPException) as error:
            refused = isinstance(error, BadReply) and error.status in (400, 412)
            raise (Denied if refused else Rejected)(str(error)) from error
        self.etcd.headers["Authorization"] = reply["token"]

    def ask(self, question: Callable[[], Json], deadline: float) -> Json:
        self.etcd.connection.timeout = max(deadline - time.monotonic(), 0.001)
        if PASSWORD and not self.etcd.headers:
            self.log_in()
        try:
            return question()
        except ConnectionRefusedError as error:
            raise Rejected(str(error)) from error
        except http.client.HTTPException as error:
            if isinstance(error, BadReply) and error.status in (400, 401):
                self.etcd.headers.clear()  # a token expires, and may not survive a restart
            raise Uncertain(str(error)) from error

    def perform(self, request: Json, deadline: float) -> Json:
        return self.ask(lambda: self.etcd.perform(request), deadline)

    def store(self) -> str:
        reply = self.ask(lambda: self.etcd.post("kv/range", {"key": encode("k0")}), soon())
        return str(reply["header"]["cluster_id"])

    def prepare(self, servers: Sequence["EtcdServer"]) -> None:
        # Servers that each run alone with the default settings have the same cluster id.
        members = self.ask(lambda: self.etcd.post("cluster/member/list", {}), soon())["members"]
        if len(members) == 1 < len(servers):
            raise Rejected("the servers are not one store: each is its only member")


class NatsServer(Server):
    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self.stream = JetStream(*address, USER, PASSWORD)

    def close(self) -> None:
        self.stream.connection.close()

    def info(self, deadline: float) -> Any:
        return self.stream.request("$JS.API.STREAM.INFO." + STREAM, {}, deadline)

    def perform(self, request: Json, deadline: float) -> Json:
        if request["f"] != "status":
            return self.stream.perform(request, deadline)
        group = self.info(deadline).get("cluster")
        return {"leader": not group or group.get("leader") == self.stream.server["server_name"]}

    def store(self) -> str:
        try:
            self.stream.request("$JS.API.INFO", {}, soon())
        except OSError as error:
            if self.stream.server and not self.stream.server.get("jetstream"):
                raise Denied("JetStream is not enabled") from error
            raise
        return ""  # prepare() shows that, since all must see one stream

    def prepare(self, servers: Sequence["NatsServer"]) -> None:
        replicas_max = 5
        cluster = self.stream.server.get("cluster")
        peers = [one for one in servers if one.stream.server.get("jetstream")
                 and one.stream.server.get("cluster") == cluster]
        self.stream.create_once(min(len(peers), replicas_max), soon())
        for server in servers:
            server.info(soon())


class OwnSchema(Failover):
    """Keeps away from the tables of the deployment."""

    def body(self, request: Json) -> Json:
        self.query("SET LOCAL search_path = promtact")
        return super().body(request)


class PostgresServer(Server):
    forwards = False

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self.postgres = OwnSchema(address[0], "read committed", 0, address[1])
        self.postgres.login = Login(USER, PASSWORD, DATABASE)

    def close(self) -> None:
        self.postgres.disconnect()

    def perform(self, request: Json, deadline: float) -> Json:
        if request["f"] == "status":
            self.postgres.connect(deadline)
            return Failover.body(self.postgres, request)  # it needs no transaction
        plain = request["workload"] == "set"
        self.postgres.isolation = "read committed" if plain else "serializable"
        return self.postgres.perform(request, deadline)

    def store(self) -> str:
        self.postgres.connect(soon())
        return self.postgres.query("SELECT system_identifier FROM pg_control_system()")[0][0]

    def prepare(self, servers: Sequence["PostgresServer"]) -> None:
        self.postgres.query("CREATE SCHEMA IF NOT EXISTS promtact;" + "".join(
            f"CREATE TABLE IF NOT EXISTS promtact.{table};" for table in TABLES))
        for server in servers:  # a standby may be promoted at once
            server.postgres.connect(soon())
            server.postgres.query("TABLE promtact.elements")


class RedisServer(Server):
    forwards = False

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self.connection = Connection(*address)

    def close(self) -> None:
        self.connection.close()

    def log_in(self) -> None:
        try:
            call(self.connection, "AUTH", *filter(None, [USER, PASSWORD]))
        except ErrorReply as error:  # its text may quote the password
            # A replica or a Sentinel often needs none. Any other refuses the next command.
            if error.code == "WRONGPASS" and not isinstance(self, Sentinel):
                raise Denied("the server refuses the credentials") from None

    def ask(self, text: str, deadline: float) -> Any:
        if self.connection.open(deadline) and PASSWORD:
            self.log_in()
        try:
            return call(self.connection, *text.split())
        except ErrorReply as error:
            if error.code in ("NOAUTH", "NOPERM", "DENIED"):
                raise Denied(str(error)) from error
            raise

    def perform(self, request: Json, deadline: float) -> Json:
        if request["f"] == "status":
            return {"leader": self.ask("ROLE", deadline)[0] == "master"}
        if "pad" in request:
            self.ask("SET pad " + request["pad"], deadline)
        result = self.ask(command_for(request), deadline)
        return {"value": result} if request["f"] == "read" else {}

    def store(self) -> str:
        info = dict(line.partition(":")[::2] for line in self.ask("INFO", soon()).splitlines())
        if info.get("cluster_enabled") != "0":
            raise Denied("it is a Sentinel or in a Redis Cluster, and no plain server")
        if info.get("master_link_status") == "down":
            raise Rejected("the replica has not synchronised yet")
        return str(info["master_replid"])


class Sentinel(RedisServer):
    def watched(self, deadline: float) -> Json:
        rows = self.ask("SENTINEL MASTERS", deadline)
        if len(rows) != 1:
            raise Denied(f"the Sentinel watches {len(rows)} primaries instead of 1")
        return dict(zip(rows[0][::2], rows[0][1::2]))

    def primary(self, deadline: float) -> Address:
        name = self.watched(deadline)["name"]
        host, port = self.ask("SENTINEL GET-MASTER-ADDR-BY-NAME " + name, deadline)
        return host, int(port)


class Deployment:
    def __init__(self, servers: list[Server], sentinels: list[Sentinel]) -> None:
        """The first server is that of the client's node."""
        self.own = servers[0]
        self.servers = servers
        self.sentinels = sentinels
        self.candidates = [] if sentinels else list(servers)  # for the primary, the last one first

    def close(self) -> None:
        for server in (*self.servers, *self.candidates, *self.sentinels):
            server.close()

    def follow_sentinel(self, deadline: float) -> None:
        """If this one does not answer in half of the time, the primary stays the same."""
        try:
            address = self.sentinels[0].primary((time.monotonic() + deadline) / 2)
        except FAILURES:
            self.sentinels[0].close()
            self.sentinels.append(self.sentinels.pop(0))
            return
        if [one.address for one in self.candidates] != [address]:
            self.close()
            self.candidates = [RedisServer(address)]

    def target(self, deadline: float) -> Server:
        if self.own.forwards:
            return self.own
        if self.sentinels:
            self.follow_sentinel(deadline)
        cause = ""
        for server in list(self.candidates):
            try:
                if server.perform({"f": "status"}, deadline)["leader"]:
                    return server
            except FAILURES as error:
                server.close()
                cause = "; %s:%d: %s" % (*server.address, error)
            self.candidates.append(self.candidates.pop(0))
            if time.monotonic() >= deadline:
                break
        raise Rejected("no primary" + cause)

    def perform(self, request: Json, deadline: float) -> Json:
        server = self.own if request["f"] == "status" else self.target(deadline)
        return server.perform(request, deadline)

    def check_servers(self) -> None:
        """Clients of unrelated servers would miss each other's writes, and blame the servers."""
        stores, errors = set(), {}
        for server in self.servers:
            try:
                stores.add(server.store())
            except FAILURES as error:
                errors["%s:%d: %s" % (*server.address, error)] = isinstance(error, Denied)
        if errors:  # while some still start, the account may not exist yet
            hopeless = sum(errors.values()) == len(self.servers)
            raise (Denied if hopeless else Rejected)(next(iter(errors)))
        if len(stores) > 1:
            raise Rejected("the servers are not one store; give clients only to those that are")

    def check_sentinels(self) -> None:
        for sentinel in self.sentinels:
            try:
                known = sentinel.watched(soon())
                if (int(known["num-slaves"]) < len(self.servers) - 1
                        or int(known["num-other-sentinels"]) < len(self.sentinels) - 1):
                    raise Rejected("it is still discovering the deployment")
            except FAILURES as error:
                raise Rejected("the Sentinel %s:%d: %s" % (*sentinel.address, error)) from error

    def set_up(self) -> None:
        """Waits for the servers until the runner ends it, whose report quotes the last line."""
        while True:
            try:
                self.check_servers()
                self.check_sentinels()
                return self.target(soon()).prepare(self.servers)
            except Denied as error:
                sys.exit(f"error: {error}")
            except FAILURES as error:
                print(error, file=sys.stderr, flush=True)
                self.close()
                time.sleep(0.25)


def address_of(text: str) -> Address:
    host, _, port = text.rpartition(":")
    return host, int(port)


def main() -> None:
    kinds: dict[str, Callable[[Address], Server]] = {
        "etcd": EtcdServer, "nats": NatsServer, "postgres": PostgresServer, "redis": RedisServer}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=kinds)
    parser.add_argument("--server", type=address_of, action="append", required=True)
    parser.add_argument("--sentinel", type=address_of, action="append", default=[])
    parser.add_argument("--node", help="the address of the client's node; without it, set up")
    parser.add_argument("--port", type=int, help="of a node that is no --server")
    arguments = parser.parse_args()
    ports, sentinels = dict(arguments.server), arguments.sentinel
    if arguments.node in ports and sentinels:  # so that the clients ask different ones
        first = list(ports).index(arguments.node) % len(sentinels)
        sentinels = sentinels[first:] + sentinels[:first]
    if arguments.node:
        ports = {arguments.node: arguments.port, **ports}
    deployment = Deployment([kinds[arguments.name](one) for one in ports.items()],
                            [Sentinel(one) for one in sentinels])
    if arguments.node:
        serve(deployment.perform, deployment.close, stores_pad=True)
    else:
        deployment.set_up()


if __name__ == "__main__":
    main()
