// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <bit>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>

#include <sys/stat.h>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/model.hpp>

#include "shapes_internal.hpp"

namespace promtact::crash_model {
namespace {

constexpr Index snapshots_max = 32;
constexpr std::size_t callers_max = 128; // an interpreter or a recursion has any number

// Numbers the paths that operations use, and remembers their patterns.
class PathTable {
  public:
    explicit PathTable(std::vector<std::string>& paths) : paths_(paths) { add(""); }

    std::uint32_t of_entry(const Tree& tree, Inode directory, std::string_view name) {
        if (directory == 0) return add("(unnamed)");
        return add((directory == root_inode ? "" : tree.path_of(directory) + "/").append(name));
    }
    std::uint32_t of_file(const Tree& tree, Inode inode) {
        const auto known = files_.find(inode);
        return known != files_.end() ? known->second : files_[inode] = add(tree.path_of(inode));
    }
    void forget(const Op& op, bool directory) {
        if (op.call == Call::exchange || (directory && op.call == Call::rename)) files_ = {};
        files_.erase(op.inode);
    }
    [[nodiscard]] std::uint64_t pattern(std::uint32_t path) const { return patterns_[path]; }

  private:
    std::uint32_t add(const std::string& from_root) {
        std::string path = from_root.empty() ? ".." : "../" + from_root;
        if (from_root == "data") path = ".";
        if (from_root.starts_with("data/")) path = from_root.substr(5);
        const auto [entry, fresh] = numbers_.emplace(path, paths_.size());
        if (fresh) patterns_.push_back(known_.of(path));
        if (fresh) paths_.push_back(std::move(path));
        return entry->second;
    }

    std::vector<std::string>& paths_;
    std::vector<std::uint64_t> patterns_{};
    std::unordered_map<std::string, std::uint32_t> numbers_{};
    std::unordered_map<Inode, std::uint32_t> files_{};
    PathPatterns known_{};
};

// A tear matters only between sectors that the write changes.
void find_changed_sectors(const Content& old, const Op& op, std::uint64_t sector, Facts& facts) {
    const Extent all{op.offset, op.length, op.data.data()};
    const auto unchanged = [&](std::uint64_t at) {
        return old.holds(all.part(std::max(at, all.offset), std::min(at + sector, all.end())));
    };
    std::uint64_t from = all.offset / sector * sector;
    std::uint64_t to = (all.end() + sector - 1) / sector * sector;
    if (all.data != nullptr) { // a hole may be terabytes long
        while (from < to && unchanged(from))
            from += sector;
        while (from < to && unchanged(to - sector))
            to -= sector;
    }
    facts.changed_from = from;
    facts.changed_to = to;
    const std::uint64_t first = std::max(from, all.offset);
    facts.overwrites =
        !facts.resizes && from < to && !old.holds({first, std::min(to, all.end()) - first});
    facts.hot = facts.hot && facts.overwrites;
    if (facts.resizes && all.offset < old.size() && !old.holds(all.part(all.offset, old.size())))
        facts.crossed_end = old.size();
}

// A place that is written again and again is probably live metadata, where the others may be free.
void find_hot_writes(const std::vector<Op>& ops, std::vector<Facts>& facts) {
    std::unordered_map<std::uint64_t, std::uint32_t> writes;
    std::unordered_map<Inode, std::pair<std::uint32_t, std::uint64_t>> hottest; // count and offset
    for (const Op& op : ops) {
        if (op.call != Call::write) continue;
        const std::uint32_t count = ++writes[mixed({op.inode, op.offset})];
        if (count > std::max(hottest[op.inode].first, 2U)) hottest[op.inode] = {count, op.offset};
    }
    for (std::size_t index = 0; index < ops.size(); ++index) {
        if (ops[index].call != Call::write) continue;
        const auto [count, offset] = hottest[ops[index].inode];
        facts[index].hot = count > 0 && ops[index].offset == offset;
    }
}

std::uint64_t role_of_write(const Op& op, const Facts& facts, std::uint64_t sector) {
    const std::uint64_t sectors = (facts.changed_to - facts.changed_from) / sector;
    // Headers and superblocks have fixed places at the start of a file.
    const bool header = op.offset % 512 == 0 && op.offset <= 2 * page_bytes;
    const std::uint64_t place = facts.resizes ? std::min<std::uint64_t>(op.offset, 1)
                                : header      ? 3 + std::min<std::uint64_t>(op.offset, 1)
                                              : 2;
    return mixed(
        {place, facts.overwrites, facts.hot, op.mapped, sectors > 1,
         static_cast<unsigned>(std::bit_width(op.length)) / 6U});
}

// The operations on one file that no sync has covered yet.
struct Unsynced {
    std::multimap<std::uint64_t, Index> writes{}; // by offset
    std::vector<Index> sizes{};
    std::vector<Index> others{};  // names in a directory, and attributes
    std::vector<Index> sources{}; // renames out of a directory
};

class SyncFinder {
  public:
    SyncFinder(const std::vector<Op>& ops, std::vector<Facts>& facts) : ops_(ops), facts_(facts) {}

