// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/blocks.hpp>
#include <promtact/crash_model/candidates.hpp>

#include "error_injector_internal.hpp"
#include "threads_internal.hpp"

namespace promtact::crash_model {

std::uint64_t name_key(std::string_view path) {
    return Name::of(path_pattern(path.substr(path.rfind('/') + 1))).hash;
}

bool ErrorInjector::is_due(const Op& op, const Tree& tree, bool continues) {
    if (op.call != fault_.call || fault_.mapped_page) return false;
    if (fault_.inode != 0 && op.inode != fault_.inode) return false;
    if (op.call == Call::sync && !tree[op.inode].is_directory()) return false;
    std::string_view name = op.to_directory != 0 ? op.to_name : op.name;
    if (!op.changes_names()) name = tree[op.inode].name;
    if (fault_.name != 0 && name_key(name) != fault_.name) return false;
    if (!continues) ++seen_;
    return seen_ > fault_.skipped;
}

std::optional<ErrorInjector::Refusal>
ErrorInjector::on_full_disk(const Op& op, const Tree& tree, bool continues) const {
    if (op.changes_names()) { // on ext4, a lack of data blocks leaves room for names
        const bool lacks_names = Op{.call = fault_.call}.changes_names();
        if (!lacks_names || op.call == Call::unlink) return std::nullopt;
        return Refusal{ENOSPC};
    }
    if (!needs_blocks(tree, op)) return std::nullopt;
    if (op.call != Call::write || op.direct) return Refusal{continues ? 0 : ENOSPC};
    const bool takes_last_block =
        state_ == State::waiting && !continues && fault_.kind != CallFault::Kind::stays_full;
    const Node& file = tree[op.inode];
    const std::uint64_t written =
        takes_last_block ? short_count(file, op)
                         : first_unallocated(file, op.offset, op.offset + op.length) - op.offset;
    PROMTACT_ASSERT(written < op.length);
    return Refusal{written > 0 || continues ? 0 : ENOSPC, written};
}

bool ErrorInjector::refuses_page(const Op& read, const Tree& tree) const {
    if (state_ != State::waiting || !fault_.mapped_page) return false;
    const std::uint64_t page = *fault_.mapped_page;
    return (fault_.inode == 0 || read.inode == fault_.inode) && read.offset <= page &&
           page < read.offset + read.length &&
           first_unallocated(tree[read.inode], page, page + 1) == page;
}

// A damaged sector stays so, and the kernel itself reads again after a failed readahead.
bool ErrorInjector::refuses_read(const Op& read, const Tree& tree) {
    if (state_ != State::waiting) return false;
    const bool by_call = read.length > 0;
    const bool due = unreadable_ == 0 && by_call == fault_.by_call && is_due(read, tree, false);
    if (by_call && !is_stored(tree[read.inode], read.offset)) return false;
    if (due) unreadable_ = read.inode;
    return read.inode == unreadable_ && ++refused_ <= failed_reads_max;
}

std::optional<ErrorInjector::Refusal>
ErrorInjector::refusal(const Op& op, const Tree& tree, bool continues, int thread) {
    using Kind = CallFault::Kind;
    // A program may wait for space, with or without pauses.
    constexpr std::uint64_t refusals_max = 16;
    constexpr std::chrono::seconds full_max(10);
    if (op.call == Call::kill && state_ != State::shut_down) state_ = State::over;
    const bool can_fail = op.mutates() || op.call == Call::sync || op.call == Call::reserve ||
                          op.call == Call::close || op.call == Call::open;
    if (state_ == State::over || op.mapped || !can_fail) return std::nullopt;
    if (state_ == State::shut_down) return Refusal{EIO};
    if (state_ == State::waiting && !is_due(op, tree, continues)) return std::nullopt;
    if (const auto call = continues ? blocked_call(thread) : std::nullopt)
        continues = !call->has_one_buffer() || call->arguments[2] > op.length;
    if (fault_.kind == Kind::io_error) {
        if (continues) return std::nullopt;
        state_ = op.call == Call::sync ? State::shut_down : State::over;
        return Refusal{EIO};
    }
    const std::optional<Refusal> answer = on_full_disk(op, tree, continues);
    if (!answer || (fault_.kind == Kind::short_write && answer->error != 0)) return std::nullopt;
    const auto now = std::chrono::steady_clock::now();
    if (state_ == State::waiting) full_since_ = now;
    const bool space_returns = fault_.kind == Kind::stays_full
                                   ? ++refused_ == refusals_max || now - full_since_ > full_max
                                   : fault_.kind == Kind::short_write || answer->error != 0;
    state_ = space_returns ? State::over : State::full;
    return answer;
}

} // namespace promtact::crash_model
