# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Which audits are repeated. Usage: audit_cache_test.py PROMTACT [TEST...]

Each change below adds a timeout on the host's clock and leaves the run's answers as they are, so
only a new audit can find it.
"""
import json
import os
import socket
import sys
import unittest
from pathlib import Path

from program_test import SHIFTS_CLOCKS, Project

NODE = r"""
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>
int library(void);
static int says_yes(int directory, const char* path) {
    char first = 0;
    return read(openat(directory, path, O_RDONLY), &first, 1) == 1 && first == 'y';
}
static int has_plugin(void) {
    struct dirent** names;
    return scandir("plugins", &names, NULL, NULL) > 2;
}
static int has_server(void) {
    struct sockaddr_un to = {AF_UNIX, "server"};
    return connect(socket(AF_UNIX, SOCK_STREAM, 0), (void*)&to, sizeof to) == 0;
}
int main(int argc, char** argv) {
    char line[999];
    long start = 0;
    for (int seq; fgets(line, sizeof line, stdin); fflush(stdout)) {
        if (sscanf(line, "{\"seq\":%d", &seq) != 1) {
            puts("{\"name\":\"n\"}");
            continue;
        }
        if (seq == 1) start = time(NULL);
        int late = time(NULL) - start > 86400;
        if (late && seq == 2) { // tells the test of the audit, by a call that reads no file
            sprintf(line, "audits/%d", getpid());
            symlink("x", line);
        }
        int timeout = seq > 2 && (TIMEOUT || seq > 8 || library() || getenv("TIMEOUT") ||
            !strcmp(argv[argc - 1], "timeout") || says_yes(AT_FDCWD, "config") ||
            says_yes(open("etc", O_PATH), "config") || !access("flag", F_OK) || has_plugin() ||
            (getenv("ASK") && has_server()));
        printf("{\"seq\":%d,\"effects\":[{\"do\":\"set_timer\",\"timer\":1,\"ticks\":1},"
               "{\"do\":\"check\",\"property\":\"p\",\"holds\":%s}]}\n",
               seq, (timeout && late) || (seq == 4 && getenv("FAIL")) ? "false" : "true");
    }
}"""
SCRIPT = """
import sys, time
import settings
for line in sys.stdin:
    if "hello" in line:
        print('{"name":"n"}', flush=True)
        continue
    if "start" in line:
        start = time.time()
    holds = "false" if time.time() - start > settings.TIMEOUT else "true"
    print(line.split(",")[0] + ',"effects":[{"do":"set_timer","timer":1,"ticks":1},'
          '{"do":"check","property":"p","holds":%s}]}' % holds, flush=True)
