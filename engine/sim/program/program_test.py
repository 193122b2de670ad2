# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Node programs under the real commands. Usage: program_test.py PROMTACT [TEST...]"""
import ctypes
import json
import os
import pathlib
import platform
import re
import shlex
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest

WAITING_NODE = pathlib.Path(__file__).resolve().with_name("waiting_node.c")
PROMTACT = pathlib.Path(sys.argv.pop(1)).resolve()
SHIFTS_CLOCKS = platform.machine() == "x86_64"
if not SHIFTS_CLOCKS:
    os.environ["PROMTACT_SKIP_CLOCK_CHECK"] = "1"
HELPER = pathlib.Path(__file__).resolve().parents[2] / "runtimes/python/promtact_node/__init__.py"
NODE = "-- python3 -S node.py"
RING = """
def on_start(self):
    self.send(self.id % self.cluster_size + 1, 1)
def on_message(self, sender, count):
    self.check(count > 0, "counts are positive")
    self.received(count)
    if count < 20:
        self.send(self.id % self.cluster_size + 1, count + 1)
"""


class Project(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        os.chdir(folder.name)
        os.mkdir("bin")
        os.symlink(PROMTACT, "bin/promtact")
        os.symlink(sys.executable, "bin/python3")
        os.mkdir("cache")
        self.environment = {**os.environ, "PATH": f"{folder.name}/bin:{os.environ['PATH']}",
                            "XDG_CACHE_HOME": f"{folder.name}/cache"}

    def shell(self, command, code=0, **options):
        done = subprocess.run(command, shell=True, text=True, env=self.environment,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options)
        self.assertEqual(done.returncode, code, f"{command}\n{done.stdout}")
        return done.stdout

    def node(self, methods, options="", top="", **scenario):
        """Writes node.py, with a class of these methods, and s.json."""
        pathlib.Path("node.py").write_text(
            f"import json, os, signal, sys, time\nfrom promtact_node import *\n{top}\n"
            f"class N(Node):\n{textwrap.indent(textwrap.dedent(methods), '    ')}\n"
            f"run(N, 'n', {options})\n")
        pathlib.Path("s.json").write_text(
            json.dumps({"seed": 1, "nodes": 2, "steps": 20, **scenario}))

    def ring(self, received, top="", **scenario):
        self.node(f"{RING}def received(self, count):\n    {received}", top=top, **scenario)

    def simulate(self, code, flags=""):
        return self.shell(f"promtact simulate -c s.json {flags} {NODE}", code)

    def sweep(self, code, flags="", seeds=4):
        flags = flags if "--strategy" in flags else f"--strategy random {flags}"
        return self.shell(f"promtact sweep -c s.json --jobs 1 --seeds {seeds} {flags} {NODE}", code)

    def printed(self, label, output):
        return re.findall(f"^{label}: +(.*)$", output, re.MULTILINE)[-1]

    def expect(self, output, *parts):
        for part in parts:
            self.assertIn(part, output)


class Regress(Project):
    def test_regress_tells_a_fix_from_a_bug_that_only_comes_later(self) -> None:
        self.shell("promtact new p --template python && mv p/* . && cp node.py correct.py")
        self.shell("sed -i /sync_directory/d node.py")
        self.shell(f"promtact sweep -c scenario.json --jobs 1 --corpus found {NODE}", 1)
        regress: str = f"promtact regress found --timeout 0 {NODE}"
        self.shell("sed -i '/files.sync(/{p;p;p;p;p}' node.py")
        self.expect(self.shell(regress, 1), "verdict   fail", "with its faults repeated: ")
        self.shell("sed '/files.sync(/{p;p;p;p;p}' correct.py >node.py")
        self.expect(self.shell(regress), "verdict   pass", "ends before its clients are answered")
        self.shell("sed '/self.reply(/d' correct.py >node.py")
        self.expect(self.shell(regress, 1), "verdict   vacuous")


class Commands(Project):
    def test_each_report_marks_the_message_that_did_the_damage(self):
        for state in ("''", "f'beats {self.beats}, data {self.data}'"):
            self.node(f"""
                def on_start(self):
                    self.data, self.beats = [77], 0
                    self.set_timer(0, 1)
                def on_timer(self, timer):
                    self.set_timer(0, 1)
                    if self.id == 1:
                        self.send(2, ["beat", self.now])
                    if self.now == 30:
                        self.agree("same data", 0, self.data)
                def on_message(self, sender, message):
                    self.beats += 1
                    if message[1] == 9:
                        self.data = []
                def describe(self):
                    return {state}
                """, "invariants=['same data']", steps=30)
            for report in (self.simulate(1, "--out case.json"),
                           self.sweep(1, "--shrink-runs 3", seeds=1),
                           self.shell(f"promtact replay case.json --story {NODE}")):
                self.expect(report, '! step 9  deliver 1->2  ["beat",9]')
                self.assertNotIn('["beat",15]', report)
                self.assertEqual("beats 7, data [77]  =>  beats 8, data []" in report,
                                 state != "''", report)

    def test_printed_commands_work_and_a_case_never_runs_a_program_by_itself(self):
        self.ring("self.check(count < 5, 'counts are small')")
        self.shell("mv node.py \"it's -- a node.py\"")
        node = "-- python3 -S \"it's -- a node.py\""
        swept = self.shell(f"promtact sweep -c s.json --jobs 1 --corpus 'a -- b' {node}", 1)
        self.expect(self.shell(self.printed("again", swept)), "the same, event by event")
        self.shell(self.printed("view", swept) + " && rm failure.html")
        self.expect(self.shell(f"promtact regress 'a -- b' {node}", 1), "counts are small")
        simulated = self.shell(f"promtact simulate -c s.json {node}", 1)
        self.shell(self.printed("view", simulated) + "; rm failure.html")
        self.shell(self.printed("again", self.shell(self.printed("shrink", simulated))))

        self.assertNotIn("node.py", pathlib.Path("shrunk.json").read_text())
        for command in ("replay", "shrink --out o.json", "regress", "replay --"):
            self.expect(self.shell(f"promtact {command} shrunk.json", 2), "is a node program")
        other = """-- sh -c 'read l; echo "{\\"name\\":\\"other\\"}"'"""
        self.expect(self.shell(f"promtact replay shrunk.json {other}", 2), "program.other")
        self.shell("promtact new p --template python")
        self.expect(self.shell("promtact sweep -c p/scenario.json", 2), "is a node program")

    def test_a_program_that_cannot_start_is_refused(self):
        self.ring("pass", top="import missing_module")
        self.expect(self.simulate(2), "exited with status 1", "hello", "No module named")
        self.expect(self.shell("promtact sweep -c s.json -- ./absent", 2), "cannot be run")
        self.expect(self.simulate(2, "--protocol paxos"), "exclude each other")
        self.expect(self.shell("promtact simulate -c s.json --show-stderr", 2), "need -- COMMAND")

    def test_corruption_that_would_never_reach_the_program_is_refused(self):
        fault = {"type": "corrupt", "probability": 500000}
        self.ring("pass", faults=[fault])
        self.simulate(0)
        self.ring("pass", faults=[{**fault, "detected": False}])
        for output in (self.simulate(2), self.sweep(2)):
            self.expect(output, "s.json:1:", '"detected": false needs')

    def test_logs_are_shown_once_on_request(self):
        self.ring("print('got', count, '\\x1b')")
        self.assertNotIn("got 3", self.simulate(0))
        self.assertEqual(self.simulate(0, "--show-stderr").count("node 2: got 3 \\x1"), 1)

    def test_a_label_stands_for_the_body_in_traces_but_not_in_their_hash(self):
        hashes = set()
        for body in ("first", "second"):
            self.node(f"""
                def on_start(self):
                    self.send(2, "{body}", label="greeting")
                def on_message(self, sender, body):
                    self.check(sender == 2 or body != "{body}", "it arrives")""")
            output = self.simulate(1)
            self.expect(output, "1->2  greeting\n")
            hashes.add(re.search("^trace +(.*)", output, re.MULTILINE)[1])
        self.assertEqual(len(hashes), 2)

    def test_large_lines_pass_in_both_directions(self):
        self.node("""
            def on_start(self):
                self.send(1, "x" * 300000)
            def on_message(self, sender, text):
                print(text)
                self.check(text == "x" * 300000, "intact")""")
        self.simulate(0)


class Errors(Project):
    def test_a_crash_is_shrunk_and_replayed_with_its_stderr(self):
        self.ring("assert count < 4, f'count {count} in process {os.getpid()}'", nodes=3)
        output = self.sweep(1, "--corpus found")
        self.expect(output, "verdict   error", "exited with status 1", '"body":4}', "shrunk:",
                    "stderr: AssertionError: count 4")
        self.expect(self.shell(self.printed("again", output)), "the same, event by event")
        self.shell(f"promtact regress found {NODE}", 1)
        self.ring("pass", nodes=3)
        self.shell(f"promtact regress found {NODE}")

    def test_each_breach_names_the_node_and_the_event(self):
        for breach, cause in (
                ("os.kill(os.getpid(), signal.SIGKILL)", "was killed by signal 9"),
                ("os._exit(0)", "exited with status 0"),
                ("os.write(OUT, b'debug\\n')", "not an answer"),
                ("os.write(OUT, b'{\"seq\": 1}\\n')", "must be 4"),
                ("os.write(OUT, b'x' * (17 << 20))", "16 MiB"),
                ("self._emit(do='snd')", 'did you mean "send"'),
                ("self.send(3, 1)", "effect 2: there is no node 3"),
                ("self.files.sync('f')", 'there is no file "f"'),
                ("self.reply(9)", "no node has received a request 9"),
                ("self.reach('g')", 'not among the "goals"'),
                ("self.agree('i', 1, 1)", 'not among the "invariants"')):
            with self.subTest(breach):
                self.ring(f"if (self.id, count) == (2, 3): print('last words'); {breach}",
                          top="OUT = os.dup(1)")
                self.expect(self.simulate(1), "verdict   error", "node 2 ", '"from":1,"body":3}',
                            cause, "stderr: last words")

    def test_a_hang_is_stuck(self):
        # A shell starts at once, so the limit can be short.
        self.ring("pass", nodes=1)
        script = """read l; echo '{"name":"n"}'; read l; echo looping >&2; read l"""
        pathlib.Path("hang.sh").write_text(script)
        output = self.shell("promtact sweep -c s.json --seeds 1 --twin-every 0 --event-timeout 3s "
                            "-- sh hang.sh", 1)
        self.expect(output, "verdict   stuck", "node 1 did not answer within 3 s",
                    '"event":"start"', "stderr: looping", "not shrunk", "--event-timeout 3s -- sh")

    def test_a_hang_is_saved_and_replays(self):
        self.ring("pass", nodes=1)
        script = """read l; echo '{"name":"n"}'
            while read l; do
                case $l in *timer*) echo $$ >&2; $1;; esac
                echo "${l%%,*}"',"effects":[{"do":"set_timer","timer":1,"ticks":5}]}'
            done"""
        pathlib.Path("hang.sh").write_text(script)
        node = "--event-timeout 1s -- sh hang.sh"
        output = self.shell(f"promtact sweep -c s.json --runs 1 --corpus found {node} 'read l'", 1)
        self.assertNotIn("flush", output)
        self.expect(self.shell(self.printed("again", output)), "the same, event by event")
        self.expect(self.shell(f"promtact regress found {node} 'read l'", 1), "verdict   stuck")
        self.shell(f"promtact regress found {node} true")
        self.expect(self.shell("promtact simulate -c s.json --event-timeout 1s -- sleep 99", 2),
                    "flush stdout")

    def test_no_process_outlives_the_command(self):
        def is_running(pid):
            try:
                return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2][1] != "Z"
            except (FileNotFoundError, ProcessLookupError):
                return False

        def wait_until(condition):
            deadline = time.monotonic() + 120
            while not condition():
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.01)

        pathlib.Path("wrap.sh").write_text(
            "sleep 999 </dev/null >/dev/null 2>&1 & echo $! $$ >>pids; python3 -S node.py")
        for ending in (None, signal.SIGKILL):
            self.ring("open('hangs', 'w'); time.sleep(999)" if ending else "pass")
            command = "promtact sweep -c s.json --seeds 2 --jobs 2 --event-timeout 0 -- sh wrap.sh"
            sweep = subprocess.Popen(command.split(), env=self.environment)
            if ending:
                wait_until(lambda: os.path.exists("hangs"))
                sweep.send_signal(ending)
            self.assertEqual(sweep.wait(), -ending if ending else 0)
            pids = pathlib.Path("pids").read_text().split()
            self.assertGreater(len(pids), 4)
            wait_until(lambda: not any(map(is_running, pids)))


