# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: nats_subject.py setup DATA [empty] | write DATA RUN [update] | check DATA

Starts one nats-server on DATA with `sync_interval: always`. Promtact ends it with this script.
Further words: `encrypted` sets a key, and `tidy` first deletes empty blocks that have no key."""

import base64
import json
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Optional

import records
from chaos_client import Json, Rejected, Uncertain
from nats_client import STREAM, JetStream

CONFIG = {"name": STREAM, "subjects": [STREAM + ".*"], "storage": "file"}
LOG = Path("/dev/shm/nats.log")


class Nats:
    def __init__(self, data: str, encrypted: bool) -> None:
        key = ', key: "example"' if encrypted else ""
        settings = Path("/dev/shm/nats.conf")
        settings.write_text('listen: 127.0.0.1:4222\n'
                            f'jetstream {{ store_dir: "{data}", sync_interval: always{key} }}\n')
        self.server = subprocess.Popen(["nats-server", "-c", settings], stderr=LOG.open("w"))
        self.stream = JetStream("127.0.0.1")
        while self.server.poll() is None:
            try:
                self.request("$JS.API.INFO", {})
                return
            except Rejected:
                time.sleep(0.005)
        sys.exit(f"nats-server did not start:\n{LOG.read_text()}")

    def request(self, subject: str, body: Json) -> Any:
        return self.stream.request(subject, body, time.monotonic() + 60)

    def read(self, key: str) -> Optional[bytes]:
        reply = self.request("$JS.API.STREAM.MSG.GET." + STREAM,
                             {"last_by_subj": f"{STREAM}.{key}"})
        return json.loads(base64.b64decode(reply["message"]["data"]))["value"].encode()


def main(role: str, data: str, *words: str) -> None:
    if "tidy" in words:
        for block in Path(data).rglob("*.blk"):
            if block.stat().st_size == 0 and not block.with_suffix(".key").exists():
                block.unlink()
    nats = Nats(data, "encrypted" in words)
    if role == "setup":
        nats.request("$JS.API.STREAM.CREATE." + STREAM, CONFIG)
        if words != ("empty",):  # an index of an empty stream exposes another bug
            nats.request(STREAM + ".first", {})
        if "encrypted" in words:
            for _ in range(3):  # almost fills the first block, of 2 MiB
                nats.request(STREAM + ".filler", {"value": "x" * 697_000})
        nats.server.terminate()
        nats.server.wait()
    elif role == "write":
        for key in records.keys(words[0]):
            nats.request(f"{STREAM}.{key}", {"value": records.value_of(key).decode()})
            records.acknowledge(key)
            if words[1:] == ("update",):
                nats.request("$JS.API.STREAM.UPDATE." + STREAM, {**CONFIG, "description": key})
    else:
        records.check("messages", nats.read)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Uncertain as error:
        warnings = [line for line in LOG.read_text().splitlines() if "[INF]" not in line]
        sys.exit("\n".join([f"nats-server answered: {error}", *warnings]))
