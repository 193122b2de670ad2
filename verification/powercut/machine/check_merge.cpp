// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "check_merge_internal.hpp"

namespace promtact::powercut {
namespace {

// One path of the sum.
struct MergedPath {
    struct Part {
        CheckChanges* check;
        const PathChange* change;
    };

    const PathChange* rights = nullptr; // has the type, the mode and the owner
    std::vector<Part> parts{};          // only a log has several
    bool log = false;
    bool replaces = false; // nothing remains of the host's log or directory

    [[nodiscard]] std::uint64_t digest() const { return parts.back().change->digest; }

    // An empty file that only killed checks leave may be a lock.
    [[nodiscard]] bool has_whole_lines(const PathChange& change) const {
        if (!log || change.restarted) return false;
        if (change.added().empty()) return change.on_host || parts.back().check->finished;
        return change.added().ends_with('\n');
    }

    [[nodiscard]] std::string text(std::string heading) const {
        std::vector<Part> ordered = parts;
        std::ranges::sort(ordered, {}, [](const Part& part) { return part.check->number; });
        std::erase_if(ordered, [](const Part& part) { return part.change->added().empty(); });
        for (const auto& [check, change] : ordered)
            if (change->found_bytes == 0 && !change->added().starts_with(heading)) heading.clear();
        std::string all;
        for (const auto& [check, change] : ordered) {
            all.append(
                change->added(), change->found_bytes == 0 && !all.empty() ? heading.size() : 0);
        }
        return all;
    }
};

class CheckMerge {
  public:
    CheckMerge(CheckJournal& journal, const FileUses& uses, bool probed)
        : uses_(uses), began_(journal.began), probed_(probed) {
        for (const auto& [path, use] : uses.uses)
            if (use == FileUse::updates) updated_.insert(path);
        for (CheckChanges& check : journal.checks)
            order_.push_back(&check);
        // The last report should be a complete one, and that of the check which gave the verdict.
        std::ranges::stable_sort(order_, {}, [](const CheckChanges* check) {
            return std::pair(check->finished, !check->late);
        });
    }

    sandbox::Deliveries run() {
        for (CheckChanges* check : order_) {
            for (const auto& [path, change] : check->paths)
                if (const auto why = obstacle(*check, path, change)) check->withhold(*why, path);
        }
        // Each further round has fewer checks.
        do {
            sum_up();
        } while (withhold_incomplete());
        for (const auto& [check, path] : conflicts_)
            check->withhold(check->finished ? Withheld::conflict : Withheld::unfinished, path);
        sandbox::Deliveries all;
        for (const auto& [path, merged] : sum_) {
            const PathChange& change = *merged.rights;
            if (!change.implied || !change.on_host || is_hidden(path))
                all[path] = delivery_of(path, merged);
        }
        return all;
    }

  private:
    [[nodiscard]] bool is_append(const std::string& path, const PathChange& change) const {
        if (!S_ISREG(change.mode()) || !change.rest.same_as.empty()) return false;
        if (uses_.of(path) != FileUse::unknown) return uses_.of(path) == FileUse::appends;
        // No repetition wrote it, but the check itself may have kept what it found.
        const std::string_view added = change.added();
        return !change.restarted && !change.dropped && !sandbox::changed_since(path, began_) &&
               (added.empty() || (change.found_bytes > 0 && added.find('\0') == added.npos));
    }

    // What keeps this change from the host as it is now.
    std::optional<Withheld>
    obstacle(const CheckChanges& check, const std::string& path, const PathChange& change) {
        const auto replaced = [&](const std::string& parent) {
            const auto above = check.paths.find(parent);
            return above != check.paths.end() && !above->second.implied &&
                   (above->second.hides() || !S_ISDIR(sandbox::link_status(parent).st_mode));
        };
        if (check.withheld || change.implied || std::ranges::any_of(parents_of(path), replaced))
            return std::nullopt;
        const struct stat host = sandbox::link_status(path);
        const bool appends = is_append(path, change) && !change.restarted;
        if (host.st_mode == 0) {
            if (change.on_host && !appends) return Withheld::in_use;
            return std::nullopt;
        }
        if (S_ISDIR(host.st_mode) ? !change.hides() : appends) {
            if (sandbox::changed_since(path, began_) && host.st_mode != change.mode())
                return Withheld::in_use;
            return std::nullopt;
        }
        if (!in_use_.contains(path)) in_use_[path] = sandbox::is_in_use(path, began_);
        if (in_use_.at(path)) return Withheld::in_use;
        if (change.restarted && has_other_names(check, host)) return Withheld::linked;
        return std::nullopt;
    }

