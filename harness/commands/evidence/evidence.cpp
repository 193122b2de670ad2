// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact evidence: documents from accepted results, and the check that they agree.
#include <cstdio>
#include <filesystem>
#include <string>
#include <vector>

#include <promtact/base/counted.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/cli/command.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/gates/evidence.hpp>

#include "evidence_run.hpp"
#include "git_history.hpp"

namespace promtact::harness {
namespace {

namespace fs = std::filesystem;

constexpr Bytes readme_bytes_max{std::uint64_t{4} << 20};

constexpr std::string_view evidence_usage =
    R"(Turns accepted results into documents, and checks that documents and results agree.

examples:
  promtact evidence render
  promtact evidence check --root /src/promtact

usage:
  promtact evidence render [--root DIR]   write EVIDENCE.md, STATUS.md, host pages, README's block
  promtact evidence accept [--root DIR]   accept new campaigns, delete superseded ones, and render
  promtact evidence check [--root DIR]    fail when anything disagrees; write nothing
  promtact evidence run [flags] -- WORDS  run a command and record its outcome as a result

results/accepted.json names the campaigns that stand as evidence. `make evidence-update` runs the
gates and then `accept`. Each machine keeps its own results, unless you give `accept --replace`.

exit codes:
  0   written, or all agrees (run: the command's own exit)
  1   something disagrees, or cannot be written
  2   bad flag, or no results/ below --root
)";

void print_findings(const gates::Findings& findings) {
    for (const std::string& note : findings.notes)
        std::fprintf(stderr, "note: %s\n", note.c_str());
    for (const std::string& problem : findings.problems)
        std::fprintf(stderr, "%s\n", problem.c_str());
}

int render_documents(const fs::path& root) {
    GitHistory history{root};
    gates::Findings findings;
    const gates::Evidence evidence =
        gates::load_evidence(root, gates::catalog(), history, findings);
    print_findings(findings);
    if (!findings.problems.empty()) return fail("evidence", "nothing was written", 1);
    std::vector<gates::Document> documents = gates::render_evidence(evidence, gates::catalog());
    const auto readme = read_text_file(root / "README.md", readme_bytes_max);
    if (readme) {
        auto text = gates::render_readme(evidence, *readme);
        if (!text) return fail("evidence", text.error().context + "; nothing was written", 1);
        documents.push_back({"README.md", std::move(*text)});
    }
    const auto changed = gates::write_documents(root, documents);
    if (!changed) return fail("evidence", describe(changed.error()), 1);
    for (const fs::path& path : *changed)
        std::printf("%s\n", path.c_str());
    std::printf("%zu documents, %zu changed\n", documents.size(), changed->size());
    return 0;
}

int run_tree_verb(
    const std::string& verb, std::string_view summary, std::span<const std::string> words) {
    std::string root = ".";
    std::string replace;
    FlagSet flags("promtact evidence " + verb, summary);
    flags.text("root=DIR", root, "the tree that holds results/");
    if (verb == "accept") {
        flags.text(
            "replace=HOST", replace,
            "delete this host's evidence in favour of the machine that was measured last");
    }
    flags.footer(
        "examples:\n  promtact evidence " + verb + "\n  promtact evidence " + verb +
        R"( --root ../tree

exit codes:
  0   done; check: documents and results agree
  1   a problem, named on stderr
  2   bad flag, or no tree with results
)");
    if (const auto exit = flags.parse(words.subspan(1))) return *exit;
    // What is there but cannot be read is said by who reads it.
    if (file_kind(fs::path(root) / "results/accepted.json") == FileKind::absent) {
        return fail(
            "evidence " + verb,
            root + "/results/accepted.json is not there: name the tree with -root", 2);
    }
    if (verb == "render") return render_documents(root);
    GitHistory history{fs::path(root)};
    const gates::Findings findings = verb == "accept"
                                         ? gates::accept_campaigns(root, history, replace)
                                         : gates::check_evidence(root, gates::catalog(), history);
    print_findings(findings);
    if (verb == "accept") {
        return findings.problems.empty() ? render_documents(root)
                                         : fail("evidence", "no document was written", 1);
    }
    if (!findings.problems.empty())
        return fail("evidence", strings::counted(findings.problems.size(), "problem"), 1);
    std::printf("evidence agrees with the results\n");
    return 0;
}

} // namespace

int run_evidence(std::span<const std::string> arguments) {
    const std::string first = arguments.empty() ? "" : arguments.front();
    if (first == "render")
        return run_tree_verb(first, "Writes the generated documents.", arguments);
    if (first == "accept") {
        return run_tree_verb(
            first, "Accepts new campaigns, deletes superseded ones and writes the documents.",
            arguments);
    }
    if (first == "run") return evidence_run_command(arguments);
    if (first == "check")
        return run_tree_verb(first, "Checks documents against results.", arguments);
    const bool help = first == "help" || first == "-h" || first == "-help" || first == "--help";
    if (!help && !first.empty())
        std::fprintf(stderr, "promtact evidence: unknown verb %s\n\n", shown(first).c_str());
    std::fputs(std::string(evidence_usage).c_str(), help ? stdout : stderr);
    return help ? 0 : 2;
}

} // namespace promtact::harness
