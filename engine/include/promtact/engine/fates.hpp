// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Decides the fate of every message of a run: the run's own chance first, then the faults in the
// order of the plan.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include <promtact/base/choice.hpp>
#include <promtact/engine/link_fault.hpp>

namespace promtact::engine {

/// Whether faults of this kind decide about messages one by one.
constexpr bool is_link_fault(FaultKind kind) noexcept {
    switch (kind) {
    case FaultKind::loss:
    case FaultKind::burst:
    case FaultKind::delay:
    case FaultKind::reorder:
    case FaultKind::duplicate:
    case FaultKind::corrupt:
    case FaultKind::rate:
        return true;
    default:
        return false;
    }
}

/// What the run's own chance did.
struct ChanceCounts {
    std::uint64_t lost = 0;
    std::uint64_t delayed = 0;
    std::uint64_t copied = 0;
};

/// The fates of a run. Owns what its faults remember of links.
class Fates {
  public:
    Fates(const RunConfig& config, const Membership& members)
        : config_(&config), members_(&members),
          places_(std::size_t{members.size()} * members.size()) {
        for (std::size_t i = 0; i < config.faults.size(); ++i) {
            if (!is_link_fault(config.faults[i].kind)) continue;
            faults_.emplace_back(config.faults[i], config.fault_id(i), config, members);
        }
        put_rates_first();
    }

    /// That fault of the plan has taken the place of a link fault. Call advance() next.
    void replace(std::size_t index) {
        if (!is_link_fault(config_->faults[index].kind)) return;
        const std::uint32_t id = config_->fault_id(index);
        for (LinkFault& fault : faults_) {
            if (fault.id() == id)
                fault = LinkFault(config_->faults[index], id, *config_, *members_);
        }
        put_rates_first();
    }

    void advance(Step now) {
        active_.clear();
        for (LinkFault& fault : faults_)
            if (fault.fault().active(now)) active_.push_back(&fault);
    }

    /// Messages that a link can tell apart within one step.
    static constexpr std::uint64_t ordinals = std::uint64_t{1} << 20;

    /// Whether this step has no name left for a message of the link.
    [[nodiscard]] bool is_full(Step now, std::uint32_t from, std::uint32_t to) noexcept {
        const Place& place = place_of(from, to);
        return place.count >= ordinals && place.time == now.value();
    }
    /// The next message of a link. Requires: indices of members, !is_full()
    [[nodiscard, gnu::always_inline]] Sending
    next(Step now, std::uint32_t from, std::uint32_t to) noexcept {
        PROMTACT_ASSERT(from < members_->size());
        PROMTACT_ASSERT(to < members_->size());
        Place& place = place_of(from, to);
        std::uint64_t position = 0;
        if (config_->key == DecisionKey::index) {
            position = place.count++;
        } else {
            // A mask, because a branch on it is mispredicted.
            const std::uint64_t same_step = 0 - std::uint64_t{place.time == now.value()};
            const auto ordinal = static_cast<std::uint32_t>(place.count & same_step);
            place.time = now.value();
            place.count = std::uint64_t{ordinal} + 1;
            position = ChoicePosition::at(now.value(), ordinal).value;
        }
        return {
            .now = now,
            .from = from,
            .to = to,
            .key = {.from = members_->id(from), .to = members_->id(to), .position = position}};
    }

    /// Whether no fault decides about the messages of this step and none is copied.
    [[nodiscard]] bool is_calm() const noexcept {
        return active_.empty() && config_->duplicate.value == 0;
    }
    /// As decide(), but inlined. Requires: is_calm()
    [[nodiscard, gnu::always_inline]] Fate decide_calm(const Sending& sending) {
        Place& place = place_of(sending.from, sending.to);
        if (!place.chances) [[unlikely]]
            place.chances.emplace(config_->seed, sending.key);
        return lose_or_delay(*place.chances, sending.key);
    }
    [[nodiscard]] Fate decide(const Sending& sending) {
        Place& place = place_of(sending.from, sending.to);
        if (!place.chances) place.chances.emplace(config_->seed, sending.key);
        Fate fate = by_chance(*place.chances, sending.key);
        for (LinkFault* fault : active_)
            fault->decide(sending, fate);
        if (fate.is_copied()) decide_copy(*place.chances, sending, fate);
        return fate;
    }

