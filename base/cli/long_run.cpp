// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <string>

#include <unistd.h>

#include <promtact/harness/long_run.hpp>

namespace promtact::harness {
namespace {

volatile std::sig_atomic_t interrupted = 0;
void on_interrupt(int) {
    interrupted = 1;
    static_cast<void>(std::signal(SIGINT, SIG_DFL));
    static_cast<void>(std::signal(SIGTERM, SIG_DFL));
}

/// Also by another name, and before either is there.
bool is_same(const std::filesystem::path& a, const std::filesystem::path& b) {
    std::error_code ignored;
    return std::filesystem::equivalent(a, b, ignored) ||
           std::filesystem::weakly_canonical(a, ignored) ==
               std::filesystem::weakly_canonical(b, ignored);
}

/// Whether something is there that is not like what is to be written. A device keeps nothing.
bool is_foreign(const OutputFile& file) {
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(file.path, ignored)) return false;
    std::array<char, 512> begin{};
    std::ifstream stream(file.path, std::ios::binary);
    stream.read(begin.data(), begin.size());
    const std::string_view there(begin.data(), static_cast<std::size_t>(stream.gcount()));
    return !there.empty() && there.find(file.mark) == std::string_view::npos;
}

} // namespace

InterruptGuard::InterruptGuard()
    : before_(std::signal(SIGINT, on_interrupt)), before_term_(std::signal(SIGTERM, on_interrupt)),
      before_pipe_(std::signal(SIGPIPE, SIG_IGN)) {}
InterruptGuard::~InterruptGuard() {
    static_cast<void>(std::signal(SIGINT, before_));
    static_cast<void>(std::signal(SIGTERM, before_term_));
    static_cast<void>(std::signal(SIGPIPE, before_pipe_));
}
bool InterruptGuard::seen() noexcept {
    return interrupted != 0;
}

Result<void>
may_write(const std::vector<OutputFile>& files, std::span<const std::filesystem::path> read) {
    std::vector<std::filesystem::path> written;
    for (const OutputFile& file : files) {
        if (file.path.empty()) continue;
        const std::string name = file.path.string();
        const std::filesystem::path folder =
            file.path.has_parent_path() ? file.path.parent_path() : ".";
        std::error_code ignored;
        if (std::filesystem::is_directory(file.path, ignored))
            return Error::from_errno(EISDIR, name);
        if (::access(folder.c_str(), W_OK | X_OK) != 0) return Error::from_errno(errno, name);
        const auto same = [&file](const auto& one) { return is_same(one, file.path); };
        if (std::ranges::any_of(read, same)) {
            return Error{
                Errc::invalid_argument, 0,
                name + " is read by this command: name another file to write to"};
        }
        if (std::ranges::any_of(written, same))
            return Error{Errc::invalid_argument, 0, name + " is named for two files to write"};
        if (is_foreign(file)) {
            return Error{
                Errc::exists, 0,
                name + " holds something else, which would be lost: name another file to write to"};
        }
        written.push_back(file.path);
    }
    return {};
}

} // namespace promtact::harness
