// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The part of libraft's raft_io that stores the log and the vote, on a node's simulated files.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/trace_hash.hpp>
#include <promtact/sim/node.hpp>

#include "message.hpp"

namespace libraft {

namespace sim = promtact::sim;

/// A node with a durable log. Appends and truncations complete in order, as libraft requires.
class StoringNode : public sim::Node<Message> {
  protected:
    struct Vote {
        raft_term term = 1; // of the first entry
        raft_id candidate = 0;
    };

    /// Runs after each callback into the library.
    virtual void after_library_call() = 0;

    [[nodiscard]] Vote load_vote() const {
        return sim::from_bytes<Vote>(files().read("vote")).value_or(Vote{});
    }
    void save_vote(const Vote& vote) { files().save("vote", sim::to_bytes(vote)); }

    [[nodiscard]] bool has_log() const { return files().read("log").has_value(); }
    void create_log(const Entry& first) { files().save("log", record_of(first)); }

    /// Reads the intact records, and removes what a crash left behind them.
    std::vector<Entry> load_log() {
        const std::string log = files().read("log").value_or("");
        std::vector<Entry> entries;
        while (const auto header = sim::from_bytes<Header>(log.substr(ends_.back(), header_size))) {
            const std::size_t data_at = ends_.back() + header_size;
            const auto type = static_cast<unsigned short>(header->type);
            Entry entry{header->term, type, log.substr(data_at, header->size)};
            const std::string record = record_of(entry);
            if (log.compare(ends_.back(), record.size(), record) != 0) break;
            ends_.push_back(ends_.back() + record.size());
            entries.push_back(std::move(entry));
        }
        if (ends_.back() < log.size()) {
            files().truncate("log", ends_.back());
            files().sync("log");
        }
        return entries;
    }

    void append(const std::vector<Entry>& entries, Completion durable) {
        Change change{.durable = std::move(durable)};
        for (const Entry& entry : entries) {
            const std::string record = record_of(entry);
            change.records += record;
            ends_.push_back(ends_.back() + record.size());
        }
        enqueue(std::move(change));
    }
    /// Removes the entries from `index` on.
    void truncate(raft_index index) {
        ends_.resize(index);
        enqueue({.new_size = ends_.back()});
    }
    /// For a crash: lets the library free its requests. Nothing that it does then has an effect.
    void release_requests() {
        for (const Change& change : std::exchange(changes_, {}))
            change.durable();
    }

  private:
    struct Header {
        std::uint64_t term = 0;
        std::uint64_t type = 0;
        std::uint64_t size = 0;
    };
    static constexpr std::size_t header_size = sizeof(Header);
    struct Change {
        std::optional<std::uint64_t> new_size{};
        std::string records{};
        Completion durable = [] {};
    };

    static std::string record_of(const Entry& entry) {
        const std::string body =
            sim::to_bytes(Header{entry.term, entry.type, entry.data.size()}) + entry.data;
        return body + sim::to_bytes(promtact::digest128(std::as_bytes(std::span(body))).low);
    }
    void enqueue(Change change) {
        changes_.push_back(std::move(change));
        if (changes_.size() == 1) write_next();
    }
    void write_next() {
        const Change& change = changes_.front();
        const auto sync = [this] { sync_async("log", [this] { finish_change(); }); };
        if (!change.new_size) return append_async("log", change.records, sync);
        files().truncate("log", *change.new_size);
        sync();
    }
    void finish_change() {
        const Completion durable = std::move(changes_.front().durable);
        changes_.pop_front();
        if (!changes_.empty()) write_next();
        durable();
        after_library_call();
    }

    std::vector<std::uint64_t> ends_{0}; // of each entry in the file, once changes_ are done
    std::deque<Change> changes_{};       // the first is in flight
};

} // namespace libraft
