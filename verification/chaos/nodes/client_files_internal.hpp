// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The sources of the named clients, which the build takes from examples/chaos.
#pragma once

#include <map>
#include <string_view>

namespace promtact::chaos {

/// By the name of the file.
std::map<std::string_view, std::string_view> client_files();

} // namespace promtact::chaos