class Determinism(Project):
    RESTART = [{"type": "restart", "nodes": [1], "start": 10}]

    def test_inputs_from_the_host_are_found(self):
        for value in ("os.urandom(8).hex()", "os.getpid()"):
            with self.subTest(value):
                self.ring(f"self.files.write('f', str({value}).encode())")
                self.expect(self.simulate(1), "verdict   error", "is not deterministic", '"body":1')
        self.ring("self.send(1, 20 + os.urandom(1)[0]) if count < 20 else None")
        self.expect(self.sweep(1), "is not deterministic", "not shrunk")

    def test_a_timeout_on_the_hosts_clock_is_an_error(self):
        top = "import datetime, logging\nfrom time import monotonic"
        for clock in ("time.time()", "monotonic()", "datetime.datetime.now().timestamp()"):
            with self.subTest(clock):
                self.ring(f"self.check({clock} < 1e18, 'no timeout')", top=top)
                self.expect(self.simulate(1), "verdict   error", "the host's clock; use self.now")
        self.ring("logging.warning('on %s', datetime.datetime(2024, 1, count))", top=top)
        self.expect(self.simulate(0, "--show-stderr"), "on 2024-01-03")

    def test_seeded_randomness_and_sets_of_strings_are_deterministic(self):
        self.ring("self.files.write('f', str((self.random.random(), set('abcdefg'))).encode())",
                  faults=self.RESTART)
        self.expect(self.sweep(0, "--twin-every 16"), "1 run twice")

    def test_a_short_sweep_starts_few_processes_and_none_serves_a_node_twice_in_a_run(self):
        self.node("""
            def on_start(self):
                self.check(True, "it starts")
                print(os.getpid())""", nodes=3, steps=50,
                  faults=[{"type": "restart", "nodes": [1, 2, 3], "start": step}
                          for step in (10, 20, 30, 40)])
        served = re.findall(r"(node \d: \d+)\n", self.simulate(0, "--show-stderr"))
        self.assertEqual(len(set(served)), 15)
        self.shell("promtact sweep -c s.json --jobs 1 --runs 5 -- "
                   "sh -c 'echo >>starts; exec python3 -S node.py'")
        self.assertLessEqual(len(pathlib.Path("starts").read_text()), 10)

    def test_a_leak_is_an_error_that_its_printed_command_repeats(self):
        self.ring("SEEN.append(count); self.files.write('f', bytes(len(SEEN)))", top="SEEN = []")
        output = self.sweep(1)
        self.expect(output, "node 1 is not deterministic", "reused process")
        self.expect(self.shell(self.printed("again", output), 1), "is not deterministic")
        self.sweep(0, "--fresh-processes", seeds=2)

    def test_a_leak_that_shows_only_in_other_runs_is_found(self):
        self.node("""
            def on_start(self):
                SEEDS.add(self.random.random())
                self.check(True, "it starts")
            def describe(self):
                return str(len(SEEDS) > 1)""", top="SEEDS = set()", nodes=1)
        self.expect(self.sweep(1, "--twin-every 0"), "in a reused and in a new process")

    def test_neither_memory_nor_a_real_file_stands_in_for_the_disk(self):
        node = """
            def on_start(self):
                self.values = %s
            def on_request(self, request):
                if request.f == "write":
                    self.values[str(request.key)] = request.value
                    open("real", "w").write(json.dumps(self.values))
                self.reply(request.id, self.values.get(str(request.key)))"""
        for values in ("KEPT", "json.load(open('real'))"):
            with self.subTest(values):
                pathlib.Path("real").write_text("{}")
                self.node(node % values, top="KEPT = {}", nodes=1, steps=40, faults=self.RESTART,
                          workload={"clients": 2, "keys": 4, "compareAndSets": 0})
                self.expect(self.sweep(1), "is not deterministic")


