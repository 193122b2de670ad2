// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/consistency/replicas.hpp>

#include "consistency/findings_internal.hpp"

namespace promtact::consistency {

std::string difference_of(const Reading& a, const Reading& b) {
    using detail::concat;
    const auto name = [](const Reading& one) {
        return concat({"node ", std::to_string(one.node)});
    };
    const auto whole = [](const Reading& one) {
        return one.elements.empty() ? "nothing" : std::to_string(one.elements[0]);
    };
    if (a.elements.size() <= 1 && b.elements.size() <= 1)
        return concat({name(a), " has ", whole(a), " and ", name(b), " has ", whole(b)});
    for (const auto& [one, other] : {std::pair(a, b), std::pair(b, a)}) {
        std::multiset<Value> unmatched(other.elements.begin(), other.elements.end());
        for (const Value element : one.elements) {
            if (unmatched.extract(element)) continue;
            const bool copy = std::ranges::count(other.elements, element) > 0;
            return concat(
                {name(one), copy ? " has another copy of " : " has ", std::to_string(element),
                 ", which ", name(other), " lacks"});
        }
    }
    const auto [in_a, in_b] = std::ranges::mismatch(a.elements, b.elements);
    PROMTACT_ASSERT(in_a != a.elements.end());
    return concat(
        {name(a), " has ", std::to_string(*in_a), " before ", std::to_string(*in_b), ", and ",
         name(b), " has the opposite order"});
}

void AcknowledgedUpdates::sent(Id id, Sent update) {
    updates_[id.key][id.element] = {std::move(update)};
}

void AcknowledgedUpdates::acknowledged(Id id, std::uint64_t time, std::string when) {
    Updates& all = updates_.at(id.key);
    Update& update = all.at(id.element);
    update.outcome = Outcome::ok;
    update.when = std::move(when);
    ++count_;
    if (!registers_) return;
    std::map<Value, std::uint64_t>& known = known_[update.sent.node][id.key];
    std::erase_if(known, [&](const auto& older) {
        if (older.second >= update.sent.time) return false;
        all.at(older.first).replaced_by = id.element;
        return true;
    });
    known.emplace(id.element, time);
}

void AcknowledgedUpdates::rejected(Id id) {
    updates_.at(id.key).at(id.element).outcome = Outcome::fail;
}

void AcknowledgedUpdates::returned(Id id, std::uint32_t node, std::uint64_t time) {
    if (registers_ && updates_[id.key].contains(id.element))
        known_[node][id.key].emplace(id.element, time);
}

void AcknowledgedUpdates::crashed(std::uint32_t node) {
    for (auto& known : known_[node]) {
        std::erase_if(known.second, [&](const auto& one) {
            const Update& update = updates_.at(known.first).at(one.first);
            return update.sent.node != node || update.outcome != Outcome::ok;
        });
    }
}

std::vector<Value> AcknowledgedUpdates::keys() const {
    std::vector<Value> all;
    all.reserve(updates_.size());
    for (const auto& [key, updates] : updates_)
        all.push_back(key);
    return all;
}

bool AcknowledgedUpdates::may_show(Id id) const {
    const auto key = updates_.find(id.key);
    if (key == updates_.end()) return false;
    const auto found = key->second.find(id.element);
    return found != key->second.end() && !found->second.sent.deletes &&
           found->second.outcome != Outcome::fail;
}

std::optional<Value>
AcknowledgedUpdates::lost_write(const Updates& updates, std::span<const Value> elements) {
    if (!elements.empty()) {
        const auto winner = updates.find(elements[0]);
        // The check of the history reports a value that nobody wrote.
        return winner == updates.end() ? std::nullopt : winner->second.replaced_by;
    }
    std::optional<Value> write;
    for (const auto& [element, update] : updates) {
        if (update.replaced_by) continue;
        if (update.sent.deletes && update.outcome != Outcome::fail) return std::nullopt;
        if (update.outcome == Outcome::ok) write = element;
    }
    return write;
}

std::optional<std::string>
AcknowledgedUpdates::lost(Value key, std::span<const Value> elements) const {
    using detail::concat;
    const Updates& updates = updates_.at(key);
    const auto words = [&updates](Value element) {
        const Update& update = updates.at(element);
        return concat(
            {"\"", update.sent.text, "\", which node ", std::to_string(update.sent.node),
             " acknowledged at ", update.when});
    };
    if (registers_) {
        const std::optional<Value> write = lost_write(updates, elements);
        if (!write) return std::nullopt;
        if (elements.empty()) return concat({"all members read nil despite ", words(*write)});
        const std::string kept = std::to_string(elements[0]);
        return concat(
            {"all members read ", kept, " despite ", words(*write), " when it already had ", kept});
    }
    const std::set<Value> present(elements.begin(), elements.end());
    for (const auto& [element, update] : updates) {
        if (update.outcome == Outcome::ok && !present.contains(element))
            return concat({"all members lack ", std::to_string(element), " of ", words(element)});
    }
    return std::nullopt;
}

} // namespace promtact::consistency