"""
FOUND = "the host's clock jumped forward"


class AuditCache(Project):
    def setUp(self):
        super().setUp()
        Path("s.json").write_text(json.dumps({"seed": 1, "nodes": 1, "steps": 4}))
        self.shell("mkdir audits etc first lib plugins; echo n >config; echo n >etc/config")
        self.environment.update(LD_LIBRARY_PATH="first:lib", PYTHONPATH="first:lib")

    def build(self, *timeouts):
        Path("node.c").write_text(NODE)
        Path("x.c").write_text("int library(void) { return TIMEOUT; }")
        for n in timeouts:
            self.shell(f"cc -DTIMEOUT={n} -shared -o x{n} x.c && cp x0 lib/libx.so && "
                       f"cc -DTIMEOUT={n} -D_GNU_SOURCE -o node{n} node.c -Llib -lx")
        self.shell("cp node0 node")

    def audits(self, command="promtact simulate -c s.json -- ./node", code=0):
        self.output = self.shell(f"rm -f audits/*; {command}", code)
        return len(os.listdir("audits"))

    def test_a_passed_audit_stands_until_anything_changes(self):
        self.build(0, 1)
        self.shell("ln -s node0 interpreter; echo '#!interpreter' >script; chmod +x script")
        for program, change, undo in (
                ("./node", "cp node1 node", "cp node0 node"),
                ("./node", "cp x1 lib/libx.so", "cp x0 lib/libx.so"),
                ("./node", "cp x1 first/libx.so", "rm first/libx.so"),
                ("./node", "cp -p config old; echo y >config; touch -r old config", "rm config"),
                ("./node", "echo y >config", "echo n >config; truncate -s 2M config"),
                ("./node", "echo y >config; truncate -s 2M config", "rm config"),
                ("./node", "echo y >etc/config", "rm etc/config"),
                ("./node", "touch flag", "rm flag"),
                ("./node", "touch plugins/one", "rm plugins/one"),
                ("./node", "export TIMEOUT=1", ""),
                ("./node $word", "word=timeout", ""),
                ("./node", "sed -i s/4/12/ s.json", "sed -i s/12/4/ s.json"),
                ("sh -c './node; exit'", "cp node1 node", "cp node0 node"),
                ("./script", "ln -sf node1 interpreter", "")):
            with self.subTest(program=program, change=change):
                command = f"promtact simulate -c s.json -- {program}"
                self.audits(command)
                first = self.output
                self.assertEqual(self.audits(command), 0)
                self.assertEqual(self.output, first)
                self.expect(self.shell(f"{change}; {command}", 1), FOUND)
            self.shell(undo)

    def test_an_imported_module_is_part_of_the_program(self):
        Path("bin/node.py").write_text(SCRIPT)
        command = "promtact simulate -c s.json -- python3 -BS bin/node.py"
        for changed in ("lib", "first"):
            Path("lib/settings.py").write_text("TIMEOUT = 9e9")
            self.shell(command)
            self.assertTrue(os.listdir("cache/promtact/audits"))
            Path(changed, "settings.py").write_text("TIMEOUT = 9e3")
            self.expect(self.shell(command, 1), FOUND)

    def test_failures_waived_checks_and_clients_of_servers_leave_no_entry(self):
        self.build(0)
        command = "promtact simulate -c s.json -- ./node"
        self.assertGreater(self.audits(f"FAIL=1 {command}", 1), 0)
        self.expect(self.shell(f"{command} timeout", 1), FOUND)
        self.shell(f"PROMTACT_SKIP_CLOCK_CHECK=1 {command}")
        self.shell(f"ASK=1 {command}")
        with socket.socket(socket.AF_UNIX) as server:
            server.bind("server")
            server.listen(100)
            self.expect(self.shell(f"ASK=1 {command}", 1), FOUND)
        self.assertEqual(os.listdir("cache/promtact"), ["packages"])
        sweep = "FAIL=1 promtact sweep -c s.json --faults 0 --jobs 1 --keep-going --shrink-runs 0"
        few, more = (self.audits(f"{sweep} --runs {runs} -- ./node", 1) for runs in (3, 6))
        self.assertEqual(more - few, 3)

    def test_without_a_usable_cache_it_audits(self):
        self.build(0)
        self.assertEqual(self.audits(), 1)
        entry, = Path("cache/promtact/audits").iterdir()
        whole = entry.read_bytes()
        for damaged in (b"", whole[:32], whole[:-1], whole.rpartition(b"\0")[0], whole[::-1],
                        whole + b"\0/dev/zero"):
            entry.write_bytes(damaged)
            self.assertEqual([self.audits(), self.audits()], [1, 0])
        entry.unlink()
        os.mkfifo(entry)
        self.assertEqual([self.audits(), self.audits()], [1, 1])
        for cache, home, second in ((os.path.abspath("config"), "", 1), ("", "", 1),
                                    ("", os.path.abspath("cache"), 0)):
            self.environment.update(XDG_CACHE_HOME=cache, HOME=home)
            self.assertEqual([self.audits(), self.audits()], [1, second])


if __name__ == "__main__":
    if not SHIFTS_CLOCKS:
        print("skipped: needs x86-64")
        sys.exit(77)
    unittest.main()
