// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iterator>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>

#include "disk_internal.hpp"
#include "link_internal.hpp"

namespace promtact::subject {
namespace {

constexpr Bytes file_bytes_max{std::uint64_t{1} << 28};
constexpr raft::Index no_entries = ~raft::Index{0};

std::string log_name(std::uint32_t generation) {
    return "wal/" + std::to_string(generation) + ".log";
}

bool present(const std::string& path) {
    return file_kind(path) == FileKind::regular;
}

bool write_synced(const UniqueFd& file, const wire::Bytes& record) {
    if (!file) return false;
    for (std::span<const std::byte> rest = record; !rest.empty();) {
        const ssize_t written = ::write(file.get(), rest.data(), rest.size());
        if (written <= 0) return false;
        rest = rest.subspan(static_cast<std::size_t>(written));
    }
    return ::fdatasync(file.get()) == 0;
}

/// The payloads before the first torn record. An absent file has none.
Result<std::vector<wire::Bytes>> read_records(const std::string& path) {
    std::vector<wire::Bytes> records;
    const auto stored = read_file(path, file_bytes_max);
    if (!stored && stored.error().code == Errc::not_found) return records;
    if (!stored) return stored.error();
    for (std::span<const std::byte> rest = *stored; !rest.empty();) {
        const auto frame = wire::parse_frame(rest);
        if (!frame || !*frame) break;
        records.emplace_back((*frame)->payload.begin(), (*frame)->payload.end());
        rest = rest.subspan((*frame)->size());
    }
    return records;
}

bool sync_folder(const char* path) {
    const UniqueFd folder(::open(path, O_RDONLY | O_DIRECTORY));
    return folder && ::fsync(folder.get()) == 0;
}

bool make_folder(const char* path) {
    return ::mkdir(path, 0700) == 0 || errno == EEXIST;
}

bool remove_logs_except(const std::string& kept) {
    const auto names = list_directory("wal");
    if (!names) return false;
    for (const std::string& name : *names) {
        if ("wal/" + name != kept && ::unlink(("wal/" + name).c_str()) != 0) return false;
    }
    return names->size() == 1 || sync_folder("wal");
}

} // namespace

std::uint32_t Disk::recover() {
    for (auto loaded = load(); !loaded; loaded = load()) {
        log_line("error: " + loaded.error().context);
        std::this_thread::sleep_for(tick);
    }
    const std::string boot = read_text_file("/proc/sys/kernel/random/boot_id", Bytes{4096}).value();
    if (header_.generation != 0) report_restart(boot);
    header_.boot = boot;
    header_.situation = {};
    if (header_.generation != 0) header_.situation.add(Moment::restarted);
    rewrite(); // what was read may be only in the page cache
    return header_.generation;
}

Result<void> Disk::load() {
    PROMTACT_TRY_ASSIGN(const auto votes, read_records("vote"));
    for (const wire::Bytes& vote : votes)
        wire::Reader{vote}(image_.hard.term, image_.hard.vote);
    image_.entries.clear();
    PROMTACT_TRY_ASSIGN(const auto checkpoints, read_records("snap/state"));
    for (const wire::Bytes& payload : checkpoints)
        replay(payload);
    PROMTACT_TRY_ASSIGN(const auto appended, read_records(log_name(header_.generation)));
    for (const wire::Bytes& payload : appended)
        replay(payload);
    return {};
}

void Disk::report_restart(const std::string& boot) {
    Situation last = header_.situation;
    if (present("vote.tmp")) last.add(Moment::vote);
    if (present("snap/state.tmp")) last.add(Moment::snapshot_write);
    if (present("snap/received.tmp")) last.add(Moment::snapshot_receive);
    if (!present(log_name(header_.generation))) {
        last.add(Moment::snapshot_rename);
    } else if (present(log_name(header_.generation - 1))) {
        last.add(Moment::log_switch);
    }
    const Millis down =
        std::max(Millis(0), read_clock<std::chrono::system_clock>() - Millis(header_.wall_ms));
    bug_.latent = header_.latent;
    bug_.notice({Fault::crash, last, down});
    if (boot != header_.boot) bug_.notice({Fault::power, last, down});
}

wire::Bytes Disk::record(raft::Index first, bool with_snapshot) {
    header_.wall_ms = static_cast<std::uint64_t>(read_clock<std::chrono::system_clock>().count());
    header_.latent = bug_.latent;
    wire::Bytes out;
    const std::size_t start = wire::begin_frame(out);
    wire::Writer put(out);
    put(header_.generation, header_.boot, header_.wall_ms, header_.situation.leads,
        header_.situation.moments, header_.latent, with_snapshot);
    if (with_snapshot) put(image_.snapshot.index, image_.snapshot.term, text_of(image_.state));
    auto entry = image_.entries.lower_bound(first);
    put(static_cast<std::uint32_t>(std::distance(entry, image_.entries.end())));
    for (; entry != image_.entries.end(); ++entry) {
        const raft::StoredEntry& stored = entry->second;
        put(entry->first, stored.term, static_cast<std::uint8_t>(stored.kind),
            text_of(stored.data));
    }
    wire::end_frame(out, start, wire::FrameKind::message);
    return out;
}

void Disk::replay(std::span<const std::byte> payload) {
    wire::Reader get(payload);
    bool with_snapshot = false;
    std::string_view data;
    get(header_.generation, header_.boot, header_.wall_ms, header_.situation.leads,
        header_.situation.moments, header_.latent, with_snapshot);
    if (with_snapshot) {
        get(image_.snapshot.index, image_.snapshot.term, data);
        image_.state.assign(bytes_of(data).begin(), bytes_of(data).end());
        image_.snapshot.bytes = data.size();
    }
    std::uint32_t count = 0;
    for (get(count); count > 0; --count) {
        raft::Index index = 0;
        raft::Term term = 0;
        std::uint8_t kind = 0;
        get(index, term, kind, data);
        image_.entries.erase(image_.entries.lower_bound(index), image_.entries.end());
        image_.entries[index] = {
            term, raft::EntryKind{kind}, {bytes_of(data).begin(), bytes_of(data).end()}};
    }
    PROMTACT_ASSERT(get.finish("record").has_value());
}

bool Disk::step(Moment moment, const std::function<bool()>& calls) {
    Situation situation = header_.situation;
    situation.add(moment);
    const Millis start = read_clock();
    const bool done = calls();
    if (!done) log_line(std::string("error: cannot write: ") + std::strerror(errno));
    written_ = read_clock();
    // The first start competes with the setup of the other nodes' disks.
    if (image_.hard.term != 0) {
        bug_.notice(
            {done ? Fault::slow_disk : Fault::disk_error, situation, written_ - start, start});
    }
    return done;
}

bool Disk::write_vote() {
    voted_ = image_.hard;
    return step(Moment::vote, [&] {
        const wire::Bytes vote = framed(wire::FrameKind::message, voted_.term, voted_.vote);
        return write_synced(UniqueFd(::creat("vote.tmp", 0600)), vote) &&
               std::rename("vote.tmp", "vote") == 0 && sync_folder(".");
    });
}

bool Disk::write_checkpoint(Moment why) {
    const char* scratch = why == Moment::snapshot_receive ? "snap/received.tmp" : "snap/state.tmp";
    const std::string name = log_name(++header_.generation);
    const wire::Bytes whole = record(0, true);
    const auto write = [&] { return write_synced(UniqueFd(::creat(scratch, 0600)), whole); };
    const auto publish = [&] {
        return std::rename(scratch, "snap/state") == 0 && sync_folder("snap");
    };
    const auto switch_log = [&] {
        log_ = UniqueFd(::creat(name.c_str(), 0600));
        return log_ && sync_folder("wal") && remove_logs_except(name);
    };
    return step(why, write) && step(Moment::snapshot_rename, publish) &&
           step(Moment::log_switch, switch_log);
}

bool Disk::append(raft::Index first) {
    return step(Moment::append, [&] { return write_synced(log_, record(first, false)); });
}

/// A failed sync may have dropped its pages, so everything goes to new files.
void Disk::rewrite() {
    if (present("snap/received.tmp")) ::unlink("snap/received.tmp");
    while (!make_folder("snap") || !make_folder("wal") || !write_vote() ||
           !write_checkpoint(Moment::snapshot_write)) {
        std::this_thread::sleep_for(tick);
    }
}

// The commit index and a snapshot that is not yet installed are not stored: the leader repeats
// them.
void Disk::save(const raft::Output& batch) {
    const bool same_vote = voted_.term == image_.hard.term && voted_.vote == image_.hard.vote;
    if (!same_vote && !write_vote()) return rewrite();
    if (batch.installed || batch.obsolete_log) return checkpoint(Moment::snapshot_receive);
    if (!batch.entries.empty() && !append(batch.entries.front().first())) rewrite();
}

void Disk::checkpoint(Moment why) {
    if (!write_checkpoint(why)) rewrite();
}

void Disk::keep_alive(Situation situation, Millis now) {
    const bool same = situation == header_.situation && bug_.latent == header_.latent;
    if (same && now - written_ < 4 * tick) return;
    header_.situation = situation;
    if (!append(no_entries)) rewrite();
}

} // namespace promtact::subject
