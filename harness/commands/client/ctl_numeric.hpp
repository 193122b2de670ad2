// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The flag-only form of ctl, which sends one version 1 request with numeric keys and values.
#pragma once

#include <promtact/wire/version1.hpp>

#include "commands/client/commands.hpp"

namespace promtact::harness::remote {

struct NumericForm {
    std::string operation = "status";
    wire::v1::Request request{.client = 1, .request = 1};

    void add_flags(FlagSet& flags);
    /// Prints the response and returns the exit code.
    int run(const FlagSet& flags, const client::Options& options);
};

} // namespace promtact::harness::remote
