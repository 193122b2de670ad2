#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Installs the guides so that they work without the source tree.

usage: install_guides.py SOURCE DESTINATION DOC_DIRECTORY LIBEXEC_DIRECTORY

Every page keeps its place in the tree and brings along the files that it links to. Commands that
need a checkout become the installed ones. The last two arguments
are the paths that the user will see, which differ from DESTINATION while a package is built.
Prints the files that it wrote.
"""

import os
import re
import shlex
import shutil
import sys
from pathlib import Path
from typing import Iterator, Optional

FOLDERS = "base docs ebpf engine examples gates harness netns raft uring verification wal".split()
# Pages about working on Promtact itself, and records of what was run. Their commands stay.
UNCHANGED = re.compile(r"(CHANGELOG|CONTRIBUTING)\.md"
                       r"|docs/(internals/building|reference/install)\.md"
                       r"|(results|tools|harness/mutants)/.*")
FENCE = re.compile(r"^( *```(\w*)\n)(.*?)(^ *```)", re.MULTILINE | re.DOTALL)
GATES_FLAGS = {"DIRECTORY": "--directory", "DURATION": "--duration", "MAX_P99": "--max-p99",
               "CLASS": "--class", "HOST": "--host", "OUT": "--out", "TOKEN": "--token",
               "BULK_IO": "--bulk-io", "FOR": "--for", "SNAPSHOT_SIZE": "--snapshot-size",
               "LOAD": "--load"}
BUILD = "cmake -S examples/{0} -B build/{0} && cmake --build build/{0}   # needs promtact-dev"


def without_make(command: str) -> Optional[str]:
    """What `make chaos` or `make gates` runs, or None for any other command."""
    if not re.fullmatch(r"make (chaos|gates)( +[A-Z0-9_]+=('[^']*'|[^\s']+))*", command):
        return None
    _, target, *settings = shlex.split(command)
    values = dict(setting.split("=", 1) for setting in settings)
    if target == "chaos":
        words = ["chaos", "-c", values.pop("SCENARIO", "examples/chaos/smoke.json"),
                 "--yes-really", "--out", values.pop("OUT", "build/chaos")]
    else:
        words = ["gates"] + (["run", *values.pop("GATE").split()] if "GATE" in values else [])
        if values.pop("HOST_ONLY", "0" if "run" in words else "1") != "0":
            words.append("--host-only")
        for peer in values.pop("PEER", "").split():
            words += ["--peer", peer]
        for name in [name for name in values if name in GATES_FLAGS]:
            words += [GATES_FLAGS[name], values.pop(name)]
    return None if values else shlex.join(["promtact", *words])


def installed_line(line: str, libexec: Path) -> str:
    """One line of a shell block."""
    lead, command, comment = re.findall(r"^( *(?:\$ )?(?:sudo )?)(.*?)( +#.*)?$", line)[0]
    direct = without_make(command)
    if direct and "checkout" not in comment:
        # The comments on `make gates` describe its build and the results/ of a checkout.
        comment = "" if command.startswith("make gates") else comment.strip()
        return f"{lead}{direct}   {comment}".rstrip()
    if command.startswith("export PATH=") and "build/" in command:
        return ""
    if command.endswith("--target libraft_sim"):
        return str(lead + BUILD.format("libraft"))
    if re.match(r"make |cmake .*(--preset|build/(dev|release))", command) \
            or re.search(r"\bverification/", command):
        return re.sub(r"^( *)", r"\1# in the source tree: ", line)
    tree = r"(?:\./)?build/(?:dev|release)/"
    if re.match(tree + "examples/queue_service/", command):
        line = lead + BUILD.format("queue_service") + "\n" + line
    for built, installed in (
            ("bin/promtact", "promtact"),
            ("examples/paxos/paxos_mutants", shlex.quote(str(libexec / "paxos_mutants"))),
            ("examples/queue_service/", "build/queue_service/"),
            ("examples/libraft_sim", "build/libraft/libraft_sim")):
        line = re.sub(tree + built, installed.replace("\\", r"\\"), line)
    return line


def installed_page(name: str, text: str, doc: Path, libexec: Path) -> str:
    def block(match: re.Match[str]) -> str:
        if match[2] not in ("sh", "console"):
            return match[0]
        lines = []
        for line in match[3].splitlines():
            is_command = line.strip() and (match[2] == "sh" or line.lstrip().startswith("$ "))
            changed = installed_line(line, libexec) if is_command else line
            if changed or not line:
                lines.append(changed + "\n")
        return match[1] + "".join(lines) + match[4]

    def inline(match: re.Match[str]) -> str:
        return f"`{without_make(match[1]) or match[1]}`"

    if UNCHANGED.fullmatch(name):
        return text
    text = re.sub(r"`(make (?:gates|chaos) [^`\n]+)`", inline, FENCE.sub(block, text))
    # The sentences that open a paragraph by saying how to build and find the program.
    text = re.sub(r"(?<=\n\n)(?:.|\n(?!\n))*?`export PATH=[^`]*build/[^`]*`[^.]*\.(?: +|\n(?!\n))",
                  "", text)
    if name != "README.md" and not any("examples/" in m[3] for m in FENCE.finditer(text)):
        return text
    note = ("This is the installed guide: skip the steps that build Promtact or set `PATH`. Run "
            "its commands in a\ndirectory of your own, after copying the examples there:\n\n"
            f"```sh\ncp -r {shlex.quote(str(doc / 'examples'))} .\n```\n")
    return re.sub(r"^# .*\n", lambda title: title[0] + "\n" + note, text, count=1, flags=re.M)


def files_of(path: Path) -> Iterator[Path]:
    """The file, or the files of the folder without what building or running there leaves."""
    if path.is_file():
        yield path
    for folder, folders, names in os.walk(path):
        folders[:] = [name for name in folders if name not in ("build", "__pycache__")]
        yield from (Path(folder, name) for name in names if not name.startswith("."))


def linked_files(page: Path, text: str, source: Path) -> Iterator[Path]:
    for target in re.findall(r"\]\(([^)#\s:]+)(?:#[^)]*)?\)", FENCE.sub("", text)):
        path = Path(os.path.normpath(page.parent / target))
        if source in path.parents:
            yield from files_of(path)


def main() -> None:
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    source, destination, doc, libexec = (Path(os.path.abspath(word)) for word in sys.argv[1:])
    os.umask(0o022)
    todo = [source / name for name in ("README.md", "CHANGELOG.md", "SECURITY.md")]
    todo += files_of(source / "examples")
    todo += [path for name in FOLDERS for path in files_of(source / name) if path.suffix == ".md"]
    done = set()
    while todo:
        path = todo.pop()
        if path in done:
            continue
        done.add(path)
        name = path.relative_to(source)
        copy = destination / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        if path.suffix == ".md":
            text = path.read_text(encoding="utf-8")
            todo += linked_files(path, text, source)
            copy.write_text(installed_page(str(name), text, doc, libexec), encoding="utf-8")
        else:
            shutil.copyfile(path, copy)
        copy.chmod(0o755 if path.stat().st_mode & 0o100 else 0o644)
        print(name)


if __name__ == "__main__":
    main()
