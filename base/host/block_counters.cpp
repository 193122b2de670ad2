// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

#include <promtact/base/host/block_counters.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

namespace promtact {

BlockCounters& BlockCounters::operator+=(const BlockCounters& other) noexcept {
    using B = BlockCounters;
    for (const auto field :
         {&B::reads, &B::read_bytes, &B::writes, &B::write_bytes, &B::write_ms, &B::in_flight,
          &B::busy_ms, &B::discards, &B::discard_ms, &B::flush_ms})
        this->*field += other.*field;
    if (other.flushes) flushes = flushes.value_or(0) + *other.flushes;
    return *this;
}

std::optional<BlockCounters> parse_block_counters(std::string_view text) {
    constexpr std::uint64_t sector_bytes = 512; // whatever the device's own sectors are
    std::array<std::uint64_t, 17> columns{};
    std::size_t count = 0;
    for (std::string_view word = take_column(text); !word.empty() && count < columns.size();
         word = take_column(text)) {
        const auto number = parse_number(word);
        if (!number) return std::nullopt;
        columns[count++] = *number;
    }
    if (count < 11) return std::nullopt; // discards and flushes were added later
    return BlockCounters{
        .reads = columns[0],
        .read_bytes = columns[2] * sector_bytes,
        .writes = columns[4],
        .write_bytes = columns[6] * sector_bytes,
        .write_ms = columns[7],
        .in_flight = columns[8],
        .busy_ms = columns[9],
        .discards = columns[11],
        .discard_ms = columns[14],
        .flushes = count > 15 ? std::optional(columns[15]) : std::nullopt,
        .flush_ms = columns[16]};
}

// The hidden disks are not among the slaves, and have no device number.
std::vector<std::string> counting_disks(const std::string& disk, const SystemRoots& roots) {
    const std::size_t split = disk.rfind('n');
    if (!disk.starts_with("nvme") || split == 0) return {disk};
    std::vector<std::string> paths = list_directory(roots.sys + "/block").value_or({});
    std::erase_if(paths, [&](const std::string& name) {
        return !name.starts_with(disk.substr(0, split) + "c") ||
               !name.ends_with(disk.substr(split));
    });
    if (paths.empty()) return {disk};
    return paths;
}

Result<BlockCounters> BlockMeter::read() {
    if (counting_.empty()) counting_ = counting_disks(device_, roots_);
    BlockCounters sum;
    for (const std::string& name : counting_) {
        const std::string file = roots_.sys + "/class/block/" + name + "/stat";
        const Result<std::string> text = read_kernel_file(file);
        const auto counters = text ? parse_block_counters(*text) : std::nullopt;
        if (!counters) {
            counting_.clear(); // a path may have gone
            return text ? Error{Errc::format, 0, "read " + file} : text.error();
        }
        sum += *counters;
    }
    return sum;
}

Result<BlockCounters> read_block_counters(const std::string& device, const SystemRoots& roots) {
    return BlockMeter(device, roots).read();
}

} // namespace promtact
