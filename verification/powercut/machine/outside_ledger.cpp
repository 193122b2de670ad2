// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cctype>
#include <utility>

#include <sys/stat.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>

#include "check_merge_internal.hpp"
#include "outside_internal.hpp"
#include "untested_files_internal.hpp"

namespace promtact::powercut {
namespace {

// overlayfs copies a file of the host when it is opened for writing.
bool is_only_opened(const std::string& path, const sandbox::LayerFile& file) {
    const struct stat host = sandbox::link_status(path);
    return S_ISREG(file.mode) && host.st_mode == file.mode &&
           sandbox::nanoseconds_of(host.st_mtim) == file.modified_ns &&
           read_text_file(path, Bytes{file.bytes().size() + 1}).value_or("") == file.bytes();
}

} // namespace

OutsideLedger::OutsideLedger(const Plan& plan)
    : plan_(plan), checker_(strings::joined(plan.checker, " ")), journal_(plan.memory_bytes) {}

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
        if (file != layer.end() && S_ISDIR(file->second.mode)) directories_.insert(path);
    }
}

// Each path that several checks write needs a sample that writes it, and one that does not.
bool OutsideLedger::wants_sample(const CheckChanges& check) const {
    constexpr std::size_t samples_max = 16; // each holds a disk, and costs at least 2 checks
    if (!check.finished || samples_.size() >= samples_max) return false;
    const auto is_new = [&](const auto& entry) {
        return journal_.histories.at(entry.first).checks > 1 && !entry.second.added().empty() &&
               !sampled_.contains(entry.first);
    };
    const auto is_omitted = [&](const std::string& path) {
        const auto has = [&](const CheckSample& sample) { return sample.paths.contains(path); };
        return !check.paths.contains(path) && std::ranges::all_of(samples_, has);
    };
    return samples_.empty() || std::ranges::any_of(check.paths, is_new) ||
           std::ranges::any_of(samples_.front().paths, is_omitted);
}

std::optional<std::size_t> OutsideLedger::note_check(
    const std::set<std::string>& changed, const sandbox::Layer& before,
    const sandbox::Overlay& view, bool finished) {
    const std::lock_guard lock(mutex_);
    CheckChanges check{.finished = finished, .late = closed_};
    std::set<std::string> own;
    for (const std::string& path : changed) {
        if (written_.contains(path)) {
            if (directories_.contains(path)) continue;
            used_.insert(path);
            check.changes_program = true;
        } else if (!is_scratch(path)) {
            own.insert(path);
        }
    }
    if (own.empty()) return std::nullopt;
    for (const auto& [path, file] : before) {
        if (!written_.contains(path) && !S_ISSOCK(file.mode) && !is_scratch(path) &&
            !is_only_opened(path, file))
            check.inherited[path] = digest_of(file);
    }
    if (!journal_.add(std::move(check), own, before, view) || !wants_sample(journal_.checks.back()))
        return std::nullopt;
    return journal_.checks.size() - 1;
}

void OutsideLedger::note_sample(std::size_t index, CheckSample sample) {
    const std::lock_guard lock(mutex_);
    const CheckChanges& check = journal_.checks.at(index);
    if (!wants_sample(check)) return; // another job was faster
    for (const auto& [path, change] : check.paths) {
        sample.paths.insert(path);
        if (!change.added().empty()) sampled_.insert(path);
    }
    for (const auto& [path, digest] : check.inherited)
        sample.outside.erase(path);
    samples_.push_back(std::move(sample));
}

