// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which flags of `podman run` or `docker run` a test lacks in this container.
#pragma once

#include <string>

namespace promtact::harness {

/// What a test uses besides namespaces and mounts.
struct ContainerNeeds {
    bool relay = false; // a TAP device and a packet socket
    bool fuse = false;
    bool loop = false;    // loop devices
    bool sysctls = false; // those of its own namespaces
    bool handles = false; // open_by_handle_at(2), to replay a recording on a real file system
    bool packets = false; // a packet socket alone
    bool workers = false; // acct(2), to see the crash of a worker process
};

/// A line that ends with the flags. Empty outside a container, and if nothing is missing.
std::string container_advice(const ContainerNeeds& needs);

} // namespace promtact::harness
