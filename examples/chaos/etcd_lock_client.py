# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A client of etcd's lock service, for the workload `lock`. It keeps its lease alive."""

import argparse
import http.client
import threading
import time
from typing import Any

from chaos_client import Json, Uncertain, serve
from etcd_client import Etcd, encode


def post(endpoint: str, path: str, body: Json, deadline: float) -> Any:
    etcd = Etcd(endpoint, serializable=False)
    etcd.connection.timeout = max(deadline - time.monotonic(), 0.001)
    try:
        return etcd.post(path, body)
    except http.client.HTTPException as error:
        raise Uncertain(str(error)) from error
    finally:
        etcd.connection.close()


class Lock:
    def __init__(self, endpoint: str, ttl: int) -> None:
        self.endpoint = endpoint
        self.ttl = ttl
        self.lease = 0  # to keep alive

    def keep_alive(self) -> None:
        while True:
            time.sleep(self.ttl / 4)
            try:
                if self.lease:
                    post(self.endpoint, "lease/keepalive", {"ID": self.lease}, time.monotonic() + 1)
            except (OSError, Uncertain):
                pass  # the holder is in its critical section, and nothing can call it back

    def perform(self, request: Json, deadline: float) -> Json:
        # The token is the id of the lease, so even a restarted client can revoke it.
        lease = {"ID": request["token"]}
        if request["f"] == "acquire":
            post(self.endpoint, "lease/grant", {**lease, "TTL": self.ttl}, deadline)
            self.lease = request["token"]
            post(self.endpoint, "lock/lock",
                 {"name": encode(request["key"]), "lease": self.lease}, deadline)
            return {}
        self.lease = 0
        try:
            post(self.endpoint, "lease/revoke", lease, deadline)
        except Uncertain as error:
            if "lease not found" not in str(error):
                raise
        return {}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("endpoint", help="host:port of one member")
    parser.add_argument("--ttl", type=int, required=True, help="of the lease, in seconds")
    arguments = parser.parse_args()
    lock = Lock(arguments.endpoint, arguments.ttl)
    threading.Thread(target=lock.keep_alive, daemon=True).start()
    serve(lock.perform, lambda: None)


if __name__ == "__main__":
    main()
