// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <string_view>

namespace promtact {

/// Whether `path` is `directory` or below it. Only the text is compared, so both must be normal.
constexpr bool is_within(std::string_view path, std::string_view directory) noexcept {
    return path.starts_with(directory) &&
           (path.size() == directory.size() || directory == "/" || path[directory.size()] == '/');
}

} // namespace promtact
