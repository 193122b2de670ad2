# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The runtimes for ordinary code. Usage: runtimes_test.py PROMTACT Asyncio|NodeJs[.TEST]

PROMTACT_TEST_PYTHON and PROMTACT_TEST_NODE name other interpreters than the distribution's.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
PROMTACT = str(pathlib.Path(sys.argv.pop(1)).resolve())
PACKAGES = HERE.parent / "packages"
SEARCH_PATHS = {"PYTHONPATH": str(PACKAGES / "python"), "NODE_PATH": str(PACKAGES / "npm"),
                "PYTHONPYCACHEPREFIX": ".bytecode"}  # for a program that the test starts itself
ALONE = {"seed": 1, "nodes": 1, "steps": 100}


def start(seed: int) -> dict:
    return {"seq": 1, "event": "start", "now": 1, "node": 1, "nodes": 1, "seed": seed,
            "workload": "register", "settings": {}, "files": {}}


class Runtime:
    """The tests of both languages, in the template as `promtact new` wrote it."""

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory(prefix="a project ")
        cls.addClassCleanup(folder.cleanup)
        cls.project = pathlib.Path(folder.name)
        cls.output(0, PROMTACT, "new", ".", "--name", "kv", "--template", cls.__name__.lower())
        for name in ("parity", "streams"):
            shutil.copy(HERE / "testdata" / (name + cls.SUFFIX), cls.project)

    @classmethod
    def output(cls, code: int, *command: str, events=(), clock_check: bool = False) -> str:
        environment = {"PATH": "/usr/bin:/bin", "HOME": str(cls.project),
                       **({} if command[0] == PROMTACT else SEARCH_PATHS),
                       "PROMTACT_SKIP_CLOCK_CHECK": str(int(not clock_check))}
        done = subprocess.run(command, cwd=cls.project, env=environment, text=True, check=False,
                              input="".join(json.dumps(event) + "\n" for event in events),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode != code:
            raise AssertionError(f"{command} exited with {done.returncode}:\n{done.stdout}")
        return done.stdout

    def command(self, name: str) -> list:
        return [self.INTERPRETER, f"promtact_{type(self).__name__.lower()}", name + self.SUFFIX]

    def subject(self, body: str, top: str = "") -> list:
        """The command of a node that runs `top` when it is loaded, and `body` when it starts."""
        source = self.SUBJECT.replace("TOP", top).replace("BODY", body)
        (self.project / f"subject{self.SUFFIX}").write_text(source)
        return self.command("subject")

    def promtact(self, code: int, arguments: str, program: list, scenario=None, **options) -> str:
        if scenario:
            (self.project / "s.json").write_text(json.dumps(scenario))
        return self.output(code, PROMTACT, *arguments.split(), "--event-timeout", "120s", "-c",
                           "s.json" if scenario else "scenario.json", "--", *program, **options)

    def test_the_template_passes_unless_it_reuses_a_connection_after_a_timeout(self) -> None:
        self.promtact(0, "simulate", self.command("node"))
        source = self.project / f"kv{self.SUFFIX}"
        self.addCleanup(source.write_text, source.read_text())
        source.write_text(source.read_text().replace(*self.REUSE))
        report = json.loads(self.promtact(1, "simulate --json", self.command("node")))
        self.assertEqual(report["verdict"], "fail")
        self.assertRegex(report["text"], "client .* read k")

    def test_a_program_sees_the_same_as_on_the_real_event_loop(self) -> None:
        real = self.output(0, self.INTERPRETER, "parity" + self.SUFFIX)
        simulated = self.promtact(0, "simulate --show-stderr", self.subject(self.PARITY), ALONE)
        self.assertEqual(*(re.search("saw (.*)", text)[1] for text in (real, simulated)))

    def test_tcp_keeps_order_splits_stalls_and_resets_under_all_network_faults(self) -> None:
        self.promtact(0, "sweep --runs 3 --jobs 1 --shrink-runs 0", self.command("streams"), {
            "seed": 1, "nodes": 2, "steps": 800, "dropPermille": 100, "duplicatePermille": 200,
            "maxDelay": 6, "faults": [
                {"type": "split", "a": [1], "b": [2], "start": 70, "end": 130},
                {"type": "restart", "nodes": [1], "start": 500}]})

    def test_an_unanswered_connect_times_out_and_no_clock_is_the_hosts(self) -> None:
        self.promtact(0, "simulate", self.subject(self.CLOCKS),
                      {**ALONE, "steps": 200, "settings": {"tickMs": 1000}}, clock_check=True)

    def test_each_start_has_fresh_modules_and_the_random_numbers_of_its_seed(self) -> None:
        draw = f"drawn = [{', '.join(self.DRAWS)}];"
        for top, body in ((draw, ""), ("", draw)):
            answers = self.output(0, *self.subject(body + self.REPORT, top),
                                  events=[{"event": "hello"}, start(1), start(2), start(1)])
            first, other, again = (json.loads(line)["effects"][0]["body"]
                                   for line in answers.splitlines()[1:])
            self.assertEqual(first, again)
            self.assertEqual((first[0], other[0]), (1, 1))
            for source, one, two in zip(self.DRAWS, first[1], other[1]):
                self.assertNotEqual(one, two, source)

    def test_an_escape_is_an_error_with_its_line_and_has_no_effect(self) -> None:
        line = self.SUBJECT[:self.SUBJECT.index("BODY")].count("\n") + 1
        (self.project / "kept").write_text("mine")
        for code, reason in self.ESCAPES:
            with self.subTest(code):
                text = self.output(1, *self.subject(self.CAUGHT % code), events=[start(1)])
                self.assertRegex(text, f"subject{self.SUFFIX}:{line}: .*{reason}.*\n$")
        self.assertEqual((self.project / "kept").read_text(), "mine")
        self.assertFalse((self.project / "made").exists())

    def test_an_error_in_the_background_ends_the_run(self) -> None:
        report = self.promtact(1, "simulate --json", self.subject(self.BACKGROUND_ERROR), ALONE)
        self.assertEqual(json.loads(report)["verdict"], "error")
        self.assertIn("unheard", report)

    def test_an_endless_exchange_within_a_node_keeps_its_order_and_lets_time_pass(self) -> None:
        self.assertIn("it has finished", self.promtact(0, "simulate", self.subject(self.ECHO),
                                                       {**ALONE, "steps": 5}))

    def test_files_timers_messages_operations_and_models_of_the_helper_still_work(self) -> None:
        answers = self.output(0, *self.subject(self.SYNC), events=[
            start(1), {"seq": 2, "event": "disk", "now": 2, "token": self.FIRST_TOKEN},
            {"seq": 3, "event": "timer", "now": 3, "timer": 7},
            {"seq": 4, "event": "message", "now": 3, "from": 1, "body": None},
            {"seq": 5, "event": "operation", "now": 3, "operation": "add", "targets": [1]},
            {"seq": 1, "event": "model", "workload": "own"},
            {"seq": 2, "event": "apply", "state": None, "f": "f", "key": 0, "value": 1}])
        self.assertEqual([[effect["do"] for effect in json.loads(line)["effects"]]
                          for line in answers.splitlines()],
                         [["sync_directory_async"], ["check"], ["send"], ["reach"], ["accept"], [],
                          ["outcome"]])

    def test_a_wrong_start_says_what_to_do(self) -> None:
        self.assertIn("start this program as",
                      self.promtact(2, "simulate", [self.INTERPRETER, "node" + self.SUFFIX]))
        self.assertIn("FILE must exist", self.output(1, *self.command("missing")))
        text = self.output(1, *self.subject("", self.SLEEP), events=[start(1)])
        self.assertRegex(text, "on_start|onStart")


class Asyncio(Runtime, unittest.TestCase):
    INTERPRETER, SUFFIX = os.environ.get("PROMTACT_TEST_PYTHON", "/usr/bin/python3"), ".py"
    SUBJECT = """
import asyncio, contextlib, datetime, os, random, secrets, socket, ssl, sys, time, uuid
from promtact_asyncio import Model, Node, run
TOP
class Own(Model):
    def apply(self, state, call): return 1, 1
class Subject(Node):
    async def on_start(self):
        BODY
        self.check(True, "it has finished")
    def on_timer(self, timer): self.send(1, None)
    async def on_message(self, sender, message): self.reach("message")
    def on_operation(self, name, targets): return True
run(Subject, "kv", workloads={"own": Own})
"""
    REUSE = ("writer.transport.abort()", "self.idle.append(connection)")
    PARITY = "import parity; await parity.main()"
    CLOCKS = """
        def clocks():
            return [time.time(), time.monotonic(), time.perf_counter_ns() / 1e9,
                    datetime.datetime.now().timestamp(), time.mktime(time.localtime())]
        before = clocks()
        with contextlib.suppress(TimeoutError): await asyncio.open_connection("node2", 80)
        assert self.now > 127 and clocks() == [one + self.now - 1 for one in before]
        assert datetime.date.today().year < 2025"""
    DRAWS = ("random.random()", "random.Random().random()", "secrets.token_hex()", "os.getpid()",
             "uuid.uuid4().hex", "uuid.uuid1().hex")
    REPORT = "os.starts = getattr(os, 'starts', 0) + 1; self.send(1, [os.starts, drawn])"
    CAUGHT = "with contextlib.suppress(BaseException): %s"
    ESCAPES = (("await asyncio.to_thread(print)", "a thread"),
               ("open('kept', 'w')", "real file"), ("os.rename('kept', 'made')", "real file"),
               ("import sqlite3; sqlite3.connect('made')", "real file"),
               ("import sqlite3; sqlite3.connect(':memory:').execute('attach ? as a', ['made'])",
                "real file"),
               ("import sqlite3; sqlite3.connect(':memory:').execute('vacuum into ?', ['made'])",
                "real file"),
               ("await asyncio.create_subprocess_exec('touch', 'made')", "process"),
               ("await asyncio.start_unix_server(print, 'made')", "real socket"),
               ("import _socket; _socket.socket()", "real socket"),
               ("asyncio.new_event_loop()", "second event loop"),
               ("ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(None, None)", "TLS"),
               ("socket.socket()._network.route('198.51.100.1')", "outside"))  # only a look-up
    BACKGROUND_ERROR = "asyncio.get_running_loop().call_later(0.1, int, 'unheard')"
    SYNC = "done = asyncio.Event(); self.files.sync_directory_async(done.set); await done.wait()"
    FIRST_TOKEN, SLEEP = 1, "time.sleep(1)"
    ECHO = """
        own, count = socket.socket(type=socket.SOCK_DGRAM), 0
        own.bind(("localhost", 7))
        for number in range(3): own.sendto(b"%d" % number, ("localhost", 7))
        while self.now < 3:
            assert int(own.recv(9)) == count
            own.sendto(b"%d" % (count + 3), ("localhost", 7))
            count += 1"""
    FAIL = """
async def fail(kind): raise kind("unheard")
async def grouped(kind):
    async with asyncio.TaskGroup() as group: group.create_task(fail(kind))
async def cyclic(): own = asyncio.current_task(); await fail(KeyError)"""

    def test_a_bug_in_a_task_that_is_still_held_ends_the_run(self) -> None:
        for body in ("self.task = asyncio.create_task(fail(AssertionError))",
                     "self.task = asyncio.create_task(grouped(TypeError))",
                     "self.both = asyncio.gather(fail(NameError), asyncio.sleep(9))",
                     "asyncio.create_task(cyclic())",
                     "await asyncio.start_server(lambda *_: fail(KeyError), port=7);"
                     "self.ends = await asyncio.open_connection('node1', 7)"):
            with self.subTest(body):
                report = self.promtact(1, "simulate --json", self.subject(body, self.FAIL), ALONE)
                self.assertEqual(json.loads(report)["verdict"], "error")
                self.assertIn("Error: unheard", report.replace("'", ""))

    def test_a_failed_task_may_be_awaited_later_or_excused(self) -> None:
        self.assertIn("it has finished", self.promtact(0, "simulate", self.subject("""
        self.kept = [asyncio.create_task(work(ConnectionError)) for work in (fail, grouped)]
        late = asyncio.create_task(fail(KeyError))
        await asyncio.sleep(0.8)
        with contextlib.suppress(KeyError): await late
        with contextlib.suppress(TypeError):
            await asyncio.wait_for(asyncio.shield(asyncio.gather(fail(TypeError))), 1)
        await asyncio.sleep(0.05)
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)
        self.task = asyncio.create_task(fail(AssertionError))""", self.FAIL), ALONE))

    def test_sqlite_works_in_memory(self) -> None:
        self.output(0, *self.subject("sqlite3.connect(':memory:').executescript('create table t(a);"
                                     "vacuum')", "import sqlite3"), events=[start(1)])

    def test_a_set_of_objects_has_one_order_wherever_they_are_in_memory(self) -> None:
        program = self.subject("""
        class Name(Peer, str): pass
        assert Name("a") in {"a"} and OLD in OLD_SET and {Table()} and isinstance([], Sized)
        for make in (Peer, lambda: asyncio.create_task(asyncio.sleep(0))):
            things = [make() for _ in range(20)]
            self.send(1, [things.index(one) for one in set(things)])""", """
import typing
@typing.runtime_checkable
class Sized(typing.Protocol):
    def __len__(self): pass
class Table(dict): __hash__ = object.__hash__
class Peer: pass
OLD = Peer(); OLD_SET = {OLD}""")
        self.assertEqual(*(self.output(0, "env", f"PYTHONMALLOC={how}", *program, events=[start(1)])
                           for how in ("malloc", "pymalloc")))


class NodeJs(Runtime, unittest.TestCase):
    INTERPRETER, SUFFIX = os.environ.get("PROMTACT_TEST_NODE", "/usr/bin/node"), ".mjs"
    SUBJECT = """
import { randomBytes, randomInt, randomUUID, webcrypto } from "node:crypto";
import { createRequire } from "node:module";
import { Node, run } from "./promtact_nodejs/index.mjs";
const require = createRequire(import.meta.url);
let drawn; TOP
class Own { apply() { return [{ value: 1, state: 1 }]; } }
class Subject extends Node {
    async onStart() {
        BODY;
        this.check(true, "it has finished");
    }
    onTimer() { this.send(1, null); }
    onMessage() { this.reach("message"); }
    onOperation() { return "accept"; }
}
await run(Subject, { name: "kv", workloads: { own: Own } });
"""
    REUSE = ("socket.destroy()", "this.idle.push(socket)")
    PARITY = "await import('./parity.mjs')"
    CLOCKS = """
        const clocks = () => [Date.now(), +new Date(), performance.now(), process.uptime() * 1e3,
                              process.hrtime()[0] * 1e3, Number(process.hrtime.bigint()) / 1e6];
        const [before, assert] = [clocks(), require("assert")];
        const [error] = await require("events").once(require("net").connect(80, "node2"), "error");
        assert(this.now > 127 && error.code === "ETIMEDOUT");
        assert.deepEqual(clocks(), before.map((one) => one + (this.now - 1) * 1000))"""
    DRAWS = ("Math.random()", "randomBytes(8)", "randomInt(1e9)", "randomUUID()", "process.pid",
             "webcrypto.getRandomValues(new Uint32Array(2))")
    REPORT = "globalThis.starts = (globalThis.starts ?? 0) + 1; this.send(1, [starts, drawn])"
    CAUGHT = "try { %s } catch {}"
    ESCAPES = (("new (require('worker_threads').Worker)('', { eval: true })", "a thread"),
               ("require('zlib').gzip('text', () => {})", "a thread"),
               ("require('fs').openSync('kept', 'w')", "real file"),
               ("await require('fs/promises').rename('kept', 'made')", "real file"),
               ("require('fs').createWriteStream('made')", "real file"),
               ("require('child_process').exec('touch made')", "process"),
               ("require('net').createServer().listen('made')", "real socket"),
               ("new (require('tls').TLSSocket)()", "TLS"),
               ("require(process.env.NODE_PATH + '/promtact/runtime/network.cjs')"
                ".route('198.51.100.1')", "outside"))
    BACKGROUND_ERROR = "setTimeout(async () => { throw new Error('unheard'); }, 100)"
    SYNC = "await this.files.syncDirectoryAsync()"
    FIRST_TOKEN, SLEEP = 0, "await new Promise((done) => setTimeout(done, 1));"
    ECHO = """
        const own = require("dgram").createSocket("udp4").bind(7);
        let count = 0;
        for (const number of "012") own.send(number, 7, "localhost");
        for await (const [data] of require("events").on(own, "message")) {
            require("assert").equal(Number(data), count);
            if (this.now >= 3) break;
            own.send(String(count++ + 3), 7, "localhost");
        }"""

    def test_sqlite_works_only_in_memory(self) -> None:
        if self.output(0, self.INTERPRETER, "-p", "!process.versions.sqlite") == "true\n":
            self.skipTest("this Node.js has no node:sqlite; set PROMTACT_TEST_NODE")
        top = "import { DatabaseSync as D, backup } from 'node:sqlite'; let d = new D(':memory:');"
        self.output(0, *self.subject("d.exec('create table t(a); vacuum')", top), events=[start(1)])
        for code in ("new D('made')", "d.exec(`attach 'made' as a`)", "backup(d, 'made')",
                     "d.prepare('VACUUM INTO ?').run('made')"):
            self.assertIn("real file", self.output(1, *self.subject(code, top), events=[start(1)]))
        self.assertFalse((self.project / "made").exists())


if __name__ == "__main__":
    needed = globals()[sys.argv[1].partition(".")[0]].INTERPRETER
    if not os.path.exists(needed):
        print(f"skipped: no {needed}; `make setup` installs it")
        sys.exit(77)
    unittest.main()
