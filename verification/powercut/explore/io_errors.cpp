// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include <promtact/crash_model/blocks.hpp>
#include <promtact/crash_model/hash.hpp>

#include "io_errors_internal.hpp"

namespace promtact::powercut {
namespace {

using ErrorKind = crash_model::CallFault::Kind;

// With their ranks. `tree` is as the call found it.
std::map<ErrorKind, std::uint64_t>
possible_errors(const crash_model::Op& op, const crash_model::Tree& tree) {
    if (op.call == crash_model::Call::sync) return {{ErrorKind::io_error, 1}};
    const bool writes = op.call == crash_model::Call::write;
    const bool adds_name = op.changes_names() && op.call != crash_model::Call::unlink;
    if (!adds_name && !crash_model::needs_blocks(tree, op))
        return {{ErrorKind::io_error, writes ? 2 : 3}};
    if (!writes)
        return {{ErrorKind::no_space, 2}, {ErrorKind::stays_full, 4}, {ErrorKind::io_error, 4}};
    std::map<ErrorKind, std::uint64_t> errors{
        {ErrorKind::no_space, 0}, {ErrorKind::stays_full, 1}, {ErrorKind::io_error, 2}};
    if (crash_model::short_count(tree[op.inode], op) > 0) errors[ErrorKind::short_write] = 0;
    return errors;
}

class ErrorKinds {
  public:
    ErrorKinds(const crash_model::Model& model, std::set<crash_model::Inode> read)
        : model_(model), stored_(std::move(read)) {
        for (const crash_model::Op& op : model.recording().ops)
            if (op.syncs() || op.to_directory != 0) stored_.insert(op.inode);
    }

    void add_call(crash_model::Index index, const crash_model::Tree& tree) {
        const crash_model::Op& op = model_.op(index);
        const crash_model::Facts& facts = model_.facts(index);
        const bool directory_sync = op.call == crash_model::Call::sync && facts.directory;
        const bool changes =
            op.changes_names() || op.changes_data() || op.call == crash_model::Call::reserve;
        if (!changes && !directory_sync) return;
        const std::uint64_t name =
            directory_sync ? 0 : crash_model::name_key(model_.path(facts.path));
        const std::uint64_t on_any_file = calls_[{op.call, 0}]++;
        const std::uint64_t skipped = name == 0 ? on_any_file : calls_[{op.call, name}]++;
        const auto errors = possible_errors(op, tree);
        for (const auto& [kind, rank] : errors) {
            const bool after_short =
                kind == ErrorKind::no_space && errors.contains(ErrorKind::short_write);
            add({{kind, op.call, name, skipped}, on_any_file, index}, rank, after_short);
        }
    }

    void add_stores(crash_model::Index index, const crash_model::Tree& tree) {
        const crash_model::Op& op = model_.op(index);
        for (std::uint64_t page = op.offset; page < op.offset + op.length;
             page += crash_model::page_bytes) {
            if (crash_model::first_unallocated(tree[op.inode], page, page + 1) > page) continue;
            add({{.kind = ErrorKind::stays_full, .inode = op.inode, .mapped_page = page}, 0, index},
                0, false);
        }
    }

    std::vector<SimilarErrors> in_order() && {
        std::multimap<std::uint64_t, SimilarErrors> by_rank;
        for (auto& [rank, errors] : kinds_) {
            // A call that is repeated can repair the harm of its error before anything is
            // acknowledged, so the last before that is a kind of its own.
            auto later = std::ranges::upper_bound(
                errors.others, model_.acknowledged(errors.first.op), {},
                [&](const ErrorToInject& one) { return model_.acknowledged(one.op); });
            if (later != errors.others.begin()) {
                by_rank.emplace(2 * rank + 5, SimilarErrors{*--later});
                errors.others.erase(later);
            }
            by_rank.emplace(2 * rank, std::move(errors));
        }
        return std::ranges::to<std::vector>(std::views::values(by_rank) | std::views::as_rvalue);
    }

  private:
    void add(const ErrorToInject& error, std::uint64_t rank, bool after_short) {
        const crash_model::Facts& facts = model_.facts(error.op);
        // The last write to a file often comes from close(), whose result is easy to forget.
        const std::uint64_t context = crash_model::mixed(
            {after_short, model_.facts(error.op - std::min(error.op, 1U)).site,
             model_.facts(std::min(error.op + 1, model_.size() - 1)).site});
        const bool early = facts.acknowledged == 0;
        auto& known = contexts_[crash_model::mixed(
            {facts.site, facts.caller, static_cast<std::uint64_t>(error.fault.kind), early})];
        const auto [at, is_new] = known.emplace(context, kinds_.size());
        if (!is_new) return kinds_[at->second].second.others.push_back(error);
        rank += 2 * known.size() + (early ? 2 : 0) +
                (stored_.contains(model_.op(error.op).inode) ? 0 : 4);
        kinds_.emplace_back(rank, SimilarErrors{error});
    }

    const crash_model::Model& model_;
    std::set<crash_model::Inode> stored_; // the other files are probably logs for people
    std::map<std::pair<crash_model::Call, std::uint64_t>, std::uint64_t> calls_{};
    std::map<std::uint64_t, std::map<std::uint64_t, std::size_t>> contexts_{}; // places in `kinds_`
    std::vector<std::pair<std::uint64_t, SimilarErrors>> kinds_{};             // with their ranks
};

} // namespace

std::vector<SimilarErrors>
errors_to_inject(const crash_model::Model& model, const std::set<crash_model::Inode>& read) {
    ErrorKinds kinds(model, read);
    crash_model::Tree tree = model.recording().start.tree;
    for (crash_model::Index index = 0; index < model.size(); tree.apply(model.op(index++)))
        model.op(index).mapped ? kinds.add_stores(index, tree) : kinds.add_call(index, tree);
    return std::move(kinds).in_order();
}

crash_model::Index end_of_failed_run(const crash_model::Model& model) {
    const std::vector<crash_model::Op>& ops = model.recording().ops;
    return static_cast<crash_model::Index>(
        std::ranges::find(ops, crash_model::Call::kill, &crash_model::Op::call) - ops.begin());
}

} // namespace promtact::powercut
