// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Makes the values of a run large, while its history keeps the short ones.
#pragma once

#include <cstdint>
#include <mutex>
#include <set>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/workload/client.hpp>

namespace promtact::workload {

/// The largest padded value, which is below the limits of most stores.
inline constexpr std::uint64_t value_bytes_max = 100U << 10;

/// How large values are. Updates are padded only while an even pace allows it, so a run writes
/// about the same amount with any clients and servers.
struct ValueSizes {
    std::uint64_t value_bytes = 0; // 0: nothing is padded
    std::uint64_t total_bytes = 0;
    std::uint64_t spread_ns = 1; // the time in which the pace reaches `total_bytes`
};

/// All clients of a run share one, from their own threads.
class Padding {
  public:
    /// Requires: no client runs yet
    void set(const ValueSizes& sizes) { sizes_ = sizes; }
    [[nodiscard]] std::uint64_t value_bytes() const noexcept { return sizes_.value_bytes; }
    /// The bytes that take() has granted.
    [[nodiscard]] std::uint64_t used() const;

    /// The size for an update at this time of the load, or 0 if it must stay small.
    std::uint64_t take(std::uint64_t now_ns);
    /// From now on, the server sees this value padded. Requires: it consists of digits
    void add(const std::string& value);
    /// Calls Client::invoke() with the padded values, and leaves the short ones in `operation`.
    /// A read of damaged padding gets a value that nobody has written.
    Result<void> invoke(Client& client, history::Operation& operation) const;

  private:
    [[nodiscard]] std::string padded(const std::string& value) const;
    [[nodiscard]] std::string shortened(const std::string& value) const;

    ValueSizes sizes_{};
    mutable std::mutex mutex_; // guards the members below
    std::uint64_t used_ = 0;
    std::set<std::string> values_{};
};

/// Letters that follow from `seed`, and that compress by less than half.
std::string filler(std::string_view seed, std::size_t bytes);

} // namespace promtact::workload
