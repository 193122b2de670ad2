# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs `promtact gates watch`, and reads Prometheus metrics."""
import http.client
import json
import re
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any

from machine import Machine, Unsupported, eventually


def scrape(address: str) -> str:
    connection = http.client.HTTPConnection(address, timeout=30)
    try:
        connection.request("GET", "/metrics")
        return connection.getresponse().read().decode()
    finally:
        connection.close()


def metrics(address: str) -> dict[str, float]:
    lines = (line.rpartition(" ") for line in scrape(address).splitlines() if line[0] != "#")
    return {name: float(value) for name, _, value in lines}


class Watch:
    """Has begun to watch when the constructor returns. With pid 0, the flags select the server."""

    def __init__(self, machine: Machine, pid: int, *flags: object,
                 wrapper: tuple[object, ...] = (), address: str = "127.0.0.1:0") -> None:
        self.log = machine.scratch / "watch.log"
        self.page = machine.scratch / "watch.html"
        server = ("--pid", pid) if pid else ()
        with self.log.open("w") as log:
            self.process = machine.start(
                *wrapper, machine.promtact, "gates", "watch", *server, "--json", "--html",
                self.page, "--metrics", address, *flags, stdout=subprocess.PIPE, stderr=log)
        eventually(lambda: "watching" in self.log.read_text() or self.process.poll() is not None)
        said = self.log.read_text()
        if "watching" not in said or "verifier" in said:
            raise RuntimeError(f"the watch did not start: {said}")
        self.address = said.split("/")[2]
        if not wrapper and not metrics(self.address)["promtact_watch_traced"]:
            raise Unsupported(self.log.read_text())

    def descriptors(self) -> str:
        text = ""
        for file in Path(f"/proc/{self.process.pid}/fdinfo").iterdir():
            with suppress(FileNotFoundError):  # closed meanwhile
                text += file.read_text()
        return text

    def peak_mib(self) -> float:
        """Its highest resident memory, and that of its maps and programs in the kernel."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        resident = int(status.split("VmHWM:")[1].split()[0]) << 10
        locked = sum(map(int, re.findall(r"memlock:\s+(\d+)", self.descriptors())))
        return (resident + locked) / (1 << 20)

    def summary(self) -> Any:
        return json.loads(self.process.communicate()[0])

    def stop(self) -> Any:
        self.process.terminate()
        return self.summary()


def replace_section(page: Path, target: str, text: str) -> None:
    mark = f"<!-- Written by `make {target}`. -->\n"
    before, _, after = page.read_text().split(mark)
    page.write_text(mark.join([before, f"\n{text}\n\n", after]))
