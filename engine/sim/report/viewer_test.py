#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Opens pages of runs in headless Chromium, presses keys, and looks at what the DOM says.

Usage: viewer_test.py PAGE_FIXTURE. Exits 77 where no Chromium is installed. A browser of one's own
can be named in CHROMIUM.
"""

import html
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from typing import Any

# Runs in the page after its own script: takes the actions one by one and notes what is shown. An
# action is a key for the element that has the focus, or a list of a verb and its arguments.
PROBE = """
<script>
(async () => {
  const all = (selector) => [...document.querySelectorAll(selector)];
  const texts = (selector) => all(selector).map((one) => one.textContent);
  const box = (one) => one.getBoundingClientRect();
  const look = () => ({
    step: Number(document.getElementById("at").textContent.replace("step ", "")),
    rows: all("#lanes .row").map((row) => ({
      kind: row.classList[1], label: row.querySelector("text").textContent,
      arrow: row.querySelector(".arrow") !== null, box: box(row.querySelector("text")),
      line: row.querySelector("title").textContent,
      step: parseInt(row.querySelector("title").textContent.slice(5))})),
    names: texts("#lanes .name"), legend: texts("#legend span"), causes: texts("#causes button"),
    conflict: texts("#lanes .answer.conflict text"), bars: texts("#bars g text"),
    diagram: box(all("#lanes")[0]), aside: box(all("aside")[0]), footer: box(all("footer")[0]),
    window: [innerWidth, innerHeight], down: all("#lanes .span.down").length,
    violation: all("#lanes .violation").length, states: texts("#states tr td:last-child"),
    events: texts("#events li"), invariants: document.getElementById("invariants").textContent,
    verdict: document.getElementById("verdict").textContent,
    title: document.getElementById("title").textContent, bold: all("h1 b").length,
    notice: texts("#notice:not([hidden])").join(), faults: texts("#all-faults button"),
    leaders: texts("#leaders button"), types: texts("#type-filter label"),
    matches: texts("#matches")[0], current: all("#lanes .found.current").map(box),
    cursor: all("#lanes .cursor").map(box)[0], focus: document.activeElement.id,
    colour: getComputedStyle(all("#verdict")[0]).backgroundColor,
    hash: location.hash, shown: all("#lanes *").length});
  const seen = [look()];
  const began = performance.now();
  const verbs = {
    press: (key, more) => document.activeElement.dispatchEvent(
      new KeyboardEvent("keydown", {key, bubbles: true, cancelable: true, ...more})),
    type: (text) => document.execCommand("insertText", false, text),
    click: (selector) => {
      const one = all(selector)[0], at = {clientY: box(one).top + 6, bubbles: true};
      one.dispatchEvent(new MouseEvent("click", at));
    },
    address: (hash) => new Promise((changed) => {
      addEventListener("hashchange", changed);
      location.hash = hash;
    }),
    scroll: (pixels) => {
      all("main")[0].scrollTop = pixels;
      all("main")[0].dispatchEvent(new Event("scroll"));
    },
    resize: (height) => { // a headless window keeps its size
      document.body.style.height = height;
      dispatchEvent(new Event("resize"));
    }};
  for (const action of KEYS) {
    const [verb, ...rest] = Array.isArray(action) ? action : ["press", action];
    const pending = verbs[verb](...rest);
    if (pending instanceof Promise) await pending;
    seen.push(look());
  }
  const took = performance.now() - began;
  const result = document.createElement("pre");
  result.id = "probe";
  result.textContent = JSON.stringify({seen, took, errors: window.errors || []});
  document.body.append(result);
})();
</script>
"""
ERRORS = ("<script>window.errors = [];"
          " onerror = (text) => window.errors.push(String(text));</script>")


def open_page(browser, page, keys, fragment="", size="1400,900"):
    """What the probe saw: at first, and after each key."""
    probe = PROBE.replace("KEYS", json.dumps(keys))
    text = page.replace("<head>", "<head>" + ERRORS, 1).replace("</body>", probe + "</body>", 1)
    with tempfile.TemporaryDirectory(prefix="promtact-viewer.") as folder:
        path = pathlib.Path(folder, "page.html")
        path.write_text(text, encoding="utf-8")
        # A network that leads nowhere: the page must need none.
        command = [browser, "--headless", "--no-sandbox", "--disable-gpu", "--no-first-run",
                   f"--window-size={size}", "--virtual-time-budget=1000",
                   "--disable-dev-shm-usage", "--proxy-server=http://127.0.0.1:9",
                   f"--user-data-dir={folder}/profile", "--dump-dom", path.as_uri() + fragment]
        done = subprocess.run(command, capture_output=True, text=True, timeout=240, check=False)
    found = re.search(r'<pre id="probe">(.*?)</pre>', done.stdout, re.S)
    if not found:
        sys.exit(f"the page did not load:\n{done.stdout[-500:]}\n{done.stderr[-2000:]}")
    return json.loads(html.unescape(found.group(1)))


def made(fixture, steps, how):
    done = subprocess.run([fixture, str(steps), how], capture_output=True, text=True, check=True)
    return done.stdout


def data_of(page):
    found = re.search(r'<script type="application/json" id="data">(.*?)</script>', page, re.S)
    return json.loads(found.group(1))


def check(holds, what):
    if not holds:
        sys.exit(f"FAIL: {what}")
    print(f"ok: {what}")


def check_violation(browser, fixture):
    page = made(fixture, 400, "broken")
    run = data_of(page)
    seen = open_page(browser, page, ["ArrowLeft", "Home", "PageDown", "PageDown", "p", "End"])
    check(seen["errors"] == [], "the page's script runs without an error")
    first, back, home, ten, twenty, before, end = seen["seen"]
    last = run["steps"]
    check(first["step"] == last and first["violation"] == 1,
          "it opens on the step of the violation")
    check(first["verdict"] == "fail" and first["invariants"].startswith("violated: nobody hears"),
          "the broken invariant is named there")
    check(back["step"] == last - 1 and back["invariants"] == "no violation reported",
          "a step back everything still holds")
    check(first["title"].startswith("everything <b>happens</b>") and first["bold"] == 0,
          "a name is text, not markup")
    check(home["step"] == 0 and home["hash"] == "#step=0", "Home goes to the start")
    check(ten["step"] == 10 and twenty["step"] == 20, "PageDown goes on by ten")
    check(before["step"] == 14 and before["events"], "p seeks the fault before")
    check(end["step"] == last and end["states"] == first["states"], "End comes back to the same")
    check(home["violation"] == 0, "the diagram scrolls with the step")


def check_marks(browser, fixture):
    page = made(fixture, 400, "broken")
    run = data_of(page)
    at = open_page(browser, page, ["f", "ArrowRight"], "#step=12", "1400,5000")["seen"][1:]
    shown = at[0]
    drawn = [(row["step"], row["kind"]) for row in shown["rows"] if row["step"] <= 24]
    check(drawn == [(one[0], run["kinds"][one[1]]) for one in run["timeline"] if one[0] <= 24],
          "every event has a row")
    check({"deliver", "lose", "cut", "crash", "pause", "begin", "disk-sync"}
          <= {kind for _, kind in drawn}, "of every kind")
    check(all(row["arrow"] and "count <" in row["label"] for row in shown["rows"]
              if row["kind"] in ("deliver", "duplicate", "lose", "cut", "purge")),
          "every message is a labelled arrow")
    boxes = [row["box"] for row in shown["rows"]]
    check(all(a["bottom"] <= b["top"] for a, b in zip(boxes, boxes[1:])), "labels do not overlap")
    check(shown["down"] == 1, "the lane of the crashed node is marked")
    check(len(shown["states"]) == 5 and any(one.startswith("(down") for one in shown["states"]),
          "the state of each node is shown, and which is down")
    check(at[1]["states"] != shown["states"] or at[1]["events"] != shown["events"],
          "a step on shows another state")


def check_history(browser, fixture):
    page = made(fixture, 1000, "unsynced")
    step = int(re.findall(r"at step (\d+)", data_of(page)["text"])[-1])
    for size in ("1100,900", "2200,1300"):
        first, end, back = open_page(browser, page, ["End", "v"], size=size)["seen"]
        check(first["step"] == step < 1000 and first["violation"] == 1,
              "a history violation opens at the conflict, not at the end of the run")
        check(end["violation"] == 0 and back["violation"] == 1, "v returns to it")
        diagram, aside, footer = first["diagram"], first["aside"], first["footer"]
        check(diagram["left"] == 0 and 0 <= aside["left"] - diagram["right"] < 20
              and abs(footer["top"] - diagram["bottom"]) < 2
              and [round(aside["right"]), round(footer["bottom"])] == first["window"],
              f"the page fills a window of {size}")
    check(first["names"] == ["client 1", "client 2", "node 1", "node 2"], "clients have lanes")
    check(first["conflict"] and set(first["conflict"]) <= set(first["bars"]),
          "the conflict is marked in the diagram and drawn as bars")
    check({"disk-change", "disk-loss"} <= {row["kind"] for row in first["rows"]},
          "disk writes and their loss are shown")
    check(any("unsynced write" in one for one in first["causes"]), "the faults are listed")
    check({"message", "lost", "crash", "sync"} <= set(first["legend"]), "there is a legend")


def check_folds(browser, fixture):
    page = made(fixture, 60, "whole")
    run = data_of(page)
    folded, opened, unfolded, again = (
        one["rows"] for one in
        open_page(browser, page, [["click", "#lanes .fold text"], "f", "f"],
                  size="1400,12000")["seen"])
    counts = [fold["count"] for fold in run["folds"]]
    check(sum(row["kind"] == "fold" for row in folded) == len(counts) > 1
          and len(folded) == len(run["timeline"]) - sum(counts) + len(counts),
          "each stretch of repeats is one row")
    check(len(opened) == len(folded) + counts[0] - 1, "a click opens one")
    check(len(unfolded) == len(run["timeline"]) and again == folded, "f opens and closes all")


def check_large(browser, fixture):
    page = made(fixture, 21_000, "whole")
    run = data_of(page)
    check(len(run["timeline"]) >= 50_000, "a run of 50,000 events and more has a page")
    keys = ["End", "f"] + ["ArrowLeft"] * 40 + ["Home"] + ["ArrowRight"] * 40 + ["n"] * 18
    seen = open_page(browser, page, keys)
    check(seen["errors"] == [] and seen["seen"][1]["step"] == run["steps"], "it loads and steps")
    check(max(one["shown"] for one in seen["seen"]) < 20_000, "and draws only what is in sight")
    print(f"info: {len(run['timeline'])} events, {seen['took'] / len(keys):.1f} ms for each key")


def looks(browser: str, page: str, actions: list[Any], fragment: str = "",
          size: str = "1400,900") -> list[Any]:
    seen = open_page(browser, page, actions, fragment, size)
    check(seen["errors"] == [], "no action causes an error")
    return list(seen["seen"])


def covers(band: dict[str, float], row: dict[str, Any]) -> bool:
    return bool(band["top"] <= (row["box"]["top"] + row["box"]["bottom"]) / 2 <= band["bottom"])


def check_filters(browser: str, fixture: str) -> None:
    actions = ["f", ["click", "#node-filter button:last-child"],
               ["click", "#node-filter [value='5']"], ["click", "#type-filter [value=count]"],
               ["click", "#unfilter"]]
    _, whole, none, one, typed, cleared = looks(browser, made(fixture, 60, "whole"), actions,
                                                size="1400,12000")

    def lines(look: Any) -> list[str]:
        return [row["line"] for row in look["rows"] if row["kind"] not in ("begin", "end")]

    check(lines(none) == [] and none["rows"], "without nodes, only the faults remain")
    check(lines(one) == [line for line in lines(whole) if "node 5" in line] != [],
          "the filter of a node keeps its events, and its messages in both directions")
    check(lines(typed) == [line for line in lines(one) if "count" not in line or "last" in line]
          != lines(one), "the filter of a kind hides only those messages")
    counts = [sum(f": {name} <" in line for line in lines(whole))
              for name in ("count", "last count")]
    check(whole["types"] == [f"count ({counts[0]})", f"last ({counts[1]})"],
          "the kinds are listed with their counts")
    check(cleared["rows"] == whole["rows"], "one click clears the filters")


def check_search(browser: str, fixture: str) -> None:
    page = made(fixture, 400, "whole")
    run = data_of(page)
    steps = [row[0] for row in run["timeline"] if "count <300>" in run["words"][row[6]]]
    back = ["press", "Enter", {"shiftKey": True}]
    actions = [["press", "f", {"ctrlKey": True}], ["type", "COUNT <300>"], "End", "Enter", "Enter",
               back, back, "/", "Escape", "/", ["type", "no such text"], "Enter"]
    _, focus, typed, idle, *found, _, _, _, missed, stays = looks(browser, page, actions)
    check(focus["focus"] == "search", "Ctrl+F opens the page's own search")
    check(typed["matches"] == f"{len(steps)} found" and len(steps) > 2,
          "it counts the events that are folded or out of sight")
    check(idle["step"] == 0, "a key in the search field does not move the diagram")
    check([one["step"] for one in found] == [steps[0], steps[1], steps[0], steps[-1]]
          and found[1]["matches"] == f"2 of {len(steps)}", "Enter and Shift+Enter go round")
    for one in found:
        [marked] = [row for row in one["rows"] if covers(one["current"][0], row)]
        check("count <300>" in marked["label"], "the match is in sight and marked")
    check(missed["matches"] == "0 found" and stays["step"] == steps[-1], "no match moves nothing")


def check_jumps(browser: str, fixture: str) -> None:
    page = made(fixture, 400, "whole")
    actions = ["g", ["type", "200"], "Enter", ["address", "#step=12"], "Home", "n", "n", "n", "n",
               ["click", "#leaders li:nth-child(2) button"],
               ["click", "#all-faults li:last-child button"], "f", ["scroll", 4000],
               ["resize", "600px"]]
    first, _, _, jumped, linked, _, *faults, led, listed, _, scrolled, resized = looks(
        browser, page, actions)
    check(jumped["step"] == 200 and jumped["hash"] == "#step=200", "g goes to a step")
    check([row["kind"] for row in jumped["rows"] if covers(jumped["cursor"], row)] == ["fold"],
          "a step inside a fold marks that fold")
    check(linked["step"] == 12, "#step= needs no reload")
    check([one["step"] for one in faults] == [8, 10, 12, 14], "n skips the lost messages")
    check([int(one.split()[1].rstrip(":")) for one in first["faults"]] == [8, 10, 12, 14]
          and listed["step"] == 14, "each fault is listed once, and a click goes there")
    check(first["leaders"] == ["step 1: node 3 leads", "step 10: node 2 leads",
                               "step 20: node 3 leads"] and led["step"] == 10,
          "so is each change of leader")
    check(resized["rows"][0]["line"] == scrolled["rows"][0]["line"]
          and scrolled["rows"][0]["step"] > 14 and len(resized["rows"]) < len(scrolled["rows"]),
          "a resize keeps the position")
    check(first["notice"] == "", "a whole run has no notice")


def check_dropped(browser: str, fixture: str) -> None:
    page = made(fixture, 60_000, "whole")
    begins = data_of(page)["timeline"][0][0]
    [seen] = looks(browser, page, [])
    check(begins > 1 and f"only steps {begins} to 60000 of 60000" in seen["notice"],
          "the page says which steps it has dropped")


def check_divergence(browser: str, fixture: str) -> None:
    """The case fails. Once the protocol is repaired, its replay passes and diverges."""
    seen = {}
    with tempfile.TemporaryDirectory(prefix="promtact-viewer.") as folder:
        def call(*words: str) -> int:
            return subprocess.run([fixture, *words], cwd=folder, capture_output=True,
                                  env={**os.environ, "XDG_CACHE_HOME": folder}).returncode

        pathlib.Path(folder, "s.json").write_text('{"seed": 1, "nodes": 3, "steps": 60}')
        check(call("broken", "simulate", "-c", "s.json", "--out", "fails.json") == 1
              and call("whole", "simulate", "-c", "s.json", "--out", "passes.json") == 0,
              "both cases are recorded")
        for case, code in (("passes", 0), ("fails", 1)):
            check(call("whole", "replay", case + ".json", "--html", case + ".html") == code,
                  f"the replay of the case that {case} exits with {code}")
            page = pathlib.Path(folder, case + ".html").read_text()
            check(data_of(page)["verdict"] == "pass", "its run passes")
            [seen[case]] = looks(browser, page, [])
    same, diverged = seen["passes"], seen["fails"]
    check(same["verdict"] == "pass" and same["notice"] == "", "a faithful replay shows its pass")
    check(diverged["verdict"] == "diverged" and diverged["colour"] != same["colour"],
          "a diverged replay shows no green pass")
    check("verdict is fail" in diverged["notice"] and "at event " in diverged["notice"],
          "it names the recorded verdict and the first difference")


def check_controls(browser, fixture):
    """The probe would see it: a page without its arrows, and one whose script fails."""
    page = made(fixture, 60, "broken")
    bare = page.replace('class: "arrow"', 'class: "none"')
    check(not any(row["arrow"] for row in open_page(browser, bare, [])["seen"][0]["rows"]),
          "control: missing arrows are seen")
    torn = page.replace("const keys", "missing(); const keys", 1)
    check(torn != page and open_page(browser, torn, [])["errors"] != [],
          "control: an error of the script is seen")


def main():
    browser = (os.environ.get("CHROMIUM") or shutil.which("chromium")
               or shutil.which("chromium-browser"))
    if not browser:
        print("unsupported: no Chromium is installed (Debian package chromium)")
        return 77
    for part in (check_violation, check_marks, check_history, check_folds, check_large,
                 check_filters, check_search, check_jumps, check_dropped, check_divergence,
                 check_controls):
        part(browser, sys.argv[1])
    return 0


if __name__ == "__main__":
    sys.exit(main())
