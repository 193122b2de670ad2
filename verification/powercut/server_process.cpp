// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Starts the disk's server as a copy of this process. A sanitizer's allocator, unlike the C
// library's, stays locked in the child if another thread held it at the fork. So in such a build
// the child executes this program again, and becomes the server before main().
#include <cstdlib>
#include <sstream>

#include <sys/mman.h>

#include <fmt/format.h>

#include "disk_internal.hpp"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define PROMTACT_SERVER_NEEDS_EXEC
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define PROMTACT_SERVER_NEEDS_EXEC
#endif
#endif

namespace promtact::powercut {

#ifdef PROMTACT_SERVER_NEEDS_EXEC
namespace {

constexpr const char* server_variable = "PROMTACT_DISK_SERVER";

[[gnu::constructor]] void serve_if_asked() {
    const char* text = std::getenv(server_variable);
    if (text == nullptr) return;
    ServerSetup setup;
    int panel = -1;
    std::istringstream words(text);
    words >> setup.fuse >> setup.control >> setup.owner_stat >> panel >> setup.size_bytes >>
        setup.memory_max_bytes;
    void* shared = ::mmap(nullptr, sizeof(Panel), PROT_READ | PROT_WRITE, MAP_SHARED, panel, 0);
    PROMTACT_ASSERT(!words.fail() && shared != MAP_FAILED);
    setup.panel = static_cast<Panel*>(shared);
    serve_disk(setup);
}

} // namespace
#endif

Result<process::Process> start_server_process(const ServerSetup& setup, int panel_file) {
    process::Options options{
        .argv = {"/proc/self/exe"}, .namespaces = {outer_mounts()}, .detached = true};
    options.keep = {setup.fuse, setup.control, setup.owner_stat, panel_file};
#ifdef PROMTACT_SERVER_NEEDS_EXEC
    options.environment = {fmt::format(
        "{}={} {} {}", server_variable, fmt::join(options.keep, " "), setup.size_bytes,
        setup.memory_max_bytes)};
#else
    options.before_exec = [&]() -> int { serve_disk(setup); };
#endif
    return process::Process::start(options);
}

} // namespace promtact::powercut
