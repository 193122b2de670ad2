// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <fstream>
#include <set>
#include <string_view>
#include <vector>

#include <link.h>

#include <promtact/base/os/process.hpp>
#include <promtact/base/trace_hash.hpp>
#include <promtact/trace/file_inputs.hpp>

#include "build_identity_internal.hpp"

namespace promtact::sim {
namespace {

/// Adds the content of the file that the word names, or else the word itself.
void add_to_identity(TraceHash& hash, const std::string& word) {
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(word, ignored))
        return hash.add(std::as_bytes(std::span(word)));
    std::ifstream file(word, std::ios::binary);
    std::vector<char> block(std::size_t{64} << 10);
    while (file.read(block.data(), std::ssize(block)).gcount() > 0)
        hash.add(std::as_bytes(std::span(block).first(static_cast<std::size_t>(file.gcount()))));
    if (file.eof()) return;
    // A file that may be executed but not read is known only by its metadata.
    const Digest128 state = process::input_state(word);
    hash.add<2>({state.high, state.low});
}

/// The system's libraries differ between hosts that run the same build.
int add_library_to_identity(dl_phdr_info* library, std::size_t /*size*/, void* hash) {
    const std::string_view path = library->dlpi_name;
    const bool is_file = path.find('/') != std::string_view::npos;
    if (is_file && !path.starts_with("/lib") && !path.starts_with("/usr/lib"))
        add_to_identity(*static_cast<TraceHash*>(hash), std::string(path));
    return 0;
}

} // namespace

std::string
build_identity(std::span<const std::string> command, std::span<const std::string> modules) {
    TraceHash hash;
    add_to_identity(hash, "/proc/self/exe");
    ::dl_iterate_phdr(add_library_to_identity, &hash);
    if (command.empty()) return to_hex(hash.value());
    const auto executable = process::find_program(command.front());
    add_to_identity(hash, executable ? executable->string() : command.front());
    for (const std::string& word : command.subspan(1))
        add_to_identity(hash, word);
    std::multiset<std::string> contents; // their folders, and so their order, depend on the host
    for (const std::string& path : modules) {
        TraceHash one;
        add_to_identity(one, path);
        contents.insert(to_hex(one.value()));
    }
    for (const std::string& content : contents)
        hash.add(std::as_bytes(std::span(content)));
    return to_hex(hash.value());
}

} // namespace promtact::sim
