// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <promtact/consistency/set.hpp>

#include "findings_internal.hpp"
#include "numbering_internal.hpp"

namespace promtact::consistency {
namespace detail {
namespace {

class SetChecker {
  public:
    SetChecker(std::span<const SetOperation> operations, const Names& names)
        : operations_(operations), reads_(completed_reads(operations)),
          findings_({"lost", "unexpected", "failed-add", "duplicate", "stale"}, names) {}

    Report run(const SetOptions& options) {
        if (options.allow_stale) find_final_reads();
        for (std::size_t i = 0; i < operations_.size(); ++i)
            if (!operations_[i].is_read) note_add(i);
        for (Id rank = 0; rank < reads_.size(); ++rank) {
            for (const Value value : operations_[reads_[rank]].elements)
                note_seen(element_of(value), rank);
        }
        for (const Element& element : elements_)
            if (!element.illegal && element.witness != no_operation) settle(element);

        Report report{
            .results = reads_.size(),
            .counts = {
                {"attempted", attempted_},
                {"acknowledged", acknowledged_},
                {"present", present_},
                {"recovered", recovered_},
                {"unread", unread_}}};
        findings_.count_types(report);
        if (options.allow_stale) findings_.allow("stale");
        std::string gap;
        if (unread_ > 0) gap = "no read follows " + counted(unread_, "acknowledged add");
        if (unread_ > 0 && options.allow_unread) report.warnings.push_back(std::exchange(gap, ""));
        if (present_ == 0 && gap.empty()) gap = "no read returned an element";
        if (lacks_final_read_) gap = "no final read completed";
        if (reads_.empty()) gap = "no read completed";
        findings_.conclude(
            report, gap, "no element was lost, and reads return only what was added");
        return report;
    }

  private:
    struct Element {
        Value value = 0;
        std::size_t add = no_operation;     // the first to begin; a failed one only if all failed
        std::size_t witness = no_operation; // the first add or read to complete with the element
        Id last_read = no_id;               // the rank of the last read that has it
        Id later_reads = 0;                 // that have it, and began after the witness completed
        Id later_finals = 0;                // among those
        bool acknowledged = false;
        bool illegal = false;
        bool duplicated = false;
    };

    void find_final_reads() {
        const auto marked = [](const SetOperation& one) { return one.is_read && one.is_final; };
        for (const std::size_t read : reads_)
            if (marked(operations_[read])) finals_.push_back(read);
        lacks_final_read_ = finals_.empty() && std::ranges::any_of(operations_, marked);
    }

    Element& element_of(Value value) {
        const Id id = numbering_.add(value);
        if (id == elements_.size()) elements_.push_back({.value = value});
        return elements_[id];
    }

    [[nodiscard]] const Call& call(std::size_t index) const { return operations_[index].call; }

    [[nodiscard]] std::string name(std::size_t index) const {
        const SetOperation& one = operations_[index];
        return findings_.operation(
            index, one.call, one.is_read ? "read" : "add of " + findings_.value(one.element));
    }

    void note_witness(Element& element, std::size_t index) {
        if (element.witness == no_operation || call(index).end < call(element.witness).end)
            element.witness = index;
    }

    void note_add(std::size_t index) {
        Element& element = element_of(operations_[index].element);
        const auto rank = [&](std::size_t i) {
            return std::pair(call(i).outcome == Outcome::fail, call(i).begin);
        };
        if (element.add == no_operation || rank(index) < rank(element.add)) element.add = index;
        ++attempted_;
        if (call(index).outcome != Outcome::ok) return;
        ++acknowledged_;
        element.acknowledged = true;
        note_witness(element, index);
    }

    /// Requires: reads come in order of rank
    void note_seen(Element& element, Id rank) {
        const std::size_t read = reads_[rank];
        if (std::exchange(element.last_read, rank) == rank) {
            if (std::exchange(element.duplicated, true)) return;
            if (Anomaly* const first = findings_.add("duplicate")) {
                first->text = name(read) + " has " + findings_.value(element.value) + " twice";
                first->values = {element.value};
                first->operations = {read};
            }
            return;
        }
        if (element.witness != no_operation && call(element.witness).end < call(read).begin) {
            ++element.later_reads;
            if (operations_[read].is_final) ++element.later_finals;
        }
        note_witness(element, read);
        const bool added = element.add != no_operation;
        const bool failed = added && call(element.add).outcome == Outcome::fail;
        if (added && !failed && call(element.add).begin <= call(read).end) return;
        if (std::exchange(element.illegal, true)) return;
        Anomaly* const first = findings_.add(failed ? "failed-add" : "unexpected");
        if (first == nullptr) return;
        first->operations = {read};
        first->values = {element.value};
        first->text = name(read) + " has " + findings_.value(element.value);
        if (added) {
            first->operations.push_back(element.add);
            first->text += ", but " + name(element.add) + (failed ? " failed" : " began later");
        } else {
            first->text += ", which nobody added";
        }
    }

    /// Every read that begins after the witness must have the element.
    void settle(const Element& element) {
        const auto after_witness = [&](std::span<const std::size_t> reads) {
            const auto first = std::ranges::upper_bound(
                reads, call(element.witness).end, {}, [&](std::size_t i) { return call(i).begin; });
            return reads.last(static_cast<std::size_t>(reads.end() - first));
        };
        const std::span<const std::size_t> due = after_witness(reads_);
        const std::span<const std::size_t> due_finals = after_witness(finals_);
        const bool missed = due.size() > element.later_reads;
        const bool last_lacks =
            missed && element.last_read != reads_.size() - 1 && !lacks_final_read_;
        const bool lost = last_lacks || due_finals.size() > element.later_finals;
        if (lost) {
            findings_.at("lost").affected.push_back(element.add);
        } else if (element.last_read == no_id) {
            ++unread_;
        } else {
            ++present_;
            if (!element.acknowledged) ++recovered_;
        }
        Anomaly* const first = missed ? findings_.add(lost ? "lost" : "stale") : nullptr;
        if (first == nullptr) return;
        const auto lacks = [&](std::size_t read) {
            return std::ranges::count(operations_[read].elements, element.value) == 0;
        };
        const std::size_t read =
            last_lacks ? reads_.back() : *std::ranges::find_if(lost ? due_finals : due, lacks);
        const char* const which = last_lacks ? ", the last one," : ", a final one,";
        const bool seen = operations_[element.witness].is_read;
        first->operations = {element.witness, read};
        first->values = {element.value};
        first->text = concat(
            {name(element.witness),
             seen ? " had " + findings_.value(element.value) : " was acknowledged", ", but ",
             name(read), lost ? which : " began later and", " lacks it"});
    }

    std::span<const SetOperation> operations_;
    std::vector<std::size_t> reads_;
    std::vector<std::size_t> finals_{}; // of reads_, if the others may be stale
    bool lacks_final_read_ = false;     // none of the marked ones completed
    Findings findings_;
    Numbering numbering_{};
    std::vector<Element> elements_{};
    std::uint64_t attempted_ = 0;
    std::uint64_t acknowledged_ = 0;
    std::uint64_t present_ = 0;
    std::uint64_t recovered_ = 0;
    std::uint64_t unread_ = 0;
};

} // namespace
} // namespace detail

Report
check_set(std::span<const SetOperation> operations, const SetOptions& options, const Names& names) {
    return detail::SetChecker(operations, names).run(options);
}

} // namespace promtact::consistency
