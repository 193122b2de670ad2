// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What each check of a run changed outside {data}.
#pragma once

#include <algorithm>
#include <deque>

#include <promtact/sandbox/delivery.hpp>
#include <promtact/sandbox/overlay.hpp>

namespace promtact::powercut {

/// The directories above an absolute path, nearest first and without "/".
std::vector<std::string> parents_of(std::string path);

/// Whether the host has nothing at `path`, or a directory that shows no more than one of `mode`.
bool fits_host_directory(const std::string& path, std::uint32_t mode);

/// The range of a set or map of paths that is strictly below `directory`.
template <typename Paths>
auto below(Paths& paths, const std::string& directory) {
    static_assert('/' + 1 == '0');
    return std::pair(paths.lower_bound(directory + '/'), paths.lower_bound(directory + '0'));
}

template <typename Paths>
bool has_below(const Paths& paths, const std::string& directory) {
    const auto [first, end] = below(paths, directory);
    return first != end;
}

template <typename Paths>
void erase_below(Paths& paths, const std::string& directory) {
    const auto [first, end] = below(paths, directory);
    paths.erase(first, end);
}

/// One path, as a check left it.
struct PathChange {
    sandbox::Delivery rest{};       // its content follows `host_prefix`
    std::string_view host_prefix{}; // owned by the CheckJournal
    std::size_t found_bytes = 0;    // the start that was there before the check
    std::uint64_t digest = 0;
    bool restarted = false; // the check did not keep the content that it found
    bool on_host = false;   // the host had this path, and no replaced directory hid it
    bool implied = false;   // a directory that the check only needed for its files
    bool dropped = false;   // the content exceeded the memory limit

    [[nodiscard]] std::uint32_t mode() const { return rest.file.mode; }
    /// Whether nothing that was below this path remains.
    [[nodiscard]] bool hides() const { return !S_ISDIR(mode()) || rest.file.replaces; }
    [[nodiscard]] std::string_view added() const;
    [[nodiscard]] sandbox::Delivery whole() const;
};

/// Why a check's changes do not reach the host.
enum class Withheld : std::uint8_t { conflict, unfinished, in_use, linked, program, memory, error };

/// The unit that reaches the host, or does not.
struct CheckChanges {
    bool finished = false;        // it was not killed
    bool late = false;            // it ran after the verdict
    bool changes_program = false; // it also changed files that the program wrote
    std::size_t number = 0;
    std::map<std::string, PathChange> paths{};
    /// The digests of what it found from earlier checks of its disk, which may have been cut short.
    std::map<std::string, std::uint64_t> inherited{};
    std::optional<Withheld> withheld{};
    std::string culprit{}; // the path that shows why

    void withhold(Withheld why, const std::string& path);
};

/// Of the mode and the content; 0 for a removal.
std::uint64_t digest_of(const sandbox::LayerFile& file);

/// The checks that changed something, in the order in which they ended. One thread at a time.
class CheckJournal {
  public:
    /// One path, over all checks.
    struct History {
        std::size_t checks = 0;
        PathChange* latest = nullptr; // until a caller removes paths from `checks`
        bool on_host = false;
        std::optional<std::string> host{}; // the content, when a check first changed it
    };

    explicit CheckJournal(std::uint64_t bytes_max);
    /// Adds `check` with those of `paths` that it really changed. False if there are none.
    bool
    add(CheckChanges check, const std::set<std::string>& paths, const sandbox::Layer& before,
        const sandbox::Overlay& view);

    timespec began{};
    std::deque<CheckChanges> checks{};
    std::map<std::string, History> histories{};

  private:
    std::optional<PathChange>
    read(const std::string& path, const sandbox::Layer& before, const sandbox::Overlay& view);
    void split_content(const std::string& path, const sandbox::Layer& before, PathChange& change);
    void account_for(const std::string& path, PathChange& change);

    std::uint64_t bytes_max_;
    std::uint64_t latest_bytes_ = 0;
    std::uint64_t older_bytes_ = 0;
    std::multimap<std::size_t, PathChange*, std::greater<>> older_{}; // by size
};

} // namespace promtact::powercut
