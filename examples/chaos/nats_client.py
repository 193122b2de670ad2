# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A client of NATS JetStream for the workload `set`. Each element is a subject of one stream."""

import argparse
import json
import sys
import time
import uuid
from typing import Any

from chaos_client import Connection, Denied, Json, Rejected, Uncertain, serve

STREAM = "elements"


class JetStream:
    def __init__(self, host: str, port: int = 4222, user: str = "", password: str = "") -> None:
        self.connection = Connection(host, port)
        self.login: Json = {"user": user, "pass": password} if user else {"auth_token": password}
        self.server: Json = {}  # as it last described itself
        self.inbox = "inbox." + uuid.uuid4().hex
        self.requests = 0

    def request(self, subject: str, body: Json, deadline: float) -> Any:
        if self.connection.open(deadline):
            options = json.dumps({"verbose": False, **self.login})
            self.connection.send(f"CONNECT {options}\r\nSUB {self.inbox}.* 1\r\n".encode())
        self.requests += 1
        reply_to, text = f"{self.inbox}.{self.requests}", json.dumps(body)
        self.connection.send(f"PUB {subject} {reply_to} {len(text)}\r\n{text}\r\n".encode())
        while True:
            words = self.connection.read_line().split()
            if words[0] == "PING":
                self.connection.send(b"PONG\r\n")
            if words[0] == "INFO":
                self.server = json.loads(" ".join(words[1:]))
            if words == ["-ERR", "'Authorization", "Violation'"]:  # the protocol has no codes
                raise Denied("the server refuses the credentials")
            if words[0] != "MSG":
                continue
            payload = self.connection.read(int(words[-1]) + 2)
            if words[1] == reply_to:
                reply = json.loads(payload)
                if "error" in reply:
                    raise Uncertain(reply["error"]["description"])
                return reply

    def publish(self, name: str, deadline: float, pad: str = "") -> int:
        """Returns the message's position in the stream."""
        reply = self.request(f"{STREAM}.{name}", {"pad": pad} if pad else {}, deadline)
        if not reply.get("seq"):
            raise Uncertain("the reply is no acknowledgement")
        return int(reply["seq"])

    def names(self, position: int, deadline: float) -> set[str]:
        """Those of the stream up to `position`, and perhaps later ones."""
        names: set[str] = set()
        offset = 0
        while True:
            info = self.request("$JS.API.STREAM.INFO." + STREAM,
                                {"subjects_filter": STREAM + ".*", "offset": offset}, deadline)
            # Any replica may answer. A page that is older than the last one could skip subjects.
            if info["state"]["last_seq"] < position:
                raise Rejected("the answer came from a replica that lags")
            position = info["state"]["last_seq"]
            page = info["state"].get("subjects") or {}
            if not page:
                raise Rejected("the answer lacks subjects")
            names.update(subject.split(".")[1] for subject in page)
            offset += len(page)
            if offset >= (info.get("total") or info["state"]["num_subjects"]):
                return names

    def perform(self, request: Json, deadline: float) -> Json:
        if request["f"] == "add":
            self.publish(request["value"], deadline, request.get("pad", ""))
            return {}
        # A new leader answers before it has applied its log. This publish waits for that.
        names = self.names(self.publish("barrier", deadline), deadline)
        if "barrier" not in names:
            raise Rejected("the answer lacks the barrier")
        return {"value": sorted(int(name) for name in names - {"barrier"})}

    def create_once(self, replicas: int, deadline: float) -> None:
        stream = {"name": STREAM, "subjects": [STREAM + ".*"], "num_replicas": replicas}
        self.request("$JS.API.STREAM.CREATE." + STREAM, stream, deadline)

    def create(self, replicas: int) -> None:
        """Retries until the cluster has elected the leader that creates streams."""
        for _ in range(30):
            try:
                self.create_once(replicas, time.monotonic() + 1)
                return
            except (Rejected, Uncertain, OSError) as error:
                print(error, file=sys.stderr)
                self.connection.close()
                time.sleep(0.3)
        sys.exit("cannot create the stream")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("host")
    parser.add_argument("--create", type=int, metavar="REPLICAS", help="only create the stream")
    arguments = parser.parse_args()
    stream = JetStream(arguments.host)
    if arguments.create:
        stream.create(arguments.create)
    else:
        serve(stream.perform, stream.connection.close, stores_pad=True)


if __name__ == "__main__":
    main()
