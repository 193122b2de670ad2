// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Many crashes and errors leave the same files. A slow checker needs to see them only once.
#include <algorithm>
#include <map>

#include "explorer_internal.hpp"

namespace promtact::powercut {
namespace {

bool sets_times(const Scenario& scenario) {
    return std::ranges::count(
               scenario.model.recording().ops, crash_model::Call::set_time,
               &crash_model::Op::call) > 0 ||
           (scenario.parent != nullptr && sets_times(*scenario.parent));
}

void add_file(TraceHash& hash, const crash_model::Node& node) {
    const auto& [mode, uid, gid, extended] = node.attributes;
    const std::uint64_t size = node.content.size();
    hash.add<4>({mode, uid, gid, size});
    for (const auto& [name, value] : extended) {
        hash.add(bytes_of(name));
        hash.add(bytes_of(value));
    }
    for (const crash_model::Extent& blocks : node.reserved.extents())
        hash.add<2>({blocks.offset, blocks.length});
    std::string piece;
    for (std::uint64_t at = 0; at < size; at += piece.size()) {
        piece.resize(std::min<std::uint64_t>(size - at, 1U << 16));
        node.content.read(at, piece);
        hash.add(bytes_of(piece));
    }
}

} // namespace

std::optional<Digest128> check_digest(
    const Subject& subject, const FailingState& failing, std::string_view lines,
    std::chrono::microseconds check_cpu) {
    constexpr std::chrono::milliseconds cheap(20);
    constexpr std::uint64_t bytes_per_microsecond = 100; // a few percent of the check's time
    const Scenario& scenario = *failing.scenario;
    if (check_cpu < cheap || failing.check != Check::checker || !subject.plan.share.empty() ||
        !scenario.outside.layers.empty() || sets_times(scenario))
        return std::nullopt;
    const crash_model::Image disk = scenario.model.image(failing.crash);
    std::map<std::pair<std::int64_t, std::string>, crash_model::Inode> by_time;
    std::uint64_t bytes = 0;
    disk.tree.walk([&](const std::string& path, crash_model::Inode, std::string_view,
                       crash_model::Inode inode) {
        const crash_model::Node& node = disk.tree[inode];
        by_time[{node.is_directory() ? 0 : node.time_ns, path}] = inode;
        bytes += node.content.size();
    });
    if (bytes > bytes_per_microsecond * static_cast<std::uint64_t>(check_cpu.count()))
        return std::nullopt;
    TraceHash hash;
    // The recovery from a state of the first run is crashed in turn, once for each hazard.
    const bool recovers = scenario.phase == Phase::run;
    hash.add<2>(
        {scenario.run,
         recovers ? 1 + static_cast<std::uint64_t>(scenario.hazard_of(failing.crash)) : 0});
    hash.add(bytes_of(lines));
    for (const auto& [key, inode] : by_time) {
        hash.add(bytes_of(key.second));
        hash.add<1>({inode});
        add_file(hash, disk.tree[inode]);
    }
    return hash.value();
}

} // namespace promtact::powercut
