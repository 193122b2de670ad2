// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which calls of a recording get an I/O error, and in which order.
#pragma once

#include <set>
#include <vector>

#include <promtact/crash_model/model.hpp>
#include <promtact/crash_model/mount.hpp>

namespace promtact::powercut {

struct ErrorToInject {
    crash_model::CallFault fault{};
    std::uint64_t skipped_on_any_file = 0;      // for a second try, if the file's name was random
    crash_model::Index op = crash_model::never; // the call, or for a crash_model::Access its point
};

/// One error at calls of one kind.
struct SimilarErrors {
    ErrorToInject first{};
    std::vector<ErrorToInject> others{};
};

/// Each error that Linux can return at each kind of call, the likeliest to be mishandled first. A
/// kind is a call and a file pattern, with its stack and its neighbours. `read` has the files that
/// the checker reads.
std::vector<SimilarErrors>
errors_to_inject(const crash_model::Model& model, const std::set<crash_model::Inode>& read);

/// The point before the restart that followed the error, or the end.
crash_model::Index end_of_failed_run(const crash_model::Model& model);

} // namespace promtact::powercut
