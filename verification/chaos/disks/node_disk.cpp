// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/choice.hpp>
#include <promtact/crash_model/mount.hpp>

#include "node_disk_internal.hpp"

namespace promtact::chaos {

Result<void> check_disk_support(const Plan& plan) {
    if (!plan.cluster.disk) return {};
    const auto kind = block::file_system_named(plan.cluster.disk->file_system);
    return kind ? block::check_host(*kind) : crash_model::check_host();
}

Result<std::unique_ptr<NodeDisk>>
NodeDisk::create(const Plan& plan, const std::filesystem::path& out, std::uint32_t node) {
    const bool posix = plan.cluster.disk->file_system == posix_file_system;
    return posix ? posix_disk(plan, out, node) : block_disk(plan, out, node);
}

std::uint64_t NodeDisk::seed_of_cut(std::uint32_t id) const {
    return ChoiceStream(plan_->scenario.seed, Purpose::disk_tear, id).bits({node_});
}

void NodeDisk::record_cut(
    std::uint32_t id, bool used, const block::Cut& cut, std::vector<std::string> changes) {
    constexpr std::size_t changes_max = 100;
    if (const std::size_t all = changes.size(); all > changes_max) {
        changes.resize(changes_max);
        changes.back() = std::to_string(all - changes_max + 1) + " more changes are not listed";
    }
    // A node program has no other disk, and loses its memory even if it has no files.
    cuts_[id] = {
        .fired = used || plan_->cluster.speaks == Dialect::node ? 1U : 0U,
        .unflushed_bytes = cut.unflushed_bytes,
        .kept_bytes = cut.kept_bytes};
    for (std::string& text : changes)
        cuts_[id].changes.push_back({node_, std::move(text)});
}

void NodeDisk::count(std::uint32_t id, FaultReport& report) const {
    if (!cuts_.contains(id)) return;
    const FaultReport& cut = cuts_.at(id);
    report.injected += cut.fired;
    report.fired += cut.fired;
    report.unflushed_bytes += cut.unflushed_bytes;
    report.kept_bytes += cut.kept_bytes;
    report.changes.insert(report.changes.end(), cut.changes.begin(), cut.changes.end());
}

} // namespace promtact::chaos
