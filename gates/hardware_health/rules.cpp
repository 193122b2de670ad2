// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/counted.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/format.hpp>

#include "framework/limits/checklist_internal.hpp"
#include "framework/limits/volume_room_internal.hpp"
#include "hardware_health/rules_internal.hpp"

namespace promtact::gates::hardware_health {
namespace {

using Warning = nvme::Health::Warning;

// Faster Ethernet has no half duplex, although some drivers report it.
constexpr std::uint64_t half_duplex_megabits_max = 1000;
constexpr const char* as_root = "run the gates as root, outside a container";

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
    if (error.code == Errc::denied) return hidden("only root can ask " + part, as_root);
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

std::string inspect_command(const Drive& drive) {
    return (drive.name.starts_with("nvme") ? "nvme smart-log /dev/" : "smartctl -a /dev/") +
           drive.name;
}

std::string unread_remedy(const Drive& drive, Unread::Cause cause) {
    switch (cause) {
    case Unread::Cause::virtual_disk:
        return {};
    case Unread::Cause::behind_adapter:
        return "ask the controller's own tool, or smartctl with its option --device";
    case Unread::Cause::needs_root:
        return as_root;
    case Unread::Cause::needs_smartctl:
        return "install smartmontools, and run the gates as root";
    case Unread::Cause::asleep:
        return "run the gates again while the drive is awake";
    case Unread::Cause::smart_off:
        return "run smartctl --smart=on /dev/" + drive.name + " as root";
    case Unread::Cause::error:
        return "run " + inspect_command(drive) + " as root";
    }
    return {};
}

State failing(const Drive& drive, const std::string& faults) {
    return {
        grade(drive.gets_writes, true), drive.name + " is failing",
        "replace the drive; " + inspect_command(drive) + " shows its report",
        drive.name + " reports that " + faults};
}

State nvme_state(const Drive& drive, const nvme::Health& health) {
    const auto has = [&](Warning bit) { return (health.critical_warning & bit) != 0; };
    // Many drives call themselves unreliable at the end of their rated endurance, and then work
    // for years.
    const bool worn = health.percent_used >= 100;
    std::vector<std::string_view> faults;
    if (has(Warning::backup_failed)) faults.emplace_back("its power-loss backup has failed");
    if (has(Warning::read_only)) faults.emplace_back("it is read-only");
    if (has(Warning::low_spare) && health.spare_percent == 0)
        faults.emplace_back("it is out of spare blocks");
    if (has(Warning::unreliable) && !worn) faults.emplace_back("its reliability is degraded");
    if (!faults.empty()) return failing(drive, strings::joined(faults, " and "));

    std::vector<std::string> signs;
    if (health.media_errors > 0)
        signs.push_back("has had " + strings::counted(health.media_errors, "media error"));
    if (worn) signs.push_back("has used " + grouped(health.percent_used) + " % of its endurance");
    // A threshold over 100 is reserved.
    if (has(Warning::low_spare) ||
        (health.spare_percent < health.spare_threshold && health.spare_threshold <= 100))
        signs.push_back("has " + grouped(health.spare_percent) + " % of its spare blocks left");
    if (signs.empty()) return {.value = "healthy"};
    return {
        CheckResult::warning,
        drive.name + (health.media_errors > 0 ? " has media errors" : " is worn"),
        "plan to replace the drive; " + inspect_command(drive) + " shows its report",
        drive.name + " " + strings::joined(signs, " and ")};
}

// SPC's codes for a temperature over its specification, or beyond a high or low limit.
bool is_temperature(std::uint16_t sense) {
    return sense == 0x0b01 || (sense >= 0x0b0a && sense <= 0x0b0d);
}

// The other informational exceptions of SPC that put no synced write at risk. Any code that is not
// here fails the drive: a predicted failure, a failed self-test, a cache that lost its protection.
struct Exception {
    std::uint16_t first = 0;
    std::uint16_t last = 0;
    const char* report = "";
};
constexpr Exception harmless_exceptions[] = {
    {0x0b00, 0x0b00, "a warning"},
    {0x0b02, 0x0b02, "a degraded enclosure"},
    {0x0b04, 0x0b05, "media errors"},
    {0x0b08, 0x0b08, "that it expects to lose power"},
    {0x0b09, 0x0b09, "a statistic at its threshold"},
    {0x0b0e, 0x0b11, "humidity beyond its limits"},
    {0x0b12, 0x0b13, "insecure firmware"},
    {0x5d03, 0x5d03, "few spare blocks"},
    {0x5d73, 0x5d73, "the end of its endurance"},
    {0x5dff, 0x5dff, "a test of its failure prediction"}};

State smart_state(const Drive& drive, const Assessment& smart) {
    if (smart.passed || is_temperature(smart.sense)) return {.value = "healthy"};
    for (const Exception& known : harmless_exceptions) {
        if (smart.sense < known.first || smart.sense > known.last) continue;
        return {
            CheckResult::warning, format_text("{} reports {}", drive.name, known.report),
            "look into it; " + inspect_command(drive) + " shows the drive's report"};
    }
    return failing(drive, "its SMART assessment has failed");
}

State drive_state(const Drive& drive) {
    if (const auto* health = std::get_if<nvme::Health>(&drive.report))
        return nvme_state(drive, *health);
    if (const auto* unread = std::get_if<Unread>(&drive.report))
        return hidden(unread->detail, unread_remedy(drive, unread->cause));
    return smart_state(drive, std::get<Assessment>(drive.report));
}

// Nothing for a drive without a sensor that the host shows.
std::optional<State> temperature_state(const Drive& drive) {
    std::optional<bool> alarm = drive.temperature_alarm;
    if (const auto* health = std::get_if<nvme::Health>(&drive.report))
        alarm = (health->critical_warning & Warning::temperature) != 0;
    if (const auto* smart = std::get_if<Assessment>(&drive.report);
        smart && is_temperature(smart->sense))
        alarm = true;
    if (!alarm) return std::nullopt;
    if (!*alarm) return State{.value = "normal"};
    return State{
        CheckResult::warning, drive.name + " has an alarm",
        "check the fans and the airflow, because a hot drive slows itself down"};
}

State refusing(const Array& array, std::string detail) {
    return {
        CheckResult::fail, array.name + " refuses writes",
        "see " + array.inspect + " and the kernel log, then repair or rebuild it",
        std::move(detail)};
}

State members_state(const Array& array) {
    const std::string wait =
        "wait for the end, which " + array.inspect + " shows, and measure again";
    const std::string lacks = array.name + " lacks " + strings::counted(array.missing, "disk");
    if (array.broken) return refusing(array, array.missing > 0 ? lacks : "");
    if (array.action == "recover")
        return {CheckResult::warning, array.name + " is rebuilding a disk", wait};
    if (array.missing > 0) {
        return {
            CheckResult::warning, array.name + " is degraded",
            "replace what is missing; " + array.inspect + " names it", lacks};
    }
    if (array.failed_writes > 0) {
        return {
            CheckResult::warning, array.name + " has missed writes",
            "replace or reconnect the disk that btrfs device stats names, then run btrfs scrub",
            "its disks have failed " + strings::counted(array.failed_writes, "write")};
    }
    // A scrub, which is `check` or `repair`, is routine and leaves the array its redundancy.
    if (array.action == "resync" || array.action == "reshape")
        return {CheckResult::warning, array.name + " is resyncing", wait};
    return {.value = "complete"};
}

State trouble_state(const Array& array) {
    const auto warns = [&](const char* value, const char* remedy) {
        return State{
            CheckResult::warning, array.name + value,
            format_text("see {} and the kernel log, then {}", array.inspect, remedy)};
    };
    switch (array.trouble) {
    case Array::Trouble::none:
        return {};
    case Array::Trouble::unknown_status:
        return hidden("the status of " + array.name + " has an unknown form", "see dmsetup status");
    case Array::Trouble::dead_journal:
        return refusing(array, array.name + " has lost its journal device");
    case Array::Trouble::dead_log:
        return refusing(array, array.name + " has lost its mirror log");
    case Array::Trouble::dead_metadata:
        return refusing(array, array.name + " cannot read or write its metadata");
    case Array::Trouble::needs_check:
        return warns(" has damaged metadata", "run lvconvert --repair");
    case Array::Trouble::read_errors:
        return warns(" has failed reads", "replace the disk that failed them");
    case Array::Trouble::out_of_sync:
        return warns(" is not in sync", "let its resync run");
    case Array::Trouble::wrong_parity:
        return warns(" has wrong parity", "check its disks and scrub it with the action repair");
    }
    return {};
}

State array_state(const Array& array) {
    return std::ranges::max({members_state(array), trouble_state(array)}, {}, &State::result);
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
    if (pool.needs_check && pool.free_bytes >= limits.required) {
        return {
            CheckResult::warning, pool.name + " has damaged metadata",
            "see the kernel log, then run lvconvert --repair"};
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
        states.push_back(hidden(pools.error(), "the device mapper about thin pools"));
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
        hardware.filesystem == "btrfs"
            ? "repair what btrfs device stats names, run btrfs scrub, and reset the counts with -z"
            : "read the kernel log, then unmount the filesystem and run e2fsck -f on it"};
}

State memory_state(std::optional<std::uint64_t> corrupted_kib) {
    if (!corrupted_kib) return hidden("this kernel does not retire faulty pages");
    if (*corrupted_kib == 0) return {.value = "none"};
    return {
        CheckResult::warning, grouped(*corrupted_kib) + " KiB of memory retired",
        "find the module in the kernel log or the BMC's event log, and replace it"};
}

State link_state(const Link& link, std::uint64_t megabits_advised) {
    const std::string remedy =
        "check the cable, the switch's port and autonegotiation with ethtool " + link.name;
    if (link.dead) return {CheckResult::warning, link.name + " is down in its bond", remedy};
    const bool half_duplex = link.half_duplex && link.megabits <= half_duplex_megabits_max;
    return {
        grade(false, link.megabits < megabits_advised || half_duplex),
        link.name + " at " + grouped(link.megabits) + " Mb/s" +
            (half_duplex ? ", half duplex" : ""),
        remedy};
}

std::vector<State> or_hidden(std::vector<State> states, std::string why) {
    if (states.empty()) states.push_back(hidden(std::move(why)));
    return states;
}

// Nothing unless the drive is physical, holds data and gave no report.
const Unread* unread_report(const Drive& drive) {
    const auto* unread = std::get_if<Unread>(&drive.report);
    const bool physical = unread != nullptr && unread->cause != Unread::Cause::virtual_disk;
    return physical && drive.gets_writes ? unread : nullptr;
}

// A pass or a warning in the first row clears an earlier failure, so that row has neither while a
// drive that could report is unread. Drives that never report must not keep it from doing so.
std::vector<Check> drive_rows(const Hardware& hardware) {
    const auto could_report = [](const Drive& drive) {
        const Unread* unread = unread_report(drive);
        return unread != nullptr && unread->cause != Unread::Cause::behind_adapter;
    };
    const bool complete = std::ranges::none_of(hardware.drives, could_report);
    std::vector<State> deciding;
    std::vector<State> others;
    for (const Drive& drive : hardware.drives) {
        const State state = drive_state(drive);
        const bool decides = state.result == CheckResult::fail || could_report(drive) ||
                             (complete && state.result != CheckResult::not_run);
        (decides ? deciding : others).push_back(state);
    }
    if (deciding.empty()) std::swap(deciding, others);
    std::vector<Check> checks{
        row({"hardware_drive", "Drive health", "", "no fault reported"},
            or_hidden(deciding, "no drive is visible below " + hardware.filesystem))};
    if (!others.empty()) {
        checks.push_back(
            row({"hardware_other_drives", "Health of the other drives", "", "no fault reported"},
                others));
    }
    return checks;
}

Check link_row(const std::vector<Link>& links, std::uint64_t megabits_advised) {
    std::vector<State> states(links.size());
    std::ranges::transform(links, states.begin(), [&](const Link& link) {
        return link_state(link, megabits_advised);
    });
    return row(
        {"hardware_link", "Network link", "",
         format_text("{} Gb/s, full duplex advised", megabits_advised / 1000)},
        or_hidden(states, "no adapter on the route reports a speed"));
}

Check array_row(const Hardware& hardware) {
    std::vector<State> states(hardware.arrays.size());
    std::ranges::transform(hardware.arrays, states.begin(), array_state);
    if (hardware.unread_arrays)
        states.push_back(hidden(*hardware.unread_arrays, "the device mapper about LVM arrays"));
    Check check = row({"hardware_array", "RAID array or cache"}, states);
    check.limit = check.result == CheckResult::fail ? "writable" : "complete advised";
    return check;
}

} // namespace

std::vector<Parameter> unread_drive_parameters(const Hardware& hardware) {
    std::vector<std::string> names;
    std::vector<std::string> remedies;
    for (const Drive& drive : hardware.drives) {
        const Unread* unread = unread_report(drive);
        if (unread == nullptr) continue;
        names.push_back(drive.name);
        const std::string remedy = unread_remedy(drive, unread->cause);
        if (std::ranges::count(remedies, remedy) == 0) remedies.push_back(remedy);
    }
    if (names.empty()) return {};
    return {
        {"unread_drives", strings::joined(names, ", ")},
        {"unread_drives_remedy", strings::joined(remedies, "; ")}};
}

std::vector<Check> check_hardware(const Hardware& hardware, const Profile& profile) {
    std::vector<Check> checks = drive_rows(hardware);
    std::vector<State> sensors;
    for (const Drive& drive : hardware.drives)
        if (const auto state = temperature_state(drive)) sensors.push_back(*state);
    if (!sensors.empty()) {
        checks.push_back(
            row({"hardware_heat", "Drive temperature", "", "no alarm advised"}, sensors));
    }
    if (!hardware.arrays.empty() || hardware.unread_arrays) checks.push_back(array_row(hardware));
    if (!hardware.pools || !hardware.pools->empty())
        checks.push_back(pool_row(hardware.pools, profile));
    checks.push_back(
        row({"hardware_filesystem", "Recorded filesystem errors", "", "none advised"},
            {filesystem_state(hardware)}));
    checks.push_back(
        row({"hardware_memory", "Memory errors", "", "none advised"},
            {memory_state(hardware.corrupted_memory_kib)}));
    checks.push_back(link_row(hardware.links, profile.requirements().link_megabits_advised));
    return checks;
}

} // namespace promtact::gates::hardware_health
