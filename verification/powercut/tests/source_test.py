# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Source lines in the reports of `promtact powercut`. Usage: source_test.py PROMTACT"""

import json
import os
import pathlib
import random
import re
import shutil
import socket
import subprocess
import sys
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "chaos/tests"))
from script_fixture import Case, Json, main, make_root  # noqa: E402

# Each program overwrites a file without a sync. "// N NAME" marks frame N of that write.
C = """#include <fcntl.h>
#include <unistd.h>
#ifndef BYTES
#define BYTES 600
#endif
#define APART __attribute__((noinline))
// Leaves return addresses where the next frames will have their variables.
APART int litter(int depth) { volatile int n = depth ? litter(depth - 1) : 0; return n; }
static inline int put(int fd, const char* text) {
    return write(fd, text, 1) != 1;  // 1 put
}
APART int append(int fd) {
    char text[BYTES];
    text[0] = 'n';
    return 2 * put(fd, text);  // 2 append
}
int (*volatile pointer)(int) = append;
int main(int count, char** words) {
    int fd = open(words[count - 1], O_WRONLY) + litter(900);
    return 3 * CALL(fd);  // 3 main
}
"""
# The prologue of the innermost function is all that says how large its frame is.
FLAT = (C.replace("// 1 put", "").replace("put(fd, text)", "(write(fd, text, 1) != 1)"))
CPP = """#include <fcntl.h>
#include <unistd.h>
namespace db {
template <class T> struct Log {
    __attribute__((noinline)) int append(T fd) {
        return write(fd, "n", 1) != 1;  // 1 db::Log<int>::append(int)
    }
};
}
int main(int, char** words) {
    return 2 * db::Log<int>().append(open(words[1], O_WRONLY));  // 2 main
}
"""
RUST = """use std::io::Write;
fn append<W: Write>(mut file: W) {
    file.write_all(b"n").unwrap();  // 1 store::append
}
fn main() {
    let file = std::fs::OpenOptions::new().write(true).open(std::env::args().nth(1).unwrap());
    append(file.unwrap());  // 2 store::main
}
"""
GO = """package main
import "os"
func put(file *os.File) {
    file.Write([]byte("n"))  // 1 main.put
}
func main() {
    file, _ := os.OpenFile(os.Args[1], os.O_WRONLY, 0)
    put(file)  // 2 main.main
}
"""
RECOVERY = """#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
int main(int count, char** words) {
    char byte;
    int fd = open(words[1], O_RDWR);
    if (read(fd, &byte, 1) != 1 || (getchar() != EOF && byte != 'n')) return 1;
    ftruncate(fd, 0);  // 1 main
    return pwrite(fd, &byte, 1, 0) != 1 || fsync(fd);
}
"""
# munmap() holds the process's mmap lock while it waits for the recorder.
MAPPINGS = """#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>
int fd;
void* store(void* unused) {
    for (int i = 0; i < 200; ++i) {
        char* page = mmap(0, 1, PROT_WRITE, MAP_SHARED, fd, 0);
        *page = 'n';
        munmap(page, 1);
    }
    return unused;
}
int main(int count, char** words) {
    pthread_t thread;
    int other = open("/run/promtact-powercut/disk/data", O_TMPFILE | O_RDWR, 0600);
    fd = open(words[1], O_RDWR);
    pthread_create(&thread, 0, store, 0);
    for (int i = 0; i < 200; ++i) pwrite(other, "x", 1, 0);
    return pthread_join(thread, 0) || other < 0;
}
"""
STORE = ("--", "./store", "{data}/f")
GCC = "gcc -g -O2 -DCALL=append"


