// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the stored verdict and the stored summary of a run share.
#pragma once

#include <promtact/base/json_reader.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/gates/profile.hpp>

namespace promtact::gates::stored_verdict {

/// The default for nullptr, because releases up to 0.4.0 stored no profile.
Profile read_profile(const JsonValue* object, JsonProblems& problems);
/// Adds the object "profile".
void write_profile(JsonWriter& json, const Profile& profile);

} // namespace promtact::gates::stored_verdict
