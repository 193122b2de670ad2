// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <csignal>

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "test_process_internal.hpp"

namespace promtact::chaos {

Result<sandbox::Sandbox> start_test(
    const netns::Namespace& where, process::Options test, const Invoker* invoker,
    const std::function<int()>& as_root) {
    if (invoker == nullptr) return sandbox::Sandbox::start(where, std::move(test));
    PROMTACT_TRY_ASSIGN(const UniqueFd socket, invoker->wrap(test));
    return sandbox::Sandbox::start(where, std::move(test), -1, [&] {
        const int error = as_root ? as_root() : 0;
        return error != 0 ? error : invoker->account().become();
    });
}

std::function<int()> hide_nodes_files(const std::filesystem::path& out, bool with_siblings) {
    const std::array closed{out / "config", out / "data", out / "disks"};
    return [out, closed, with_siblings, runs = out.parent_path()] {
        const auto empty = [](const std::filesystem::path& directory) {
            return ::mount(
                       "promtact", directory.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, "mode=755") ==
                   0;
        };
        for (const std::filesystem::path& directory : closed)
            if (!empty(directory) && errno != ENOENT) return errno;
        if (!with_siblings) return 0;
        const UniqueFd own(
            ::open_tree(AT_FDCWD, out.c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE));
        const bool done =
            own && empty(runs) && ::mkdir(out.c_str(), 0) == 0 &&
            ::move_mount(own.get(), "", AT_FDCWD, out.c_str(), MOVE_MOUNT_F_EMPTY_PATH) == 0;
        return done ? 0 : errno;
    };
}

void end_test(
    sandbox::Sandbox& test, const std::function<int()>& signal,
    const std::function<void()>& meanwhile,
    const std::function<void(const std::string&)>& progress) {
    if (signal() == SIGKILL || test.exit_code()) return;
    progress("interrupted; the test has 10 s to tear down, or until the next signal");
    test.interrupt(signal());
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    while (!test.exit_code(std::chrono::milliseconds(5)) && signal() != SIGKILL &&
           std::chrono::steady_clock::now() < deadline)
        meanwhile();
}

} // namespace promtact::chaos