@unittest.skipUnless(SHIFTS_CLOCKS, "needs x86-64")
class HostClocks(Project):
    """Programs without the helper, whose check fails once a timeout has expired."""
    # Both nodes have the timeout. Their own threads decide in which it expires first.
    FOUND = ("verdict   error", "is not deterministic", "the host's clock jumped forward")
    C_NODE = r"""
        #include <stdio.h>
        #include <stdlib.h>
        #include <string.h>
        #include <sys/resource.h>
        #include <sys/syscall.h>
        #include <sys/sysinfo.h>
        #include <sys/times.h>
        #include <sys/timex.h>
        #include <time.h>
        #include <unistd.h>
        static long seconds(const char* source) {
            struct timespec now;
            struct tms spent;
            struct rusage usage;
            struct sysinfo host;
            struct timex ntp = {0};
            clockid_t id = atoi(source);
            if (!strcmp(source, "elapsed")) return times(NULL) / 100;
            if (!strcmp(source, "times")) return times(&spent), spent.tms_utime / 100;
            if (!strcmp(source, "rusage")) return getrusage(0, &usage), usage.ru_utime.tv_sec;
            if (!strcmp(source, "sysinfo")) return sysinfo(&host), host.uptime;
            if (!strcmp(source, "ntp")) return ntp_adjtime(&ntp), ntp.time.tv_sec;
            if (!strcmp(source, "adjtimex")) return syscall(SYS_adjtimex, &ntp), ntp.time.tv_sec;
            unsigned cpu;
            if (!strcmp(source, "rdtsc")) return __builtin_ia32_rdtsc() / 4000000000;
            if (!strcmp(source, "rdtscp")) return __builtin_ia32_rdtscp(&cpu) / 4000000000;
            if (!strcmp(source, "cpu")) clock_getcpuclockid(getpid(), &id);
            return clock_gettime(id, &now), now.tv_sec;
        }
        int main(int argc, char** argv) {
            char line[999];
            long start = 0;
            for (int seq; fgets(line, sizeof line, stdin); fflush(stdout)) {
                if (sscanf(line, "{\"seq\":%d", &seq) != 1) {
                    puts("{\"name\":\"n\"}");
                    continue;
                }
                long now = seconds(argv[1]);
                if (seq == 1) start = now;
                printf("{\"seq\":%d,\"effects\":[{\"do\":\"set_timer\",\"timer\":1,\"ticks\":1},"
                       "{\"do\":\"check\",\"property\":\"p\",\"holds\":%s}]}\n",
                       seq, now - start < 86400 ? "true" : "false");
            }
        }"""

    def script(self, holds, steps=5):
        pathlib.Path("s.json").write_text(json.dumps({"seed": 1, "nodes": 2, "steps": steps}))
        pathlib.Path("node.py").write_text(textwrap.dedent(f"""
            import json, os, sys, threading, time
            for line in sys.stdin:
                event = json.loads(line)
                answer = dict(name="n")
                if event["event"] == "start":
                    start = time.time()
                if event["event"] != "hello":
                    answer = dict(seq=event["seq"], effects=[
                        dict(do="set_timer", timer=1, ticks=1),
                        dict(do="check", property="p", holds={holds})])
                print(json.dumps(answer), flush=True)"""))

    def test_a_timeout_is_found_on_each_clock_of_a_static_program(self):
        self.script("True")
        pathlib.Path("node.c").write_text(self.C_NODE)
        self.shell("cc -static -o node node.c")
        for clock in (time.CLOCK_REALTIME, time.CLOCK_MONOTONIC, time.CLOCK_BOOTTIME,
                      time.CLOCK_MONOTONIC_RAW, time.CLOCK_PROCESS_CPUTIME_ID,
                      "elapsed", "times", "rusage", "sysinfo", "ntp", "adjtimex", "cpu",
                      "rdtsc", "rdtscp"):
            with self.subTest(clock):
                self.expect(self.shell(f"promtact simulate -c s.json -- ./node {clock}", 1),
                            *self.FOUND)

    def build_waiting_node(self):
        self.script("True")
        self.shell(f"cc -static -pthread -o node {shlex.quote(str(WAITING_NODE))}")

    def test_a_timeout_that_the_kernel_keeps_is_found_and_an_unused_one_passes(self):
        self.build_waiting_node()
        for wait in ("sleep", "nanosleep", "until", "condition", "futex", "poll", "ppoll",
                     "select", "epoll", "sigtimedwait", "interrupted", "stdin", "alarm",
                     "itimer", "timer", "timer_thread", "timerfd", "timerfd_until",
                     "timerfd_ticks", "ticks"):
            with self.subTest(wait):
                command = f"promtact simulate -c s.json -- ./node {wait}"
                self.expect(self.shell(f"{command} used", 1), *self.FOUND, '"holds":false')
                self.assertNotIn("unchecked", self.shell(f"{command} unused"))

    def test_waits_that_no_jump_should_end_pass(self):
        self.build_waiting_node()
        for wait in ("endless", "watchdog", "expired", "short_deadline", "fixed_rate",
                     "endless_socket"):
            with self.subTest(wait):
                output = self.shell(f"promtact simulate -c s.json -- ./node {wait} used")
                self.assertNotIn("unchecked", output)

    def test_a_program_that_cannot_be_checked_gives_no_pass(self):
        self.build_waiting_node()
        for wait, limit, cause in (("polled", "10s", "a timer that the check cannot fire"),
                                   ("socket", "10s", "it sets SO_RCVTIMEO"),
                                   ("spin", "2s", "its threads did not all block")):
            command = f"promtact simulate -c s.json --event-timeout {limit} -- ./node {wait} used"
            self.expect(self.shell(command, 1), "verdict   error", cause, "SKIP_CLOCK_CHECK=1")
            self.expect(self.shell(f"PROMTACT_SKIP_CLOCK_CHECK=1 {command}"), "unchecked")

    def test_a_program_that_reads_the_time_from_a_file_gives_no_pass(self):
        for text in ("open('/proc/uptime').read()", "os.popen('cd /proc; cat uptime').read()"):
            self.script(f"float({text}.split()[0]) < 1e9", steps=2)
            self.expect(self.simulate(1), "verdict   error", "such as /proc/uptime")
        self.script("bool(open('/proc/version').read())", steps=2)
        self.assertNotIn("unchecked", self.simulate(0))

    def test_a_loop_with_a_fixed_rate_does_not_hide_a_timeout_on_its_thread(self):
        self.script("(due.append(time.monotonic() + 30) if event['seq'] == 3 else "
                    "due.clear() if event['seq'] == 5 else None) or not fired")
        top = textwrap.dedent("""
            import sys, threading, time
            due, fired = [], []
            def scheduler(tick):
                while True:
                    time.sleep(max(0, tick - time.monotonic()))
                    print("alive", file=sys.stderr)
                    fired.extend(at for at in due if at <= tick)
                    tick += 1
            threading.Thread(target=scheduler, args=[time.monotonic()], daemon=True).start()""")
        pathlib.Path("node.py").write_text(top + pathlib.Path("node.py").read_text())
        self.expect(self.simulate(1), *self.FOUND)

    def test_a_timer_that_the_next_event_cancels_is_found(self):
        self.script("not fired if event['seq'] != 3 else "
                    "not (timer := threading.Timer(60, fired.append, [1])).start()")
        text = pathlib.Path("node.py").read_text()
        pathlib.Path("node.py").write_text(
            "fired, timer = [], None" + text + "\n    if timer and event.get('seq') != 3:"
            "\n        timer.cancel()")
        # A jump can also end the wait, at event 4 or 5, if it comes while the thread is starting.
        self.expect(self.simulate(1), *self.FOUND, '"holds": false')

    def test_a_timeout_is_found_behind_a_wrapper_and_by_the_printed_command(self):
        self.script("time.time() - start < 3600")
        output = self.shell("promtact sweep -c s.json --jobs 1 --seeds 1 --twin-every 0 "
                            "-- sh -c 'python3 -S node.py; exit'", 1)
        self.expect(output, *self.FOUND, '"holds": false', "not shrunk")
        self.expect(self.shell(self.printed("again", output), 1), *self.FOUND)

    def test_a_timeout_late_in_a_run_is_found(self):
        self.script("event['seq'] < 1100 or time.time() - start < 3600", steps=1200)
        for flags in ("", "--fresh-processes"):
            self.expect(self.simulate(1, flags), "the host's clock jumped forward")

    def test_time_stamps_in_logs_and_timed_waits_pass(self):
        self.script("not (print(time.time(), time.monotonic(), os.times(), file=sys.stderr) or "
                    "time.sleep(0.001) or threading.Event().wait(0.001))")
        self.assertNotIn("unchecked", self.sweep(0, seeds=2))

    def test_a_host_without_ptrace_gives_no_pass_unless_the_check_is_waived(self):
        def deny_ptrace():
            # Classic BPF: load the number of the call; if it is ptrace, EPERM; otherwise allow.
            code = ctypes.create_string_buffer(struct.pack(
                "HBBI" * 4, 0x20, 0, 0, 0, 0x15, 0, 1, 101, 6, 0, 0, 0x50001, 6, 0, 0, 0x7fff0000))
            prctl, word = ctypes.CDLL(None).prctl, ctypes.c_ulong
            assert prctl(38, word(1), word(0), word(0), word(0)) == 0  # PR_SET_NO_NEW_PRIVS
            assert prctl(22, word(2), struct.pack("HP", 4, ctypes.addressof(code))) == 0  # seccomp

        self.script("True")
        for command in ("simulate", "sweep --jobs 1 --seeds 2"):
            output = self.shell(f"promtact {command} -c s.json {NODE}", 1, preexec_fn=deny_ptrace)
            self.expect(output, "vacuous", "timeout on the host's clock", "SKIP_CLOCK_CHECK=1")
        command = f"promtact simulate -c s.json {NODE}"
        self.expect(self.shell(f"PROMTACT_SKIP_CLOCK_CHECK=1 {command}", preexec_fn=deny_ptrace),
                    "verdict   pass", "unchecked", "timeout on the host's clock")
        self.script("False")
        self.expect(self.shell(command, 1, preexec_fn=deny_ptrace), "verdict   fail")


