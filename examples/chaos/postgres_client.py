# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A client of PostgreSQL for transactions, `bank` and `set`.

It speaks the simple query protocol itself, so it needs no driver.
"""

import argparse
import base64
import hashlib
import hmac
import os
import struct
import time
import unicodedata

from chaos_client import Connection, Denied, Json, Rejected, Uncertain, serve

Rows = list[list[str]]
# SQLSTATEs after which a COMMIT has certainly rolled back: a violated constraint, a serialization
# failure or a deadlock. Not 40003 (completion unknown), class 08 (connection) or an I/O error.
ROLLED_BACK = ("23", "40000", "40001", "40002", "40P01")
# Wrong credentials, an unknown database and a missing privilege.
DENIED = ("28", "3D000", "42501")


def columns_of(row: bytes) -> list[str]:
    columns, at = [], 2
    while at < len(row):
        size = max(struct.unpack_from("!i", row, at)[0], 0)
        columns.append(row[at + 4:at + 4 + size].decode())
        at += 4 + size
    return columns


def fields_of(message: bytes) -> dict[str, str]:
    return {field[:1]: field[1:] for field in message.decode().split("\0")}


class Login:
    """Answers a server that asks for a password: in clear, by MD5 or by SCRAM-SHA-256."""

    def __init__(self, user: str = "", password: str = "", database: str = "") -> None:
        self.user = user or "postgres"
        self.password = password
        self.database = database or self.user
        self.first = b""  # SCRAM's first message

    def startup(self) -> bytes:
        fields = f"user\0{self.user}\0database\0{self.database}\0\0"
        return struct.pack("!i", 3 << 16) + fields.encode()

    def proof(self, challenge: bytes) -> bytes:
        """SCRAM's final message, as in RFC 5802."""
        fields = {field[:1]: field[2:] for field in challenge.split(b",")}
        password = unicodedata.normalize("NFKC", self.password).encode()
        salt = base64.b64decode(fields[b"s"])
        salted = hashlib.pbkdf2_hmac("sha256", password, salt, int(fields[b"i"]))
        key = hmac.digest(salted, b"Client Key", "sha256")
        final = b"c=biws,r=" + fields[b"r"]
        signed = b",".join([self.first, challenge, final])
        signature = hmac.digest(hashlib.sha256(key).digest(), signed, "sha256")
        return final + b",p=" + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature)))

    def answer(self, request: bytes) -> bytes:
        """Empty if the request needs none."""
        done, clear, md5, sasl, sasl_continue, sasl_final = 0, 3, 5, 10, 11, 12
        method, data = int.from_bytes(request[:4], "big"), request[4:]
        if method in (done, sasl_final):
            return b""
        if not self.password:
            raise Denied("the server asks for a password")
        if method == clear:
            return self.password.encode() + b"\0"
        if method == md5:
            stored = hashlib.md5((self.password + self.user).encode()).hexdigest()
            return b"md5%s\0" % hashlib.md5(stored.encode() + data).hexdigest().encode()
        if method == sasl:
            self.first = b"n=,r=" + base64.b64encode(os.urandom(18))
            return b"SCRAM-SHA-256\0" + struct.pack("!i", len(self.first) + 3) + b"n,," + self.first
        if method == sasl_continue:
            return self.proof(data)
        raise Denied(f"the server asks for the unsupported authentication method {method}")


