# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""A client of NATS JetStream for the workload `log`, on the stream of `nats_client.py --create`.

A position is a sequence number of the stream, and a watch is an ordered push consumer.
"""

import argparse
import sys
import time
import uuid
from typing import Optional

from chaos_client import Connection, Json, Rejected, serve
from log_client import Readers, Watch
from nats_client import STREAM, JetStream

BARRIER = "barrier"  # a message that is no entry
HEARTBEAT_NS = 500_000_000
SILENCE_MAX = 2.0  # seconds without a heartbeat, after which the consumer counts as gone


class Consumer(Watch):
    """NATS may drop a push, or the consumer. As in its own clients, either ends the watch."""

    def __init__(self, stream: JetStream) -> None:
        super().__init__(Connection(*stream.connection.address))
        self.stream = stream
        self.start = 0
        self.cursor: Optional[int] = None
        self.pushes = 0
        self.heard = time.monotonic()

    def subscribe(self, start: Optional[int]) -> None:
        self.start, self.cursor = start or 0, start
        inbox = "push." + uuid.uuid4().hex
        self.connection.send(
            f'CONNECT {{"verbose": false, "headers": true}}\r\nSUB {inbox} 1\r\n'.encode())
        policy: Json = {"deliver_policy": "by_start_sequence", "opt_start_seq": start}
        self.stream.request("$JS.API.CONSUMER.CREATE." + STREAM, {"stream_name": STREAM, "config": {
            **(policy if start else {"deliver_policy": "new"}), "deliver_subject": inbox,
            "ack_policy": "none", "max_deliver": 1, "idle_heartbeat": HEARTBEAT_NS,
            "num_replicas": 1, "mem_storage": True}}, self.connection.deadline)
        self.heard = time.monotonic()

    def first_position(self) -> int:
        deadline = self.connection.deadline
        barrier = self.stream.publish(BARRIER, deadline)
        state = self.stream.request("$JS.API.STREAM.INFO." + STREAM, {}, deadline)["state"]
        if state["last_seq"] < barrier:
            raise Rejected("the answer came from a replica that lags")
        return int(state["first_seq"])

    def receive(self) -> None:
        words = self.connection.read_line().split()
        if words[0] == "PING":
            self.connection.send(b"PONG\r\n")
        if words[0] not in ("MSG", "HMSG"):
            return
        payload = self.connection.read(int(words[-1]) + 2)
        self.heard = time.monotonic()
        if words[3].startswith("$JS.ACK."):
            tokens = words[3].split(".")
            position, push = tokens[5:7] if len(tokens) == 9 else tokens[7:9]
            self.accept(words[1].split(".")[1], int(position), int(push))
        elif f"Nats-Last-Consumer: {self.pushes}\r\n".encode() not in payload:
            raise Rejected("the heartbeat does not follow the last push")

    def accept(self, name: str, position: int, push: int) -> None:
        self.pushes += 1
        if push != self.pushes:
            raise Rejected("a push was dropped")
        if position < self.start and self.cursor == self.start:
            return  # the server moves a start in the future to the end of the stream
        # A consumer passes purged messages silently. Without a cursor, any may have been purged.
        if self.cursor is None or position > self.cursor:
            first = self.first_position()
            if first > (position - 1 if self.cursor is None else self.cursor):
                self.compacted = first
                return
        self.cursor = position + 1
        self.entries.append((position, None if name == BARRIER else int(name)))

    def poll(self, deadline: float) -> Json:
        reply = super().poll(deadline)
        if self.error:
            self.stream.connection.close()  # first_position() may have left half a reply
        elif time.monotonic() - self.heard > SILENCE_MAX:
            self.error = "the consumer sends no heartbeats"
        return reply


class NatsLog:
    def __init__(self, host: str) -> None:
        self.stream = JetStream(host)
        self.readers = Readers(lambda: Consumer(self.stream))

    def perform(self, request: Json, deadline: float) -> Json:
        if request["f"] == "append":
            if len(request["value"]) > 1:
                sys.exit('a position of JetStream holds one message; leave "batch" at 1')
            pad = request.get("pad", "")
            return {"value": self.stream.publish(request["value"][0], deadline, pad)}
        if request["f"] == "end":  # the stream's state may be stale, but a publish cannot be
            return {"value": self.stream.publish(BARRIER, deadline)}
        if request["f"] == "compact":
            purge = {"seq": request["position"]}
            self.stream.request("$JS.API.STREAM.PURGE." + STREAM, purge, deadline)
            return {}
        if request["f"] == "status":
            sys.exit('this client does not know the leader; leave "status" out')
        return self.readers.perform(request, deadline)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("host")
    log = NatsLog(parser.parse_args().host)
    serve(log.perform, log.stream.connection.close, stores_pad=True)


if __name__ == "__main__":
    main()