class Lookahead(Project):
    CHATTER = """
        def on_start(self):
            self.on_timer(0)
        def on_timer(self, timer):
            self.set_timer(0, 3)
            for _ in range(6):
                self.send((self.id + self.random.randrange(2)) % 3 + 1, self.now, "hop")
        def on_request(self, request):
            self.reply(request.id, None)
        def on_message(self, sender, body):
            self.agree("p", 1, 1)
            files, word = self.files, [sender, body, self.now]
            actions = [lambda: files.save("f", b"x"), lambda: files.append("f", b"x"),
                       lambda: files.append_async("g", b"x", lambda: self.send(1, word)),
                       files.sync_directory, lambda: self.broadcast(word),
                       lambda: self.set_timer(1, 1), lambda: self.cancel_timer(1),
                       *[lambda: self.send(self.random.randint(1, 3), word)] * 12]
            if (choice := self.random.randrange(50)) < len(actions):
                actions[choice]()"""

    def with_and_without(self, command):
        self.environment["PROMTACT_SKIP_CLOCK_CHECK"] = "1"
        # A project's own copy comes before the package.
        shutil.copytree(HELPER.parent, "promtact_node", dirs_exist_ok=True)
        helper = pathlib.Path("promtact_node/__init__.py")
        text = HELPER.read_text()
        helper.write_text(text)
        results = [command()]
        self.assertIn('"lookahead": True', text)
        helper.write_text(text.replace('"lookahead": True', '"lookahead": False'))
        results.append(command())
        helper.write_text(text)
        self.assertEqual(*results)
        return results[0]

    def test_it_changes_no_run(self):
        self.node(self.CHATTER, "invariants=['p']", nodes=3, steps=60, maxDelay=1,
                  workload={"clients": 1, "reads": 1000000}, settings={"requireReads": 0},
                  faults=[{"type": "pause", "nodes": [1], "start": 10, "end": 18},
                          {"type": "isolate", "nodes": [2], "start": 23, "end": 30},
                          {"type": "clock", "nodes": [3], "rate": -500000, "end": 30},
                          {"type": "disk", "nodes": [2], "fault": "slow", "delay": 1, "end": 20}])
        self.with_and_without(lambda: self.simulate(0))
        self.with_and_without(lambda: re.findall(
            r"steps, \d+ deliveries|checked .*",
            self.sweep(0, "--strategy swarm --faults 6 --max-delay 2", seeds=12)))
        self.shell("promtact simulate -c s.json -- sh -c 'tee -a events | python3 -S node.py'")
        self.expect(pathlib.Path("events").read_text(), '{"ahead":true,"seq":')

    def test_a_failure_among_events_that_were_sent_together_names_its_own(self):
        for action, text in (("assert count != 3", '"body":3}'),
                             ("self.check(count != 3, 'p')", "verdict   fail"),
                             ("self.check(count != 3, 'p'); assert count != 4", "verdict   fail")):
            with self.subTest(action):
                self.node(f"""
                    def on_start(self):
                        for count in range(6 if self.id == 1 else 0):
                            self.send(2, count)
                    def on_message(self, sender, count):
                        {action}""")
                self.expect(self.with_and_without(lambda: self.simulate(1)), text)


