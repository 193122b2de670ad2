// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// sweep --shard: a part given by hand, or taken from the job launcher's environment.
#pragma once

#include <string>

#include <promtact/sim/sweep.hpp>

namespace promtact::sim {

/// "I/N", "auto" or "auto/N". Errors: invalid_argument, naming the flag or the variable
Result<Shard> parse_shard(const std::string& text);

/// The --out file of one shard. "{shard}" becomes its index. Without that mark an automatic shard
/// gets its index before the extension, since all ranks have the same command line.
std::string shard_path(std::string path, const Shard& shard, bool automatic);

/// The cores that the launcher leaves to this process.
std::uint64_t shard_cores();

} // namespace promtact::sim
