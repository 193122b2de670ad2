// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Is this host qualified for what a program is about to do? Answered from result files alone, so
// that a service can refuse a host without linking a single gate.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/gates/host_facts.hpp>
#include <promtact/gates/record.hpp>

namespace promtact::gates {

struct QualificationQuestion {
    std::string gate{};           // "direct_wal"
    std::uint64_t revision = 1;   // results of an older revision do not count
    std::string kernel{};         // release of the running kernel
    std::string kernel_version{}; // build of the running kernel; empty: any
    std::string device{};         // whole disk below the data directory; empty: the gate needs none
    std::string filesystem{};     // fingerprint of the one with the data; empty: any
};

/// The question as this process would ask it. directory: where the data will be; empty for gates
/// that touch no disk.
QualificationQuestion qualification_question(
    std::string_view gate, std::uint64_t revision, const std::filesystem::path& directory);

struct Qualification {
    bool qualified = false;
    /// One sentence: which result qualifies, or why none does and what to run.
    std::string reason{};
    std::filesystem::path campaign{}; // of the result that decided; empty when there is none
    bool undecided = false;           // it is not qualified only for lack of a conclusive result
};

/// Decided by the newest intact result of this machine that fits kernel, device and revision.
/// folders: as result_folders() gives them. Broken campaigns never qualify.
Qualification
qualify(const QualificationQuestion& question, std::span<const std::filesystem::path> folders);

/// The newest result of one gate for a disk.
struct DiskResult {
    std::string gate{};
    std::optional<GateRecord> record{};
    std::filesystem::path campaign{};
    std::string why_none{}; // without a record: what was found instead
    bool cleared = false;   // a failure that a later run has cleared; it is only worth a warning
};

/// The recorded results that decide whether a disk is qualified: direct_wal and durable_write_file
/// for this kernel, and the newest plug_pull that passed or failed, under any kernel. A disk is
/// recognised by its serial number and filesystem; the first two also need the same size and
/// write cache mode. Only this machine's results count, and a shorter run clears no failure.
std::vector<DiskResult> find_disk_results(
    const KernelFacts& kernel, const StorageFacts& storage,
    std::span<const std::filesystem::path> folders);

/// Is this host qualified for a consensus log below `directory`? The verdict of a run of the
/// gates, applied to recorded results and the present mount. The directory need not
/// exist yet.
Qualification qualify_storage(
    const std::filesystem::path& directory, std::span<const std::filesystem::path> folders);
/// The same for another profile than the default.
Qualification qualify_storage_for(
    const Profile& profile, const std::filesystem::path& directory,
    std::span<const std::filesystem::path> folders);

/// The directory that the gates and the probe examine if none is named: the first writable one of
/// the current directory, $HOME and /var/tmp; otherwise the current directory.
std::filesystem::path default_storage_directory();

/// Where results go outside a checkout: $XDG_STATE_HOME/promtact/hosts, by default below
/// ~/.local/state. Empty if the environment names neither.
std::filesystem::path user_results_folder();

/// Where results are looked for: `named` (folders with colons between), else PROMTACT_RESULTS, else
/// results/hosts, user_results_folder() and those of `make gates`. DIR stands for any DIR/hosts.
std::vector<std::filesystem::path> result_folders(std::string_view named);

} // namespace promtact::gates
