// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "node_state.hpp"

#include <algorithm>
#include <string_view>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/text/format.hpp>

namespace promtact::raft::interaction {
namespace {

Term less(Term term, Term offset, Term at_least) noexcept {
    return term < at_least + offset ? std::min(term, at_least) : term - offset;
}

std::string describe(const LogLine& line) {
    return std::to_string(line.term) + (line.configuration ? " configuration" : " \"") +
           (line.configuration ? "" : line.payload + "\"");
}

template <class T>
void compare(
    std::vector<std::string>& found, std::string_view what, const std::optional<T>& known,
    const T& actual) {
    if (!known.has_value() || *known == actual) return;
    using std::to_string;
    found.push_back(format_text("{} {} instead of {}", what, to_string(actual), to_string(*known)));
}

LogLine line_of(Term term, EntryKind kind, std::string_view data) {
    const bool configuration = kind == EntryKind::configuration;
    return {
        .term = term,
        .configuration = configuration,
        .payload = configuration ? "" : std::string(data)};
}

} // namespace

NodeState state_of(const Core& core, Term offset) {
    NodeState state;
    state.role = core.role();
    state.term = less(core.term(), offset, 0);
    state.vote = core.vote();
    state.leader = core.leader();
    state.commit = core.commit();
    state.last = core.log().last();
    state.member = core.configuration().is_voter(core.id());
    for (Index index = core.log().base() + 1; index <= core.log().last(); ++index) {
        const Entry entry = core.log().at(index);
        state.log[index] = line_of(less(entry.term, offset, 1), entry.kind, text_of(entry.data));
    }
    PROMTACT_ASSERT(state.commit <= state.last);
    return state;
}

NodeState stored_state_of(const Image& image, Term offset) {
    NodeState state;
    state.last = image.snapshot.index;
    for (const auto& [index, entry] : image.entries) {
        state.log[index] = line_of(less(entry.term, offset, 1), entry.kind, text_of(entry.data));
        state.last = std::max(state.last, index);
    }
    return state;
}

bool KnownState::empty() const noexcept {
    return !role && !term && !vote && !leader && !commit && !last && log.empty();
}

std::vector<std::string> contradictions(const KnownState& known, const NodeState& node) {
    std::vector<std::string> found;
    compare(found, "role", known.role, node.role);
    compare(found, "term", known.term, node.term);
    compare(found, "vote", known.vote, node.vote);
    compare(found, "leader", known.leader, node.leader);
    compare(found, "commit", known.commit, node.commit);
    compare(found, "last", known.last, node.last);
    for (const auto& [index, line] : known.log) {
        const auto entry = node.log.find(index);
        if (entry == node.log.end() || entry->second == line) continue;
        found.push_back(
            "entry " + std::to_string(index) + " " + describe(entry->second) + " instead of " +
            describe(line));
    }
    return found;
}

} // namespace promtact::raft::interaction
