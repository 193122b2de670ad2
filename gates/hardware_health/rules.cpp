// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/counted.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/format.hpp>

#include "hardware_health/rules_internal.hpp"
#include "storage_support/checklist_internal.hpp"
#include "storage_support/volume_room_internal.hpp"

namespace promtact::gates::hardware_health {
namespace {

using Warning = nvme::Health::Warning;

constexpr std::uint64_t megabits_advised = 1000;

// What one device adds to its row.
struct State {
    CheckResult result = CheckResult::pass;
    std::string value{};
    std::string remedy{};
    std::string detail{};
};

State hidden(std::string why, std::string remedy = {}) {
    return {.result = CheckResult::not_run, .remedy = std::move(remedy), .detail = std::move(why)};
}

State hidden(const Error& error, const std::string& part) {
    if (error.code == Errc::denied)
        return hidden("only root can ask " + part, "run this gate as root, outside a container");
    return hidden(error.sys_errno == 0 ? error.context : describe(error));
}

// The worst states make the row, and lesser faults are added to its detail.
Check row(Check check, const std::vector<State>& states) {
    PROMTACT_ASSERT(!states.empty());
    const State& worst = *std::ranges::max_element(states, {}, &State::result);
    std::vector<std::string> values;
    std::vector<std::string> details;
    const auto add = [](std::vector<std::string>& texts, const std::string& text) {
        if (!text.empty() && std::ranges::count(texts, text) == 0) texts.push_back(text);
    };
    for (const State& state : states) {
        if (state.result == worst.result) {
            add(values, state.value);
            add(details, state.detail);
        } else if (state.result == CheckResult::warning) {
            add(details, state.value);
        }
    }
    check.result = worst.result;
    check.value = strings::joined(values, "; ");
    check.detail = strings::joined(details, "; ");
    check.remedy = worst.remedy;
    return check;
}

State drive_state(const Drive& drive) {
    if (!drive.health) return hidden(drive.health.error(), "an NVMe drive");
    const auto has = [&](Warning bit) { return (drive.health->critical_warning & bit) != 0; };
    // Many drives set this bit at the end of their rated endurance, and then work for years.
    const bool worn = has(Warning::unreliable) && drive.health->percent_used >= 100;
    std::vector<std::string_view> faults;
    if (has(Warning::backup_failed)) faults.emplace_back("its power-loss backup has failed");
    if (has(Warning::read_only)) faults.emplace_back("it is read-only");
    if (has(Warning::no_spare)) faults.emplace_back("it is out of spare blocks");
    if (has(Warning::unreliable) && !worn) faults.emplace_back("its reliability is degraded");
    if (!faults.empty()) {
        return {
            grade(drive.gets_writes, true), drive.name + " is failing",
            "replace the drive; nvme smart-log /dev/" + drive.name + " shows its report",
            drive.name + " reports that " + strings::joined(faults, " and ")};
    }
    if (!worn) return {.value = "healthy"};
    return {
        CheckResult::warning, drive.name + " is worn", "plan to replace the drive",
        drive.name + " has used " + grouped(drive.health->percent_used) + " % of its endurance"};
}

// Nothing for a drive without a sensor that the host shows.
std::optional<State> temperature_state(const Drive& drive) {
    if (!drive.health && !drive.temperature_alarm) return std::nullopt;
    const bool alarm = drive.health ? (drive.health->critical_warning & Warning::temperature) != 0
                                    : drive.temperature_alarm == true;
    if (!alarm) return State{.value = "normal"};
    return State{
        CheckResult::warning, drive.name + " has an alarm",
        "check the fans and the airflow, because a hot drive slows itself down"};
}

State array_state(const Array& array) {
    const std::string wait =
        "wait for the end, which " + array.inspect + " shows, and measure again";
    if (array.action == "recover")
        return {CheckResult::warning, array.name + " is rebuilding a disk", wait};
    if (array.missing > 0) {
        return {
            CheckResult::warning, array.name + " is degraded",
            "replace what is missing; " + array.inspect + " names it",
            array.name + " lacks " + strings::counted(array.missing, "disk")};
    }
    // A scrub, which is `check` or `repair`, is routine and leaves the array its redundancy.
    if (array.action == "resync" || array.action == "reshape")
        return {CheckResult::warning, array.name + " is resyncing", wait};
    return {.value = "complete"};
}

State pool_state(const ThinPool& pool, const SpaceLimits& limits) {
    const std::string remedy =
        pool.short_of_metadata
            ? "extend the pool's metadata with lvextend --poolmetadatasize, or remove snapshots"
            : "extend the pool, or run fstrim on its volumes";
    if (!pool.writable) {
        return {
            CheckResult::fail, pool.name + " refuses writes", remedy + "; see the kernel log",
            pool.name + " is full, read-only or damaged"};
    }
    return {
        grade(pool.free_bytes < limits.required, pool.free_bytes < limits.advised),
        size_text(pool.free_bytes) + " in " + pool.name, remedy,
        pool.short_of_metadata ? "its metadata has no room to map more" : ""};
}

Check pool_row(const Result<std::vector<ThinPool>>& pools, const Profile& profile) {
    const SpaceLimits limits = space_limits(profile);
    std::vector<State> states;
    if (pools) {
        for (const ThinPool& pool : *pools)
            states.push_back(pool_state(pool, limits));
    } else {
        states.push_back(
            hidden(pools.error(), "the device mapper about thin pools and LVM arrays"));
    }
    Check check = row({"hardware_pool", "Free space of the thin pool"}, states);
    check.limit = check.result == CheckResult::warning
                      ? "at least " + size_text(limits.advised) + " advised"
                      : "at least " + size_text(limits.required);
    return check;
}

State filesystem_state(const Hardware& hardware) {
    const auto& errors = hardware.filesystem_errors;
    if (!errors) return hidden("the kernel shows no such count for " + hardware.filesystem);
    if (*errors == 0) return {.value = "none"};
    return {
        CheckResult::warning, grouped(*errors) + " on " + hardware.device,
        "read the kernel log, then unmount the filesystem and run e2fsck -f on it"};
}

State memory_state(std::optional<std::uint64_t> corrupted_kib) {
    if (!corrupted_kib) return hidden("this kernel does not retire faulty pages");
    if (*corrupted_kib == 0) return {.value = "none"};
    return {
        CheckResult::warning, grouped(*corrupted_kib) + " KiB of memory retired",
        "find the module in the kernel log or the BMC's event log, and replace it"};
}

State link_state(const Link& link) {
    return {
        grade(false, link.megabits < megabits_advised || link.half_duplex),
        link.name + " at " + grouped(link.megabits) + " Mb/s" +
            (link.half_duplex ? ", half duplex" : ""),
        "check the cable, the switch's port and autonegotiation with ethtool " + link.name};
}

template <class Part>
std::vector<State> states_of(const std::vector<Part>& parts, State (*state)(const Part&)) {
    std::vector<State> states(parts.size());
    std::ranges::transform(parts, states.begin(), state);
    return states;
}

std::vector<State> or_hidden(std::vector<State> states, std::string why) {
    if (states.empty()) states.push_back(hidden(std::move(why)));
    return states;
}

// Drives that never report get a row of their own beside those that do. Otherwise that row would
// stay "not run" after a failing drive was replaced, and could not clear the failure.
std::vector<Check> drive_rows(const Hardware& hardware) {
    std::vector<State> reporting;
    std::vector<State> silent;
    for (const Drive& drive : hardware.drives) {
        const bool never = !drive.health && drive.health.error().code == Errc::unsupported;
        (never ? silent : reporting).push_back(drive_state(drive));
    }
    if (reporting.empty()) std::swap(reporting, silent);
    std::vector<Check> checks{
        row({"hardware_drive", "Drive health", "", "no critical warning"},
            or_hidden(reporting, "no drive is visible below " + hardware.filesystem))};
    if (!silent.empty())
        checks.push_back(row({"hardware_other_drives", "Health of the other drives"}, silent));
    return checks;
}

} // namespace

std::vector<Check> check_hardware(const Hardware& hardware, const Profile& profile) {
    std::vector<Check> checks = drive_rows(hardware);
    std::vector<State> sensors;
    for (const Drive& drive : hardware.drives)
        if (const auto state = temperature_state(drive)) sensors.push_back(*state);
    if (!sensors.empty()) {
        checks.push_back(
            row({"hardware_heat", "Drive temperature", "", "no alarm advised"}, sensors));
    }
    if (!hardware.arrays.empty()) {
        checks.push_back(
            row({"hardware_array", "RAID array", "", "complete advised"},
                states_of(hardware.arrays, array_state)));
    }
    if (!hardware.pools || !hardware.pools->empty())
        checks.push_back(pool_row(hardware.pools, profile));
    checks.push_back(
        row({"hardware_filesystem", "Recorded filesystem errors", "", "none advised"},
            {filesystem_state(hardware)}));
    checks.push_back(
        row({"hardware_memory", "Memory errors", "", "none advised"},
            {memory_state(hardware.corrupted_memory_kib)}));
    checks.push_back(
        row({"hardware_link", "Network link", "", "1 Gb/s, full duplex advised"},
            or_hidden(
                states_of(hardware.links, link_state), "no adapter on the route reports a speed")));
    return checks;
}

} // namespace promtact::gates::hardware_health
