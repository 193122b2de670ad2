// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Where the kernel's views are mounted; a test points them at a directory it made.
#pragma once

#include <string>

#include <promtact/base/host/mount_table.hpp>

namespace promtact::harness::probe {

struct Roots : SystemRoots {
    std::string dev = "/dev";
};

} // namespace promtact::harness::probe
