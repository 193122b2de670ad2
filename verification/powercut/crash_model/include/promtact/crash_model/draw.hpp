// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One crash at the end of a recording, for a program that goes on from it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <promtact/crash_model/model.hpp>

namespace promtact::crash_model {

/// A closed crash after the last operation. If any operation is pending, 15 seeds of 16 lose one.
Crash draw_crash(const Model& model, std::uint64_t seed);

/// One line for each lost directory operation, renames first, and then one for each other file that
/// lost something. Such as `rename("tmp", "db"): lost`.
std::vector<std::string> describe_losses(const Model& model, const Crash& crash);

} // namespace promtact::crash_model
