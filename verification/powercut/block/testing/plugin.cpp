// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A user's shared library that makes a volume, for server_process_test.py.
#include <cstdio>

#include <promtact/block/volume.hpp>

/// Calls `inspect` while the volume is mounted, and returns an exit code.
extern "C" [[gnu::visibility("default")]] int with_volume(const char* where, void (*inspect)()) {
    using namespace promtact::block;
    if (const auto host = check_host(FileSystem::ext4); !host) {
        std::puts(host.error().context.c_str());
        return 77;
    }
    const auto volume = Volume::create({.mount_point = where});
    if (!volume) {
        std::puts(volume.error().context.c_str());
        return 1;
    }
    inspect();
    return 0;
}
