# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""usage: redis_files.py aof|rdb|nodes RUN|check SERVER..., in the data directory.

A writer and a checker for each of the files that Redis keeps."""

import itertools
import socket
import subprocess
import sys
import time
from typing import Any

PORT = 7411
OPTIONS: dict[str, list[str]] = {
    "aof": ["--appendonly", "yes", "--appendfsync", "always"], "rdb": [],
    "nodes": ["--cluster-enabled", "yes"]}


class Client:
    def __init__(self, server: subprocess.Popen) -> None:
        while server.poll() is None:
            try:
                self.link = socket.create_connection(("127.0.0.1", PORT)).makefile("rwb")
                self.call("DBSIZE")  # refused until the data is loaded
                return
            except OSError:
                time.sleep(0.005)
        raise OSError("redis-server did not start")

    def call(self, command: str) -> Any:
        self.link.write(f"{command}\r\n".encode())
        self.link.flush()
        return self.reply()

    def reply(self) -> Any:
        line = self.link.readline()
        if line[:1] in (b"", b"-"):
            raise OSError(f"Redis answered {line!r}")
        if line.startswith(b"*"):
            return [self.reply() for _ in range(int(line[1:]))]
        if line.startswith(b"$") and int(line[1:]) >= 0:
            return self.link.read(int(line[1:]) + 2)[:-2].decode(errors="replace")
        return None

    def slots(self) -> set[str]:
        return set(self.call("CLUSTER NODES").split()[8:])


def value_of(key: str) -> str:
    return f"{key};" * (1200 if key.endswith("3") else 30)


def write_slots(client: Client) -> None:
    """Even slots form no ranges, so each makes the file longer."""
    assigned = client.slots()
    for slot in range(0, 16384, 2):
        if str(slot) not in assigned:
            for command in ("MULTI", f"CLUSTER ADDSLOTS {slot}", "CLUSTER SAVECONFIG", "EXEC"):
                client.call(command)
            print(slot, flush=True)


def write_keys(client: Client, mode: str, run: str) -> None:
    for key in (f"{run}-{number}" for number in itertools.count(1)):
        client.call(f"SET {key} {value_of(key)}")
        if mode == "rdb":
            client.call("SAVE")
        print(key, flush=True)


def check(client: Client, mode: str) -> None:
    lines = sys.stdin.read().split()
    if mode == "nodes":
        lost = sorted(set(lines) - client.slots())
    else:
        lost = [key for key in lines if client.call(f"GET {key}") != value_of(key)]
    if lost:
        sys.exit(f"lost {len(lost)} acknowledged writes: {' '.join(lost[:6])}")


def main(mode: str, run: str, program: list[str]) -> None:
    options = ["--bind", "127.0.0.1", "--port", str(PORT), "--save", "", "--loglevel", "warning"]
    with subprocess.Popen(program + options + OPTIONS[mode], stdout=sys.stderr) as server:
        try:
            client = Client(server)
            if run == "check":
                check(client, mode)
            elif mode == "nodes":
                write_slots(client)
            else:
                write_keys(client, mode, run)
        except OSError as error:
            sys.exit(str(error))
        finally:
            server.kill()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], sys.argv[3:])
