// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Where the simulator keeps files that nobody asked for, and that can be removed at any time.
#pragma once

#include <filesystem>
#include <string_view>

#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/os/env.hpp>

namespace promtact::sim {

/// It may not exist yet. Empty if this user has no cache.
inline std::filesystem::path user_cache_directory(std::string_view name) {
    std::filesystem::path cache = environment_value("XDG_CACHE_HOME").value_or("");
    if (!cache.is_absolute()) {
        // Under sudo, it may be another user's.
        const std::filesystem::path home = environment_value("HOME").value_or("");
        struct stat owner {};
        if (::stat(home.c_str(), &owner) != 0 || owner.st_uid != ::geteuid()) return {};
        cache = home / ".cache";
    }
    return cache / "promtact" / name;
}

} // namespace promtact::sim