void OutsideLedger::note_opened(const FileEvents& opens) {
    const std::lock_guard lock(mutex_);
    for (const auto& [path, event] : opens)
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

// The host never gets the program's files, so it cannot have a tag of the program's commit either.
bool OutsideLedger::depends_on_program(
    const CheckChanges& check, const std::string& path, const FileUses& uses) const {
    const PathChange& change = check.paths.at(path);
    if (change.implied) return written_.contains(path) && !fits_host_directory(path, change.mode());
    if (change.on_host && change.hides() && has_below(written_, path)) return true;
    if (change.on_host && change.mode() == 0 && check.changes_program) return true; // a rename
    if (uses.is_output(path) || S_ISDIR(change.mode())) return false;
    return std::ranges::any_of(parents_of(path), [&](const std::string& parent) {
        const bool emptied = written_.contains(parent) && check.paths.contains(parent) &&
                             check.paths.at(parent).hides();
        return (emptied && uses.of(path) != FileUse::unknown) || is_store(parent);
    });
}

// Whether the program wrote a file in this directory, and a check used its files there or below.
bool OutsideLedger::is_store(const std::string& directory) const {
    if (!has_below(used_, directory)) return false;
    std::error_code ignored;
    const mode_t mode = sandbox::link_status(directory).st_mode;
    const std::string home = std::filesystem::canonical(plan_.directory, ignored);
    if ((mode & S_ISVTX) != 0 || sandbox::is_within(home, directory)) return false;
    const auto [first, end] = below(written_, directory);
    return std::any_of(first, end, [&](const std::string& path) {
        return path.rfind('/') == directory.size() && !directories_.contains(path);
    });
}

// Only the end of the run shows which files are the program's. Moves them to `recovery`.
void OutsideLedger::separate(
    CheckChanges& check, const FileUses& uses, sandbox::Deliveries& recovery) const {
    const auto is_remade = [&](const std::string& path) { // as by `rm -r copy; mkdir copy`
        return written_.contains(path) && check.paths.contains(path) &&
               S_ISDIR(check.paths.at(path).mode()) && uses.of(path) == FileUse::replaces &&
               !has_below(written_, path);
    };
    const auto of_program = [&](const std::string& path) {
        return (written_.contains(path) && !is_remade(path)) ||
               belongs_to_program(path, uses.of(path) == FileUse::appends);
    };
    std::erase_if(check.inherited, [&](const auto& entry) { return of_program(entry.first); });
    for (auto& [path, change] : check.paths) {
        if (is_remade(path)) change.implied = false;
        if (!of_program(path) && !change.implied) continue;
        if (S_ISDIR(change.mode())) change.implied = true;
        if (change.dropped || (written_.contains(path) && !change.implied)) continue;
        if (!change.implied) erase_below(recovery, path);
        recovery[path] = change.rest;
        recovery[path].appends = !change.host_prefix.empty();
    }
    for (auto at = check.paths.end(); at != check.paths.begin();) { // children first
        const auto& [path, change] = *--at;
        if (change.implied ? !has_below(check.paths, path) : of_program(path))
            at = check.paths.erase(at);
    }
    for (const auto& [path, change] : check.paths)
        if (depends_on_program(check, path, uses)) check.withhold(Withheld::program, path);
}

// The latest version of the paths that most checks changed. A parent precedes its children.
// A removal is no version: its check may be merged first or withheld, and then the file remains.
sandbox::Layer OutsideLedger::common_files() const {
    constexpr std::size_t files_max = 512; // each is scanned before every operation of a repetition
    std::multimap<std::size_t, std::string, std::greater<>> by_checks;
    std::map<std::string, const PathChange*> latest;
    for (const CheckChanges& check : journal_.checks) {
        for (const auto& [path, change] : check.paths)
            if (change.mode() != 0) latest[path] = &change;
    }
    for (const auto& [path, change] : latest)
        by_checks.emplace(journal_.histories.at(path).checks, path);
    sandbox::Layer files;
    std::uint64_t bytes = 0;
    for (const auto& [checks, path] : by_checks) {
        const PathChange& change = *latest.at(path);
        bytes += change.host_prefix.size() + change.rest.file.bytes().size();
        if (files.size() == files_max || bytes > plan_.memory_bytes / 4) break;
        if (!written_.contains(path) && !belongs_to_program(path, false))
            files[path] = change.whole().file;
    }
    return files;
}

// Whether the only check ran on the files that the host still has, so that nothing is to be merged.
bool OutsideLedger::ran_alone() const {
    const CheckChanges& check = journal_.checks.front();
    return journal_.checks.size() == 1 && check.inherited.empty() && written_.empty() &&
           std::ranges::none_of(check.paths, [&](const auto& entry) {
               return sandbox::changed_since(entry.first, journal_.began);
           });
}

void OutsideLedger::deliver(const RunOptions& options, Report& report) {
    if (journal_.checks.empty()) return;
    if (ran_alone()) samples_.clear();
    FileUses uses;
    const Result<void> probed = find_uses(plan_, options, samples_, common_files(), uses);
    if (!probed) {
        report.warnings.push_back(
            "cannot tell the checker's logs from its other files: " + describe(probed.error()));
    }
    sandbox::Deliveries recovery;
    std::set<std::string> own;
    for (CheckChanges& check : journal_.checks) {
        separate(check, uses, recovery);
        for (const auto& [path, change] : check.paths)
            own.insert(path);
    }
    std::erase_if(uses.uses, [&](const auto& use) { return !own.contains(use.first); });
    const sandbox::Deliveries sum = merge_checks(journal_, uses, probed && !samples_.empty());
    for (std::string& warning : deliver_checks(journal_, sum, recovery, options.out))
        report.warnings.push_back(std::move(warning));
}

bool OutsideLedger::close(Report& report) {
    const std::lock_guard lock(mutex_);
    for (const std::string& path : written_) {
        report.outside_files.push_back(
            path.substr(sandbox::is_within(path, root_graft) ? root_graft.size() : 0));
    }
    warn_of_untested_files(plan_, report);
    closed_ = true;
    if (!unprotected_.empty()) {
        report.warnings.push_back(
            "this host cannot keep writes private in " +
            summary_of({unprotected_.begin(), unprotected_.end()}) +
            ", so the commands could only read there. If they must write, give them a copy in "
            "{data}");
    }
    return !undecided_;
}

} // namespace promtact::powercut
