// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A machine's file system. The files of all directories share one SimDisk, whose names begin with
// the number of their directory. Directories themselves change atomically and durably.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <promtact/engine/sim_disk.hpp>

#include "disk/host.hpp"
#include "sim/world.hpp"

namespace promtact::service_sim {

/// Interrupts the server at one request, which may be in the middle of a blocking call.
struct Fuse {
    enum class Effect : std::uint8_t { power_cut, kill, io_error };
    /// Which requests count.
    enum class Scope : std::uint8_t { start, snapshots, any };
    Effect effect = Effect::power_cut;
    Scope scope = Scope::any;
    std::uint64_t requests = 0; // that still succeed
    std::uint64_t until = 0;    // step
};

/// Makes a running server's calls on snapshot files fail.
struct Outage {
    int error = 0;
    std::uint64_t kinds = 0; // a bit for each IoKind that fails
    std::uint64_t every = 1; // only 1 in so many requests is considered
    std::uint64_t until = 0; // step
};

class Drive {
  public:
    /// What the drive has done to the running server.
    struct Harm {
        bool failed = false;                // a request, with EIO or ENOSPC, that may stop it
        bool snapshot_failed = false;       // one on a snapshot file, which may not
        bool misread = false;               // a snapshot file
        std::optional<Fuse::Effect> dead{}; // every further request fails
    };

    /// The files of each directory, by path and name. It shares their bytes with the drive.
    using Image = std::map<std::string, std::map<std::string, disk::FileImage>>;

    Drive(const World& world, NodeId machine);

    std::optional<Fuse> fuse{};
    Outage outage{};
    bool starting = false;     // the server is in Node::open()
    bool misread_next = false; // flips a bit in the next read of a snapshot file
    Harm harm{};
    std::uint64_t snapshot_requests = 0;

    [[nodiscard]] engine::SimDisk& disk() { return disk_; }
    /// Takes completions from the disk. True if a storage has some to report.
    bool collect();
    /// After a crash of the disk, the requests in flight fail.
    void fail_requests();
    /// Counts a change that bypasses the disk. False if it must fail.
    bool admit_change() { return admit(IoKind::write, false); }

    /// With `blocking`, requests complete when they are polled. Errors: not_found
    Result<std::unique_ptr<Storage>> open(const std::string& directory, bool blocking);
    /// By path.
    [[nodiscard]] const std::map<std::string, std::string>& directories() const {
        return prefixes_;
    }
    /// In byte order. Empty for a missing directory.
    [[nodiscard]] std::vector<std::string> list(const std::string& directory) const;

    /// Nothing unless it is a file in one of the directories.
    [[nodiscard]] std::optional<service::FileFacts> examine(const std::string& path) const;
    /// A copy of what a power cut is certain to leave of the directory.
    [[nodiscard]] std::unique_ptr<Storage> durable(const std::string& directory);
    /// What a snapshot of the volumes would hold now.
    [[nodiscard]] Image image() const;

    // These are durable at once.
    /// Creates a directory from an earlier image() of this drive. Requires: the disk is not full
    void restore(const Image& image, const std::string& directory);
    /// Replaces the files of `to`. False if `from` is missing or the disk is full.
    bool copy_directory(Drive& source, const std::string& from, const std::string& to);
    /// Atomic. False if the disk is full. Requires: `from` exists
    bool copy_file(Drive& source, const std::string& from, const std::string& to);
    /// Adds or removes a second hard link, which lasts as long as the file keeps its name.
    void set_linked(const std::string& path, bool linked);
    [[nodiscard]] bool is_linked(const std::string& path) const;
    void make_directory(const std::string& path);
    void empty_directory(const std::string& path);
    void remove_directory(const std::string& path);
    void rename_directory(const std::string& from, const std::string& to);
    void rename_file(const std::string& from, const std::string& to);
    void remove_file(const std::string& path);
    /// Flips a durable bit, counted from the start of the file and wrapped at its end.
    bool flip(const std::string& path, std::uint64_t bit);

  private:
    class View;
    struct Flight {
        std::uint64_t id = 0; // on the disk
        View* view = nullptr;
        IoOp op{}; // as the view's user gave it; the names have expired
    };

    bool admit(IoKind kind, bool of_snapshots);
    bool submit(View& view, const IoOp& op);
    void hand_out(const IoDone& done);
    void await(View& view);
    bool put_file(const disk::Pool& pool, const disk::FileImage& file, const std::string& to);
    void change(IoOp op);
    bool perform(const IoOp& op);
    void forget_links(const IoOp& op);
    [[nodiscard]] std::int64_t write_listing(const View& view, const IoOp& op) const;
    void note_failure(bool of_snapshots);
    [[nodiscard]] std::string disk_name(const std::string& path) const;
    [[nodiscard]] std::vector<std::string> names_with(const std::string& prefix) const;

    const World& world_;
    disk::Pool pool_;
    engine::SimDisk disk_;
    std::map<std::string, std::string> prefixes_{};
    std::set<std::string> linked_{}; // names on the disk
    std::uint64_t directories_made_ = 0;
    std::vector<View*> views_{}; // the position selects a range of file numbers; nullptr if free
    std::vector<Flight> flights_{};
    std::uint64_t last_id_ = 0;
};

} // namespace promtact::service_sim
