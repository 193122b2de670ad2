# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Transfers the leadership of nats_client.py's stream to one server."""

import argparse
import sys
import time

from chaos_client import Rejected, Uncertain
from nats_client import STREAM, JetStream

PATIENCE_SECONDS = 10


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("host")
    parser.add_argument("name", help="of the server that is to lead")
    arguments = parser.parse_args()
    stream = JetStream(arguments.host)
    end = time.monotonic() + PATIENCE_SECONDS
    # NATS 2.10 cannot name a successor, so leaders step down until the right one is elected.
    while time.monotonic() < end:
        deadline = time.monotonic() + 1
        try:
            info = stream.request("$JS.API.STREAM.INFO." + STREAM, {}, deadline)
            if info.get("cluster", {}).get("leader") == arguments.name:
                return
            stream.request("$JS.API.STREAM.LEADER.STEPDOWN." + STREAM, {}, deadline)
        except (Rejected, Uncertain, OSError) as error:
            print(error, file=sys.stderr)
            stream.connection.close()
        time.sleep(0.5)
    sys.exit(f"{arguments.name} did not become the leader")


if __name__ == "__main__":
    main()
