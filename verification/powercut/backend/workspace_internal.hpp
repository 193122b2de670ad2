// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The real directory in which commands run without namespaces, and their private files in it.
#pragma once

#include <promtact/base/unique_fd.hpp>
#include <promtact/sandbox/layer.hpp>

#include "crash_model/ptrace/overlay_internal.hpp"

namespace promtact::powercut {

/// Used by one thread at a time. Layers are those of the FUSE recorder, so a saved failure suits
/// both.
class Workspace {
  public:
    /// Locks the first free directory of a series in $TMPDIR. So most runs have the same paths, and
    /// each removes what a killed one has left there.
    static Result<Workspace> create();
    Workspace(Workspace&& other) noexcept = default;
    Workspace& operator=(Workspace&&) = delete;
    ~Workspace();

    [[nodiscard]] const std::string& path() const noexcept { return path_; }
    /// Errors: unsupported for a file that the overlay cannot have; by errno
    Result<void> show(const sandbox::Layer& layer, crash_model::traced::Overlay& overlay);
    /// Updates layer(), and returns the paths that have changed. Unless `thorough`, it trusts the
    /// times of files. Errors: out_of_range beyond `bytes_max`
    Result<std::vector<std::string>>
    scan(crash_model::traced::Overlay& overlay, bool thorough, std::uint64_t bytes_max);
    [[nodiscard]] const sandbox::Layer& layer() const noexcept { return layer_; }

  private:
    using Version = std::pair<std::string, std::int64_t>; // a path and its modification time

    Workspace(std::string path, UniqueFd lock);
    void note_extended(const std::string& real, const Version& version);
    Result<void> read(
        const std::string& real, const std::string& key, sandbox::Layer& found,
        std::uint64_t& bytes_left, const crash_model::traced::Overlay& overlay);

    std::string path_;
    UniqueFd lock_;
    sandbox::Layer layer_{};
    std::map<Version, std::set<crash_model::traced::Extended>> extended_{}; // all that each has had
    bool fresh_ = false;          // nothing has changed since show()
    std::int64_t settled_ns_ = 0; // layer_ has every file that last changed before this time
};

} // namespace promtact::powercut
