# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: beanstalkd_subject.py write DATA RUN [churn] | check DATA

Starts beanstalkd on DATA with -f0 and small binlogs. Promtact ends it with this script.
With `churn` other jobs come and go, so that compaction migrates those that stay.
Without it, each run first fills several binlogs with jobs that stay. Otherwise restarts alone
would start compaction, because each leaves a binlog that is mostly unused."""

import socket
import subprocess
import sys
import time

import records

OTHER = b"x" * 20000


class Beanstalkd:
    def __init__(self, data: str) -> None:
        server = subprocess.Popen(["beanstalkd", "-l", "127.0.0.1", "-b", data, "-f0", "-s65536"],
                                  stdout=sys.stderr)
        while server.poll() is None:
            try:
                self.link = socket.create_connection(("127.0.0.1", 11300)).makefile("rwb")
                return
            except ConnectionRefusedError:
                time.sleep(0.002)
        sys.exit("beanstalkd did not start")

    def call(self, request: bytes) -> list[bytes]:
        self.link.write(request + b"\r\n")
        self.link.flush()
        return self.link.readline().split()

    def put(self, body: bytes) -> bytes:
        """Returns the job's id."""
        reply = self.call(b"put 1 0 600 %d\r\n%s" % (len(body), body))
        if reply[:1] != [b"INSERTED"]:
            sys.exit(f"beanstalkd answered {reply}")
        return reply[1]


if __name__ == "__main__":
    queue = Beanstalkd(sys.argv[2])
    if sys.argv[1] == "write":
        churn = sys.argv[4:] == ["churn"]
        for _ in range(0 if churn else 15):
            queue.put(OTHER)
        for key in records.keys(sys.argv[3]):
            queue.put(records.value_of(key))
            records.acknowledge(key)
            if churn:
                queue.call(b"delete " + queue.put(OTHER))
    else:
        jobs = {}
        while (reply := queue.call(b"reserve-with-timeout 0"))[0] == b"RESERVED":
            content = queue.link.read(int(reply[2]) + 2)[:-2]
            jobs[content.split(b";")[0].decode("latin-1")] = content
        records.check("jobs", jobs.get)
