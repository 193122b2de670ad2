# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""What the key-value writer and checker need to know about a store. An adapter is a subclass."""

import shutil
import socket
import subprocess
import time
from typing import Mapping, Optional, Sequence

SPACES = "abc"  # a key is "SPACE.NUMBER"; a store may keep each space apart
Changes = Mapping[str, Optional[bytes]]  # in the order of the keys; None deletes one


class UsageError(Exception):
    """The command is wrong, which says nothing about the store."""


class Refusal(Exception):
    """The store returned an error."""


class Store:
    # Those of kv_steps.KINDS that write() performs.
    kinds: Sequence[str] = ("put", "delete")
    # Names of methods that change no key.
    maintenance: Sequence[str] = ("restart",)
    # The settings with which the store promises durability.
    defaults: Mapping[str, str] = {}
    # Values for `vary` to draw from. None of them may weaken that promise.
    varied: Mapping[str, Sequence[str]] = {}
    large_value = 40_000  # bytes

    def __init__(self, data: str, scratch: str, program: str, settings: Mapping[str, str]) -> None:
        """`scratch` is an empty directory off the tested disk. `program` may be empty."""
        self.data, self.scratch, self.program = data, scratch, program
        self.settings = {**self.defaults, **settings}

    def open(self) -> None:
        """Opens the store in self.data, which is empty in the setup."""
        raise NotImplementedError

    def create(self) -> None:
        """Completes the setup of an open store."""

    def write(self, kind: str, changes: Changes) -> None:
        """Makes the changes durable as a whole, or raises Refusal."""
        raise NotImplementedError

    def read(self) -> dict[str, bytes]:
        """Returns every key that the store holds."""
        raise NotImplementedError

    def close(self) -> None:
        """Shuts the store down cleanly, if it is open."""
        raise NotImplementedError

    def kill(self) -> None:
        """Ends what would outlive this process."""

    def restart(self) -> None:
        self.close()
        self.open()


class Server(Store):
    """A store in another process, which SIGTERM shuts down. All deadlines are powercut's."""

    programs: Sequence[str]  # the first that is installed is the default
    process: Optional["subprocess.Popen[bytes]"] = None

    def arguments(self) -> list[str]:
        raise NotImplementedError

    def connect(self) -> None:
        """Calls attach(). Raises OSError or Refusal until the server has recovered."""
        raise NotImplementedError

    def attach(self, family: int, address: "str | tuple[str, int]") -> None:
        with socket.socket(family) as link:
            link.connect(address)
            self.link = link.makefile("rwb")

    def send(self, data: bytes) -> None:
        self.link.write(data)
        self.link.flush()

    def receive(self, size: Optional[int] = None) -> bytes:
        """A line, or `size` bytes, without the CR LF that follows."""
        data = self.link.readline() if size is None else self.link.read(size + 2)
        if not data.endswith(b"\r\n") or size not in (None, len(data) - 2):
            raise ConnectionError("the server closed the connection")
        return data[:-2]

    def logged(self) -> str:
        with open(self.log, errors="replace") as log:
            return log.read()

    def open(self) -> None:
        names = [self.program] if self.program else self.programs
        program = next((name for name in names if shutil.which(name)), None)
        if not program:
            raise UsageError(f"cannot run {' or '.join(names)}: install it, or set program=PATH")
        self.log = f"{self.scratch}/log"
        with open(self.log, "w") as log:
            self.process = subprocess.Popen([program, *self.arguments()], stdout=log, stderr=log)
        while self.process.poll() is None:
            time.sleep(0.005)
            try:
                return self.connect()
            except (OSError, Refusal):
                continue
        raise Refusal("\n".join(["the server did not start:", *self.logged().splitlines()[-4:]]))

    def close(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait()

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