    // overlayfs does not show whether the check wrote to all names of a file, or replaced one.
    static bool has_other_names(const CheckChanges& check, const struct stat& host) {
        if (!S_ISREG(host.st_mode) || host.st_nlink == 1) return false;
        const auto names = std::ranges::count_if(check.paths, [&](const auto& entry) {
            const struct stat other = sandbox::link_status(entry.first);
            return other.st_dev == host.st_dev && other.st_ino == host.st_ino;
        });
        return static_cast<nlink_t>(names) < host.st_nlink;
    }

    // A path by which the check takes part in the history of the updated files.
    [[nodiscard]] std::optional<std::string> update_of(const CheckChanges& check) const {
        for (const auto& [path, change] : check.paths)
            if (updated_.contains(path)) return path;
        for (const auto& [path, digest] : check.inherited)
            if (!updated_.empty() && !uses_.is_output(path)) return path;
        return std::nullopt;
    }

    [[nodiscard]] bool found_the_sum(const CheckChanges& check, const std::string& path) const {
        const auto found = check.inherited.find(path);
        if (found == check.inherited.end()) return !sum_.contains(path);
        return sum_.contains(path) && sum_.at(path).digest() == found->second;
    }

    // Which updated files belong together is not known, so a check must have found them all.
    [[nodiscard]] std::optional<std::string> stale_read(const CheckChanges& check) const {
        for (const std::string& path : updated_)
            if (!found_the_sum(check, path)) return path;
        for (const auto& [path, digest] : check.inherited)
            if (!uses_.is_output(path) && !found_the_sum(check, path)) return path;
        return std::nullopt;
    }

    [[nodiscard]] bool clears(const std::string& path, const PathChange& change) const {
        return !change.implied && (change.hides() || uses_.of(path) == FileUse::replaces);
    }

    [[nodiscard]] bool is_hidden(const std::string& path) const {
        return std::ranges::any_of(parents_of(path), [&](const std::string& parent) {
            return sum_.contains(parent) && sum_.at(parent).replaces;
        });
    }

    [[nodiscard]] bool
    collides(const CheckChanges& check, const std::string& path, const PathChange& change) const {
        bool cleared = false;
        for (const std::string& parent : parents_of(path)) {
            if (check.paths.contains(parent)) {
                cleared = cleared || clears(parent, check.paths.at(parent));
            } else if (sum_.contains(parent) && sum_.at(parent).replaces) {
                return true;
            }
        }
        if (cleared || !sum_.contains(path) || found_the_sum(check, path)) return false;
        const MergedPath& merged = sum_.at(path);
        if (S_ISDIR(change.mode()) && !clears(path, change)) {
            return !S_ISDIR(merged.rights->mode()) ||
                   (merged.replaces && !change.hides() && !change.implied);
        }
        if (merged.digest() == change.digest || uses_.is_output(path)) return false;
        if (is_append(path, change) && (merged.log || change.added().empty())) return false;
        // A file that no repetition wrote is a report if the checker was seen to update none.
        return uses_.of(path) != FileUse::unknown || !probed_ || !updated_.empty();
    }

    void add(CheckChanges& check, const std::string& path, const PathChange& change) {
        const bool cleared = clears(path, change);
        if (cleared) erase_below(sum_, path);
        if (change.mode() == 0 && !change.on_host) {
            sum_.erase(path);
            return;
        }
        MergedPath& merged = sum_[path];
        const bool first = merged.parts.empty();
        const bool log = is_append(path, change);
        const bool same_type = !first && ((merged.rights->mode() ^ change.mode()) & S_IFMT) == 0;
        if (same_type && change.implied && !merged.rights->implied) return;
        if (same_type && log && !merged.log && change.added().empty()) return;
        const bool joins = same_type && (log ? merged.log : !cleared);
        // What one check has closed stays closed for a check that did not see that.
        if (!joins || check.inherited.contains(path) ||
            (change.mode() & ~merged.rights->mode()) == 0)
            merged.rights = &change;
        if (!joins) merged.replaces = log ? !first : change.hides() && !change.implied;
        if (change.restarted) merged.replaces = true;
        if (!joins || !log) merged.parts.clear();
        merged.parts.push_back({&check, &change});
        merged.log = log;
    }

