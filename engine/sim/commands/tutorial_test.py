# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs the commands of docs/simulate/cpp.md against the libraries of a build tree.

Usage: tutorial_test.py BUILD_TREE [chaos]

Each line of an `sh` block must exit with 0, or with N if it ends in "# exit N". Each line of a
`cpp` block must occur in the generated project, and each line of a `text` block in the output,
apart from its numbers. With `chaos`, which needs root, it runs the command for a real cluster.
"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

PAGE = (pathlib.Path(__file__).parents[3] / "docs/simulate/cpp.md").read_text()
TREE = pathlib.Path(sys.argv[1]).resolve()
SOURCE = pathlib.Path("register.hpp")
WITHOUT_FAULTS = """sed '/"type"/d' scenario.json > calm.json"""
SWEEP = "build/abd sweep -c calm.json --shrink-runs 0"


def shell(command: str, code: int = 0) -> str:
    done = subprocess.run(command, shell=True, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    print(f"$ {command}\n{done.stdout}", flush=True)
    if done.returncode == 77:  # this host cannot run a real cluster
        sys.exit(77)
    assert done.returncode == code, f"exit {done.returncode}, expected {code}"
    return done.stdout


def lines_of(language: str) -> list[str]:
    return "".join(re.findall(f"```{language}\n(.*?)```", PAGE, re.DOTALL)).splitlines()


def follow_the_page() -> None:
    output = ""
    for line in lines_of("sh"):
        if line.startswith("cd "):
            os.chdir(line[3:])
            # An address of its own keeps the ports apart from those of other tests.
            own = ".".join(map(str, (0x7F800000 + os.getpid()).to_bytes(4, "big")))
            shell(f"sed -i s/127.0.0.1/{own}/g cluster.json")
        elif not line.startswith("promtact chaos"):
            output += shell(line, int(line.partition("# exit ")[2] or 0))
    assert output.splitlines().count("42") == 2
    for line in lines_of("text"):
        assert re.sub("[0-9 ]", "", line) in re.sub("[0-9 ]", "", output), line
    assert "evaluations of its property: 0" not in output
    assert "linearizable" in pathlib.Path("bug.html").read_text()
    for line in lines_of("cpp"):
        assert line.strip() in SOURCE.read_text(), line


def a_missing_fsync_is_found(correct: str) -> None:
    """The page itself removes the directory sync."""
    SOURCE.write_text(correct.replace('files().sync("tmp");', ""))
    shell("cmake --build build")
    assert "verdict   fail" in shell(f"{WITHOUT_FAULTS} && {SWEEP}", 1)


def a_real_cluster_confirms_the_bug() -> None:
    shell("promtact new abd")
    os.chdir("abd")
    shell("cmake -B build && cmake --build build")
    assert "result: pass" in shell("promtact chaos -c scenario.json --yes-really -- build/abd")
    shell("sed -i /sync_directory/d register.hpp && cmake --build build")
    assert "verdict   fail" in shell(f"{WITHOUT_FAULTS} && {SWEEP}", 1)
    search, = (line for line in lines_of("sh") if line.startswith("promtact chaos"))
    assert "result: fail" in shell(search.replace(" -- ", " --shrink-time 0 -- "), 1)


def a_message_without_an_encoding_gets_one_line(correct: str) -> None:
    """A version is part of a message, and also the content of a file."""
    member = "std::uint64_t value = 0;"
    assert member in correct
    SOURCE.write_text(correct.replace(member, member + " std::string_view view{};"))
    output = shell("c++ -std=c++23 -fsyntax-only -I../prefix/include main.cpp", 1)
    error, = re.findall("error: .*", output)
    assert "no pointer, view or union" in error and "std::string encode() const" in error


def wrong_handlers_do_not_compile(correct: str) -> None:
    """Even without `override`. All variants share one compilation."""
    slips = [("on_start", "on_begin"), ("on_timer(std::uint64_t", "on_timer(int"),
             ("on_request(const", "on_request("), ("on_message", "onMessage"),
             ("describe() const override", "describe()"),
             ("  private:", "void on_restart() {} private:")]
    pathlib.Path("slips.cpp").write_text("".join(
        correct.replace(*slip).replace(" override", "").replace("abd", f"abd{n}")
        + f'auto p{n} = promtact::sim::node_protocol<abd{n}::Register>("p");\n'
        for n, slip in enumerate(slips)))
    output = shell("c++ -std=c++23 -fsyntax-only -I../prefix/include slips.cpp", 1)
    assert len(re.findall("error: .*A node needs: void on_start", output)) == len(slips) - 1
    assert "on_restart is never called" in output


with tempfile.TemporaryDirectory() as work:
    os.chdir(work)
    subprocess.run(["cmake", "--install", str(TREE), "--component", "dev", "--prefix",
                    f"{work}/prefix"], check=True, stdout=subprocess.DEVNULL)
    # "None" compiles without optimisation or debug information, in less than half the time.
    os.environ.update(PATH=f"{TREE}/bin:{os.environ['PATH']}", CMAKE_PREFIX_PATH=f"{work}/prefix",
                      CMAKE_BUILD_TYPE="None", LC_ALL="C")
    if sys.argv[2:] == ["chaos"]:
        a_real_cluster_confirms_the_bug()
        sys.exit()
    try:
        follow_the_page()
    except BaseException:
        subprocess.run("kill $(cat ?.pid)", shell=True, check=False)
        raise
    fixed = SOURCE.read_text()
    a_missing_fsync_is_found(fixed)
    wrong_handlers_do_not_compile(fixed)
    a_message_without_an_encoding_gets_one_line(fixed)
