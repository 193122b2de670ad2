// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/base/choice.h>

#include "responder_internal.hpp"

namespace promtact::gates::peer {
namespace wire_test {

using namespace std::chrono_literals;

constexpr Token token{std::byte{1}, std::byte{2}};

Message random_message(std::uint64_t seed) {
    Message message{
        .kind = static_cast<Kind>(1 + promtact_choose_at(seed, 0) % 11),
        .reply = promtact_choose_at(seed, 1) % 2 == 1,
        .session = promtact_choose_at(seed, 2),
        .number = promtact_choose_at(seed, 3)};
    for (std::size_t i = 0; i < message.values.size(); ++i)
        message.values[i] = promtact_choose_at(seed, 4 + i);
    return message;
}

TEST(PeerWire, DecodesWhatItEncodedAndNothingNearIt) {
    for (std::uint64_t seed = 1; seed <= 30; ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        const Message message = random_message(seed);
        const Frame frame = encode(message, token);
        ASSERT_EQ(decode(frame, token), message);
        for (std::size_t bit = 0; bit < 8 * message_bytes; ++bit) {
            const auto mask = static_cast<std::byte>(1U << (bit % 8));
            Frame damaged = frame;
            damaged[bit / 8] ^= mask;
            ASSERT_FALSE(decode(damaged, token)) << "bit " << bit;
            Token other = token;
            other[bit / 8 % other.size()] ^= mask;
            ASSERT_FALSE(decode(frame, other)) << "token bit " << bit;
            ASSERT_FALSE(decode(std::span(frame).first(bit / 8), token));
        }
    }
}

TEST(PeerWire, ReadsAddressesAndTokensStrictly) {
    EXPECT_EQ(split_address("db1.example")->port, default_port);
    EXPECT_EQ(split_address("192.0.2.1:9")->port, 9);
    EXPECT_EQ(split_address("[::1]:9")->host, "::1");
    EXPECT_EQ(split_address("2001:db8::1")->host, "2001:db8::1");
    for (const char* bad :
         {"", ":1", "a:", "a:65536", "a:-1", "a:1x", "[::1", "[::1]9", "[]:1", "a b", "<a>"})
        EXPECT_FALSE(split_address(bad)) << bad;
    EXPECT_TRUE(parse_token(std::string(32, 'F')));
    for (const std::string& bad : {std::string(31, 'a'), std::string(31, 'a') + "g", std::string()})
        EXPECT_FALSE(parse_token(bad)) << bad;
}

class PeerResponder : public ::testing::Test {
  protected:
    Conversation greeted() {
        Conversation from{.session = ++sessions_};
        EXPECT_TRUE(responder_.answer(from, {.kind = Kind::hello, .number = 40}, time_));
        return from;
    }
    std::optional<Message> ask(Conversation& from, Kind kind, const Values& values) {
        return responder_.answer(from, {kind, false, from.session, from.number + 1, values}, time_);
    }
    Ledger ledger(std::uint64_t place) {
        Conversation reader = greeted();
        return Ledger::from(ask(reader, Kind::ledger_read, {place})->values);
    }

    Responder responder_{Time{}, [](std::string_view) {}};
    Time time_ = Time{} + 1h;
    std::uint64_t sessions_ = 0;
};

TEST_F(PeerResponder, RefusesRequestsThatAreReplayedReflectedOrEarly) {
    Conversation fresh{.session = 99};
    EXPECT_FALSE(ask(fresh, Kind::download, {}));
    EXPECT_FALSE(Responder::echo(fresh, {.kind = Kind::probe, .session = 99}));
    Conversation from = greeted();
    const Message status{.kind = Kind::status, .session = from.session, .number = 41};
    EXPECT_TRUE(responder_.answer(from, status, time_));
    EXPECT_FALSE(responder_.answer(from, status, time_));
    Conversation other = greeted();
    EXPECT_FALSE(responder_.answer(other, status, time_));
    const auto echo = Responder::echo(from, {.kind = Kind::probe, .session = from.session});
    ASSERT_TRUE(echo);
    EXPECT_FALSE(Responder::echo(from, *echo));
}

TEST_F(PeerResponder, KeepsALedgerAfterItsWriterIsGoneAndSaysHowItEnded) {
    for (const auto& [wait, ending] : {std::pair{0s, Ending::closed}, {30s, Ending::silent}}) {
        Conversation writer = greeted();
        ask(writer, Kind::ledger_open, {7, 100});
        EXPECT_TRUE(ask(writer, Kind::ledger_append, {1}));
        EXPECT_FALSE(ask(writer, Kind::ledger_append, {3}));
        responder_.disconnected(writer, time_ + wait);
        EXPECT_EQ(ledger(7).blocks, 1U);
        EXPECT_EQ(ledger(7).ending, ending);
    }
}

TEST_F(PeerResponder, ANewRunReplacesTheLedgerAndItsOldWriterCannotTouchIt) {
    Conversation before = greeted();
    Conversation after = greeted();
    ask(before, Kind::ledger_open, {7, 100});
    ask(after, Kind::ledger_open, {7, 101, 0, 0, 5000});
    EXPECT_FALSE(ask(before, Kind::ledger_append, {1}));
    ask(before, Kind::ledger_close, {1});
    EXPECT_EQ(ledger(7).values(), (Values{7, 101}));
}

TEST_F(PeerResponder, RefusesALedgerBeyondItsLimitAndEvictsNone) {
    for (std::uint64_t place = 1; place <= ledgers_max + 1; ++place) {
        Conversation writer = greeted();
        EXPECT_EQ(ask(writer, Kind::ledger_open, {place, 1})->values[0] == 1, place <= ledgers_max);
    }
    EXPECT_EQ(ledger(1).run, 1U);
}

} // namespace wire_test
} // namespace promtact::gates::peer
