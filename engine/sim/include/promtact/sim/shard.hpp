// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The --shard flag, for commands that divide seeds as a sweep does.
#pragma once

#include <string>

#include <promtact/sim/sweep.hpp>

namespace promtact::sim {

/// text: "I/N", or "auto" or "auto/N" to read the job launcher's environment.
/// Errors: invalid_argument, naming the flag or the variable
Result<Shard> parse_shard(const std::string& text);

/// The --out file of one shard. "{shard}" becomes its index. Without that mark an automatic shard
/// gets its index before the extension, since all ranks have the same command line.
std::string shard_path(std::string path, const Shard& shard, bool automatic);

} // namespace promtact::sim
