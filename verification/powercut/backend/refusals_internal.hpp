// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Many programs do without a cache or a log that they cannot write. Others fail, or leave out
// something that the checker then misses. That must not become their verdict.
#pragma once

#include <map>

#include "crash_model/ptrace/traced_directory_internal.hpp"

namespace promtact::powercut {

/// The calls that the ptrace recorder has refused in one search.
class Refusals {
  public:
    /// A command has met these. Errors: unsupported, if it has failed, and no command has yet
    /// succeeded despite one of them
    Result<void> note(const std::vector<crash_model::RefusedCall>& calls, bool succeeded);
    /// A check has accepted what the program acknowledged.
    void note_accepted();
    /// Returns a warning, which may be empty. Errors: unsupported, unless each refusal was followed
    /// by the success of its command and then by note_accepted()
    [[nodiscard]] Result<std::string> conclude() const;
    /// The file lists the harmless ones, each ended by a NUL. It is absent if there are none.
    Result<void> save(const std::filesystem::path& file) const;
    void load(const std::filesystem::path& file);

  private:
    enum class Shown : std::uint8_t { nothing, tolerated, harmless };
    struct Entry {
        crash_model::RefusedCall call{};
        Shown shown = Shown::nothing;
    };

    std::map<std::string, Entry> entries_{}; // by the call without its numbers and random names
    std::set<std::string> loaded_{};
};

} // namespace promtact::powercut
