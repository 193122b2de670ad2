// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Remembers the audits that passed. An entry stands only for the very same audit: the same events
// and answers, command, environment and files. Any problem with the cache is a miss.
#pragma once

#include <filesystem>
#include <optional>

#include <promtact/trace/file_inputs.hpp>

#include "program_internal.hpp"

namespace promtact::sim::program {

/// What an audit has learnt about the program.
struct PassedAudit {
    bool waits = false; // as in Program
};

class AuditCacheEntry {
  public:
    /// transcripts: a digest of all that the audit would repeat
    AuditCacheEntry(const Options& options, const Digest128& transcripts);

    /// Empty unless this audit has passed, and none of the program's inputs has changed since.
    [[nodiscard]] std::optional<PassedAudit> load() const;
    void store(PassedAudit audit, const process::FileInputs& inputs) const;

  private:
    [[nodiscard]] std::string content(PassedAudit audit, const process::FileInputs& inputs) const;

    TraceHash key_;
    std::filesystem::path file_{}; // empty: there is no cache
};

} // namespace promtact::sim::program
