// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/private_files.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/crash_model/candidates.hpp>

#include "baseline_internal.hpp"
#include "findings_internal.hpp"

namespace promtact::powercut {
namespace {

constexpr std::size_t shard_digits = 2;
constexpr std::size_t hash_digits_min = 30; // MD5, without its shard

std::size_t leading_hex_digits(std::string_view name) {
    return std::min(name.find_first_not_of("0123456789abcdef"), name.size());
}

bool is_shard(const std::string& name) {
    return name.size() == shard_digits && leading_hex_digits(name) == shard_digits;
}

// The start and the end that names of one length share, without digits, which may be a pid's.
// Both are empty if the names differ only in a number or a hash, which '#' matches more narrowly.
std::pair<std::string, std::string> fixed_ends(const std::vector<std::string>& names) {
    const std::string& first = names[0];
    std::size_t from = first.size();
    std::size_t to = 0;
    bool letters = false;
    for (const std::string& name : names) {
        for (std::size_t at = 0; at < first.size(); ++at) {
            if (name[at] == first[at] && (name[at] < '0' || name[at] > '9')) continue;
            from = std::min(from, at);
            to = std::max(to, at + 1);
            letters = letters || leading_hex_digits({&name[at], 1}) == 0;
        }
    }
    if (!letters) return {};
    return {first.substr(0, from), first.substr(to)};
}

std::filesystem::path behind_links(const std::filesystem::path& path) {
    std::error_code error;
    const std::filesystem::path real = std::filesystem::weakly_canonical(path, error);
    return error ? path : real;
}

} // namespace

void GeneratedNames::add_run(const crash_model::Model& model) {
    model.recording().start.tree.walk(
        [this](const std::string&, crash_model::Inode, std::string_view name, crash_model::Inode) {
            existing_.emplace(name);
        });
    std::set<std::pair<std::uint64_t, std::string>> names;
    for (crash_model::Index index = 0; index < model.size(); ++index) {
        const crash_model::Op& op = model.op(index);
        if (!op.changes_names() || op.call == crash_model::Call::unlink) continue;
        const std::filesystem::path path = model.path(model.facts(index).path);
        const std::string name = path.filename();
        if (leading_hex_digits(name) >= hash_digits_min && is_shard(path.parent_path().filename()))
            sharded_.insert(path.parent_path().parent_path());
        if (names.emplace(op.caller, name).second) ++created_[{op.caller, name.size()}][name];
    }
}

std::string GeneratedNames::pattern_of_name(const std::string& name) const {
    std::string pattern = crash_model::path_pattern(as_one_word(name));
    if (existing_.contains(name)) return pattern;
    std::size_t longest = 0;
    for (const auto& [origin, runs] : created_) {
        if (origin.second != name.size()) continue;
        std::vector<std::string> drawn;
        for (const auto& [one, count] : runs) {
            if (count == 1) drawn.push_back(one);
            if (count > 1 && one == name) return crash_model::path_pattern(as_one_word(name));
        }
        if (drawn.size() < 3) continue; // two often share a letter by chance
        const auto [start, end] = fixed_ends(drawn);
        if (start.size() + end.size() <= longest || !name.starts_with(start) ||
            !name.ends_with(end))
            continue;
        longest = start.size() + end.size();
        pattern = as_one_word(name).replace(start.size(), name.size() - longest, 1, '*');
    }
    return pattern;
}

std::string GeneratedNames::pattern_of(const std::string& path) const {
    std::filesystem::path parent;
    std::filesystem::path pattern;
    for (const std::filesystem::path& name : std::filesystem::path(path)) {
        pattern /= is_shard(name) && sharded_.contains(parent) ? "*" : pattern_of_name(name);
        parent /= name;
    }
    return path.empty() ? as_one_word(path) : pattern.string();
}

std::vector<std::string> entries_for(std::vector<Signature> causes, const GeneratedNames& names) {
    std::map<std::string, Harm> lines;
    for (Signature& cause : causes) {
        lines.emplace(cause.line(names.pattern_of(cause.file)), cause.harm);
        cause.former.clear();
    }
    std::map<std::string, std::vector<std::size_t>> accepted_by;
    std::vector<std::size_t> lines_for(causes.size());
    for (const auto& [line, harm] : lines) {
        AcceptedCauses entry = AcceptedCauses::read(line, "").value_or({});
        for (std::size_t at = 0; at < causes.size(); ++at) {
            if (!entry.accepts(causes[at])) continue;
            accepted_by[line].push_back(at);
            ++lines_for[at];
        }
    }
    // Whether a narrow line comes up before the wider one depends on the seed.
    std::vector<std::string> entries;
    for (const auto& [line, harm] : lines) {
        if (std::ranges::any_of(
                accepted_by[line], [&](std::size_t at) { return lines_for[at] == 1; })) {
            entries.push_back(line + "  # " + harm_text({.harm = harm}));
            continue;
        }
        for (const std::size_t at : accepted_by[line])
            --lines_for[at];
    }
    return entries;
}

Result<void> check_baseline(const std::filesystem::path& path) {
    const std::filesystem::path real = behind_links(path);
    struct stat status {};
    const bool usable = ::lstat(real.c_str(), &status) == 0
                            ? S_ISREG(status.st_mode) && ::access(real.c_str(), W_OK) == 0
                            : errno == ENOENT;
    if (usable && ::access(real.parent_path().c_str(), W_OK) == 0) return {};
    return Error{
        Errc::invalid_argument, 0,
        "--write-accept: " + path.string() + " must be a writable file in a writable directory"};
}

Result<void> add_entries(
    const std::filesystem::path& path, const std::vector<std::string>& entries, bool complete) {
    const std::string mark =
        "# Incomplete: the search was interrupted. Repeat it with --write-accept.";
    const std::filesystem::path real = behind_links(path);
    struct stat old {};
    const bool exists = ::stat(real.c_str(), &old) == 0;
    std::string text = "# Known causes, for promtact powercut --accept.\n";
    if (exists) {
        PROMTACT_TRY_ASSIGN(text, read_text_file(real, Bytes{accept_file_bytes_max}));
    }
    const auto has = [&](std::string_view part) { return text.find(part) != std::string::npos; };
    const std::string end = has("\r\n") ? "\r\n" : "\n";
    if (exists && entries.empty() && !has(mark + end)) return {};
    if (!text.empty() && text.back() != end.back()) text += end;
    if (complete && has(mark + end)) text.erase(text.find(mark + end), mark.size() + end.size());
    if (!complete && !has(mark + end)) text += mark + end;
    for (const std::string& entry : entries)
        text += entry + end;
    if (text.size() > accept_file_bytes_max)
        return Error{Errc::out_of_range, 0, path.string() + " would have more than 1 MiB"};
    PROMTACT_TRY(write_file_atomic(real, text));
    if (exists) {
        static_cast<void>(::lchown(real.c_str(), old.st_uid, old.st_gid) != 0); // only root may
        ::chmod(real.c_str(), old.st_mode & 0777U);
    } else {
        give_to_invoker(real);
    }
    return {};
}

} // namespace promtact::powercut
