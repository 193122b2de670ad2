// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the handlers of calls share during one recording.
#pragma once

#include "places_internal.hpp"
#include "recorder/recorder_internal.hpp"
#include "traced_directory_internal.hpp"

namespace promtact::crash_model::traced {

/// Where programs may write.
struct Layout {
    std::string work{};
    std::string disk{};
    std::vector<std::string> shared{};
    std::string output{}; // the pipe for acknowledgements, as /proc shows it
};

enum class Area : std::uint8_t {
    recorded,
    work,
    free,    // shared, or without a name, or shared memory of this boot
    covered, // the host's, until the overlay makes it private
    host,
};

/// A directory that a process has begun to read through the overlay.
struct Listing {
    std::string directory{};
    std::vector<Overlay::Entry> entries{};
    std::size_t next = 0;
    std::uint64_t position = 0; // of the descriptor
};

inline constexpr const char* use_fuse =
    "that needs the FUSE recorder, with root or with /dev/fuse and user namespaces";

/// Part of a file that a process has mapped as shared.
struct Mapping {
    Place place{};
    ino_t number = 0;
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
    bool writable = false;
};

/// Those between two addresses.
std::vector<Mapping>
shared_mappings(int thread, std::uint64_t from = 0, std::uint64_t to = UINT64_MAX);

/// Used under the tracer's lock while a command runs.
class Boot {
  public:
    using Delay = std::atomic<std::chrono::nanoseconds>;

    Boot(const Layout& paths, Overlay& files, Recorder& owner, Delay& delay)
        : layout(paths), overlay(files), recorder(owner), tree(owner.tree()), delay_(delay) {}
    Boot(const Boot&) = delete;
    Boot& operator=(const Boot&) = delete;
    /// Removes the POSIX shared memory that programs have created.
    ~Boot();

    [[nodiscard]] Area area_of(const Place& place) const;
    /// 0 if that is no recorded file.
    [[nodiscard]] Inode inode_at(std::string_view path) const;
    [[nodiscard]] Inode inode_of(const Place& place) const;
    [[nodiscard]] Inode inode_of(const Mapping& mapping) const;

    /// Fails the call, and notes it for the report.
    void refuse(Stop& stop, int error, const std::string& object, const std::string& remedy);
    /// The same for a change that the FUSE recorder would keep private. It rules out a pass.
    void refuse_change(Stop& stop, const Place& place, const std::string& why);
    void note_private_change() {
        private_changes = std::max(private_changes, PrivateChanges::by_calls);
    }
    /// Performs or refuses a change of a file that is not recorded.
    std::optional<std::int64_t> change_other(Stop& stop, const Place& place);
    /// Call this before a recorded change. False if an injected error has answered the call.
    bool admit(Stop& stop, const Op& op);
    /// Passes on a result. One that shows a fault of the host's disk ends the recording.
    std::optional<std::int64_t> checked(std::optional<std::int64_t> result);
    /// Records the file's mode and owner if they have changed.
    void note_attributes(Stop& stop, const struct stat& real, Inode inode);
    /// Gives the file the time of the recording, which it will have in crash states.
    void stamp(int file, Inode inode) const;
    /// A descriptor of ours for a recorded file, valid until the next call.
    int reader(const Place& place, Inode inode);

    /// The file has a shared mapping, which is or may become writable.
    void note_mapping(Stop& stop, const Place& place, Inode inode, bool writable);
    [[nodiscard]] bool is_mapped(Inode inode) const { return mapped_.contains(inode); }
    [[nodiscard]] bool has_mappings() const { return !mapped_.empty(); }
    /// Records the pages of mapped files that have changed.
    void record_stores();
    /// All processes have ended.
    void end_command();

    const Layout& layout;
    Overlay& overlay;
    Recorder& recorder;
    const Tree& tree;
    Extras extras{};
    std::map<std::pair<std::uint64_t, int>, Listing> listings{}; // by process and descriptor
    std::set<std::string> watched{};                             // files of the host, by inotify
    std::set<std::string> mapped_on_host{};                      // as shared
    std::set<std::pair<std::string, bool>> locked{}; // a file of the host, and whether by its copy
    bool maps_unchanged_copy = false;
    TracedRun run{};
    PrivateChanges private_changes = PrivateChanges::none;
    bool read_boot_id = false;
    const std::uint32_t id =
        static_cast<std::uint32_t>(std::chrono::steady_clock::now().time_since_epoch().count());
    std::set<Inode> viewed{};         // mapped through a descriptor that cannot write
    std::set<Inode> written{};        // opened for writing
    std::set<Inode> emptied{};        // truncated, so that nothing of the old content can be read
    std::map<ino_t, Inode> unnamed{}; // a descriptor may have a name that the file has lost

  private:
    struct MappedFile {
        UniqueFd file{};
        bool writable = false;
    };

    void note_refusal(const std::string& what, const std::string& remedy);
    void note_unseen_change(Stop& stop, const Place& copy);

    Delay& delay_;
    std::set<std::string> shared_memory_{};
    std::map<Inode, UniqueFd> readers_{};
    std::map<Inode, MappedFile> mapped_{};
    std::map<Inode, bool> stores_seen_{}; // for each file with a writable mapping
};

} // namespace promtact::crash_model::traced
