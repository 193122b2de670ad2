// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "bulk_client.hpp"

#include <algorithm>

namespace promtact::service_sim {
namespace {

constexpr std::string_view ballast_property = "a sole writer reads what it wrote";
constexpr std::uint64_t bytes_per_key = 144; // that the quota counts besides key and value

std::string draw_key(Draws& draws) {
    return "b" + std::to_string(draws.between(0, 7));
}

} // namespace

void BulkClient::command(std::uint64_t number) {
    Draws draws(world_.seed, Draws::Stream::ballast, number);
    const std::uint64_t kind = draws.between(0, 15);
    const std::string key = draw_key(draws);
    if (kind == 0) {
        const wire::Op op = draws.one_in(2) ? wire::Op::keep_alive : wire::Op::close_session;
        return caller_.call({.op = op, .session = 1, .first_unanswered = 1}, [](const auto&) {});
    }
    if (kind < 4) {
        const auto limit = static_cast<std::uint32_t>(draws.between(0, 3));
        const std::string end = draws.one_in(2) ? "" : std::max(key, draw_key(draws));
        return read({.op = wire::Op::range, .key = key, .end = end, .limit = limit});
    }
    if (kind < 7 || (refused_ && kind < 12)) return write({.op = wire::Op::remove, .key = key});
    std::string value = std::to_string(number);
    value.append(draws.between(0, draws.one_in(16) ? 5000 : 600), '.');
    write({.op = wire::Op::put, .key = key, .value = value});
}

void BulkClient::write(const wire::Request& request) {
    caller_.call(request, [this, request, resets = resets_](const client::Reply& reply) {
        Key& key = keys_[request.key];
        refused_ = reply.answered && reply.status == wire::Status::refused;
        if (reply.outcome == client::Outcome::unknown || resets != resets_) {
            key.in_doubt.insert(request.value);
        } else if (reply.ok()) {
            if (request.op == wire::Op::remove) see(request.key, reply.value);
            key.value = request.value;
        } else if (refused_) {
            check_refusal(request);
        }
    });
}

/// A lagging leader may count a value that was deleted since, so only a clear case is one.
void BulkClient::check_refusal(const wire::Request& request) {
    world_.reach(goal::over_quota);
    const Key& key = keys_[request.key];
    const bool grows = request.value.size() > key.value.size() || !key.in_doubt.empty();
    std::uint64_t most = (world_.keys + 1) * (bytes_per_key + 16) + request.value.size();
    for (const auto& [name, known] : keys_) {
        std::size_t size = known.value.size();
        for (const std::string& value : known.in_doubt)
            size = std::max(size, value.size());
        if (size > 0) most += name.size() + size + bytes_per_key;
    }
    if (world_.quota != 0 && grows && most > world_.quota) return;
    world_.violate("only a write beyond the quota is refused", "that of " + request.key + " was");
}

void BulkClient::read(const wire::Request& request) {
    caller_.call(request, [this, request, resets = resets_](const client::Reply& reply) {
        if (reply.ok() && resets == resets_) check_range(request, reply);
    });
}

void BulkClient::check_range(const wire::Request& request, const client::Reply& reply) {
    const std::size_t limit = request.limit == 0 ? wire::range_items_max : request.limit;
    auto item = reply.items.begin();
    for (auto key = keys_.lower_bound(request.key); key != keys_.end(); ++key) {
        if (!request.end.empty() && key->first >= request.end) break;
        if (item == reply.items.end() && reply.more) break;
        const bool listed = item != reply.items.end() && item->key == key->first;
        see(key->first, listed ? (item++)->value : "");
    }
    if (item != reply.items.end() || reply.items.size() > limit ||
        (reply.more && reply.items.size() < limit)) {
        world_.violate(ballast_property, "the range from " + request.key + " has the wrong extent");
    }
}

void BulkClient::see(const std::string& name, const std::string& value) {
    Key& key = keys_[name];
    if (value != key.value && !key.in_doubt.contains(value)) {
        const auto shown = [](const std::string& text) {
            return text.empty() ? "nothing" : text.substr(0, text.find('.'));
        };
        world_.violate(
            ballast_property, name + " holds " + shown(value) + ", not " + shown(key.value));
    }
    key.value = value;
}

void BulkClient::reset(const Values& values) {
    ++resets_;
    for (auto& [name, key] : keys_)
        key.value.clear();
    for (const auto& [name, value] : values)
        if (owns(name)) keys_[name].value = value;
}

} // namespace promtact::service_sim