class Source(Case):
    def shell(self, script: str) -> None:
        subprocess.run(["sh", "-ec", script], cwd=self.home, check=True)

    def build(self, compiler: str, text: str = C, file: str = "store.c") -> None:
        if not shutil.which(compiler.split()[0]):
            self.skipTest("needs " + compiler)
        (self.home / file).write_text(text)
        self.shell(f"{compiler} -o store {file}")
        marks = sorted((mark[1], mark[2], number) for number, line in enumerate(text.split("\n"), 1)
                       if (mark := re.search(r"// (\d) (.*)", line)))
        self.frames = [(name, str(self.home.resolve() / file), line) for _, name, line in marks]

    def cut(self, *words: str) -> str:
        output = self.finish(self.start("powercut", "--confirm", "none", "--jobs", "1", "--setup",
                                        "printf o >{data}/f", *words), 1)
        if "lacks libdw" in output or "only on x86-64" in output:
            self.skipTest("this build records no stacks")
        return output

    def cause(self, *words: str) -> Json:
        output = self.cut("--json", *(words or STORE))
        return json.loads(output[output.index("{\n"):])["causes"][0]

    def expect_frames(self, *words: str) -> Json:
        cause = self.cause(*words)
        self.assertEqual(cause["stack_note"], "", cause)
        own = cause["stack"][cause["stack"].index(cause["source"]):][:len(self.frames)]
        self.assertEqual([(one["function"], one["file"], one["line"]) for one in own], self.frames)
        return cause

    def test_c(self) -> None:
        for compiler in ("gcc -O0", "gcc -O2", "gcc -O2 -static", "gcc -O2 -static-pie -gz",
                         "gcc -O2 -no-pie -gdwarf-4", "gcc -O2 -flto", "gcc -O2 -gsplit-dwarf",
                         "gcc -O2 -fno-asynchronous-unwind-tables", "clang -O2"):
            with self.subTest(compiler):
                self.build(compiler + " -g -DCALL=append")
                self.expect_frames()

    def test_a_sanitizer_changes_neither_the_source_nor_the_entry(self) -> None:
        entries = set()
        for compiler in ("gcc", "gcc -fsanitize=address", "gcc -fsanitize=address -static-libasan",
                         "gcc -fsanitize=thread", "clang -fsanitize=address,undefined"):
            with self.subTest(compiler):
                self.build(compiler + " -g -DCALL=append")
                if subprocess.run("printf o >f; ./store f", shell=True, cwd=self.home).returncode:
                    self.skipTest("this sanitizer does not run here")
                entries.add(self.expect_frames()["accept"])
        self.assertEqual(len(entries), 1, entries)

    def test_old_return_addresses_are_no_callers(self) -> None:
        for compiler in ("gcc -O0", "gcc -O2", "clang -O2"):
            for size, call in (("600", "pointer"), ("70000", "pointer"), ("fd*200", "append")):
                with self.subTest(compiler=compiler, size=size):
                    self.build(f"{compiler} -g -fno-omit-frame-pointer -fstack-clash-protection "
                               f"'-DBYTES={size}' -DCALL={call}", FLAT)
                    self.expect_frames()

    def test_cpp_in_text_and_html(self) -> None:
        self.build("g++ -g -O2", CPP, "store.cpp")
        self.expect_frames()
        call, caller = ("{} at {}:{}".format(*frame) for frame in self.frames)
        self.assertIn(f"\nsource     {call}\n           from {caller}\n",
                      self.cut("--html", "r.html", *STORE))
        self.assertIn(call.replace("<int>", "&lt;int&gt;") + "\nfrom " + caller,
                      (self.home / "r.html").read_text())

    def test_rust(self) -> None:
        if subprocess.run("rustc -V", shell=True, capture_output=True).returncode != 0:
            self.skipTest("needs rustc")
        for flags in ("", "-C target-feature=+crt-static"):
            self.build("rustc -g -O " + flags, RUST, "store.rs")
            self.expect_frames()

    def test_go(self) -> None:
        self.build("go build", GO, "store.go")
        self.expect_frames()
        self.shell("strip store")
        self.assertIn("store has no debug information", self.cause()["stack_note"])

    def test_a_debug_link_counts_only_for_its_own_build(self) -> None:
        for build_id in ("sha1", "none"):
            self.build(f"{GCC} -Wl,--build-id={build_id}")
            self.shell("objcopy --only-keep-debug store s.debug;"
                       "objcopy -S --add-gnu-debuglink=s.debug store")
            self.expect_frames()
            self.shell(f"{GCC} -DBYTES=700 -Wl,--build-id={build_id} -o s.debug store.c")
            self.assertEqual(self.cause()["source"]["line"], 0)

    def test_a_root_has_its_own_debug_files(self) -> None:
        make_root(self.home / "root", "1")
        self.build(GCC + " -Wl,--build-id=0xab12cd34")
        self.shell("ids=root/usr/lib/debug/.build-id/ab; mkdir -p $ids;"
                   "objcopy --only-keep-debug store root/s.debug; ln -s /s.debug $ids/12cd34.debug;"
                   "strip -o root/usr/bin/store store")
        cause = self.expect_frames("--root", "root", "--", "store", "f")
        self.assertEqual(cause["source"]["binary"], "/usr/bin/store")
        self.expect_frames("--root", "root", *STORE)

    def test_missing_symbols_are_reported_and_not_downloaded(self) -> None:
        self.build(GCC)
        self.shell("cp store whole; strip -g store")
        with socket.create_server(("127.0.0.1", 0)) as server:
            url = f"http://127.0.0.1:{server.getsockname()[1]}"
            with mock.patch.dict(os.environ, DEBUGINFOD_URLS=url):
                cause = self.cause()
            server.setblocking(False)
            self.assertRaises(BlockingIOError, server.accept)
        self.assertIn("store has no debug information", cause["stack_note"])
        self.assertEqual(cause["source"]["function"], "append")
        self.shell(f"addr2line -e whole {cause['source']['address']:x} |"
                   f"grep -q store.c:{self.frames[0][2]}")

    def test_damaged_debug_information_keeps_the_verdict(self) -> None:
        self.build(GCC)
        whole = (self.home / "store").read_bytes()
        for seed in range(5):
            with self.subTest(seed=seed):
                draw, damaged = random.Random(seed), bytearray(whole)
                for _ in range(10 << seed):  # nothing behind .comment is loaded
                    damaged[draw.randrange(whole.index(b"GCC: "), len(whole))] = draw.randrange(256)
                (self.home / "store").write_bytes(damaged)
                self.assertEqual(self.cause()["kind"], "unsynced_data")

    def test_a_cause_in_recovery(self) -> None:
        self.build("gcc -g -w", RECOVERY)
        cause = self.expect_frames("--checker", "./store {data}/f", "--", "sh", "-ec",
                                   "printf n 1<>f; sync f")
        self.assertEqual(cause["phase"], "recovery")

    def test_a_cause_after_a_failed_sync(self) -> None:
        self.build(GCC, C.replace("!= 1;", "!= 1 || (fsync(fd) && fsync(fd));"))
        self.assertEqual(self.expect_frames()["kind"], "failed_sync")

    def test_mappings_have_no_call_and_do_not_block_the_recorder(self) -> None:
        self.build("gcc -g -w -D_GNU_SOURCE -pthread", MAPPINGS)
        self.assertIn("unknown: a store to a mapping makes no call", self.cut(*STORE))

    def test_a_program_on_the_recorded_disk_is_not_read(self) -> None:
        self.build(GCC)
        cause = self.cause("--", "sh", "-ec",
                           "cp store {data}; cd {data}; ./store f; rm store; sync .")
        self.assertIn("could not be read", cause["stack_note"])


if __name__ == "__main__":
    main()
