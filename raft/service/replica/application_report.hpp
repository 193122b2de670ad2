// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The content of wire::Report::application.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>
#include <promtact/raft/ids.hpp>

namespace promtact::service {

/// What a member has found its application's state to be at one index.
struct StateFingerprint {
    raft::Index index = 0;   // 0: none yet
    std::uint64_t hash = 0;  // see Inspection::fingerprint
    std::uint64_t exact = 0; // see Inspection::exact
    bool trusted = false;    // see ProgramWatch
    bool passed = false;     // it has been compared with a quorum's, and stands
    friend bool operator==(const StateFingerprint&, const StateFingerprint&) = default;
};

/// A request for the receiver's snapshot() at `index` from `offset` on, or the answer to one.
struct ImagePiece {
    raft::Index index = 0; // 0: neither
    bool is_answer = false;
    std::uint64_t offset = 0;
    std::uint64_t total_bytes = 0;
    std::string bytes{};
    friend bool operator==(const ImagePiece&, const ImagePiece&) = default;
};

struct ApplicationReport {
    raft::Index confirmed = 0; // a quorum has the sender's replies up to here
    std::uint64_t build = 0;   // as in ProgramRecord. If it is 0, the fields below are not sent
    std::uint64_t since = 0;
    bool wants_check = false;
    raft::Index check_at = 0; // if not 0, the leader announces a check at this index
    StateFingerprint state{};
    ImagePiece piece{};
    friend bool operator==(const ApplicationReport&, const ApplicationReport&) = default;
};

[[nodiscard]] std::string encode_application_report(const ApplicationReport& report);
/// Errors: corrupt
Result<ApplicationReport> decode_application_report(std::string_view bytes);

} // namespace promtact::service
