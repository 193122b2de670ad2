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

# Runs in the page after its own script: presses the keys one by one and notes what is shown.
PROBE = """
<script>
{
  const all = (selector) => [...document.querySelectorAll(selector)];
  const texts = (selector) => all(selector).map((one) => one.textContent);
  const box = (one) => one.getBoundingClientRect();
  const look = () => ({
    step: Number(document.getElementById("at").textContent.replace("step ", "")),
    rows: all("#lanes .row").map((row) => ({
      kind: row.classList[1], label: row.querySelector("text").textContent,
      arrow: row.querySelector(".arrow") !== null, box: box(row.querySelector("text")),
      step: parseInt(row.querySelector("title").textContent.slice(5))})),
    names: texts("#lanes .name"), legend: texts("#legend span"), causes: texts("#causes button"),
    conflict: texts("#lanes .answer.conflict text"), bars: texts("#bars g text"),
    diagram: box(all("#lanes")[0]), aside: box(all("aside")[0]), footer: box(all("footer")[0]),
    window: [innerWidth, innerHeight], down: all("#lanes .span.down").length,
    violation: all("#lanes .violation").length, states: texts("#states tr td:last-child"),
    events: texts("#events li"), invariants: document.getElementById("invariants").textContent,
    verdict: document.getElementById("verdict").textContent,
    title: document.getElementById("title").textContent, bold: all("h1 b").length,
    hash: location.hash, shown: all("#lanes *").length});
  const seen = [look()];
  const began = performance.now();
  for (const key of KEYS) {
    if (key === "click a fold") {
      const fold = all("#lanes .fold text")[0];
      fold.dispatchEvent(new MouseEvent("click", {clientY: box(fold).top + 6, bubbles: true}));
    }
    document.dispatchEvent(new KeyboardEvent("keydown", {key, bubbles: true, cancelable: true}));
    seen.push(look());
  }
  const took = performance.now() - began;
  const result = document.createElement("pre");
  result.id = "probe";
  result.textContent = JSON.stringify({seen, took, errors: window.errors || []});
  document.body.append(result);
}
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
                   f"--window-size={size}",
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
    check(before["step"] < 20 and before["events"], "p seeks the fault or loss before")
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
        open_page(browser, page, ["click a fold", "f", "f"], size="1400,12000")["seen"])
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
                 check_controls):
        part(browser, sys.argv[1])
    return 0


if __name__ == "__main__":
    sys.exit(main())