    /// Whether any delay of the plan has keep_order.
    [[nodiscard]] bool keeps_order() const noexcept {
        for (const LinkFault& fault : faults_) {
            const auto* delay = std::get_if<DelayParams>(&fault.fault().params);
            if (delay != nullptr && delay->keep_order) return true;
        }
        return false;
    }
    [[nodiscard]] const ChanceCounts& chance() const noexcept { return chance_; }
    /// fn(id, fired)
    template <class Fn>
    void each_count(Fn fn) const {
        for (const LinkFault& fault : faults_)
            fn(fault.id(), fault.fired());
    }

  private:
    /// The run's own chance on a link.
    struct Chances {
        Chances(std::uint64_t seed, const FateKey& key) noexcept
            : loss(stream(seed, Purpose::loss, key)), delay(stream(seed, Purpose::delay, key)),
              duplicate(stream(seed, Purpose::duplicate, key)) {}
        static ChoiceStream
        stream(std::uint64_t seed, Purpose purpose, const FateKey& key) noexcept {
            return ChoiceStream::on_link(seed, purpose, key.from.value(), key.to.value());
        }
        ChoiceStream loss;
        ChoiceStream delay;
        ChoiceStream duplicate;
    };
    struct Place {
        std::uint64_t time = ~std::uint64_t{0};
        std::uint64_t count = 0;
        std::optional<Chances> chances{}; // known from the first message on
    };
    /// A rate limit never reorders, so keep_order must see its delay wherever it is listed.
    void put_rates_first() {
        if (!keeps_order()) return;
        std::stable_partition(faults_.begin(), faults_.end(), [](const LinkFault& fault) {
            return fault.fault().kind == FaultKind::rate;
        });
    }
    [[nodiscard]] Place& place_of(std::uint32_t from, std::uint32_t to) noexcept {
        return places_[std::size_t{from} * members_->size() + to];
    }

    [[gnu::always_inline, gnu::flatten]] Fate
    lose_or_delay(const Chances& chances, const FateKey& key) {
        Fate fate;
        if (config_->drop.value > 0 && chances.loss.chance({key.position}, config_->drop)) {
            ++chance_.lost;
            fate.lost = {Cause::chance};
        }
        if (config_->max_delay.value > 0) {
            fate.delay = chances.delay.between({key.position}, 0, config_->max_delay.value);
            chance_.delayed += std::uint64_t{fate.delay > 0};
        }
        return fate;
    }
    Fate by_chance(const Chances& chances, const FateKey& key) {
        Fate fate = lose_or_delay(chances, key);
        if (config_->duplicate.value > 0 &&
            chances.duplicate.chance({key.position}, config_->duplicate)) {
            ++chance_.copied;
            fate.copied = {Cause::chance};
        }
        return fate;
    }
    /// A copy follows its original through the faults that hold messages back, with its own draws.
    void decide_copy(const Chances& chances, Sending copy, Fate& fate) {
        copy.key.position |= copy_bit;
        Fate own{.delay = chances.delay.between({copy.key.position}, 0, config_->max_delay.value)};
        for (LinkFault* fault : active_)
            if (!fate.is_lost() && holds_back(fault->fault().kind)) fault->decide(copy, own);
        fate.copy_delay = own.is_lost() ? 0 : own.delay;
        if (own.is_lost()) fate.copied = {}; // the queue of a rate limit is full
    }
    static constexpr bool holds_back(FaultKind kind) noexcept {
        return kind == FaultKind::delay || kind == FaultKind::reorder || kind == FaultKind::rate;
    }

    const RunConfig* config_;
    const Membership* members_;
    std::vector<LinkFault> faults_{};
    std::vector<LinkFault*> active_{};
    std::vector<Place> places_;
    ChanceCounts chance_{};
};

} // namespace promtact::engine
