# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A client of etcd's v3 JSON gateway for the workload `log`.

A position is a revision. The entry V puts the key log/V, and the entry -V deletes it.
"""

import argparse
import base64
import http.client
import json
from typing import Optional

from chaos_client import Connection, Json, Rejected, Uncertain, serve
from etcd_client import Etcd, encode
from log_client import Readers, Watch

PREFIX = "log/"
RANGE = {"key": encode(PREFIX), "range_end": encode("log0")}


class EtcdWatch(Watch):
    def __init__(self, options: argparse.Namespace) -> None:
        host, port = options.endpoint.rsplit(":", 1)
        super().__init__(Connection(host, int(port)))
        self.options = options
        self.start = 0
        self.created = False
        self.partial_line = b""

    def subscribe(self, start: Optional[int]) -> None:
        self.start = start or 0
        progress = self.options.progress or self.options.early_progress
        body = json.dumps({"create_request": {
            **RANGE, "start_revision": self.start, "progress_notify": progress}})
        if progress:  # the gateway reads no more requests once it has answered
            body += json.dumps({"progress_request": {}})
        self.connection.send(f"POST /v3/watch HTTP/1.1\r\nHost: {self.options.endpoint}\r\n"
                             f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        head = list(iter(self.connection.read_line, ""))
        if head[0].split()[1] != "200" or "Transfer-Encoding: chunked" not in head:
            raise Rejected(head[0])
        while not self.created:
            self.receive()

    def receive(self) -> None:
        size = int(self.connection.read_line(), 16)
        if size == 0:
            raise Rejected("the server ended the stream")
        chunk = self.connection.read(size + 2)[:-2]
        *lines, self.partial_line = (self.partial_line + chunk).split(b"\n")
        for line in filter(None, lines):
            self.accept(json.loads(line))

    def accept(self, message: Json) -> None:
        result = message.get("result", {})
        if int(result.get("compact_revision", 0)) > 0:
            self.created, self.compacted = True, int(result["compact_revision"])
        elif "header" not in result or result.get("canceled"):
            raise Rejected(json.dumps(message))
        elif result.get("created"):
            self.created = True
        elif result.get("events"):
            for event in result["events"]:
                value = int(base64.b64decode(event["kv"]["key"])[len(PREFIX):])
                sign = -1 if event.get("type") == "DELETE" else 1
                self.entries.append((int(event["kv"]["mod_revision"]), sign * value))
        elif self.created and self.compacted is None:
            revision = int(result["header"]["revision"])
            if revision >= self.start or self.options.early_progress:
                self.entries.append((revision, None))


class EtcdLog:
    def __init__(self, options: argparse.Namespace) -> None:
        self.etcd = Etcd(options.endpoint, serializable=False)
        self.readers = Readers(lambda: EtcdWatch(options))
        self.padding = encode("x" * options.padding)

    def append(self, values: list[int], pad: str) -> Json:
        padding = encode(pad[:len(pad) // len(values)]) or self.padding
        keys = [{"key": encode(f"{PREFIX}{abs(value)}")} for value in values]
        if values[0] < 0:
            reply = self.etcd.post("kv/deleterange", keys[0])
            if not int(reply.get("deleted", 0)):
                raise Uncertain("the key to delete was absent")
        elif len(values) == 1:
            reply = self.etcd.post("kv/put", {**keys[0], "value": padding})
        else:
            reply = self.etcd.post("kv/txn", {"success": [
                {"request_put": {**key, "value": padding}} for key in keys]})
        return {"value": reply["header"]["revision"]}

    def perform(self, request: Json, deadline: float) -> Json:
        if request["f"] in ("watch", "poll"):
            return self.readers.perform(request, deadline)
        self.etcd.connection.timeout = request["timeoutMs"] / 1000
        try:
            if request["f"] == "append":
                return self.append(request["value"], request.get("pad", ""))
            if request["f"] == "end":
                reply = self.etcd.post("kv/range", {"key": encode(PREFIX)})
                return {"value": reply["header"]["revision"]}
            if request["f"] == "compact":
                self.etcd.post("kv/compaction", {"revision": request["position"]})
                return {}
            return self.etcd.perform(request)
        except ConnectionRefusedError as error:
            raise Rejected(str(error)) from error
        except http.client.HTTPException as error:
            raise Uncertain(str(error)) from error


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("endpoint", help="host:port of one member")
    parser.add_argument("--progress", action="store_true", help="ask for progress notifications")
    parser.add_argument("--early-progress", action="store_true",
                        help="the same, and also report those before the start of a watch")
    parser.add_argument("--padding", type=int, default=0, metavar="BYTES", help="of each value")
    log = EtcdLog(parser.parse_args())
    serve(log.perform, log.etcd.connection.close, stores_pad=True)


if __name__ == "__main__":
    main()
