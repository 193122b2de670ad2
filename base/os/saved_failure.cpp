// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <sstream>
#include <vector>

#include <sys/stat.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/os/saved_failure.hpp>
#include <promtact/base/text/shell_word.hpp>

namespace promtact {
namespace saved_failure {
namespace {

namespace fs = std::filesystem;

// A part of a word that may be a path.
struct Mention {
    std::string* word = nullptr;
    std::size_t at = 0;
    std::string text{};

    [[nodiscard]] bool is_absolute() const { return text.starts_with('/'); }
    [[nodiscard]] bool is_whole() const { return text == *word; }
    [[nodiscard]] bool looks_like_a_program() const {
        constexpr std::array scripts{".sh", ".py", ".js", ".mjs", ".rb", ".pl", ".lua", ".jar"};
        if (text.find_first_of(" \n*$=:") != std::string::npos) return false;
        const std::size_t before = std::string_view(*word).substr(0, at).find_last_not_of(" \"'");
        const bool first = before == std::string::npos ||
                           std::string_view(";&|\n").find((*word)[before]) != std::string::npos;
        const bool path = is_whole() ? text.starts_with("./") : text.find('/') != std::string::npos;
        return (first && path) ||
               std::ranges::any_of(scripts, [&](const char* end) { return text.ends_with(end); });
    }
};

// Each word, and its parts as a shell would roughly split it, from left to right.
std::vector<Mention> mentions_in(std::span<std::string* const> words) {
    constexpr const char* separators = " \t\n\"'`;&|()<>=,:";
    std::vector<Mention> mentions;
    for (std::string* word : words) {
        if (word->find_first_of(separators) != std::string::npos)
            mentions.push_back({word, 0, *word});
        std::size_t end = 0;
        for (std::size_t at = 0; (at = word->find_first_not_of(separators, end)) != word->npos;) {
            const bool written = word->substr(end, at - end).find('>') != std::string::npos;
            end = word->find_first_of(separators, at);
            if (!written) mentions.push_back({word, at, word->substr(at, end - at)});
        }
    }
    std::erase_if(mentions, [](const Mention& one) {
        return one.text.find('{') != std::string::npos ||
               one.text.find_first_not_of("./") == std::string::npos;
    });
    return mentions;
}

bool is_there(const fs::path& path) {
    const FileKind kind = file_kind(path);
    return kind == FileKind::regular || kind == FileKind::directory;
}

fs::path resolved(const fs::path& path) {
    std::error_code ignored;
    const fs::path full = fs::weakly_canonical(fs::absolute(path, ignored), ignored);
    return full.has_filename() ? full : full.parent_path();
}

fs::path origin_file(fs::path file) {
    return file.replace_extension(".origin");
}

struct Origin {
    fs::path directory{};
    std::optional<std::set<std::string>> files{};

    static Origin of(const SavedCommands& commands) {
        std::istringstream text(
            read_text_file(origin_file(commands.file), Bytes{4U << 20}).value_or(""));
        std::string path;
        if (!std::getline(text, path, '\0')) return {resolved(commands.directory)};
        Origin origin{path, std::set<std::string>{}};
        while (std::getline(text, path, '\0'))
            origin.files->insert(path);
        return origin;
    }

    [[nodiscard]] bool needs(const Mention& one) const {
        if (files) return files->contains(one.text);
        return one.looks_like_a_program() ||
               (one.is_whole() && one.text.starts_with(directory.string() + "/") &&
                one.text.find(' ') == std::string::npos);
    }

