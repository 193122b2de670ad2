// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include "binary_internal.hpp"

namespace promtact::crash_model {

std::vector<SourceLine> source_lines(const Stack& stack) {
    std::vector<SourceLine> all;
    for (const StackFrame& frame : stack)
        all.append_range(frame.binary->lines(frame.address));
    return all;
}

bool is_runtime_library(std::string_view path) {
    constexpr std::array<std::string_view, 11> names{
        "libc.so", "libc-2.",    "libpthread", "libstdc++.so", "libc++.so",   "ld-linux",
        "ld-musl", "libasan.so", "libtsan.so", "libhwasan.so", "libclang_rt."};
    const std::string_view file = path.substr(path.rfind('/') + 1);
    return std::ranges::any_of(names, [=](auto name) { return file.starts_with(name); });
}

std::string_view why_no_stacks() noexcept {
#if !defined(__x86_64__) && !defined(__aarch64__)
    return "call stacks are read only on x86-64 and arm64";
#elif !defined(PROMTACT_HAVE_LIBDW)
    return "this build of Promtact lacks libdw (libdw-dev)";
#else
    return "";
#endif
}

#if !defined(PROMTACT_HAVE_LIBDW)
// Nothing is shared without libdw.
std::shared_ptr<Binary> Binary::open(int /*root*/, const std::string& /*path*/) {
    return nullptr;
}
#endif

} // namespace promtact::crash_model