    void add(CheckChanges& check) {
        for (const auto& [path, removed] : uses_.removals) {
            if (!check.paths.contains(path)) continue;
            for (const std::string& other : removed) {
                if (check.inherited.contains(other)) continue;
                sum_.erase(other);
                erase_below(sum_, other);
            }
        }
        for (const auto& [path, change] : check.paths)
            add(check, path, change);
    }

    // Of the checks that updated the host's own files, the last one wins, with those that followed
    // it on its disk.
    void sum_up() {
        sum_.clear();
        conflicts_.clear();
        std::erase_if(order_, [](const CheckChanges* check) { return check->withheld; });
        const CheckChanges* winner = nullptr;
        for (const CheckChanges* check : order_)
            if (check->finished && update_of(*check) && !stale_read(*check)) winner = check;
        bool reached = false;
        for (CheckChanges* check : order_) {
            reached = reached || check == winner;
            std::optional<std::string> conflict = update_of(*check);
            if (conflict && reached) conflict = stale_read(*check);
            for (const auto& [path, change] : check->paths)
                if (!conflict && collides(*check, path, change)) conflict = path;
            if (conflict) {
                conflicts_[check] = *conflict;
            } else {
                add(*check);
            }
        }
    }

    // Returns whether the sum has a file that is half written or dropped, or lacks one that a check
    // has built on.
    bool withhold_incomplete() {
        for (const auto& [path, merged] : sum_) {
            for (const auto& [check, change] : merged.parts) {
                if (change->dropped) check->withhold(Withheld::memory, path);
                if (!check->finished && !change->implied && !merged.has_whole_lines(*change))
                    check->withhold(Withheld::unfinished, path);
                if (merged.rights->implied && !fits_host_directory(path, merged.rights->mode()))
                    check->withhold(Withheld::conflict, path);
            }
        }
        for (CheckChanges* check : order_) {
            for (const auto& [path, digest] : check->inherited) {
                if (uses_.of(path) == FileUse::keeps && !found_the_sum(*check, path) &&
                    updated_.empty())
                    check->withhold(Withheld::conflict, path);
            }
        }
        return std::ranges::any_of(order_, [](auto* check) { return check->withheld.has_value(); });
    }

    [[nodiscard]] sandbox::Delivery
    delivery_of(const std::string& path, const MergedPath& merged) const {
        sandbox::Delivery delivery = merged.log ? merged.rights->rest : merged.rights->whole();
        delivery.file.replaces = S_ISDIR(delivery.file.mode) && merged.replaces;
        const auto twin = sum_.find(delivery.same_as);
        if (twin == sum_.end() || twin->second.parts.back().check != merged.parts.back().check)
            delivery.same_as.clear();
        if (!merged.log) return delivery;
        delivery.appends = !merged.replaces;
        const std::string heading = uses_.headings.contains(path) ? uses_.headings.at(path) : "";
        // Shared only because a layer's content is.
        delivery.file.content = std::make_shared<const std::string>(merged.text(heading));
        return delivery;
    }

    const FileUses& uses_;
    timespec began_;
    bool probed_;
    std::set<std::string> updated_{};
    std::vector<CheckChanges*> order_{};
    std::map<std::string, bool> in_use_{};
    std::map<std::string, MergedPath> sum_{};
    std::map<CheckChanges*, std::string> conflicts_{}; // the checks that are not in the sum
};

} // namespace

sandbox::Deliveries merge_checks(CheckJournal& journal, const FileUses& uses, bool probed) {
    return CheckMerge(journal, uses, probed).run();
}

} // namespace promtact::powercut
