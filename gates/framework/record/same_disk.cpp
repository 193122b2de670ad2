// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/read_file.hpp>
#include <promtact/gates/campaign_files.hpp>
#include <promtact/gates/disk_fingerprint.hpp>

#include "framework/record/roles_internal.hpp"
#include "framework/record/same_disk_internal.hpp"

namespace promtact::gates {
namespace same_disk {
namespace {

using Kind = GateRole::Kind;

// Device names are reused, by the next loop device or after a reboot.
std::string disk_identity(const StorageFacts& disk) {
    std::string text = disk.device + " (model " + disk.model;
    if (disk.size_bytes) text += ", " + std::to_string(*disk.size_bytes) + " bytes";
    return text + ")";
}

std::string disk_setup(const StorageFacts& disk) {
    return disk_identity(disk) + " with " + disk.filesystem + " and " + disk.write_cache + " cache";
}

// Lost writes are the hardware's fault, so a failure follows its disk through a new filesystem and,
// by the serial number, into another machine.
bool plug_pull_fits(const Subject& subject, const PastRun& run, const GateRecord& record) {
    const std::string disk = parameter_of(record, disk_fingerprint_parameter);
    const bool by_serial = !disk.empty() && !subject.disk.empty();
    const bool same_name =
        disk_identity(run.campaign->facts.storage) == disk_identity(subject.storage);
    const Origin origin = origin_of(record);
    const bool same_filesystem =
        !origin.filesystem.empty() && origin.filesystem == subject.origin.filesystem;
    if (by_serial ? disk != subject.disk : !same_name && !same_filesystem) return false;
    if (record.verdict == Verdict::fail) return by_serial || subject.origin.same_machine(origin);
    return other_machine(subject.origin, run, record).empty() &&
           (by_serial || subject.origin.same_filesystem(origin));
}

} // namespace

bool measured_this_disk(const Subject& subject, const PastRun& run, const GateRecord& record) {
    const Origin origin = origin_of(record);
    if (!other_machine(subject.origin, run, record).empty()) return false;
    if (!origin.filesystem.empty() && origin.filesystem == subject.origin.filesystem) return true;
    const StorageFacts& then = run.campaign->facts.storage;
    const std::string disk = parameter_of(record, disk_fingerprint_parameter);
    if (disk.empty() || subject.disk.empty())
        return then.size_bytes && disk_identity(then) == disk_identity(subject.storage);
    if (disk == subject.disk) return true;
    // The fingerprint includes the size, but a volume that has grown is the same disk.
    StorageFacts before_resize = subject.storage;
    before_resize.size_bytes = then.size_bytes;
    return disk == disk_fingerprint(before_resize);
}

std::string misfit(const Subject& subject, const PastRun& run, const GateRecord& record) {
    const GateRole& role = role_of(record.id);
    if (role.kind == Kind::power_cut)
        return plug_pull_fits(subject, run, record) ? "" : "was recorded for another disk";
    if (std::string why = other_machine(subject.origin, run, record); !why.empty()) return why;
    if (!concerns_one_disk(record)) return {};
    const HostFacts& facts = run.campaign->facts;
    const bool required = role.presence == GateRole::Presence::required;
    // The other gates need not run again after a change of setup.
    const bool bound = !origin_of(record).filesystem.empty() && !subject.origin.filesystem.empty();
    // A restart can rename a disk. The name counts only where no fingerprint identifies it.
    StorageFacts renamed = facts.storage;
    if (bound) renamed.device = subject.storage.device;
    if ((required || !bound) && disk_setup(renamed) != disk_setup(subject.storage)) {
        return "was recorded for device " + disk_setup(facts.storage) + ", the data is on " +
               disk_setup(subject.storage);
    }
    if (!subject.origin.same_filesystem(origin_of(record)))
        return "was recorded on another filesystem, on device " + facts.storage.device;
    const KernelFacts& kernel = subject.kernel;
    const bool same_kernel = facts.kernel.release == kernel.release &&
                             (kernel.version.empty() || facts.kernel.version == kernel.version);
    if (required && !same_kernel) {
        return "was recorded under kernel " + facts.kernel.release + " " + facts.kernel.version +
               ", this is " + kernel.release + " " + kernel.version;
    }
    if (record.revision >= role.revision_min) return {};
    return "was recorded at revision " + std::to_string(record.revision) + ", revision " +
           std::to_string(role.revision_min) + " is needed";
}

bool names_filesystem(const std::filesystem::path& campaign, const std::string& fingerprint) {
    const auto names_it = [&](const std::string& gate) {
        const auto text = read_text_file(campaign / (gate + ".json"), Bytes{1 << 24});
        return text && text->find('"' + fingerprint + '"') != std::string::npos;
    };
    return !fingerprint.empty() && std::ranges::any_of(gates_in_campaign(campaign), names_it);
}

} // namespace same_disk

bool concerns_one_disk(const GateRecord& record) {
    // host_health checks the volume's space and limits too, and hardware_health its drives.
    const GateRole::Kind kind = role_of(record.id).kind;
    return is_disk_gate(record.id) || record.tier == "storage" || kind == GateRole::Kind::health ||
           kind == GateRole::Kind::hardware;
}

std::string other_machine(const Origin& origin, const PastRun& run, const GateRecord& record) {
    const Origin recorded = origin_of(record);
    if (!origin.same_machine(recorded))
        return "was recorded on another machine, or under another host name";
    if (recorded.machine.empty() && !run.own)
        return "was recorded by an earlier release, possibly on another machine";
    return {};
}

} // namespace promtact::gates
