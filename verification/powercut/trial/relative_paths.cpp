// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Recognises a command that looks in the test directory for a file of the user's directory.
#include <algorithm>
#include <array>
#include <set>

#include <promtact/base/text/shell_word.hpp>

#include "first_run_internal.hpp"

namespace promtact::powercut {
namespace {

bool is_interpreter(const std::string& program) {
    constexpr std::array<std::string_view, 16> known{
        ".",      "source", "sh",   "ash",    "bash", "dash", "ksh", "zsh",
        "python", "pypy",   "node", "nodejs", "perl", "ruby", "php", "lua"};
    std::string name = std::filesystem::path(program).filename().string();
    name.resize(std::min(name.find_first_of("0123456789"), name.size())); // its version
    return std::ranges::count(known, name) > 0;
}

enum class WordUse : std::uint8_t { program, script, data };

// In doubt a word is data, since a copy of a script works too.
WordUse use_after(WordUse use, const std::string& word) {
    if (word.empty()) return use;
    if (use == WordUse::program) {
        if (word == "env" || word == "exec" || word.find('=') != std::string::npos) return use;
        return is_interpreter(word) ? WordUse::script : WordUse::data;
    }
    // A longer option may itself hold the code, as -mjson.tool does.
    return word.starts_with('-') && word.size() > 1 && word.size() <= 4 ? use : WordUse::data;
}

class HostPaths {
  public:
    HostPaths(const Plan& plan, const crash_model::Tree& disk) : plan_(plan) {
        disk.walk([&](const std::string& path, crash_model::Inode, std::string_view,
                      crash_model::Inode) { tested_.insert(path); });
    }

    [[nodiscard]] std::string of_word(const std::string& word, WordUse use) {
        const std::filesystem::path path = std::filesystem::path(word).lexically_normal();
        std::error_code ignored;
        const bool misplaced = path.is_relative() && !tested_.contains("data/" + path.string()) &&
                               std::filesystem::is_regular_file(plan_.directory / path, ignored);
        if (!misplaced) return word;
        std::string absolute = (plan_.directory / path).string();
        if (use != WordUse::data) return absolute;
        if (copy_.empty() && *path.begin() != "..") {
            const std::string parent = shell_word(path.parent_path().string());
            const std::string start = "cp " + shell_word(absolute) + " ";
            copy_ =
                path.has_parent_path() ? "mkdir -p " + parent + "; " + start + parent : start + ".";
        }
        return word;
    }

    // From its first redirection on, a script may mean files that it has made itself.
    [[nodiscard]] std::string of_script(const std::string& script) {
        WordUse use = WordUse::program;
        std::string text;
        std::size_t at = 0;
        while (at < std::min(script.find('>'), script.size())) {
            const std::size_t end = std::min(script.find_first_of(" \t\n;&|<>", at), script.size());
            const std::string word = script.substr(at, end - at);
            const std::string path = of_word(word, use);
            const bool ends_command = script.find_first_of("\n;&|", at) == end;
            // Within quotes or after a backslash, a separator starts no command.
            const bool plain = script.find_first_of("'\"\\") > end;
            use = ends_command && plain ? WordUse::program : use_after(use, word);
            text += (path == word ? word : shell_word(path)) + script.substr(end, 1);
            at = std::min(end + 1, script.size());
        }
        return text + script.substr(at);
    }

    [[nodiscard]] const std::string& copy() const { return copy_; }

  private:
    const Plan& plan_;
    std::set<std::string> tested_{};
    std::string copy_{};
};

} // namespace

PathAdvice advise_on_paths(const Plan& plan, Role role, const crash_model::Tree& disk) {
    const Command& command = command_of(plan, role);
    if (!plan.root.empty() || !starts_in_data(plan, command)) return {};
    HostPaths paths(plan, disk);
    WordUse use = WordUse::program;
    std::vector<std::pair<std::string, std::string>> words;
    for (std::size_t at = 1; at < command.size(); ++at) {
        const bool script = command[0].ends_with("sh") && command[at - 1].starts_with('-') &&
                            command[at - 1].ends_with('c');
        use = use_after(use, command[at - 1]);
        // A correction applies to every equal word.
        if (std::ranges::count(command, command[at]) > 1) use = WordUse::data;
        const std::string word =
            script ? paths.of_script(command[at]) : paths.of_word(command[at], use);
        if (word != command[at]) words.emplace_back(command[at], word);
    }
    return {words, paths.copy()};
}

} // namespace promtact::powercut
