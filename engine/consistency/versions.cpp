// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>
#include <utility>

#include "versions_internal.hpp"

namespace promtact::consistency::detail {

Versions::Versions(std::span<const Transaction> transactions, bool snapshots, Findings& findings)
    : TransactionSteps(transactions), snapshots_(snapshots), findings_(findings) {}

std::string Versions::show_read(StepPlace read, Id focus) const {
    const Step& step = step_at(read);
    return concat(
        {transaction_name(read.transaction), " read key ", findings_.value(step.key), " = ",
         findings_.list(step.list, focus)});
}

std::string Versions::show_append(StepPlace append) const {
    return concat(
        {transaction_name(append.transaction), "'s append of ",
         findings_.value(step_at(append).element)});
}

Versions::Progress& Versions::progress_of(Key& key, Id transaction) {
    if (key.progress.transaction != transaction) key.progress = {.transaction = transaction};
    return key.progress;
}

Result<void> Versions::infer(EdgeList& graph) {
    for (Id transaction = 0; transaction < transactions_.size(); ++transaction) {
        committed_[transaction] = outcome_of(transaction) == Outcome::ok;
        for (Id step = 0; step < transactions_[transaction].steps.size(); ++step)
            PROMTACT_TRY(index_step({transaction, step}));
    }
    for (Id key = 0; key < keys_.size(); ++key)
        order_key(key, graph);
    add_unread_appends(graph);

    std::span<const StepIds> rest = steps_;
    for (Id transaction = 0; transaction < transactions_.size(); ++transaction) {
        const std::span<const StepIds> steps = rest.first(transactions_[transaction].steps.size());
        rest = rest.subspan(steps.size());
        if (outcome_of(transaction) != Outcome::ok) continue;
        for (const StepIds& step : steps) {
            Id& first = progress_of(keys_[step.key], transaction).first_append;
            if (first == no_id) first = step.append;
        }
        for (Id step = 0; step < steps.size(); ++step) {
            if (steps[step].append == no_id) {
                add_read({transaction, step}, steps[step].key, graph);
            } else {
                keys_[steps[step].key].progress.latest_append = steps[step].append;
            }
        }
    }
    return {};
}

Result<void> Versions::index_step(StepPlace place) {
    const Step& step = step_at(place);
    const Outcome outcome = outcome_of(place.transaction);
    StepIds& ids = steps_.emplace_back(StepIds{.key = key_ids_.add(step.key)});
    if (ids.key == keys_.size()) keys_.emplace_back();
    Key& key = keys_[ids.key];
    if (step.is_read) {
        if (outcome != Outcome::ok || step.list.size() <= key.list.size()) return {};
        key.longest = place;
        key.list = step.list;
        return {};
    }
    ids.append = append_ids_.add(step.element, ids.key);
    if (ids.append == appends_.size()) {
        appends_.emplace_back();
    } else if (outcome == Outcome::fail) { // a retry may use the element of a failed attempt
        return {};
    } else if (const Id other = appends_[ids.append].place.transaction;
               outcome_of(other) != Outcome::fail) {
        return repeated_value(transactions_, other, place.transaction, step, "append", findings_);
    }
    const Id previous =
        std::exchange(progress_of(key, place.transaction).latest_append, ids.append);
    appends_[ids.append] = {.place = place, .key = ids.key, .previous = previous};
    if (previous != no_id) appends_[previous].last = false;
    return {};
}

void Versions::order_key(Id id, EdgeList& graph) {
    Key& key = keys_[id];
    key.progress = {};
    key.first_version = size_of(versions_);
    versions_.emplace_back();
    for (const Value element : key.list) {
        const Id found = append_ids_.find(element, id);
        if (found == no_id) return; // inspect() reports it, as well as the next two
        Append& append = appends_[found];
        const Id writer = append.place.transaction;
        if (append.position != no_id || outcome_of(writer) == Outcome::fail) return;
        if (append.previous != no_id && appends_[append.previous].position == no_id) {
            if (Anomaly* const first = findings_.add("append-order")) {
                first->operations = {writer, key.longest.transaction};
                first->keys = {step_at(append.place).key};
                first->values = {element, step_at(appends_[append.previous].place).element};
                first->text = concat(
                    {show_read(key.longest, key.legal), ", in which ", show_append(append.place),
                     " does not follow its earlier append of ",
                     findings_.value(step_at(appends_[append.previous].place).element)});
            }
        }
        if (const Id before = versions_.back().append; before != no_id)
            graph.add(appends_[before].place.transaction, writer, ww, append.place.step);
        append.position = key.legal++;
        versions_.push_back({.append = found});
        committed_[writer] = true;
        ++observed_;
    }
}

/// A committed append that the longest read lacks comes after all of that read.
void Versions::add_unread_appends(EdgeList& graph) {
    for (const Append& append : appends_) {
        const Id writer = append.place.transaction;
        if (append.position != no_id || !append.last || !committed_[writer]) continue;
        Key& key = keys_[append.key];
        if (key.legal < key.list.size()) continue;
        if (const Id before = versions_[key.first_version + key.legal].append; before != no_id)
            graph.add(appends_[before].place.transaction, writer, ww, append.place.step);
        if (key.hub == no_id) key.hub = graph.nodes++;
        graph.add(key.hub, writer, rw_link);
        unread_.push_back({append.key, writer, append.place.step});
    }
    std::ranges::stable_sort(unread_, {}, &UnreadAppend::key);
}

/// Finds what is wrong with a read that is not a legal prefix of the longest one.
void Versions::inspect(StepPlace read, Id key) {
    const std::span<const Value> list = step_at(read).list;
    const Key& state = keys_[key];
    const auto differs = std::ranges::mismatch(list, state.list);
    Anomaly* first = differs.in1 == list.end() ? nullptr : findings_.add("incompatible-order");
    if (first != nullptr) {
        const auto at = static_cast<Id>(differs.in1 - list.begin());
        first->operations = {read.transaction, state.longest.transaction};
        first->keys = {step_at(read).key};
        first->values = {*differs.in1, *differs.in2};
        first->text = concat(
            {show_read(read, at), " and ", show_read(state.longest, at), "; element ",
             std::to_string(at + 1), " is ", findings_.value(*differs.in1), " in one and ",
             findings_.value(*differs.in2), " in the other"});
    }
    std::vector<std::string_view> counted;
    for (Id at = 0; at < list.size(); ++at) {
        const Value element = list[at];
        const Id found = append_ids_.find(element, key);
        const Id writer = found == no_id ? no_id : appends_[found].place.transaction;
        std::string_view type;
        std::string_view cause;
        if (found == no_id) {
            type = "garbage-element";
            cause = ", which nobody appended";
        } else if (outcome_of(writer) == Outcome::fail) {
            type = "G1a";
        } else if (std::exchange(appends_[found].inspected, reads_) == reads_) {
            type = "duplicate-element";
            cause = " twice";
        }
        if (type.empty() || std::ranges::count(counted, type) > 0) continue;
        counted.push_back(type);
        first = findings_.add(type);
        if (first == nullptr) continue;
        first->operations = {read.transaction};
        first->keys = {step_at(read).key};
        first->values = {element};
        first->text =
            concat({show_read(read, at), ", which has ", findings_.value(element), cause});
        if (type != "G1a") continue;
        first->operations.push_back(writer);
        first->text += ", but " + transaction_name(writer) + " appended that and failed";
    }
}

/// A read must end in the transaction's earlier appends, and have none of its later ones. Removes
/// them from `snapshot`.
bool Versions::check_own_appends(StepPlace read, Key& key, std::span<const Value>& snapshot) {
    const auto report = [&](std::string_view relation, Id append) {
        if (Anomaly* const first = findings_.add("internal")) {
            first->operations = {read.transaction};
            first->keys = {step_at(read).key};
            first->values = {step_at(appends_[append].place).element};
            first->text = concat({show_read(read), relation, findings_.value(first->values[0])});
        }
        return false;
    };
    Progress& progress = key.progress;
    for (Id own = progress.latest_append; own != no_id; own = appends_[own].previous) {
        if (snapshot.empty() || snapshot.back() != step_at(appends_[own].place).element) {
            return report(
                ", which does not end in its own appends, up to ", progress.latest_append);
        }
        snapshot = snapshot.first(snapshot.size() - 1);
    }
    if (progress.first_append != no_id) {
        const Append& own = appends_[progress.first_append];
        if (own.place.step > read.step && own.position < snapshot.size() &&
            snapshot[own.position] == step_at(own.place).element) {
            return report(" before it appended ", progress.first_append);
        }
    }
    if (progress.first_read == no_id) {
        progress.first_read = read.step;
        progress.snapshot = snapshot;
    } else if (snapshots_ && !std::ranges::equal(progress.snapshot, snapshot)) {
        if (Anomaly* const first = findings_.add("internal")) {
            first->operations = {read.transaction};
            first->keys = {step_at(read).key};
            first->text = concat(
                {show_read({read.transaction, progress.first_read}), " and then ",
                 findings_.list(step_at(read).list), ", which its own appends do not explain"});
        }
    }
    return true;
}

void Versions::add_read(StepPlace read, Id id, EdgeList& graph) {
    Key& key = keys_[id];
    std::span<const Value> snapshot = step_at(read).list;
    const bool legal = snapshot.size() <= key.legal &&
                       std::ranges::equal(snapshot, key.list.first(snapshot.size()));
    ++reads_;
    if (!legal) inspect(read, id);
    if (!check_own_appends(read, key, snapshot) || !legal) return;

    const Id length = size_of(snapshot);
    if (const Id seen = versions_[key.first_version + length].append; seen != no_id) {
        const Append& append = appends_[seen];
        graph.add(append.place.transaction, read.transaction, wr, read.step);
        if (Anomaly* const first = append.last ? nullptr : findings_.add("G1b")) {
            first->operations = {read.transaction, append.place.transaction};
            first->keys = {step_at(read).key};
            first->text = concat(
                {show_read(read), ", which has ", show_append(append.place),
                 " without its next append to that key"});
        }
    }
    const bool updates = key.progress.first_append != no_id;
    if (length < key.legal) {
        const Append& next = appends_[versions_[key.first_version + length + 1].append];
        graph.add(read.transaction, next.place.transaction, rw, read.step);
    } else if (key.hub != no_id && !updates) {
        graph.add(read.transaction, key.hub, rw, read.step);
    }
    if (updates) add_update(read, key, length, graph);
}

/// For a read whose transaction also appends to the key. The hub would lead it back to itself.
void Versions::add_update(StepPlace read, const Key& key, Id length, EdgeList& graph) {
    StepPlace& updater = versions_[key.first_version + length].updater;
    if (updater.transaction == read.transaction) return;
    const bool is_latest = length == key.legal && key.hub != no_id;
    if (updater.transaction == no_id) {
        updater = read;
        if (!is_latest) return;
        const Id id = appends_[key.progress.first_append].key;
        auto other = std::ranges::lower_bound(unread_, id, {}, &UnreadAppend::key);
        for (; other != unread_.end() && other->key == id; ++other)
            graph.add(read.transaction, other->transaction, rw, read.step);
        return;
    }
    if (is_latest) graph.add(read.transaction, updater.transaction, rw, read.step);
    if (Anomaly* const first = snapshots_ ? findings_.add("lost-update") : nullptr) {
        first->operations = {updater.transaction, read.transaction};
        first->keys = {step_at(read).key};
        first->text = concat(
            {transaction_name(updater.transaction), " and ", transaction_name(read.transaction),
             " both found key ", findings_.value(step_at(read).key), " = ",
             findings_.list(key.list.first(length)), " and both appended to it"});
    }
}

Dependency Versions::describe(const Edge& edge) const {
    const Kinds kind = edge.arc.kind;
    const StepPlace place{kind == rw ? edge.from : edge.arc.to, edge.arc.step};
    const Step& step = step_at(place);
    const Id id = key_ids_.find(step.key);
    const Key& key = keys_[id];
    const auto append_of = [&](Value element) -> const Append& {
        return appends_[append_ids_.find(element, id)];
    };
    Dependency result{.key = findings_.value(step.key)};
    if (kind == ww) {
        const Id position = append_of(step.element).position;
        const Append& earlier = append_of(key.list[std::min(position, key.legal) - 1]);
        const std::string later = show_append(place);
        result.text = concat(
            {show_read(key.longest, position), ", which has ", show_append(earlier.place),
             position == no_id ? " but not yet " : " before ", later});
    } else if (kind == wr) {
        auto element = step.list.rbegin();
        while (append_of(*element).place.transaction != edge.from)
            ++element;
        result.text = show_read(place) + ", which has " + show_append(append_of(*element).place);
    } else {
        StepPlace missed{edge.arc.to, 0};
        while (step_at(missed).is_read || step_at(missed).key != step.key ||
               append_of(step_at(missed).element).position < step.list.size()) {
            ++missed.step;
        }
        result.text = show_read(place) + ", which lacks " + show_append(missed);
    }
    return result;
}

} // namespace promtact::consistency::detail