    void see(Index index) {
        const Op& op = ops_[index];
        if (op.call == Call::sync_all) {
            const Op whole{.began = index, .length = UINT64_MAX};
            for (auto& [inode, file] : std::exchange(files_, {}))
                sync(file, whole, index);
        } else if (op.call == Call::sync) {
            sync(files_[op.inode], op, index);
        } else if (op.call == Call::kill) {
            // No page cache holds a direct write. If a restart can read it, the disk still has it.
            for (Index write = 0; write < index; ++write) {
                if (ops_[write].direct && facts_[write].dropped_at != never)
                    files_[ops_[write].inode].writes.emplace(ops_[write].offset, write);
            }
        } else if (op.changes_names()) {
            const bool moves = op.to_directory != 0 && op.to_directory != op.directory;
            files_[moves ? op.to_directory : op.directory].others.push_back(index);
            Unsynced& source = files_[op.directory];
            if (moves) (op.call == Call::rename ? source.sources : source.others).push_back(index);
        } else if (op.changes_attributes()) {
            files_[op.inode].others.push_back(index);
        } else if (op.changes_data()) {
            Unsynced& file = files_[op.inode];
            if (facts_[index].resizes || op.call != Call::write) file.sizes.push_back(index);
            if (op.call == Call::write) file.writes.emplace(op.offset, index);
        }
    }

  private:
    // Takes the writes that lie within the pages of the range. Model::image() keeps the synced
    // part of the others.
    std::vector<Index> take_writes(Unsynced& file, const Op& sync) const {
        const auto [from, to] = synced_pages(sync);
        std::vector<Index> taken;
        for (auto at = file.writes.lower_bound(from); at != file.writes.end() && at->first < to;) {
            const bool covered =
                at->second < sync.began && at->first + ops_[at->second].length <= to;
            if (covered) taken.push_back(at->second);
            at = covered ? file.writes.erase(at) : std::next(at);
        }
        return taken;
    }

    void sync(Unsynced& file, const Op& op, Index index) {
        for (const Index write : take_writes(file, op))
            (op.failed ? facts_[write].dropped_at : facts_[write].durable_at) = index;
        if (op.failed) return;
        const auto settle = [&](std::vector<Index>& list, const auto& covers) {
            std::erase_if(list, [&](Index one) { return one < op.began && covers(one); });
        };
        settle(file.sizes, [&](Index one) {
            facts_[one].size_durable_at = index;
            if (ops_[one].call != Call::write) facts_[one].durable_at = index;
            return true;
        });
        settle(file.sources, [&](Index one) {
            facts_[one].source_synced_at = index;
            return true;
        });
        // A file has no names to settle, and a long list of attributes is not worth a scan.
        if (op.data_only && !facts_[index].directory) return;
        settle(file.others, [&](Index one) {
            facts_[one].durable_at = std::min(facts_[one].durable_at, index);
            return true;
        });
    }