class Features(Project):
    def test_agreement_is_checked_across_nodes_and_restarts(self):
        node = "def on_start(self):\n    %s"
        restart = [{"type": "restart", "nodes": [1], "start": 5}]
        for claim, code, text in (
                ("self.agree('one value', 7, {'a': 1, 'b': 2} if self.id == 1 else "
                 "{'b': 2, 'a': 1})", 0, "verdict   pass"),
                ("self.agree('one value', 7, self.id)", 1, "verdict   fail"),
                ("self.agree('one value', self.id, self.now)", 1, "verdict   fail"),
                ("pass", 1, "verdict   vacuous")):
            with self.subTest(claim):
                self.node(node % claim, "invariants=['one value']", faults=restart)
                self.expect(self.simulate(code), text, "one value")

    def test_goals_settings_timers_and_leader_faults(self):
        self.node("""
            def on_start(self):
                self.began = self.now
                self.set_timer(1, self.settings["wait"])
                self.set_timer(2, 1)
                self.cancel_timer(2)
                self.set_leader_term(1 if self.id == 2 else None)
            def on_timer(self, timer):
                self.check((timer, self.now - self.began) == (1, 3), "timers are exact")
                if (self.id, self.began) == (2, 8):
                    self.reach("the leader restarts")""",
                  "goals=['the leader restarts'], settings={'wait': (1, 5)}", settings={"wait": 3},
                  faults=[{"type": "restart", "nodes": ["leader"], "start": 8}])
        self.expect(self.sweep(0), "the leader restarts: reached 4 times")

    def test_the_helpers_files_are_those_of_the_simulator(self):
        self.node("""
            def on_start(self):
                files = self.files
                if self.now == 1:
                    files.save("a", bytes(range(256)))
                    files.append("a", b"cut")
                    files.truncate("a", 257)
                    files.write("gone", b"")
                    files.remove("gone")
                    files.write_async("a", 259, b"!", lambda: files.sync_async("a", self.synced))
                else:
                    self.synced()
            def synced(self):
                self.files.sync_directory_async(lambda: None)
                found = [(name, self.files.read(name)) for name in self.files.names()]
                self.check(found == [("a", bytes(range(256)) + b"c\\0\\0!")], "files are kept")""",
                  nodes=1, steps=30, faults=[{"type": "restart", "nodes": [1], "start": 20}])
        self.sweep(0)

    def test_all_register_operations_are_checked(self):
        node = """
            def on_start(self):
                self.values = {}
            def on_request(self, request):
                old = self.values.get(request.key)
                swaps = request.f == "cas" and %s
                if swaps or request.f in ("write", "delete"):
                    self.values[request.key] = request.value
                if request.id %% 7 == 0:
                    return self.reply_unknown(request.id)
                self.reply(request.id, swaps if request.f == "cas" else old)"""
        scenario = {"nodes": 1, "steps": 100, "workload": {"keys": 2, "deletes": 100000}}
        self.node(node % "old == request.expected", **scenario)
        self.sweep(0)
        self.node(node % "True", **scenario)
        self.expect(self.sweep(1, "--shrink-runs 0"), "not linearizable")

    def test_set_and_list_append_pass_on_one_copy_and_fail_on_two(self):
        self.node("""
            def on_start(self):
                self.elements, self.lists = [], {}
            def on_request(self, request):
                if self.workload == "set":
                    if request.f == "add":
                        self.elements.append(request.value)
                    return self.reply(request.id, self.elements)
                for step in request.value:
                    if step[0] == "append":
                        self.lists.setdefault(step[1], []).append(step[2])
                    else:
                        step[2] = list(self.lists.get(step[1], []))
                self.reply(request.id, request.value)""")
        for workload in ("set", "list-append"):
            for nodes, code, verdict in ((1, 0, "verdict   pass"), (2, 1, "verdict   fail")):
                with self.subTest(workload=workload, nodes=nodes):
                    pathlib.Path("s.json").write_text(json.dumps(
                        {"seed": 1, "nodes": nodes, "steps": 40, "workload": {"type": workload}}))
                    output = self.sweep(code, "--shrink-runs 100", seeds=2)
                    self.expect(output, verdict, "shrunk:" if code else "")
        self.node("def on_request(self, request):\n    self.reply(request.id, 'text')",
                  workload={"type": "list-append"})
        self.expect(self.simulate(1), "malformed answer: effect 1", '"f":"txn"')

    def test_a_later_result_of_a_read_of_a_set_must_be_legal_too(self):
        for extra, code, text in (("[]", 0, "verdict   pass"), ("[999999]", 1, "again at step")):
            self.node(f"""
                def on_start(self):
                    self.elements, self.read = [], None
                def on_request(self, request):
                    if request.f == "add":
                        self.elements.append(request.value)
                    self.reply(request.id, self.elements)
                    if self.read:
                        self.reply(self.read, self.elements + {extra})
                    self.read = request.id if request.f == "read" else None""",
                      nodes=1, workload={"type": "set"})
            self.expect(self.simulate(code), text)


if __name__ == "__main__":
    unittest.main()
