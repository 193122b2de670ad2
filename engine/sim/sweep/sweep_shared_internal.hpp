// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the processes of a sweep share: a map that all of them see.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <span>

#include <sys/mman.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/result.hpp>
#include <promtact/sim/sweep.hpp>

namespace promtact::sim {

using SharedCount = std::atomic<std::uint64_t>;
static_assert(SharedCount::is_always_lock_free); // so it works between processes

/// A worker's PropertyTotals. Only that worker writes them, and the parent reads them between runs.
class SharedProperties {
  public:
    static constexpr std::size_t capacity = 128;

    /// Properties beyond the capacity still decide their runs' verdicts, but are not listed.
    void add(const PropertyCount& count, std::uint64_t steps) {
        const std::string_view name = std::string_view(count.name).substr(0, name_max);
        const std::size_t used = used_;
        std::size_t at = 0;
        while (at < used && (entries_[at].kind != count.kind || entries_[at].text() != name))
            ++at;
        if (at == entries_.size()) return;
        Entry& entry = entries_[at];
        if (at == used) {
            entry.kind = count.kind;
            entry.size = name.copy(entry.name.data(), name_max);
        }
        entry.required = entry.required || count.required;
        entry.evaluations += count.evaluations;
        entry.checked += count.unchecked.empty() ? 1 : 0;
        entry.open += count.open ? 1 : 0;
        entry.due += count.deadline && count.deadline->value() <= steps ? 1 : 0;
        used_.store(std::max(used, at + 1), std::memory_order_release);
    }
    void add_to(std::vector<PropertyTotal>& totals) const {
        for (const Entry& one : std::span(entries_).first(used_)) {
            add_total(
                totals, {std::string(one.text()), one.kind, one.required, one.evaluations,
                         one.checked, one.open, one.due});
        }
    }

  private:
    static constexpr std::size_t name_max = 200;
    struct Entry {
        std::array<char, name_max> name{};
        std::size_t size = 0;
        PropertyKind kind = PropertyKind::safety;
        bool required = false;
        std::uint64_t evaluations = 0;
        std::uint64_t checked = 0;
        std::uint64_t open = 0;
        std::uint64_t due = 0;
        [[nodiscard]] std::string_view text() const { return {name.data(), size}; }
    };
    std::array<Entry, capacity> entries_{};
    SharedCount used_{};
};

/// One worker's place.
struct alignas(64) SweepSlot {
    static constexpr std::uint64_t idle = ~std::uint64_t{0};
    SharedCount index{idle};           // of the seed it is at
    SharedCount died_at{};             // the step, written as the worker dies
    std::atomic<bool> died_checking{}; // in the linearizability checker
    SharedCount seeds{};
    SharedCount steps{};
    SharedCount deliveries{};
    SharedCount twins{};
    SharedCount forgotten{};
    std::array<SharedCount, engine::all_verdicts.size()> verdicts{};
    std::array<SharedCount, all_fault_kinds.size()> struck{};
    SharedProperties properties{};
};

/// Adds the counts that a SweepSlot and SweepTotals have in common.
template <class Counts>
void add_counts(SweepTotals& totals, const Counts& more) {
    totals.seeds += more.seeds;
    totals.steps += more.steps;
    totals.deliveries += more.deliveries;
    totals.twins += more.twins;
    totals.forgotten += more.forgotten;
    for (std::size_t i = 0; i < totals.verdicts.size(); ++i)
        totals.verdicts[i] += more.verdicts[i];
    for (std::size_t i = 0; i < totals.struck.size(); ++i)
        totals.struck[i] += more.struck[i];
}

struct SweepControl {
    SharedCount next{};                  // index to hand out
    SharedCount limit{};                 // handed out so far only below
    SharedCount last{~std::uint64_t{0}}; // nothing from here on is run
    std::atomic<bool> stop{false};       // hand out nothing more
    std::atomic<bool> abandoned{false};  // no pass can follow, so the last audit is not needed
    SharedCount begun{};                 // how many seeds

    void stop_after(std::uint64_t index) {
        std::uint64_t known = last;
        while (index < known && !last.compare_exchange_weak(known, index)) {
        }
    }
};

/// The mapping. Counts of faults and goals follow the slots.
class SweepShared {
  public:
    static Result<SweepShared> create(std::uint32_t jobs, std::size_t faults, std::size_t goals) {
        const std::size_t bytes = sizeof(SweepControl) + alignof(SweepSlot) +
                                  jobs * sizeof(SweepSlot) + (faults + goals) * sizeof(SharedCount);
        void* memory =
            ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        if (memory == MAP_FAILED) return Error::from_errno(errno, "mmap for a sweep");
        return SweepShared(memory, bytes, jobs, faults, goals);
    }

    [[nodiscard]] SweepControl& control() const noexcept { return *control_; }
    [[nodiscard]] std::span<SweepSlot> slots() const noexcept { return slots_; }
    [[nodiscard]] std::span<SharedCount> faults() const noexcept { return faults_; }
    [[nodiscard]] std::span<SharedCount> goals() const noexcept { return goals_; }

  private:
    SweepShared(
        void* memory, std::size_t bytes, std::uint32_t jobs, std::size_t faults, std::size_t goals)
        : memory_(memory, Unmap{bytes}) {
        auto* at = static_cast<std::byte*>(memory);
        control_ = new (at) SweepControl;
        constexpr std::size_t align = alignof(SweepSlot);
        std::size_t offset = (sizeof(SweepControl) + align - 1) / align * align;
        slots_ = {reinterpret_cast<SweepSlot*>(at + offset), jobs};
        for (SweepSlot& slot : slots_)
            new (&slot) SweepSlot;
        offset += jobs * sizeof(SweepSlot);
        auto* counts = reinterpret_cast<SharedCount*>(at + offset);
        for (std::size_t i = 0; i < faults + goals; ++i)
            new (counts + i) SharedCount(0);
        faults_ = {counts, faults};
        goals_ = {counts + faults, goals};
        PROMTACT_ASSERT(offset + (faults + goals) * sizeof(SharedCount) <= bytes);
    }

    struct Unmap {
        std::size_t bytes;
        void operator()(void* memory) const { ::munmap(memory, bytes); }
    };

    std::unique_ptr<void, Unmap> memory_;
    SweepControl* control_ = nullptr;
    std::span<SweepSlot> slots_{};
    std::span<SharedCount> faults_{};
    std::span<SharedCount> goals_{};
};

} // namespace promtact::sim
