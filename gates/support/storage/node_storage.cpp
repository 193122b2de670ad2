// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <fstream>

#include <promtact/base/clock.hpp>
#include <promtact/base/os/sys.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/synced_file.hpp>

#include "node_storage_internal.hpp"
#include "thin_pool_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::uint64_t shared_disk_sync_ns_max = 4'000'000;
constexpr std::uintmax_t node_storage_bytes = std::uintmax_t{256} << 20;

Result<std::uint64_t> fastest_sync_ns(const std::filesystem::path& directory) {
    PROMTACT_TRY_ASSIGN(const SyncedFile file, SyncedFile::create(directory));
    const MonotonicClock clock;
    std::array<std::uint64_t, 5> samples{};
    for (std::uint64_t& sample : samples) {
        const std::uint64_t begin = clock.now_ns();
        if (sys().pwrite(file.fd(), "x", 1, 0) != 1 || sys().fdatasync(file.fd()) != 0)
            return Error::from_errno(errno, "write in " + directory.string());
        sample = clock.now_ns() - begin;
    }
    return std::ranges::min(samples); // the others may include a wait for the CPU
}

} // namespace

Result<NodeStorage>
make_node_storage(const std::filesystem::path& parent, const std::string& disk_user) {
    std::filesystem::path place = parent.empty() ? "." : parent;
    std::string remark;
    std::string why = disk_user;
    if (why.empty() && PoolShare(place).left().value_or(UINT64_MAX) < node_storage_bytes)
        why = "the thin pool is nearly full";
    PROMTACT_TRY_ASSIGN(const std::uint64_t sync_ns, fastest_sync_ns(place));
    if (why.empty() && sync_ns > shared_disk_sync_ns_max)
        why = "a synced write takes " + duration_text(sync_ns) + " on this disk";
    if (!why.empty()) {
        place = "/dev/shm";
        static_cast<void>(reap_stale(place).has_value()); // another user's leftovers may stay
        std::error_code error;
        if (std::filesystem::space(place, error).available < node_storage_bytes || error) {
            return Error{
                Errc::unsupported, 0,
                why + ", so the 5 nodes need 256 MiB in /dev/shm instead" +
                    (disk_user.empty() ? "" : ", or --bulk-io force")};
        }
        remark = " (data in /dev/shm, because " + why + ")";
    }
    PROMTACT_TRY_ASSIGN(TempDirectory directory, TempDirectory::create(place));
    return NodeStorage{std::move(directory), std::move(remark)};
}

void quote_log(
    const std::filesystem::path& directory, const std::string& name, GateReport& report) {
    std::ifstream log(directory / name);
    std::deque<std::string> tail;
    for (std::string line; std::getline(log, line);) {
        tail.push_back(name + ": " + line);
        if (tail.size() > 10) tail.pop_front();
    }
    report.notes.append_range(tail);
}

} // namespace promtact::gates
