# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A `promtact chaos` client for etcd's v3 JSON gateway. The protocol is in docs/chaos/guide.md."""

import argparse
import base64
import http.client
import json
import sys
from typing import Any

Json = dict[str, Any]


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class BadReply(http.client.HTTPException):
    def __init__(self, text: bytes, status: int) -> None:
        super().__init__(text.decode(errors="replace"))
        self.status = status


class Etcd:
    def __init__(self, endpoint: str, serializable: bool) -> None:
        self.connection = http.client.HTTPConnection(endpoint)
        self.serializable = serializable
        self.headers: dict[str, str] = {}

    def post(self, path: str, body: Json) -> Any:
        self.connection.request("POST", "/v3/" + path, json.dumps(body), self.headers)
        response = self.connection.getresponse()
        text = response.read()
        try:
            reply = json.loads(text)
        except ValueError:
            reply = {}
        # etcd omits empty fields, so an incomplete reply would read as "absent" or "mismatch".
        if response.status != 200 or "header" not in reply.get("result", reply):
            raise BadReply(text, response.status)
        return reply

    def perform(self, request: Json) -> Json:
        if request["f"] == "status":
            status = self.post("maintenance/status", {})
            return {"type": "ok", "term": int(status.get("raftTerm", 0)),
                    "leader": status.get("leader") == status["header"]["member_id"]}
        key = encode(request["key"])
        if request["f"] == "read":
            rows = self.post("kv/range", {"key": key, "serializable": self.serializable}).get("kvs")
            value = base64.b64decode(rows[0]["value"]).decode() if rows else None
            return {"type": "ok", "value": value}
        if request["f"] == "delete":
            self.post("kv/deleterange", {"key": key})
            return {"type": "ok"}
        put = {"key": key, "value": encode(request["value"])}
        if request["f"] == "write":
            self.post("kv/put", put)
            return {"type": "ok"}
        if request["expected"] is None:
            compare = {"key": key, "target": "VERSION", "version": "0"}
        else:
            compare = {"key": key, "target": "VALUE", "value": encode(request["expected"])}
        result = self.post("kv/txn", {"compare": [compare], "success": [{"request_put": put}]})
        return {"type": "ok" if result.get("succeeded") else "mismatch"}

    def answer(self, request: Json) -> Json:
        if request["f"] == "open":
            return {"type": "ok"}  # connect on demand: the node may be down now
        self.connection.timeout = request["timeoutMs"] / 1000
        try:
            return self.perform(request)
        except (OSError, http.client.HTTPException) as error:
            self.connection.close()
            # A write that reached the server may still commit, whatever the error says.
            no_effect = request["f"] == "read" or isinstance(error, ConnectionRefusedError)
            return {"type": "fail" if no_effect else "info", "error": str(error)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("endpoint", help="host:port of one member")
    parser.add_argument("--serializable", action="store_true", help="read without a quorum")
    arguments = parser.parse_args()
    etcd = Etcd(arguments.endpoint, arguments.serializable)
    for line in sys.stdin:
        request = json.loads(line)
        print(json.dumps({"id": request["id"], **etcd.answer(request)}), flush=True)


if __name__ == "__main__":
    main()
