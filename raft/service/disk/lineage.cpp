// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/lineage.hpp"

#include <algorithm>

#include <promtact/base/trace_hash.hpp>
#include <promtact/wire/codec.hpp>

namespace promtact::service {
namespace {

/// Whether the entry lies outside the indexes that its term has in this history.
bool excludes(const History& history, raft::LogPosition entry) {
    if (entry.term < history.end.term && entry.index >= history.end.index) return true;
    return std::ranges::any_of(history.terms, [entry](const wire::TermStart& start) {
        return (entry.term < start.entry.term) != (entry.index < start.entry.index);
    });
}

bool excludes(const History& history, const History& other) {
    for (const wire::TermStart& start : other.terms) {
        if (excludes(history, start.entry)) return true;
        // Restored members use a term again, and may begin it at the same index.
        const auto same = std::ranges::find(history.terms, start.entry, &wire::TermStart::entry);
        if (same == history.terms.end() || same->sequel == 0 || start.sequel == 0) continue;
        if (same->sequel != start.sequel) return true;
    }
    return excludes(history, other.end);
}

void lineage_fields(auto& io, auto& lineage) {
    io.list(lineage, wire::term_starts_max, [&io](auto& start) {
        io(start.entry.term, start.entry.index, start.sequel);
    });
}

} // namespace

void extend_lineage(Lineage& lineage, const raft::Entry& entry) {
    if (entry.kind == raft::EntryKind::noop) {
        if (lineage.size() == wire::term_starts_max) lineage.erase(lineage.begin());
        lineage.push_back({{entry.term, entry.index}});
    } else if (!lineage.empty() && lineage.back().entry.index + 1 == entry.index) {
        lineage.back().sequel = digest128(entry.data).low | 1U; // a command holds its leader's time
    }
}

bool contradict(const History& ours, const History& theirs) {
    return excludes(ours, theirs) || excludes(theirs, ours);
}

std::string encode_lineage(const Lineage& lineage) {
    wire::Bytes bytes;
    wire::Writer out(bytes);
    lineage_fields(out, lineage);
    return std::string(text_of(bytes));
}

Result<Lineage> decode_lineage(std::string_view bytes) {
    Lineage lineage;
    wire::Reader in(bytes_of(bytes));
    lineage_fields(in, lineage);
    PROMTACT_TRY(in.finish("the snapshot's list of terms"));
    return lineage;
}

} // namespace promtact::service
