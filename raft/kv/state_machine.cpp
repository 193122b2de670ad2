// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/kv/state_machine.hpp>

#include "state_digest_internal.hpp"

namespace promtact::kv {

std::string_view to_string(Status status) noexcept {
    switch (status) {
    case Status::ok:
        return "ok";
    case Status::mismatch:
        return "mismatch";
    case Status::invalid:
        return "invalid";
    case Status::session_expired:
        return "session expired";
    case Status::stale_request:
        return "stale request";
    case Status::too_many:
        return "too many outstanding requests";
    }
    return "unknown";
}

StateMachine::StateMachine(const Limits& limits) : limits_(limits) {
    PROMTACT_ASSERT(validate(limits).has_value());
}

Result<Answer> StateMachine::apply(std::uint64_t index, std::span<const std::byte> command) {
    return apply_with(index, command, nullptr);
}

Result<Answer> StateMachine::apply_with(
    std::uint64_t index, std::span<const std::byte> command, const Executor& executor) {
    PROMTACT_ASSERT(index > applied_);
    const auto decoded = decode_command(command);
    if (!decoded && decoded.error().code == Errc::format) {
        return Error{
            Errc::format, 0, "entry " + std::to_string(index) + ": " + decoded.error().context};
    }
    applied_ = index;
    if (!decoded) return Answer{.status = Status::invalid};
    advance_time(decoded->time);
    sessions_.expire(now_, limits_);
    return carry_out(*decoded, index, executor);
}

/// When command times fall behind by a whole timeout, one of two clocks is wrong and the log cannot
/// tell which. Sessions then age by the differences between command times, which is right for both.
void StateMachine::advance_time(LogTime time) {
    if (time == 0) return;
    const LogTime timeout = limits_.session_timeout;
    const auto far_behind = [time, timeout](LogTime clock) {
        return timeout != 0 && time < clock && clock - time >= timeout;
    };
    if (!far_behind(now_)) {
        now_ = std::max(now_, time);
        lagging_ = 0;
        return;
    }
    if (lagging_ == 0 || far_behind(lagging_)) lagging_ = time;
    const LogTime passed = time - std::min(time, lagging_);
    constexpr LogTime end = ~LogTime{0};
    if (passed > end - now_ || (now_ > end / 2 && sessions_.size() == 0)) {
        // The clock is running out of numbers, and can restart only without sessions.
        sessions_.make_room({.sessions_max = 0});
        now_ = time;
        lagging_ = 0;
        return;
    }
    now_ += passed;
    lagging_ += passed;
}

void StateMachine::skip_to(std::uint64_t index) {
    PROMTACT_ASSERT(index >= applied_);
    applied_ = index;
}

std::optional<std::string_view> StateMachine::get(std::string_view key) const {
    return values_.find(key);
}

const CutMap<std::string, std::string>& StateMachine::values() const noexcept {
    if (strings_) return *strings_;
    strings_.emplace();
    for (const ValueMap::Item& item : values_)
        strings_->insert(item.key(), std::string(item.value()));
    return *strings_;
}

Answer
StateMachine::carry_out(const Command& command, std::uint64_t index, const Executor& executor) {
    switch (command.operation) {
    case Operation::put:
    case Operation::remove:
    case Operation::compare_and_set:
        return guarded(command, index, executor);
    case Operation::open_session:
        sessions_.open(index, now_, limits_);
        return Answer{.session = index};
    case Operation::close_session:
        if (!sessions_.close(command.request.session))
            return Answer{.status = Status::session_expired};
        return Answer{.found = true};
    case Operation::keep_alive:
        if (!sessions_.use(command.request, index, now_))
            return Answer{.status = Status::session_expired};
        return Answer{.found = true};
    case Operation::set_limits:
        limits_ = command.limits;
        sessions_.expire(now_, limits_);
        sessions_.make_room(limits_);
        return Answer{};
    }
    PROMTACT_ASSERT(false);
    return Answer{};
}

Answer
StateMachine::guarded(const Command& command, std::uint64_t index, const Executor& executor) {
    const auto execute = [&] { return executor ? executor(command) : change(command); };
    if (command.request.session == 0) return execute();
    Admission admission = sessions_.admit(command.request, index, now_, limits_);
    if (!admission.execute) return std::move(admission.answer);
    Answer answer = execute();
    sessions_.keep(command.request, answer, limits_);
    return answer;
}

Answer StateMachine::change(const Command& command) {
    Answer answer;
    const std::size_t keys = values_.size();
    // A put needs no lookup besides the one that stores it.
    const std::optional<std::string_view> before =
        command.operation == Operation::put ? std::nullopt : values_.find(command.key);
    answer.found = before.has_value();
    switch (command.operation) {
    case Operation::put:
        store(command.key, command.value);
        break;
    case Operation::remove:
        if (!before) break;
        answer.value = *before;
        erase(command.key);
        break;
    case Operation::compare_and_set:
        if (answer.found != command.expected.has_value() ||
            (answer.found && *before != *command.expected)) {
            answer.status = Status::mismatch;
            if (answer.found) answer.value = *before;
            break;
        }
        store(command.key, command.value);
        break;
    case Operation::open_session:
    case Operation::close_session:
    case Operation::keep_alive:
    case Operation::set_limits:
        PROMTACT_ASSERT(false);
    }
    if (command.operation == Operation::put) answer.found = values_.size() == keys;
    return answer;
}

void StateMachine::store(std::string_view key, std::string_view value) {
    PROMTACT_ASSERT(!key.empty());
    values_digest_.add(value_digest(key, value));
    stored_bytes_ += key.size() + value.size();
    if (const auto old = values_.put(key, value)) account_for_removal(*old);
    if (strings_) strings_->insert(key, std::string(value));
}

void StateMachine::erase(std::string_view key) {
    const auto old = values_.erase(key);
    PROMTACT_ASSERT(old.has_value());
    account_for_removal(*old);
}

void StateMachine::account_for_removal(const ValueMap::Item& item) {
    values_digest_.remove(value_digest(item.key(), item.value()));
    stored_bytes_ -= item.key().size() + item.value().size();
    if (strings_) strings_->erase(item.key());
}

Digest128 StateMachine::digest() const noexcept {
    return state_digest(limits_, now_, lagging_, values_digest_.value(), sessions_.digest());
}

} // namespace promtact::kv