    // Where the file is if the directory has moved to `home`.
    [[nodiscard]] fs::path place(const Mention& one, const fs::path& home) const {
        if (!one.is_absolute() || is_there(one.text)) return home / one.text;
        return (home / fs::path(one.text).lexically_relative(directory)).lexically_normal();
    }
};

// The most plausible first: the more of the old path a directory repeats, the earlier it comes.
std::vector<fs::path> homes_for(const SavedCommands& commands, const Origin& origin) {
    std::vector<fs::path> bases{resolved(".")};
    for (fs::path above = resolved(commands.file).parent_path(); above.has_relative_path();
         above = above.parent_path()) {
        // Root must not run what anybody may have left in /tmp.
        struct stat status {};
        if (::stat(above.c_str(), &status) != 0 || (status.st_mode & S_ISVTX) != 0) break;
        if ((status.st_mode & S_IWOTH) == 0) bases.push_back(above);
    }
    std::vector<fs::path> homes{resolved(commands.directory), origin.directory};
    const fs::path old = origin.directory.relative_path();
    for (auto first = old.begin(); first != old.end(); ++first) {
        for (fs::path home : bases) {
            std::for_each(first, old.end(), [&home](const fs::path& part) { home /= part; });
            homes.push_back(std::move(home));
        }
    }
    homes.insert(homes.end(), bases.begin(), bases.end());
    std::erase_if(homes, [](const auto& home) { return file_kind(home) != FileKind::directory; });
    return homes;
}

void correct_paths(std::vector<Mention> mentions, const Origin& origin, const fs::path& home) {
    std::ranges::reverse(mentions); // so that the offsets stay valid
    for (const Mention& one : mentions) {
        fs::path place = origin.place(one, home);
        if (!one.is_absolute() || is_there(one.text) || !is_there(place)) continue;
        if (one.word->compare(one.at, one.text.size(), one.text) != 0) continue;
        // The quoting around it is unknown, so a script gets no new special characters.
        if (!one.is_whole() && shell_word(place.string()) != place.string())
            place = "." / place.lexically_relative(home);
        one.word->replace(one.at, one.text.size(), place.string());
    }
}

Result<fs::path> follow(const SavedCommands& commands) {
    const Origin origin = Origin::of(commands);
    const std::vector<Mention> mentions = mentions_in(commands.words);
    const auto missing_from = [&](const fs::path& home, bool programs_only = false) {
        const auto found = std::ranges::find_if(mentions, [&](const Mention& one) {
            if (commands.in_image && one.is_absolute()) return false;
            if (programs_only && !one.looks_like_a_program()) return false;
            return origin.needs(one) && !is_there(origin.place(one, home));
        });
        return found == mentions.end() ? nullptr : &*found;
    };
    const fs::path stated = resolved(commands.directory);
    std::vector<fs::path> homes = homes_for(commands, origin);
    std::erase_if(homes, [&](const fs::path& home) { return missing_from(home) != nullptr; });
    // Where the directory exists, only a program that is known to have been there must still be.
    if (homes.empty() && is_there(stated) &&
        (!origin.files || missing_from(stated, true) == nullptr))
        homes.push_back(stated);
    if (homes.empty()) {
        const Mention* missing = missing_from(stated);
        return Error{
            Errc::not_found, 0,
            commands.file.string() + ": the commands ran in " + origin.directory.string() +
                " and need " + (missing != nullptr ? missing->text : "it") +
                "; run this command in the directory that has it now"};
    }
    const auto files_in = [&](const fs::path& home) {
        return std::ranges::count_if(
            mentions, [&](const Mention& one) { return is_there(origin.place(one, home)); });
    };
    const bool known = homes[0] == stated || homes[0] == origin.directory;
    const fs::path home = known ? homes[0] : *std::ranges::max_element(homes, {}, files_in);
    if (home != origin.directory) correct_paths(mentions, origin, home);
    return home == stated ? commands.directory : home;
}

} // namespace
} // namespace saved_failure

Result<void> save_origin(const SavedCommands& commands) {
    std::string text = saved_failure::resolved(commands.directory).string() + '\0';
    for (const saved_failure::Mention& one : saved_failure::mentions_in(commands.words)) {
        // In a script, `test` is not the directory of that name.
        const FileKind kind = file_kind(commands.directory / one.text);
        const bool meant = one.is_whole() || one.word->substr(0, one.at).ends_with("cd ");
        if (kind == FileKind::regular || (kind == FileKind::directory && meant))
            text.append(one.text) += '\0';
    }
    return write_file_atomic(saved_failure::origin_file(commands.file), text);
}

Result<std::filesystem::path> follow_move(const SavedCommands& commands) {
    return saved_failure::follow(commands);
}

} // namespace promtact
