// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Turns a run's command line into one that the reports can print for repeating it.
#pragma once

#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace promtact::gates {

/// The name in "--name", "-name" or "--name=value"; empty for any other word.
std::string_view flag_name(std::string_view word);
/// Without these flags and their values. Requires: each of them takes a value
std::vector<std::string>
without_flags(std::span<const std::string> words, std::initializer_list<std::string_view> names);
/// The words, quoted for a shell.
std::string command_text(std::span<const std::string> words);

} // namespace promtact::gates
