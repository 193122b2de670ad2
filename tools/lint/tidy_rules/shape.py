# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Sizes, licence lines, and files that nothing builds."""

import ast
import re
from collections import Counter

from .tree import Finding, TEST_SUFFIXES

FOLDER_FILES, FILE_LINES, FUNCTION_LINES = 40, 700, 70
COLUMNS, COLUMNS_SCRIPT = 100, 120
SCRIPT_SUFFIXES = (".sh", ".py", ".cmake", "CMakeLists.txt", ".cmake.in")
SPDX = "SPDX-License-Identifier:"
COPYRIGHT = "Copyright the Promtact authors"


def is_script(source):
    return source.path.endswith(SCRIPT_SUFFIXES) or source.text.startswith("#!")


def code_files(tree):
    for path in filter(tree.wanted, tree.paths):
        source = None
        if path.endswith((".cpp", ".hpp", ".c", ".h") + SCRIPT_SUFFIXES):
            source = tree.file(path)
        elif "." not in path.rsplit("/", 1)[-1] and not path.startswith(("results/", "docs/")):
            if "/corpus/" in path or "/testdata/" in path:
                continue
            source = tree.file(path)
            if not source.text.startswith("#!"):
                continue
        if source is not None:
            yield source


def functions_of(source):
    if source.path.endswith(".py"):
        for node in ast.walk(ast.parse(source.text)):
            if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
                yield node.name, node.lineno, node.end_lineno - node.lineno + 1
    elif source.is_cpp:
        for function in source.functions:
            if not function.name.startswith("INSTANTIATE_"):  # a table, however long
                yield function.name, function.first, function.lines


def check_length(tree):
    folders = Counter(source.path.rpartition("/")[0] for source in tree.cpp() if not source.is_test)
    for folder, count in folders.items():
        if count > FOLDER_FILES:
            yield Finding(f"{folder}/", 0, "length",
                          f"{count} source files, more than {FOLDER_FILES}: split the folder")
    for source in code_files(tree):
        if source.line_count > FILE_LINES:
            yield Finding(source.path, 1, "length",
                          f"{source.line_count} lines, more than {FILE_LINES}: split the file")
        for name, first, lines in functions_of(source):
            if lines > FUNCTION_LINES:
                yield Finding(source.path, first, "length",
                              f"{name} has {lines} lines, more than {FUNCTION_LINES}: split it")


def check_columns(tree):
    for source in code_files(tree):
        wide = source.path.endswith((".cmake", "CMakeLists.txt", ".in", ".sh"))
        limit = COLUMNS_SCRIPT if wide else COLUMNS
        for number, line in enumerate(source.lines, 1):
            shown = line.split('R"(', 1)[-1]  # a raw string's first line is what a person reads
            if len(shown) > limit:
                yield Finding(source.path, number, "columns",
                              f"{len(shown)} columns, limit {limit}")


def check_spdx(tree):
    """Two lines at the top: the licence and the copyright. BPF objects carry a GPL one."""
    for source in code_files(tree):
        head = source.lines[1:3] if source.text.startswith("#!") else source.lines[:2]
        if len(head) < 2 or SPDX not in head[0] or COPYRIGHT not in head[1]:
            yield Finding(source.path, 1, "spdx",
                          f"starts with '{SPDX} Apache-2.0' and '{COPYRIGHT}'")
            continue
        licence = head[0].split(SPDX)[1].replace("*/", "").strip()
        in_kernel = source.path.endswith((".bpf.c", ".bpf.h"))
        expected = {"GPL-2.0-only"} if in_kernel else {"Apache-2.0", "Apache-2.0 OR GPL-2.0-only"}
        if licence not in expected:
            yield Finding(source.path, 1, "spdx",
                          f"licence '{licence}'; expected {' or '.join(sorted(expected))} (NOTICE)")


def _cmake_mentions(tree, path):
    """True when a CMakeLists.txt above the file (or a cmake/ module) names it."""
    parts = path.split("/")
    modules = [module.path for module in tree.files("CMakeLists.txt", ".cmake")]
    for depth in range(len(parts) - 1, -1, -1):
        above = "/".join(parts[:depth])
        named = rf"(?<![\w/.-]){re.escape('/'.join(parts[depth:]))}(?![\w.-])"
        for listing in modules:
            if listing.rpartition("/")[0] == above and re.search(named, tree.file(listing).text):
                return True
    gate = re.match(r"gates/([a-z0-9_]+)/(.+)$", path)
    if gate and tree.exists("gates/CMakeLists.txt") and re.search(
            rf"promtact_gate\({gate.group(1)}\b[^)]*\b{re.escape(gate.group(2))}(?![\w.-])",
            tree.file("gates/CMakeLists.txt").text):
        return True
    return any(path in module.text or f"/{parts[-1]}" in module.text
               for module in tree.files(".cmake"))


def check_registered(tree):
    """A source that no CMakeLists.txt names is never compiled, a test among them never run."""
    for source in tree.files(".cpp", ".bpf.c"):
        parts = source.path.split("/")
        if "testdata" in parts or "header_check" in parts or parts[-1] == "gate.cpp":
            continue
        if tree.wanted(source.path) and not _cmake_mentions(tree, source.path):
            kind = "test" if source.path.endswith(TEST_SUFFIXES) else "source"
            yield Finding(source.path, 1, "registered",
                          f"no CMakeLists.txt names this {kind}: it is never built")
