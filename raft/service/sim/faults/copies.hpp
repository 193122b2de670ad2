// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Copies of a machine's wal/ and snapshots/.
#pragma once

#include <string>

#include "sim/machine.hpp"

namespace promtact::service_sim {

inline constexpr const char* copy_directory = "/dev/null/copy";

/// Into copy_directory. False if the disk is full.
bool copy_store(Drive& drive);
void move_store(Drive& drive, const std::string& from, const std::string& to);
/// Whether its server runs on files that no other accident has touched or copied.
bool may_swap(const Machine& machine);

} // namespace promtact::service_sim
