// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/log_watch.hpp"

#include <optional>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/wal/format.hpp>

namespace promtact::service {

LogWatch::LogWatch(const DataDirectory& directory, Disk& disk)
    : directory_(directory),
      disk_(disk), super_{(directory.path() + "/wal/").append(wal::super_name)} {
    disk_.wal_files().screen = [this](const IoOp& op) { return screen(op); };
    check_all();
    for (std::uint64_t spare = disk_.store().log().highest_opened() + 1;; ++spare) {
        segment(spare).first = facts_of(wal::segment_name(spare));
        if (segment(spare).first.inode == 0) return;
    }
}

FileFacts LogWatch::facts_of(std::string_view name) const {
    return directory_.host()
        .examine((directory_.path() + "/wal/").append(name))
        .value_or(FileFacts{});
}

/// The WAL opens a spare again before its first write, and makes a new one if that fails. A file
/// that has taken the spare's place may be neither zero nor durable, so opening it must fail too,
/// as must renaming one that has taken the place of a segment that is being recycled.
LoopStorage::Ruling LogWatch::screen(const IoOp& op) {
    using Ruling = LoopStorage::Ruling;
    if (op.kind == IoKind::write) {
        if (op.file == wal::LogScan::super_file || op.offset == 0) check_written();
        return holds_writes() ? Ruling::hold : Ruling::pass;
    }
    if (op.kind != IoKind::open && op.kind != IoKind::rename) return Ruling::pass;
    // Without SUPER, the path may lead to another directory.
    const FileFacts now = examine(super_, false).empty() ? facts_of(op.name) : FileFacts{};
    const std::uint64_t number = wal::parse_segment_name(op.name);
    FileFacts before;
    if (op.kind == IoKind::rename) {
        if (number != 0) before = recycled_;
        segment(wal::parse_segment_name(op.new_name)).first = now;
    } else if (number > disk_.store().log().highest_opened()) {
        before = std::exchange(segment(number).first, now);
    } else {
        recycled_ = now;
    }
    const bool replaced = before.inode != 0 && now.inode != 0 && before.inode != now.inode;
    return replaced ? Ruling::stale : Ruling::pass;
}

LogWatch::File& LogWatch::segment(std::uint64_t number) {
    File& file = segments_[number];
    if (file.path.empty())
        file.path = (directory_.path() + "/wal/").append(wal::segment_name(number));
    return file;
}

std::string LogWatch::examine(File& file, bool sealed) {
    const std::optional<FileFacts> facts = directory_.host().examine(file.path);
    if (!facts) return file.path + " was deleted";
    if (facts->inode == 0) return reason_; // nothing is known
    if (file.first.inode == 0) file.first = *facts;
    const bool same = facts->inode == file.first.inode && facts->device == file.first.device;
    if (!same && !file.complete) return file.path + " was replaced";
    if (!std::exchange(file.live, true)) file.first.size = facts->size;
    if (facts->size < file.first.size || file.truncated) {
        file.truncated = !file.complete;
        return file.path + " was truncated";
    }
    file.complete = sealed;
    return {};
}

void LogWatch::check(bool all) {
    std::string found = examine(super_, false);
    const wal::LogCore& log = disk_.store().log();
    const auto& live = log.segments();
    for (auto one = live.rbegin(); one != live.rend() && found.empty(); ++one) {
        if (one->segment > log.highest_opened()) continue;
        File& file = segment(one->segment);
        if (file.complete && !all) break;
        found = examine(file, one->segment < log.highest_opened());
        if (one->first_lsn <= log.first_live()) break; // the older ones are being released
    }
    // While the path may lead to a copy, examine() must not learn a new segment's inode from it.
    File& newest = segment(log.highest_opened());
    partial_ = !found.empty() && (examine(super_, false).empty() ||
                                  (newest.first.inode != 0 && examine(newest, false).empty()));
    if (found == reason_) return;
    if (!found.empty()) {
        found += ", so the log would not survive a restart; this member neither acknowledges nor "
                 "votes until you put the original back. Its memory may hold the last copy: read "
                 "about a lost log in docs/service/operations.md before you stop it";
    }
    if (found == std::exchange(reason_, found)) return;
    if (!lost()) return log_event(LogLevel::info, "the files of the log are back");
    directory_.host().note(Event::file_lost);
    log_event(LogLevel::error, "a file of the data directory is lost", {{"reason", reason_}});
}

void LogWatch::check_written() {
    if (!lost()) check(false);
}

void LogWatch::check_all() {
    check(true);
    if (lost()) return;
    const auto& live = disk_.store().log().segments();
    PROMTACT_ASSERT(!live.empty());
    segments_.erase(segments_.begin(), segments_.lower_bound(live.front().segment));
}

} // namespace promtact::service
