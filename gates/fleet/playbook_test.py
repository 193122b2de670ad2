#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs examples/fleet/qualify.yml against sshd in the namespaces of `promtact chaos`.

One host has a slow disk, one is behind an MTU black hole, and one runs no sshd.
usage: playbook_test.py PROMTACT [DURATION of the disk measurement]
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

PLAYBOOK = Path(__file__).resolve().parents[2] / "examples/fleet/qualify.yml"
GOOD, SLOW, BAD_LINK, DOWN = "DB1.example.com", "../slow disk", "=bad'\"<b>$HOME", "down"
NODE = """[ {id} != 4 ] || exec sleep 3600
mount -t tmpfs none /run && mkdir /run/sshd && mount --bind {data} "$0/data" &&
mount --bind "$0/hosts" /etc/hosts && echo db{id} >/proc/sys/kernel/hostname &&
exec /usr/sbin/sshd -D -e -f "$0/sshd_config" -o ListenAddress={address}"""
# The last line fails if a listener is still running.
DRIVER = """cd "$0"; ansible-playbook -i inventory.json "$1" >ansible.log 2>&1; echo $? >status
for id in 1 2 3; do if (: </dev/tcp/192.0.2.$id/7420) 2>/dev/null; then exit 1; fi; done"""


def prepare(work: Path, promtact: str, duration: str) -> None:
    for folder in ("data", "temporary", "home"):
        (work / folder).mkdir()
    for key in ("host_key", "user_key"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", work / key],
                       check=True)
    (work / "known_hosts").write_text("192.0.2.* " + (work / "host_key.pub").read_text())
    (work / "sshd_config").write_text(
        f"HostKey {work}/host_key\nAuthorizedKeysFile {work}/user_key.pub\nStrictModes no\n"
        f"PasswordAuthentication no\nPidFile none\nSetEnv HOME={work}/home\n"
        "Subsystem sftp internal-sftp\n")
    (work / "ansible.cfg").write_text(
        f"[defaults]\nlocal_tmp={work}/local\nremote_tmp={work}/remote\ntimeout=120\n"
        "interpreter_python=/usr/bin/python3\n[ssh_connection]\npipelining=true\n"
        f"control_path_dir={work}/home\n")
    hosts = {name: {"ansible_host": f"192.0.2.{number}"}
             for number, name in enumerate((GOOD, SLOW, BAD_LINK, DOWN), 1)}
    # Only SSH knows this name's address. On the hosts it maps to loopback, as on Debian.
    hosts[GOOD] = {"ansible_ssh_common_args":
                   f"-F none -o UserKnownHostsFile={work}/known_hosts -o HostName=192.0.2.1"}
    (work / "hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {GOOD}\n")
    (work / "inventory.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": {
        "ansible_ssh_private_key_file": f"{work}/user_key",
        "ansible_ssh_common_args": f"-F none -o UserKnownHostsFile={work}/known_hosts",
        "promtact_binary": promtact, "promtact_directory": f"{work}/data",
        "promtact_temporary": f"{work}/temporary",
        "promtact_arguments": ["direct_wal", "durable_write_file", f"--duration={duration}",
                               "--election-timeout", "2s"]}}}))
    (work / "scenario.json").write_text(json.dumps({
        "seed": "1", "nodes": 4, "tick": "100ms", "steps": 18000,
        "cluster": {"command": ["unshare", "--mount", "--uts", "sh", "-c", NODE, str(work)],
                    "ready": {"command": ["sh", "-c",
                                          "[ {id} = 4 ] || ssh-keyscan -t ed25519 {address}"]}},
        "faults": [
            {"type": "disk", "nodes": 2, "fault": "slow", "delay": "40ms", "start": 0},
            {"type": "mtu", "from": 3, "to": [1, 2], "largest": 1400, "start": 0},
            {"type": "rate", "bitsPerSecond": 20_000_000, "start": 0}]}))


def check(work: Path) -> None:
    (run,) = (work / "fleet").iterdir()
    summary = json.loads((run / "fleet.json").read_text())
    hosts = {host["name"]: host for host in summary["hosts"]}
    assert sorted(hosts) == sorted((GOOD, SLOW, BAD_LINK, DOWN)), sorted(hosts)
    assert summary["hosts"][0]["name"] == BAD_LINK
    assert "MTU black hole" in hosts[BAD_LINK]["network"]["reason"]
    assert hosts[BAD_LINK]["status"] == hosts[SLOW]["status"] == "not_qualified"
    assert "election timeout 2s" in hosts[GOOD]["profile"], hosts[GOOD]["profile"]
    assert hosts[SLOW]["disk"]["answer"] == "no"
    # On a busy machine the sound disks are too slow as well, but less so.
    medians = [hosts[name]["disk"]["metrics"]["overwrite_p50_ns"] for name in (GOOD, SLOW)]
    assert medians[1] >= medians[0] + 12_000_000, medians
    assert hosts[GOOD]["network"]["answer"] == hosts[SLOW]["network"]["answer"] == "yes"
    report = (run / hosts[GOOD]["campaign"] / "report.html").read_text()
    assert "Appends over time" in report and "Network to 192.0.2.2" in report
    assert hosts[DOWN]["status"] == "missing"
    assert len({(path["from"], path["to"]) for path in summary["paths"]}) == 6
    for path in summary["paths"]:
        bad = BAD_LINK in (path["from"], path["to"])
        assert path.get("counts_against") == (BAD_LINK if bad else None), path
    assert len(list((run / "hosts").iterdir())) == 4, "3 hosts and hosts.txt"
    assert (work / "status").read_text() != "0\n"
    assert not list((work / "temporary").iterdir()), "the hosts were not cleaned up"


def main() -> int:
    for program in ("ansible-playbook", "/usr/sbin/sshd", "ssh-keyscan"):
        if not shutil.which(program) or os.geteuid() != 0:
            print("needs root, and the packages ansible-core and openssh-server")
            return 77
    promtact = str(Path(sys.argv[1]).resolve())
    with tempfile.TemporaryDirectory(prefix="promtact-", dir="/var/tmp") as name:
        work = Path(name)
        prepare(work, promtact, sys.argv[2] if len(sys.argv) > 2 else "1s")
        done = subprocess.run(
            [promtact, "chaos", "-c", work / "scenario.json", "--yes-really", "--out", work / "out",
             "--", "bash", "-c", DRIVER, name, PLAYBOOK], stdin=subprocess.DEVNULL, check=False,
            env={**os.environ, "ANSIBLE_CONFIG": f"{work}/ansible.cfg", "HOME": f"{work}/home",
                 "LC_ALL": "C.UTF-8"})
        if (work / "ansible.log").exists():
            print((work / "ansible.log").read_text())
        if done.returncode == 0:
            check(work)
        return done.returncode


if __name__ == "__main__":
    sys.exit(main())
