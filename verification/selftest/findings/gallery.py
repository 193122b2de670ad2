#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs the scenarios of docs/findings.md: each must fail for its reason, and its twin must pass.

Programs from Debian sid and npm are first installed below build/findings. MIRROR names another
mirror than that of apt, SNAPSHOT another snapshot archive, and APT_OPTIONS has lines for apt.conf.
Needs root. Exits 1 on a wrong verdict, 3 if a bug was not seen in another version of its program,
and 77 if a program or a kernel feature is missing.
"""

import argparse
import contextlib
import json
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Iterator, NamedTuple, get_args

from findings_archive import Unavailable
from findings_packages import host_version, install_on_host
from findings_pins import Versions, npm_version, sid_version

TREE = Path(__file__).resolve().parents[3]
EXAMPLES = TREE / "examples"
FOLDERS = [EXAMPLES / "chaos", EXAMPLES / "powercut", *EXAMPLES.glob("findings/*/")]
ROOTS = TREE / "build/findings"  # where the scenarios look for them
NOT_SEEN = 3
SKIPPED = 77
LOOP_DISK = "e2fsprogs mount xfsprogs"  # for the reproducers that cut the power
SHORT_WRITE = r'write\("file\..*(ENOSPC|short)'
NODE = "nodejs grep strace " + LOOP_DISK
TKRZW = "libtkrzw1t64 grep strace " + LOOP_DISK
MARIADB = ("mariadb-server-core mariadb-client-core python3-pymysql grep sed strace util-linux " +
           LOOP_DISK)


class Finding(NamedTuple):
    shows: str  # chaos: an anomaly; powercut: a pattern for a cause and the checker's output
    twin: str = ""
    packages: str = ""  # of Debian, first that of the program
    version: str = ""  # of the program, in which the bug was seen
    sid: bool = False
    confirmed: bool = True  # whether a real file system must show the cause
    change: str = ""  # chaos: a pattern for what a power cut must have done to the files
    exits: bool = False  # chaos: `shows` is a part of the reason for a node's exit
    npm: str = ""  # the program's package, if `packages` only run it
    server: str = ""  # a package of the host, in any version


FINDINGS = {
    "etcd-snapshot": Finding(
        "not linearizable", "etcd-snapshot-kill", "etcd-server", "3.5.30", sid=True,
        change=r"undid the rename of .* to `etcd/member/snap/db`"),
    "duckdb-checkpoint": Finding(
        r"262144 bytes at 12288.*Corrupt database file.*location 12288",
        "duckdb-wal-only", "duckdb libduckdb-dev strace " + LOOP_DISK, "2.0.0", sid=True),
    "nats-update": Finding(
        r'stream not found.*meta\.inf": checksums do not match',
        "nats-no-update", "nats-server", "2.15.1", sid=True),
    "nats-empty-index": Finding(
        r"1\.blk.*no message found", "nats-no-update", "nats-server", "2.15.1", sid=True),
    "nats-encrypted": Finding(
        r"stream not found.*Error recreating stream.*corrupt state file", "nats-encrypted-tidy",
        "nats-server", "2.15.1", sid=True),
    "xapian-commit": Finding(
        r'rename\("v\.tmp", "iamglass"\) was not durable', "xapian-syncdir",
        "python3-xapian strace " + LOOP_DISK, "1.4.32", sid=True),
    "tkrzw-skip": Finding(
        r'by mmap\) was not durable when rename\("db\.tks\.tmp\.merged".*(bad magic data|lost \d+)',
        "tkrzw-hash", TKRZW, "1.0.34", sid=True),
    "tkrzw-restore": Finding(
        r'was not durable when rename\("db\.tkh\.tmp\.restore"', "tkrzw-hash", TKRZW, "1.0.34",
        sid=True),
    "tkrzw-tree": Finding(
        r'at 0, by mmap\) was not durable when write\("db\.tkt".*lost \d+', "tkrzw-tree-synced",
        TKRZW, "1.0.34", sid=True),
    "turso-first-page": Finding(
        r'write\("db", 4096 bytes at 0\) was not durable.*lost \d+', "turso-synced-page", NODE,
        "0.8.4", sid=True, npm="@tursodatabase/database"),
    "write-file-atomic": Finding(
        SHORT_WRITE, "node-write-file", NODE, "8.0.0", sid=True, npm="write-file-atomic"),
    "atomically": Finding(
        SHORT_WRITE, "node-write-file", NODE, "2.1.1", sid=True, npm="atomically"),
    "beanstalkd-compaction": Finding(
        r'fell between \w+\("binlog\.\d+".* and write\("binlog.*lost \d+ of',
        "beanstalkd-no-compaction", "beanstalkd", "1.13", sid=True),
    "mariadb-alter": Finding(
        r"marked as crashed|did not start.*got signal", "mariadb-no-alter",
        MARIADB, "11.8.9", sid=True),
    "mariadb-aria": Finding(
        r"Cannot find checkpoint record", "mariadb-innodb", MARIADB, "11.8.9", sid=True),
    "cowsql-snapshot": Finding(
        "node 3 was killed by signal 11", "cowsql-long-log", "libraft0 libcowsql0", "0.22.1",
        sid=True, exits=True),
    "zookeeper-first-snapshot": Finding(
        "No snapshot found", "zookeeper-synced-snapshot",
        "libzookeeper-java default-jre-headless grep iproute2 " + LOOP_DISK, "3.9.6", sid=True,
        change=r"snapshot\.0` went from [\d,]+ to 0 bytes", exits=True),
    "redis-failover": Finding("lost", "redis-wait", server="redis-server"),
    "postgres-write-skew": Finding("G2-item", "postgres-serializable", server="postgresql-15"),
    "postgres-standby": Finding("stale", "postgres-remote-apply", server="postgresql-15"),
    "etcd-lock": Finding("two clients held one lock", "etcd-long-lease", server="etcd-server"),
    "nats-power": Finding("lost", "nats-crash", server="nats-server"),
    "sqlite-journal": Finding(
        r'unlink\("test.db-journal"\) was not durable', "sqlite-extra", "libsqlite3-0", "3.40.1"),
    "git-commit": Finding(
        r'write\("\S*\.lock".* was not durable when rename', "", "git", "2.39.5"),
    "mercurial-commit": Finding(r"\.hg/store/.* reached the disk", "", "mercurial", "6.3.2"),
    "gdbm-create": Finding(
        r'create\("db"\) was not durable', "", "gdbmtool", "1.23", confirmed=False),
    "redis-acl": Finding(r'write\("users\.acl.* was not durable', "", "redis-server", "7.0.15"),
    "postgres-stats": Finding(
        r"pgstat\.tmp.*corrupted statistics file", "", "postgresql-15", "15.18"),
    "etcd-first-start": Finding(
        r'write\("member/snap/db", 16384 bytes at 0\).*invalid database',
        "", "etcd-server", "3.4.23", confirmed=False),
    "leveldb-log-switch": Finding(
        r'write\("\d+\.log".* was not durable when write\("\d+\.log"',
        "", "libleveldb1d python3-plyvel", "1.23"),
}


class WrongVerdict(Exception):
    """The scenario did not show what it must."""


class NotSeen(WrongVerdict):
    """A scenario that must fail has passed."""


@contextlib.contextmanager
def output_folder(scenario: str, keep: Path | None) -> Iterator[str]:
    with tempfile.TemporaryDirectory(prefix=time.strftime("%Y%m%dT%H%M%S-")) as out:
        try:
            yield out
        finally:
            if keep:
                (keep / scenario).mkdir(parents=True, exist_ok=True)
                subprocess.run(["mv", "--", out, keep / scenario], check=True)  # keeps holes
                print(f"  evidence: {keep / scenario / Path(out).name}", flush=True)


def file_of(scenario: str) -> Path:
    [file] = [path for folder in FOLDERS if (path := folder / f"{scenario}.json").exists()]
    return file


def chaos_failure(report: Any, finding: Finding) -> str:
    """The first reason, or nothing if the run failed in another way."""
    found = [one["type"] for one in report["history"].get("anomalies", [])]
    found += [reason.split(":")[0] for reason in report["reasons"]]
    if finding.exits:
        found = [finding.shows for reason in report["reasons"] if finding.shows in reason]
    if finding.shows not in found:
        return ""
    if not finding.change:
        return report["reasons"][0]
    changes = [one["text"] for fault in report["faults"] for one in fault.get("changes", [])
               if re.search(finding.change, one["text"])]
    return "\n".join([*report["reasons"], *changes]) if changes else ""


def powercut_failure(report: Any, finding: Finding) -> str:
    """The expected cause, or nothing if the run failed in another way."""
    causes = report.get("causes", [])
    if not causes and "failure" in report:  # as when the SIGKILL of the control hits the bug
        causes = [{"explanation": report["reason"], "output": report["failure"]["output"],
                   "confirmed_on": [report["failure"]["fs"]]}]
    for cause in causes:
        text = f"{cause['explanation']}\n{cause['output']}".strip()
        real = ", ".join(cause["confirmed_on"])
        if re.search(finding.shows, text, re.DOTALL) and (real or not finding.confirmed):
            return f"{text}\nconfirmed on {real or 'no real file system'}"
    return ""


def effort(report: Any) -> str:
    states = report["states"]
    return (f"{states['checked']} crash states ({states['groups_checked']} of {states['groups']} "
            f"groups) and {report['cuts']} cuts")


def run(promtact: str, scenario: str, finding: Finding, must_fail: bool,
        keep: Path | None) -> tuple[float, str]:
    """Returns the seconds that the command took, and what it found or covered."""
    file = file_of(scenario)
    chaos = "cluster" in json.loads(file.read_text())
    command = ["chaos", "--yes-really"] if chaos else ["powercut", "--json"]
    with output_folder(scenario, keep) as out:
        start = time.monotonic()
        ran = subprocess.run([promtact, *command, "-c", file, "--out", out],
                             capture_output=True, text=True)
        seconds = time.monotonic() - start
        Path(out, "output.txt").write_text(ran.stdout + ran.stderr)
        if ran.returncode == SKIPPED or (ran.returncode == 2 and "apt-get install" in ran.stderr):
            raise Unavailable(ran.stderr.strip() or ran.stdout.strip())
        wrong = WrongVerdict(f"{scenario} must show {finding.shows if must_fail else 'nothing'}:\n"
                             f"{ran.stdout}{ran.stderr}")
        if ran.returncode != int(must_fail):
            raise NotSeen(*wrong.args) if ran.returncode == 0 else wrong
        report = json.loads(Path(out, "report.json").read_text() if chaos else ran.stdout)
        if report["verdict"] != ("fail" if must_fail else "pass"):
            raise wrong
        if must_fail:
            text = (chaos_failure if chaos else powercut_failure)(report, finding)
        elif chaos:
            text = report.get("workload", {}).get("covered") or report["history"]["summary"]
        else:
            text = effort(report)
        if not text:
            raise wrong
        if must_fail and "states" in report:
            text += "\nafter " + effort(report)
        if chaos and not (must_fail and finding.exits):  # a history does not show an exit
            flags = report.get("workload", {}).get("check_flags", "").split()  # none for registers
            again = subprocess.run([promtact, "check", f"{out}/history.edn", *flags],
                                   capture_output=True, text=True)
            if again.returncode != ran.returncode:
                raise WrongVerdict(f"{scenario}: promtact check disagrees:\n"
                                   f"{again.stdout}{again.stderr}")
        return seconds, text


def repeat(arguments: argparse.Namespace, scenario: str, finding: Finding,
           must_fail: bool) -> list[WrongVerdict]:
    """Returns the runs that did not have the expected verdict."""
    times, errors, runs = [], [], arguments.runs
    for _ in range(runs):
        try:
            seconds, text = run(arguments.promtact, scenario, finding, must_fail, arguments.keep)
        except WrongVerdict as error:
            print(error, flush=True)
            errors.append(error)
            continue
        times.append(seconds)
        print(f"  {seconds:4.1f} s  " + text.replace("\n", "\n" + " " * 10), flush=True)
    took = f"; median {statistics.median(times):.0f} s, longest {max(times):.0f} s" if times else ""
    print(f"{scenario}: {'fail' if must_fail else 'pass'} as expected in {len(times)} of {runs} "
          f"runs{took}", flush=True)
    return errors


def host_packages(finding: Finding) -> list[str]:
    needed = ["xfsprogs", "btrfs-progs", *finding.server.split()]
    needed += ["debian-archive-keyring"] if finding.sid else finding.packages.split()
    if finding.npm and not shutil.which("npm"):  # Debian's package conflicts with other Node builds
        needed.append("npm")
    return needed


def prepare(finding: Finding, versions: Versions) -> str:
    """Returns the version that will run."""
    packages = finding.packages.split()
    if not packages:
        return finding.version  # the scenario names what it needs
    root = ROOTS / packages[0]
    version = sid_version(packages, root, versions) if finding.sid else host_version(packages)
    if finding.npm:
        version = npm_version(finding.npm, root, versions)
    print(finding.npm or packages[0], version, flush=True)
    if version != finding.version:
        print(f"the packaged version has changed: the bug was seen in {finding.version}, and "
              f"{version} may not have it", flush=True)
    return version


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("findings", nargs="*", metavar="FINDING", help=", ".join(FINDINGS))
    parser.add_argument("--promtact", default="build/release/bin/promtact")
    parser.add_argument("--runs", type=int, default=1, help="of each scenario")
    parser.add_argument("--no-twins", action="store_true", help="run only what must fail")
    parser.add_argument("--keep", type=Path, help="a folder for the output of each run")
    parser.add_argument("--install", action="store_true", help="install what the host lacks")
    parser.add_argument("--versions", choices=get_args(Versions), default="pinned",
                        help="of the packages from sid and npm; record also pins the latest")
    arguments = parser.parse_args()
    if arguments.runs < 1 or not set(arguments.findings) <= set(FINDINGS):
        parser.error("--runs must be positive, and a finding one of " + ", ".join(FINDINGS))
    if not shutil.which(arguments.promtact):
        parser.error(f"--promtact: cannot run {arguments.promtact}; `make release` builds it")
    wrong = unseen = skipped = False
    for name in arguments.findings or FINDINGS:
        finding = FINDINGS[name]
        try:
            if arguments.install:
                install_on_host(host_packages(finding))
            version = prepare(finding, arguments.versions)
            errors = repeat(arguments, name, finding, True)
            passes = sum(isinstance(error, NotSeen) for error in errors)
            if version != finding.version and passes == arguments.runs:
                print(f"{name}: not seen in {version} in {passes} run{'s' * (passes > 1)}")
                unseen = True
            else:
                wrong |= bool(errors)
            if finding.twin and not arguments.no_twins:
                wrong |= bool(repeat(arguments, finding.twin, finding, False))
        except Unavailable as error:
            print(f"{name}: skipped: {error}")
            skipped = True
    return 1 if wrong else SKIPPED if skipped else NOT_SEEN if unseen else 0


if __name__ == "__main__":
    sys.exit(main())
