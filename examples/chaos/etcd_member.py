# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""An operator's commands for etcd. Each may be repeated after an unknown outcome."""

import argparse
import http.client
import sys

from etcd_client import Etcd, encode


def perform(etcd: Etcd, command: str, address: str) -> None:
    if command == "read":
        etcd.post("kv/range", {"key": encode("k0")})
        return
    url = f"http://{address}:2380"
    # A member answers the list from its own state, which the read has brought up to date.
    perform(etcd, "read", address)
    members = etcd.post("cluster/member/list", {})["members"]
    ids = [member["ID"] for member in members if url in member["peerURLs"]]
    if command == "add" and not ids:
        etcd.post("cluster/member/add", {"peerURLs": [url]})
    if command == "remove" and ids:
        etcd.post("cluster/member/remove", {"ID": ids[0]})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=["add", "remove", "read"])
    parser.add_argument("address", help="of the member to add, remove or read from")
    parser.add_argument("--through", help="address of the member to ask")
    arguments = parser.parse_args()
    etcd = Etcd(f"{arguments.through or arguments.address}:2379", serializable=False)
    etcd.connection.timeout = 1
    try:
        perform(etcd, arguments.command, arguments.address)
    except (OSError, http.client.HTTPException) as error:
        sys.exit(f"{arguments.command} {arguments.address}: {error}")


if __name__ == "__main__":
    main()
