// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cctype>
#include <utility>

#include <sys/stat.h>

#include <fmt/format.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/base/text.hpp>

#include "machine/outside_internal.hpp"

namespace promtact::durability {
namespace {

// A few names for each directory, so that a full one hides no other.
std::string summary_of(const std::vector<std::string>& paths) {
    constexpr std::size_t names_max = 12;
    constexpr int siblings_max = 3;
    std::map<std::filesystem::path, int> siblings;
    std::multimap<int, std::string> by_turn;
    for (const std::string& path : paths)
        by_turn.emplace(siblings[std::filesystem::path(path).parent_path()]++, path);
    std::set<std::string> shown;
    for (const auto& [turn, path] : by_turn) {
        if (shown.size() < names_max && (turn < siblings_max || paths.size() <= names_max))
            shown.insert(path);
    }
    const std::size_t more = paths.size() - shown.size();
    return strings::joined(shown) + (more == 0 ? "" : fmt::format(" and {} more", more));
}

} // namespace

OutsideLedger::OutsideLedger(const Plan& plan)
    : plan_(plan), checker_(strings::joined(plan.checker, " ")) {
    ::clock_gettime(CLOCK_REALTIME, &began_);
}

// A root vanishes with the run, and so does a new entry of /tmp unless the user asks for one.
bool OutsideLedger::is_scratch(const std::filesystem::path& path) const {
    if (plan_.test) return true; // a runner's caches would record the failures of crash states
    if (sandbox::is_within(path.native(), root_graft)) return true;
    if (!path.native().starts_with("/tmp/") || plan_.directory == "/tmp") return false;
    const std::string entry = path.native().substr(0, path.native().find('/', 5));
    if (file_kind(entry) != FileKind::absent) return false;
    for (std::size_t at = 0; (at = checker_.find("/tmp", at)) != std::string::npos; ++at) {
        const std::size_t end =
            checker_.find_first_of("/$`{\"' ;&|)\n", at + (checker_[at + 4] == '/' ? 5 : 4));
        if (entry.starts_with(checker_.substr(at, end - at))) return false;
    }
    return true;
}

void OutsideLedger::note_program(
    const std::set<std::string>& changed, const sandbox::Layer& layer) {
    const std::lock_guard lock(mutex_);
    for (const std::string& path : changed) {
        if (!is_volatile(path)) written_.insert(path);
        const auto file = layer.find(path);
        if (file != layer.end() && S_ISDIR(file->second.mode)) directories_.insert(*file);
    }
}

bool OutsideLedger::note_text(
    const std::string& path, const sandbox::Layer& before, std::string_view after,
    CheckerFile& file) const {
    const bool on_host = file_kind(path) == FileKind::regular;
    if (const auto left = before.find(path); left != before.end()) {
        if (on_host && !left->second.bytes().empty()) file.extends_host = true;
        return file.add_text(left->second.bytes(), after);
    }
    std::string host = on_host ? read_text_file(path, Bytes{plan_.memory_bytes}).value_or("") : "";
    // Another program may have added lines since the check took its copy.
    if (!after.starts_with(host) && sandbox::changed_since(path, began_)) {
        host.erase(std::ranges::mismatch(host, after).in1, host.end());
        host.resize(host.rfind('\n') + 1);
    }
    if (!host.empty()) file.extends_host = true;
    return file.add_text(host, after);
}

// The largest history goes first, as it is most likely that of a copy and not of a log.
void OutsideLedger::keep_within_memory() {
    while (part_bytes_ > plan_.memory_bytes / 8) {
        const auto size = [](const auto& entry) { return entry.second.part_bytes; };
        CheckerFile& largest = std::ranges::max_element(files_, {}, size)->second;
        PROMTACT_ASSERT(largest.part_bytes > 0);
        part_bytes_ -= largest.part_bytes;
        largest.drop_parts();
        largest.overflowed = true;
    }
}

std::vector<std::string> OutsideLedger::note_check(
    const std::set<std::string>& changed, const sandbox::Layer& before,
    const sandbox::Overlay& view) {
    constexpr std::size_t samples_max = 16;
    const std::lock_guard lock(mutex_);
    std::vector<std::string> unsampled;
    for (const std::string& path : changed) {
        if (written_.contains(path)) used_.insert(path);
        if (written_.contains(path) || !view.layer().contains(path) || is_scratch(path)) continue;
        const sandbox::LayerFile& after = view.layer().at(path);
        const bool known = files_.contains(path);
        if (S_ISSOCK(after.mode) || S_ISFIFO(after.mode) || (known ? after.mode == 0 : closed_))
            continue;
        CheckerFile& file = files_[path];
        const std::uint64_t bytes = bytes_ - file.last.file.bytes().size() + after.bytes().size();
        if (bytes > plan_.memory_bytes) {
            files_dropped_ = true;
            continue;
        }
        if (!closed_) {
            file.last = {after, sandbox::attributes_of(view.reach(path))};
            bytes_ = bytes;
        }
        part_bytes_ -= file.part_bytes;
        if (!S_ISREG(after.mode) || !S_ISREG(file.last.file.mode)) file.is_text = false;
        const bool wrote = file.is_text && note_text(path, before, after.bytes(), file);
        if (known && wrote && !file.sampled && samples_.size() < samples_max)
            unsampled.push_back(path);
        part_bytes_ += file.part_bytes;
    }
    keep_within_memory();
    return unsampled;
}

void OutsideLedger::note_sample(CheckSample sample) {
    const std::lock_guard lock(mutex_);
    std::erase_if(sample.paths, [&](const std::string& path) {
        return std::exchange(files_.at(path).sampled, true);
    });
    if (!sample.paths.empty()) samples_.push_back(std::move(sample));
}

void OutsideLedger::note_opened(const std::vector<std::string>& paths) {
    const std::lock_guard lock(mutex_);
    for (const std::string& path : paths)
        if (written_.contains(path)) used_.insert(path);
}

void OutsideLedger::note_unprotected(const std::set<std::string>& places) {
    const std::lock_guard lock(mutex_);
    unprotected_.insert(places.begin(), places.end());
}

void OutsideLedger::note_undecided() {
    const std::lock_guard lock(mutex_);
    undecided_ = true;
}

// A checker runs the store's recovery, whose files would damage a real store on the host.
bool OutsideLedger::belongs_to_program(const std::filesystem::path& path, bool log) const {
    const std::string& name = path.native();
    const std::filesystem::path parent = path.parent_path();
    const std::string prefix = parent / "";
    for (std::size_t end = prefix.size() + 1; end <= name.size(); ++end) { // db, for db-wal
        if (std::isalnum(static_cast<unsigned char>(name[end])) != 0) continue;
        const std::string stem = name.substr(0, end);
        if (written_.contains(stem) && !directories_.contains(stem)) return true;
    }
    struct stat status {};
    const bool exists = ::stat(parent.c_str(), &status) == 0;
    std::error_code ignored;
    if (log || (status.st_mode & S_ISVTX) != 0 ||
        std::filesystem::equivalent(parent, plan_.directory, ignored))
        return false;
    for (auto at = used_.lower_bound(prefix); at != used_.end() && at->starts_with(prefix); ++at)
        if (at->find('/', prefix.size()) == std::string::npos) return true;
    return !exists && parent != path && belongs_to_program(parent, false);
}

std::map<std::string, sandbox::Delivery>
OutsideLedger::deliveries(std::vector<std::string>& discarded) const {
    std::map<std::string, sandbox::Delivery> all;
    for (const auto& [path, file] : files_) {
        if (written_.contains(path)) continue;
        const auto inside = written_.lower_bound(path + "/");
        if (file.last.file.mode == 0 || belongs_to_program(path, file.is_log()) ||
            (inside != written_.end() && sandbox::is_within(*inside, path))) {
            discarded.push_back(path);
            continue;
        }
        if (file.is_log() && file.overflowed)
            discarded.push_back(path + " (the earlier lines exceeded --memory)");
        all[path] = file.merged();
        for (auto up = std::filesystem::path(path).parent_path();
             !all.contains(up) && file_kind(up) == FileKind::absent; up = up.parent_path()) {
            if (directories_.contains(up)) {
                all[up] = {directories_.at(up)};
            } else if (files_.contains(up) && S_ISDIR(files_.at(up).last.file.mode)) {
                all[up] = files_.at(up).last;
            }
        }
    }
    return all;
}

void OutsideLedger::deliver(const RunOptions& options, Report& report) {
    const auto uses = find_logs(plan_, options, samples_);
    if (!uses) {
        report.warnings.push_back(
            "a new log of the checker may have only the last check: " + describe(uses.error()));
    } else {
        for (const auto& [path, use] : *uses)
            files_.at(path).use = use;
    }
    std::vector<std::string> logs;
    std::vector<std::string> versions;
    std::vector<std::string> previous;
    std::vector<std::string> discarded;
    const auto all = deliveries(discarded);
    const auto reserved = [&](const std::string& path) { return all.contains(path); };
    for (const auto& [path, delivery] : all) {
        const auto done = sandbox::deliver(path, delivery, began_, reserved);
        if (!done) {
            const int error = done.error().sys_errno;
            discarded.push_back(
                error == 0 ? path : path + " (" + std::generic_category().message(error) + ")");
            continue;
        }
        const bool log = files_.contains(path) && files_.at(path).is_log();
        if (!done->written.empty()) (log ? logs : versions).push_back(done->written);
        if (!done->previous.empty()) previous.push_back(done->previous);
    }
    if (files_dropped_) discarded.emplace_back("what exceeded --memory");
    const auto warn = [&](const char* start, const auto& paths, const char* end) {
        if (!paths.empty()) report.warnings.push_back(start + summary_of(paths) + end);
    };
    warn("the checker wrote outside {data}, and the host got every check's lines in: ", logs, "");
    warn(
        "the checker wrote outside {data}, and the host got only the last version of: ", versions,
        ". With --share, it gets every write");
    warn("what the checker replaced is kept in: ", previous, "");
    warn(
        "these changes of the checker outside {data} were discarded: ", discarded,
        ". Keep them with --share");
}

bool OutsideLedger::close(Report& report) {
    const std::lock_guard lock(mutex_);
    for (const std::string& path : written_) {
        report.outside_files.push_back(
            path.substr(sandbox::is_within(path, root_graft) ? root_graft.size() : 0));
    }
    if (!written_.empty()) {
        report.warnings.push_back(
            "the program wrote outside {data}, where a cut loses nothing and a missing sync cannot "
            "show: " +
            summary_of(report.outside_files) +
            ". The host's files were not changed. To test them, " +
            (plan_.test ? "put them in the test's directory"
                        : "list their directories in --volumes") +
            "; to keep a log, list it in --share");
    }
    closed_ = true;
    if (!unprotected_.empty()) {
        report.warnings.push_back(
            "this host cannot keep writes private in " +
            summary_of({unprotected_.begin(), unprotected_.end()}) +
            ", so the commands could only read there. If they must write, use --share");
    }
    return !undecided_;
}

} // namespace promtact::durability
