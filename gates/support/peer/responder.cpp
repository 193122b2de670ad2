// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include <promtact/base/text/format.hpp>
#include <promtact/gates/format.hpp>

#include "responder_internal.hpp"

namespace promtact::gates::peer {
namespace {

// A host that has lost power closes nothing. A reset comes later, from its next boot or a proxy.
constexpr std::chrono::seconds prompt_close{1};

Message reply_to(const Message& request, const Values& values) {
    Message reply = request;
    reply.reply = true;
    reply.values = values;
    return reply;
}

// By Ending.
constexpr std::array ending_texts{
    "the writer fell silent", "the writer stopped", "the writer's disk failed",
    "the writer's host closed the connection"};

} // namespace

std::optional<Message> Responder::answer(Conversation& from, const Message& request, Time time) {
    const bool greeting = from.mode == Conversation::Mode::greeting;
    if (request.reply || greeting != (request.kind == Kind::hello)) return std::nullopt;
    if (!greeting && (request.session != from.session || request.number != from.number + 1))
        return std::nullopt;
    from.number = request.number;
    const std::optional<Values> values = perform(from, request, time);
    if (!values) return std::nullopt;
    return reply_to(request, *values);
}

std::optional<Values> Responder::perform(Conversation& from, const Message& request, Time time) {
    const std::uint64_t first = request.values[0];
    switch (request.kind) {
    case Kind::hello: {
        from.mode = Conversation::Mode::requests;
        const auto left = std::chrono::duration_cast<std::chrono::seconds>(end_ - time).count();
        return Values{
            from.session, boot_, static_cast<std::uint64_t>(std::max<std::int64_t>(left, 0))};
    }
    case Kind::probe:
    case Kind::altered:
        return std::nullopt;
    case Kind::status:
        return Values{from.probes, from.mtu};
    case Kind::upload:
        from.mode = Conversation::Mode::upload;
        return Values{};
    case Kind::download:
        from.mode = Conversation::Mode::download;
        return Values{};
    case Kind::ledger_open:
        return Values{open_ledger(from, request.values) ? 1U : 0U};
    case Kind::ledger_append: {
        Ledger* const ledger = ledger_of(from);
        if (ledger == nullptr || first != ledger->blocks + 1) return std::nullopt;
        from.appended = time;
        return Values{++ledger->blocks};
    }
    case Kind::ledger_close:
        close_ledger(from, Ledger::ending_from(first));
        return Values{};
    case Kind::ledger_read:
        return (ledgers_.contains(first) ? ledgers_.at(first) : Ledger{}).values();
    case Kind::ledger_forget:
        ledgers_.erase(first);
        return Values{};
    }
    return std::nullopt;
}

std::optional<Message> Responder::echo(Conversation& from, const Message& request) {
    if (request.reply || request.kind != Kind::probe || request.session != from.session ||
        from.mode != Conversation::Mode::requests)
        return std::nullopt;
    ++from.probes;
    return reply_to(request, {wall_clock_ns(), std::exchange(from.altered_probes, 0)});
}

Message Responder::altered(const Conversation& from) {
    return {.kind = Kind::altered, .reply = true, .session = from.session};
}

void Responder::disconnected(Conversation& from, Time time) {
    close_ledger(from, time - from.appended < prompt_close ? Ending::closed : Ending::silent);
}

bool Responder::open_ledger(Conversation& from, const Values& values) {
    Ledger ledger = Ledger::from(values);
    const bool room = ledgers_.size() < ledgers_max || ledgers_.contains(ledger.place);
    if (!room || ledger.run == 0 || from.run != 0) return false;
    ledger.blocks = 0;
    ledger.ending = Ending::silent;
    ledgers_[ledger.place] = ledger;
    from.place = ledger.place;
    from.run = ledger.run;
    log_("plug pull: a writer has started");
    return true;
}

Ledger* Responder::ledger_of(const Conversation& from) {
    const auto found = ledgers_.find(from.place);
    return found != ledgers_.end() && found->second.run == from.run ? &found->second : nullptr;
}

void Responder::close_ledger(Conversation& from, Ending ending) {
    if (Ledger* const ledger = ledger_of(from)) {
        ledger->ending = ending;
        const char* const text = ending_texts[static_cast<std::size_t>(ending)];
        log_(format_text("plug pull: {} after {} blocks", text, grouped(ledger->blocks)));
    }
    from.run = 0;
}

} // namespace promtact::gates::peer
