# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Searches for bugs that need large values or a connection that breaks inside a message.

Usage: load_test.py PROMTACT
"""
import json
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "tests"))
from script_fixture import Case, Json, main  # noqa: E402

# Node 1 serves, and the others follow its log. Its arguments name the bug.
SERVER = r"""
import json, os, socket, socketserver, sys, threading, time
me, data, bug = sys.argv[1:]
os.chdir(data)
log, values, changed = [], {}, threading.Condition()
segments = sorted(map(int, os.listdir())) or [0]
for number in segments[-1:] if bug == "forgets" else segments:
    file = open(str(number), "ab+", buffering=0)
    file.seek(0)
    for line in file.read().split(b"\n"):
        if line.endswith(b"}"):
            record = json.loads(line)
            values[record["key"]] = record["value"]
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        global file, number
        request = json.loads(line := self.rfile.readline())
        while "from" in request:
            with changed:
                changed.wait_for(lambda: len(log) > request["from"])
            self.wfile.write(log[request["from"]])
            request["from"] += 1
        with changed:
            if request["f"] == "write":
                if file.tell() > 200_000:
                    number += 1
                    file = open(str(number), "ab", buffering=0)
                file.write(b"\n" + line)
                values[request["key"]] = request["value"][:2000 if bug == "truncates" else None]
                log.append(line)
                changed.notify_all()
            reply = json.dumps(values.get(request["key"]))
        self.wfile.write(reply.encode() + b"\n")
socketserver.TCPServer.allow_reuse_address = True
server = socketserver.ThreadingTCPServer((me, 9000), Handler)
threading.Thread(target=server.serve_forever, daemon=me != "192.0.2.1").start()
pending = b""
while me != "192.0.2.1":
    try:
        with socket.create_connection(("192.0.2.1", 9000), 1) as peer:  # it keeps `pending`
            peer.sendall(json.dumps({"from": len(log)}).encode() + b"\n")
            while received := peer.recv(1024):
                *lines, pending = (pending + received).split(b"\n")
                log += map(json.loads, lines)
    except OSError:
        time.sleep(0.02)
threading.Event().wait()
"""
CLIENT = r"""
import json, socket, sys
for line in sys.stdin:
    reply = {"type": "ok"}
    try:
        if json.loads(line)["f"] != "open":
            with socket.create_connection(("192.0.2.1", 9000), 20) as server:
                server.sendall(line.encode())
                reply["value"] = json.loads(server.makefile().readline())
    except (OSError, ValueError):
        reply = {"type": "info"}
    print(json.dumps(reply), flush=True)
"""
# A counter in the client, which writes down the sizes of `pad`.
COUNTER = r"""
import json, sys
total = 0
for line in sys.stdin:
    request = json.loads(line)
    total += request.get("value", 0)
    print(len(request.get("pad", "")), file=sys.stderr)
    print(json.dumps({"type": "ok", "value": total, "storesPad": sys.argv[1] == "yes"}), flush=True)
"""


class Load(Case):
    def search(self, bug: str, code: int, flags: str, **fields: object) -> Json:
        (self.home / "s.json").write_text(json.dumps({
            "seed": "1", "nodes": 1, "tick": "50ms", "steps": 20, "workload": {"clients": 2},
            "cluster": {
                "command": [sys.executable, "-S", "server.py", "{address}", "{data}", "{bug}"],
                "alternatives": {"bug": [bug]}, "ready": {"port": 9000},
                "client": {"command": [sys.executable, "-S", "client.py"], "timeout": "30s",
                           "rate": 50, "minOperations": 20, "freshKeys": True}}, **fields}))
        (self.home / "server.py").write_text(SERVER)
        (self.home / "client.py").write_text(CLIENT)
        self.finish(self.start("chaos", "-c", "s.json", "--yes-really", "--out", "out", "--jobs",
                               "1", "--shrink-time", "0", "--reruns", "0", *flags.split()), code)
        return dict(json.loads((self.out / "search.json").read_text()))

    def test_large_values_reach_a_rotation_and_are_saved_with_the_failure(self) -> None:
        result = self.search("forgets", 1, "--faults 1 --weights restart --runs 6 --longest-run 3s")
        self.assertEqual(result["failure"]["violation"], "lost writes")
        saved = json.loads((self.out / "failure.json").read_text())
        self.assertEqual(result["failure"]["variation"]["valueBytes"],
                         str(saved["workload"]["valueBytes"]))

    def test_a_store_with_a_limit_passes_with_smaller_values(self) -> None:
        result = self.search("truncates", 0, "--faults 1 --weights pause --runs 2 --longest-run 2s")
        self.assertEqual(result["largest_value"], 1024)
        self.assertRegex(str(result["limits"]), "10240 bytes do not work .*damaged: 2000 bytes")

    def test_a_reset_splits_even_a_short_message(self) -> None:
        result = self.search("", 1, "--faults 20 --weights reset --runs 30 --longest-run 3s",
                             nodes=2, workload={"clients": 2, "vary": False})
        self.assertIn("JSONDecodeError", result["reasons"][0])

    def test_only_a_client_that_stores_pad_gets_it(self) -> None:
        (self.home / "counter.py").write_text(COUNTER)
        for stores, code, phrase in (("no", 1, 'does not say "storesPad"'), ("yes", 0, "pass")):
            client = {"command": [sys.executable, "-S", "counter.py", stores], "minOperations": 20}
            self.finish(self.chaos({"command": ["sleep", "600"], "client": client},
                                   workload={"type": "counter", "valueBytes": 90_000}),
                        code, phrase)
            self.assertEqual("90000" in self.log("client-0"), stores == "yes")


main()
