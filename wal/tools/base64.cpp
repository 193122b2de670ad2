// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/text/base64.hpp>
#include <promtact/wal/export.hpp>

namespace promtact::wal {

std::string base64(std::span<const std::byte> bytes) {
    return strings::to_base64({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

bool parse_base64(std::string_view text, std::vector<std::byte>& out) {
    out.clear();
    const auto decoded = strings::from_base64(text, strings::SpareBits::must_be_zero);
    if (!decoded) return false;
    const auto bytes = std::as_bytes(std::span(*decoded));
    out.assign(bytes.begin(), bytes.end());
    return true;
}

} // namespace promtact::wal
