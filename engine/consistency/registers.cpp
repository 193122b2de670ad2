// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/assert.hpp>

#include "registers_internal.hpp"

namespace promtact::consistency::detail {

Registers::Registers(
    std::span<const Transaction> transactions, std::optional<Value> initial, const Names& names)
    : TransactionSteps(transactions), initial_(initial),
      findings_(
          3, Findings({"garbage-read", "G1a", "G1b", "G1c", "internal", "lost-update"}, names)) {}

const Findings& Registers::findings(Visibility visibility) const {
    return findings_[static_cast<std::size_t>(std::min(visibility, Visibility::snapshot))];
}

std::string Registers::show_result(StepPlace read) const {
    const Step& step = step_at(read);
    return step.list.empty() ? "nil" : findings_[0].value(step.list[0]);
}

std::string Registers::show_read(StepPlace read) const {
    return concat(
        {transaction_name(read.transaction), " read key ", findings_[0].value(step_at(read).key),
         " = ", show_result(read)});
}

std::string Registers::show_write(StepPlace write) const {
    return concat(
        {transaction_name(write.transaction), "'s write of ",
         findings_[0].value(step_at(write).element)});
}

bool Registers::reads_initial(const Step& read) const {
    return read.list.empty() ? !initial_ : read.list[0] == initial_;
}

Id Registers::version_read(const Step& read, Id key) const {
    if (read.list.empty() || reads_initial(read)) return no_id;
    return version_ids_.find(read.list[0], key);
}

const Registers::Version& Registers::version_by(Id transaction, Value key) const {
    const std::vector<Step>& steps = transactions_[transaction].steps;
    const auto write = std::find_if(steps.rbegin(), steps.rend(), [key](const Step& step) {
        return !step.is_read && step.key == key;
    });
    PROMTACT_ASSERT(write != steps.rend());
    return versions_[version_ids_.find(write->element, key_ids_.find(key))];
}

Registers::Progress& Registers::progress_of(Id key, Id transaction) {
    Progress& progress = keys_[key].progress;
    if (progress.transaction != transaction) progress = {.transaction = transaction};
    return progress;
}

/// Records an anomaly that the levels from `from` up forbid.
template <class Text>
void Registers::found(
    Visibility from, std::string_view type, StepPlace read, std::array<Id, 2> cited,
    const Text& text) {
    for (Findings& findings : std::span(findings_).subspan(static_cast<std::size_t>(from))) {
        Anomaly* const first = findings.add(type);
        if (first == nullptr) continue;
        first->operations = {cited[0]};
        first->keys = {step_at(read).key};
        if (cited[1] != cited[0]) first->operations.push_back(cited[1]);
        first->text = text();
    }
}

Result<void> Registers::infer() {
    std::vector<StepIds> all; // of all transactions in turn
    for (Id transaction = 0; transaction < transactions_.size(); ++transaction) {
        committed_[transaction] = outcome_of(transaction) == Outcome::ok;
        for (Id step = 0; step < transactions_[transaction].steps.size(); ++step)
            PROMTACT_TRY(index_step({transaction, step}, all));
    }
    for (Key& key : keys_)
        key.progress = {};
    std::span<const StepIds> rest = all;
    for (Id transaction = 0; transaction < transactions_.size(); ++transaction) {
        const std::span<const StepIds> steps = rest.first(transactions_[transaction].steps.size());
        rest = rest.subspan(steps.size());
        if (outcome_of(transaction) != Outcome::ok) continue;
        for (const StepIds& step : steps) {
            Progress& progress = progress_of(step.key, transaction);
            if (step.version != no_id) progress.last_write = step.version;
        }
        for (Id step = 0; step < steps.size(); ++step) {
            if (steps[step].version == no_id) {
                add_read({transaction, step}, steps[step].key);
            } else {
                keys_[steps[step].key].progress.latest_write = steps[step].version;
            }
        }
    }
    link_chains(all);
    return {};
}

Result<void> Registers::index_step(StepPlace place, std::vector<StepIds>& steps) {
    const Step& step = step_at(place);
    PROMTACT_ASSERT(step.list.size() <= 1);
    StepIds& ids = steps.emplace_back(StepIds{.key = key_ids_.add(step.key)});
    if (ids.key == keys_.size()) keys_.emplace_back();
    if (step.is_read) return {};
    const bool failed = outcome_of(place.transaction) == Outcome::fail;
    if (step.element == initial_ && !failed) {
        return Error{
            Errc::invalid_argument, 0,
            concat(
                {findings_[0].operation(
                     place.transaction, transactions_[place.transaction].call, "transaction"),
                 " writes the initial value to key ", findings_[0].value(step.key),
                 "; the values of a key must be unique"})};
    }
    const Id id = version_ids_.add(step.element, ids.key);
    if (id == versions_.size()) {
        versions_.emplace_back();
    } else if (failed) { // a retry may use the value of a failed attempt
        return {};
    } else if (const Id other = versions_[id].write.transaction;
               outcome_of(other) != Outcome::fail) {
        return repeated_value(transactions_, other, place.transaction, step, "write", findings_[0]);
    }
    versions_[id] = {.write = place, .key = ids.key};
    if (failed) return {};
    ids.version = id;
    const Id previous = std::exchange(progress_of(ids.key, place.transaction).latest_write, id);
    if (previous != no_id) versions_[previous].last = false;
    return {};
}

/// Whether the read shows the initial value, or a write of another transaction that did not fail.
bool Registers::check_read(StepPlace read, Id key, Id version) {
    const Id reader = read.transaction;
    const auto report = [&](Visibility from, std::string_view type, Id other, const auto& cause) {
        found(from, type, read, {reader, other}, [&] { return show_read(read) + cause(); });
        return false;
    };
    if (version == no_id && !reads_initial(step_at(read))) {
        return report(
            Visibility::uncommitted, "garbage-read", reader, [] { return ", which nobody wrote"; });
    }
    const StepPlace write = version == no_id ? StepPlace{} : versions_[version].write;
    if (write.transaction == reader && write.step > read.step) {
        return report(
            Visibility::uncommitted, "internal", reader, [] { return " before it wrote that"; });
    }
    if (const Id own = keys_[key].progress.latest_write; own != no_id) {
        if (version == own) return false;
        return report(Visibility::committed, "internal", reader, [&] {
            return " after it wrote " + findings_[0].value(step_at(versions_[own].write).element);
        });
    }
    if (version == no_id || outcome_of(write.transaction) != Outcome::fail) return true;
    return report(Visibility::committed, "G1a", write.transaction, [&] {
        return ", but " + transaction_name(write.transaction) + " wrote that and failed";
    });
}

void Registers::add_read(StepPlace read, Id key) {
    ++results_;
    const Id reader = read.transaction;
    const Id id = version_read(step_at(read), key);
    if (!check_read(read, key, id)) return;
    Read& added = reads_.emplace_back(Read{read, key, id});
    Progress& progress = keys_[key].progress;
    const StepPlace first{reader, progress.first_read};
    if (first.step == no_id) {
        progress.first_read = read.step;
    } else if (!std::ranges::equal(step_at(first).list, step_at(read).list)) {
        found(Visibility::snapshot, "internal", read, {reader, reader}, [&] {
            return show_read(first) + " and then " + show_result(read) + ", which it did not write";
        });
    }
    if (id != no_id) {
        const StepPlace write = versions_[id].write;
        committed_[write.transaction] = true;
        versions_[id].observed = true;
        if (!versions_[id].last) {
            return found(Visibility::committed, "G1b", read, {reader, write.transaction}, [&] {
                return concat(
                    {show_read(read), ", which ", transaction_name(write.transaction),
                     " wrote and then overwrote"});
            });
        }
    }
    if (first.step != no_id) return;
    added.is_snapshot = progress.last_write == no_id;
    if (added.is_snapshot) return;
    StepPlace& updater = id == no_id ? keys_[key].updater : versions_[id].updater;
    if (updater.transaction != no_id) {
        return found(Visibility::snapshot, "lost-update", read, {updater.transaction, reader}, [&] {
            return concat(
                {transaction_name(updater.transaction), " and ", transaction_name(reader),
                 " both read key ", findings_[0].value(step_at(read).key), " = ", show_result(read),
                 " and both wrote it"});
        });
    }
    updater = read;
    if (id == no_id) return;
    versions_[id].next = progress.last_write;
    versions_[progress.last_write].follows = true;
}

void Registers::link_chains(std::span<const StepIds> steps) {
    for (const StepIds& step : steps) {
        if (step.version == no_id) continue;
        const Version& first = versions_[step.version];
        if (!first.last || first.follows || !committed_[first.write.transaction]) continue;
        Chain chain{.key = step.key, .first = first.write};
        for (Id id = step.version; id != no_id; id = versions_[id].next) {
            versions_[id].chain = size_of(chains_);
            chain.last = versions_[id].write.transaction;
        }
        chains_.push_back(chain);
    }
    const auto chain_ended_by = [this](const Read& read) {
        const bool ends = read.is_snapshot && read.version != no_id;
        return ends && versions_[read.version].next == no_id ? versions_[read.version].chain
                                                             : no_id;
    };
    std::vector<Id> starts(chains_.size() + 1);
    for (const Read& read : reads_)
        if (const Id chain = chain_ended_by(read); chain != no_id) ++starts[chain];
    for (std::size_t i = 1; i < starts.size(); ++i)
        starts[i] += starts[i - 1];
    readers_.resize(starts.back());
    for (const Read& read : reads_) {
        if (const Id chain = chain_ended_by(read); chain != no_id)
            readers_[--starts[chain]] = read.place;
    }
    for (std::size_t i = 0; i < chains_.size(); ++i)
        chains_[i].readers = std::span(readers_).subspan(starts[i], starts[i + 1] - starts[i]);
}

EdgeList Registers::dependencies() const {
    EdgeList edges{.transactions = size_of(transactions_), .nodes = size_of(transactions_)};
    std::vector<bool> written(keys_.size());
    for (const Chain& chain : chains_)
        written[chain.key] = true;
    std::vector<Id> hubs(keys_.size(), no_id); // between readers of the initial value and chains
    for (const auto& [place, key, id, is_snapshot] : reads_) {
        if (id != no_id) {
            const Version& version = versions_[id];
            edges.add(version.write.transaction, place.transaction, wr, place.step);
            if (is_snapshot && version.next != no_id)
                edges.add(place.transaction, version.updater.transaction, rw, place.step);
        } else if (is_snapshot && written[key]) {
            if (hubs[key] == no_id) hubs[key] = edges.nodes++;
            edges.add(place.transaction, hubs[key], rw, place.step);
        }
    }
    for (const Chain& chain : chains_) {
        if (hubs[chain.key] != no_id) edges.add(hubs[chain.key], chain.first.transaction, rw_link);
        // The hub would lead this reader back to itself.
        if (const StepPlace updater = keys_[chain.key].updater; updater.transaction != no_id)
            edges.add(updater.transaction, chain.first.transaction, rw, updater.step);
    }
    return edges;
}

Report Registers::counts() const {
    std::uint64_t observed = 0;
    std::uint64_t unread = 0;
    for (const Version& version : versions_) {
        if (version.last && committed_[version.write.transaction])
            ++(version.observed ? observed : unread);
    }
    const auto committed = std::count(committed_.begin(), committed_.end(), true);
    return {
        .results = results_,
        .counts = {
            {"committed", static_cast<std::uint64_t>(committed)},
            {"observed", observed},
            {"unread", unread},
            {"dependencies", dependencies().dependencies()}}};
}

Registers::Evidence Registers::describe(const Edge& edge) const {
    const StepPlace place{edge.arc.kind == rw ? edge.from : edge.arc.to, edge.arc.step};
    const Step& step = step_at(place);
    Evidence result{{.key = findings_[0].value(step.key)}};
    std::string& text = result.dependency.text;
    if (edge.arc.kind == wr) {
        text = concat({show_read(place), ", which ", transaction_name(edge.from), " wrote"});
        return result;
    }
    const Version& later = version_by(edge.arc.to, step.key);
    if (edge.arc.kind == ww) {
        const Version& earlier = version_by(edge.from, step.key);
        text = concat(
            {show_write(later.write), " to key ", result.dependency.key, " follows ",
             show_write(earlier.write)});
        return {result.dependency, earlier.chain, later.chain};
    }
    text = concat({show_read(place), ", which precedes ", show_write(later.write)});
    const Id seen = version_read(step, later.key);
    if (seen == no_id) {
        text += " as the initial value";
    } else if (versions_[seen].updater.transaction == edge.arc.to) {
        text += ": " + transaction_name(edge.arc.to) + " read that value before it wrote";
    } else {
        return {result.dependency, versions_[seen].chain, later.chain};
    }
    return result;
}

} // namespace promtact::consistency::detail