    const std::vector<Op>& ops_;
    std::vector<Facts>& facts_;
    std::unordered_map<Inode, Unsynced> files_{};
};

} // namespace

std::pair<std::uint64_t, std::uint64_t> synced_pages(const Op& sync) {
    const std::uint64_t end = sync.offset + std::min(sync.length, file_bytes_max);
    return {sync.offset / page_bytes * page_bytes, whole_pages(end)};
}

Model::Model(Recording recording, std::uint64_t sector_bytes)
    : recording_(std::move(recording)), sector_bytes_(sector_bytes), facts_(recording_.ops.size()),
      snapshot_every_(std::max<Index>(size() / snapshots_max, 256)), end_(recording_.start.tree) {
    PROMTACT_ASSERT(page_bytes % sector_bytes == 0);
    PROMTACT_ASSERT(recording_.ops.size() < never);
    find_hot_writes(recording_.ops, facts_);
    describe();
    SyncFinder finder(recording_.ops, facts_);
    for (Index index = 0; index < size(); ++index)
        finder.see(index);
    order_names();
    skip_deleted_files();
}

void Model::describe() {
    PathTable paths(paths_);
    std::unordered_map<std::uint64_t, std::set<std::uint64_t>> callers;
    Tree& tree = end_;
    for (Index index = 0; index <= size(); ++index) {
        if (index % snapshot_every_ == 0) snapshots_.push_back(tree);
        if (index == size()) break;
        const Op& one = op(index);
        Facts& facts = facts_[index];
        facts.acknowledged = static_cast<Index>(line_ends_.size() - 1);
        if (one.failed || one.call == Call::error) first_error_ = std::min(first_error_, index);
        std::uint64_t role = 0;
        if (one.call == Call::acknowledge) {
            lines_.append(one.data) += '\n';
            line_ends_.push_back(lines_.size());
        } else if (one.changes_names() || one.attempt <= Call::exchange) {
            facts.path = paths.of_entry(tree, one.directory, one.name);
            if (one.to_directory != 0) {
                facts.from_path =
                    std::exchange(facts.path, paths.of_entry(tree, one.to_directory, one.to_name));
            }
        } else if (one.inode != 0) {
            facts.path = paths.of_file(tree, one.inode);
        }
        if (one.changes_data()) {
            const Content& old = tree[one.inode].content;
            const bool write = one.call == Call::write;
            facts.resizes = write ? one.offset + one.length > old.size() : one.length != old.size();
            if (write) find_changed_sectors(old, one, sector_bytes_, facts);
            role = write ? role_of_write(one, facts, sector_bytes_) : one.length > old.size();
        }
        tree.apply(one);
        facts.directory = one.inode != 0 && tree[one.inode].is_directory();
        if (one.changes_names()) paths.forget(one, facts.directory);
        const Call call = one.call == Call::error ? one.attempt : one.call;
        if (one.attempt == Call::create) facts.directory = S_ISDIR(one.mode);
        facts.site =
            mixed({static_cast<std::uint64_t>(call), paths.pattern(facts.path), facts.directory});
        facts.shape = mixed({facts.site, one.call == Call::error ? UINT64_MAX : role});
        if (one.caller == 0) continue;
        std::set<std::uint64_t>& known = callers[facts.site];
        if (known.size() < callers_max) known.insert(one.caller);
        if (known.contains(one.caller)) facts.caller = one.caller;
    }
}

// Operations on one name keep their order. So do renames of directories, or they could form a loop.
void Model::order_names() {
    std::unordered_map<std::uint64_t, Index> latest;
    const auto previous = [&](Inode directory, std::string_view name, Index index) {
        const auto entry = latest.emplace(mixed({directory, Name::of(name).hash}), never).first;
        return std::exchange(entry->second, index);
    };
    for (Index index = 0; index < size(); ++index) {
        const Op& one = op(index);
        if (!one.changes_names()) continue;
        Facts& facts = facts_[index];
        if (one.directory == 0) facts.durable_at = index; // O_TMPFILE makes no name
        if (one.directory != 0) facts.after[0] = previous(one.directory, one.name, index);
        if (one.to_directory == 0) continue;
        facts.after[1] = previous(one.to_directory, one.to_name, index);
        if (facts.directory || one.call == Call::exchange) facts.after[2] = previous(0, "", index);
    }
    for (Index index = size(); index-- > 0;) {
        for (const Index earlier : facts_[index].after) {
            if (earlier == never) continue;
            PROMTACT_ASSERT(earlier < index);
            facts_[earlier].durable_at =
                std::min(facts_[earlier].durable_at, facts_[index].durable_at);
        }
    }
}

// Once a file is durably gone, losing what was done to it changes nothing.
void Model::skip_deleted_files() {
    std::vector<Index> gone_at(end_.next_inode());
    for (Index index = 0; index < size(); ++index) {
        if (!op(index).changes_names()) continue;
        for (const Inode inode : {op(index).inode, op(index).other})
            gone_at[inode] = std::max(gone_at[inode], facts_[index].durable_at);
    }
    for (Index index = 0; index < size(); ++index) {
        const Op& one = op(index);
        const Inode changed = one.changes_names() ? one.directory : one.inode;
        if (!one.mutates() || one.to_directory != 0 || changed == 0) continue;
        if (end_[changed].links == 0)
            facts_[index].durable_at = std::min(facts_[index].durable_at, gone_at[changed]);
    }
}

Index Model::acknowledged(Index point) const {
    return point < size() ? facts_[point].acknowledged : static_cast<Index>(line_ends_.size() - 1);
}

std::string_view Model::lines(Index point) const {
    return std::string_view(lines_).substr(0, line_ends_[acknowledged(point)]);
}

bool Model::pending(Index index, Index point) const {
    const Facts& facts = facts_[index];
    if (index >= point || point > facts.durable_at || !op(index).mutates()) return false;
    // Syncing the source directory first must not lose the file before the target's turn comes.
    return point <= facts.source_synced_at ||
           acknowledged(point) > acknowledged(facts.source_synced_at);
}

} // namespace promtact::crash_model
