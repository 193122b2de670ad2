// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>

#include <promtact/base/shell_word.hpp>

#include "trial/relative_paths_internal.hpp"

namespace promtact::durability {
namespace {

class HostPaths {
  public:
    HostPaths(const Plan& plan, const posix::Tree& disk) : plan_(plan) {
        disk.walk([&](const std::string& path, posix::Inode, std::string_view, posix::Inode) {
            tested_.insert(path);
        });
    }

    [[nodiscard]] std::string of_word(const std::string& word) const {
        const std::filesystem::path path = std::filesystem::path(word).lexically_normal();
        std::error_code ignored;
        const bool misplaced = path.is_relative() && !tested_.contains("data/" + path.string()) &&
                               std::filesystem::is_regular_file(plan_.directory / path, ignored);
        return misplaced ? (plan_.directory / path).string() : word;
    }

    // From its first redirection on, a script may mean files that it has made itself.
    [[nodiscard]] std::string of_script(const std::string& script) const {
        std::string text;
        std::size_t at = 0;
        while (at < std::min(script.find('>'), script.size())) {
            const std::size_t end = std::min(script.find_first_of(" \t\n;&|<>", at), script.size());
            const std::string word = script.substr(at, end - at);
            const std::string path = of_word(word);
            text += (path == word ? word : shell_word(path)) + script.substr(end, 1);
            at = std::min(end + 1, script.size());
        }
        return text + script.substr(at);
    }

  private:
    const Plan& plan_;
    std::set<std::string> tested_{};
};

} // namespace

std::vector<std::pair<std::string, std::string>>
absolute_words(const Plan& plan, Role role, const posix::Tree& disk) {
    const Command& command = command_of(plan, role);
    if (!plan.root.empty() || !starts_in_data(plan, command)) return {};
    const HostPaths paths(plan, disk);
    std::vector<std::pair<std::string, std::string>> words;
    for (std::size_t at = 1; at < command.size(); ++at) {
        const bool script = command[0].ends_with("sh") && command[at - 1].starts_with('-') &&
                            command[at - 1].ends_with('c');
        const std::string word = script ? paths.of_script(command[at]) : paths.of_word(command[at]);
        if (word != command[at]) words.emplace_back(command[at], word);
    }
    return words;
}

} // namespace promtact::durability
