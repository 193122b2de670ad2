# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""One NATS server, with a stream that keeps the last message of each subject.

As in a bucket of NATS's own key-value store, a delete publishes an empty message."""

import base64
import json
import os
import re
import socket
from typing import Any

from kv_store import SPACES, Changes, Refusal, Server, UsageError
from kv_workload import main

STREAM = {"name": "S", "subjects": [f"{space}.*" for space in SPACES], "storage": "file",
          "max_msgs_per_subject": 1}
BATCHES_SINCE = [2, 12]


class Nats(Server):
    programs = ("nats-server", "/usr/sbin/nats-server")
    kinds = ("put", "delete", "batch")
    maintenance = ("restart", "update")
    defaults = {"sync_interval": "always"}
    varied = {"compression": ("none", "s2"), "key": ("none", "example")}
    large_value = 600_000  # to fill and compact blocks of several megabytes

    def arguments(self) -> list[str]:
        """Settings go into the block `jetstream`, and `none` leaves one out."""
        block = {name: value for name, value in self.settings.items() if value != "none"}
        self.stream: dict[str, object] = {**STREAM, "compression": block.pop("compression", "none")}
        with open(f"{self.scratch}/conf", "w") as file:
            json.dump({"listen": "127.0.0.1:-1", "jetstream": {**block, "store_dir": self.data}},
                      file, indent=1, ensure_ascii=False)
        return ["-c", file.name]

    def connect(self) -> None:
        ready = re.search(r"client connections on \S+:(\d+).*Server is ready", self.logged(), re.S)
        if not ready:
            raise ConnectionError("the server is not ready")
        self.attach(socket.AF_INET, ("127.0.0.1", int(ready[1])))
        version = json.loads(self.receive().removeprefix(b"INFO"))["version"]
        if list(map(int, version.split(".")[:2])) >= BATCHES_SINCE:
            self.stream["allow_atomic"] = True
        self.send(b'CONNECT {"verbose": false, "headers": true, "no_responders": true}\r\n'
                  b"SUB reply 1\r\n")

    def request(self, subject: str, body: bytes, headers: str = "") -> Any:
        head = f"NATS/1.0\r\n{headers}\r\n" if headers else ""
        verb = f"HPUB {subject} reply {len(head)}" if head else f"PUB {subject} reply"
        self.send(f"{verb} {len(head) + len(body)}\r\n{head}".encode() + body + b"\r\n")
        while not (line := self.receive()).startswith((b"MSG", b"HMSG")):
            if line == b"PING":
                self.send(b"PONG\r\n")
        payload = self.receive(int(line.split()[-1]))
        if line.startswith(b"HMSG"):  # a status, such as that nothing listens to the subject
            raise Refusal(f"{subject}: {payload.decode().strip()}")
        reply = json.loads(payload or "{}")
        if "error" in reply:
            warnings = re.findall(r"\[(?:WRN|ERR)\].*", self.logged())[-2:]
            raise Refusal("\n".join([f"{subject}: {reply['error']['description']}", *warnings]))
        return reply

    def api(self, verb: str, **fields: object) -> Any:
        return self.request(f"$JS.API.STREAM.{verb}.S", json.dumps(fields).encode())

    def create(self) -> None:
        self.api("CREATE", **self.stream)
        self.write("delete", {"a.0": None})  # avoids the finding nats-empty-index

    def update(self) -> None:
        position = self.api("INFO")["state"]["last_seq"]
        self.api("UPDATE", **self.stream, description=f"updated at {position}")

    def write(self, kind: str, changes: Changes) -> None:
        if kind == "batch" and "allow_atomic" not in self.stream:
            raise UsageError("atomic batches need NATS 2.12: set skip=batch")
        batch = os.urandom(8).hex()
        for number, (key, value) in enumerate(changes.items(), 1):
            headers = (f"Nats-Batch-Id: {batch}\r\nNats-Batch-Sequence: {number}\r\n" +
                       "Nats-Batch-Commit: 1\r\n" * (number == len(changes)))
            reply = self.request(key, value or b"", headers if kind == "batch" else "")
        if not reply.get("seq"):
            raise Refusal(f"the reply {reply} is no acknowledgement")

    def read(self) -> dict[str, bytes]:
        keys = self.api("INFO", subjects_filter=">")["state"].get("subjects") or {}
        return {key: base64.b64decode(data) for key in keys
                if (data := self.api("MSG.GET", last_by_subj=key)["message"].get("data"))}


if __name__ == "__main__":
    main(Nats)