class Postgres:
    def __init__(self, host: str, isolation: str, think: float, port: int = 5432) -> None:
        self.connection = Connection(host, port)
        self.login = Login()
        self.isolation = isolation
        self.think = think
        self.idle = False  # connected, with no request in flight and no transaction open

    def send(self, kind: bytes, body: bytes) -> None:
        self.idle = False
        self.connection.send(kind + struct.pack("!i", len(body) + 4) + body)

    def results(self, commit: bool = False) -> Rows:
        """Reads up to ReadyForQuery."""
        rows: Rows = []
        error: dict[str, str] = {}
        while True:
            kind, size = struct.unpack("!ci", self.connection.read(5))
            body = self.connection.read(size - 4)
            if kind == b"D":
                rows.append(columns_of(body))
            elif kind == b"N" and commit and fields_of(body).get("V") == "WARNING":
                # For example: committed locally, but the wait for a standby was cancelled.
                raise Uncertain(fields_of(body)["M"])
            elif kind == b"E":
                error = fields_of(body)
                if not commit and error["C"].startswith(DENIED):
                    self.connection.close()
                    raise Denied(error["M"])
                if error.get("V") != "ERROR":  # the session ends, perhaps after a commit
                    raise Uncertain(error["M"])
            elif kind == b"R" and (answer := self.login.answer(body)):
                self.send(b"p", answer)
            elif kind == b"Z":
                self.idle = body == b"I"
                if error and commit and not error["C"].startswith(ROLLED_BACK):
                    raise Uncertain(error["M"])
                if error:
                    raise Rejected(error["M"])
                return rows

    def query(self, sql: str) -> Rows:
        self.send(b"Q", sql.encode() + b"\0")
        return self.results(commit=sql == "COMMIT")

    def statement(self, sql: str) -> Rows:
        time.sleep(self.think)
        return self.query(sql)

    def connect(self, deadline: float) -> None:
        if self.connection.open(deadline):
            self.send(b"", self.login.startup())
            self.results()

    def disconnect(self) -> None:
        if not self.idle:
            self.connection.close()

    def list_step(self, f: str, key: int, element: int) -> list[object]:
        if f == "r":
            rows = self.statement(f"SELECT unnest(elements) FROM lists WHERE key = {key}")
            return [f, key, [int(row[0]) for row in rows]]
        if not self.statement(f"UPDATE lists SET elements = elements || {element}::bigint "
                              f"WHERE key = {key} RETURNING key"):
            self.query(f"INSERT INTO lists VALUES ({key}, ARRAY[{element}])")
        return [f, key, element]

    def register_step(self, f: str, key: int, value: int) -> list[object]:
        if f == "r":
            rows = self.statement(f"SELECT value FROM registers WHERE key = {key}")
            return [f, key, int(rows[0][0]) if rows else None]
        self.statement(f"INSERT INTO registers VALUES ({key}, {value}) "
                       f"ON CONFLICT (key) DO UPDATE SET value = {value}")
        return [f, key, value]

    def transfer(self, payer: int, payee: int, amount: int) -> Json:
        # Read, then write: at read committed, this loses updates.
        rows = self.statement(f"SELECT id, balance FROM accounts WHERE id IN ({payer}, {payee})")
        balances = {int(account): int(balance) for account, balance in rows}
        if balances[payer] < amount:
            return {"type": "mismatch"}
        for account, change in sorted([(payer, -amount), (payee, amount)]):
            self.statement(f"UPDATE accounts SET balance = {balances[account] + change} "
                           f"WHERE id = {account}")
        return {}

    def body(self, request: Json) -> Json:
        f = request["f"]
        if f == "txn":
            run = self.register_step if request["workload"] == "rw-register" else self.list_step
            return {"value": [run(*step) for step in request["value"]]}
        if f == "transfer":
            return self.transfer(request["from"], request["to"], request["amount"])
        if f == "read":
            sql = {"set": "SELECT element FROM elements",
                   "bank": "SELECT balance FROM accounts ORDER BY id"}[request["workload"]]
            return {"value": [int(row[0]) for row in self.query(sql)]}
        if f == "setup":
            self.query(f"INSERT INTO accounts SELECT id, {request['balance']} FROM generate_series"
                       f"(0, {request['accounts'] - 1}) id ON CONFLICT DO NOTHING")
        else:
            self.query(f"INSERT INTO elements VALUES ({request['value']})")
        return {}

    def perform(self, request: Json, deadline: float) -> Json:
        try:
            self.connect(deadline)
            self.query("BEGIN ISOLATION LEVEL " + self.isolation)
            try:
                if "pad" in request:  # it goes into the WAL, and so needs no column
                    self.query(f"SELECT pg_logical_emit_message(true, 'pad', '{request['pad']}')")
                reply = self.body(request)
            except Rejected:
                if self.connection.socket:
                    self.query("ROLLBACK")
                raise
        except (OSError, Uncertain) as error:
            raise Rejected(str(error)) from error  # without a COMMIT, nothing takes effect
        self.query("COMMIT")
        return reply


class Failover(Postgres):
    """For a server that may be a standby, or may become one."""

    def body(self, request: Json) -> Json:
        if request["f"] == "status":
            rows = self.query("SELECT pg_walfile_name(pg_current_wal_lsn()) "
                              "WHERE NOT pg_is_in_recovery()")
            # A segment's name starts with its timeline.
            return {"leader": True, "term": int(rows[0][0][:8], 16)} if rows else {"leader": False}
        reply = super().body(request)
        if request["f"] == "read":
            # Synchronous replication protects only commits that write. A plain read may come from
            # a deposed primary, or show a row that no standby has yet.
            self.query("SELECT pg_logical_emit_message(true, 'read', '')")
        return reply


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("host")
    parser.add_argument("--isolation", default="read committed",
                        choices=["read committed", "repeatable read", "serializable"])
    parser.add_argument("--think-ms", type=float, default=0,
                        help="a pause before each statement, so that transactions overlap")
    arguments = parser.parse_args()
    postgres = Postgres(arguments.host, arguments.isolation, arguments.think_ms / 1000)
    serve(postgres.perform, postgres.disconnect, stores_pad=True)


if __name__ == "__main__":
    main()
