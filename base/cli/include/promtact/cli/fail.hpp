// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How a command tells the user what went wrong.
#pragma once

#include <cstdio>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::harness {

/// Prints text from files or other programs so that it cannot act on the terminal.
void print_lines(std::FILE* stream, std::string_view text);

/// Prints "promtact COMMAND: MESSAGE" on stderr with print_lines().
void complain(std::string_view command, std::string_view message);

/// Complains, and returns `code` for the caller to exit with.
int fail(std::string_view command, std::string_view message, int code);

/// The same with the error's context, and with the system's reason if it has one.
int fail(std::string_view command, const Error& error, int code);

} // namespace promtact::harness
