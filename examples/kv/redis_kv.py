# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Redis or Valkey, with a sync of the append-only file for every write."""

import socket
from contextlib import suppress
from typing import Any, Union

from kv_steps import KINDS
from kv_store import Changes, Refusal, Server
from kv_workload import main

SCRIPT = "for i, key in ipairs(KEYS) do redis.call('SET', key, ARGV[i]) end"


class Redis(Server):
    programs = ("redis-server", "valkey-server")
    kinds = KINDS
    maintenance = ("restart", "rewrite")
    defaults = {"appendonly": "yes", "appendfsync": "always", "save": "", "hz": "100"}
    varied = {"aof-use-rdb-preamble": ("yes", "no"), "aof-timestamp-enabled": ("yes", "no"),
              "auto-aof-rewrite-min-size": ("100kb", "64mb")}

    def arguments(self) -> list[str]:
        settings = {**self.settings, "dir": self.data, "port": "0",
                    "unixsocket": f"{self.scratch}/socket"}
        return [word for name, value in settings.items() for word in (f"--{name}", value)]

    def connect(self) -> None:
        self.attach(socket.AF_UNIX, f"{self.scratch}/socket")
        self.call("DBSIZE")  # refused until the files are loaded

    def reply(self) -> Any:
        """An error is returned, so that the rest of an array is still read."""
        line = self.receive()
        kind, rest = line[:1], line[1:]
        if kind == b"*":
            items = [self.reply() for _ in range(int(rest))]
            return next((item for item in items if isinstance(item, Refusal)), items)
        if kind == b"$":
            return None if int(rest) < 0 else self.receive(int(rest))
        return Refusal(rest.decode(errors="replace")) if kind == b"-" else rest

    def call(self, *words: Union[str, bytes]) -> Any:
        parts = [word.encode() if isinstance(word, str) else word for word in words]
        self.send(b"*%d\r\n" % len(parts) +
                  b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts))
        if isinstance(reply := self.reply(), Refusal):
            raise reply
        return reply

    def change(self, changes: Changes) -> None:
        if deleted := [key for key, value in changes.items() if value is None]:
            self.call("DEL", *deleted)
        for key, value in changes.items():
            if value is not None:
                self.call("SET", key, value)

    def write(self, kind: str, changes: Changes) -> None:
        if kind == "load":
            self.call("EVAL", SCRIPT, str(len(changes)), *changes, *filter(None, changes.values()))
        elif kind == "batch":
            self.call("MULTI")
            with suppress(Refusal):  # EXEC then discards the transaction, and is refused too
                self.change(changes)
            self.call("EXEC")
        else:
            self.change(changes)

    def read(self) -> dict[str, bytes]:
        return {key.decode(errors="replace"): self.call("GET", key)
                for key in self.call("KEYS", "*")}

    def rewrite(self) -> None:
        """The next steps race with the rewrite, which is refused while another one runs."""
        with suppress(Refusal):
            self.call("BGREWRITEAOF")


if __name__ == "__main__":
    main(Redis)
