// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/wire/client.hpp>
#include <promtact/wire/peer.hpp>

#include "hostile_bytes.hpp"
#include "test_paths.hpp"

namespace promtact::wire {
namespace codec_test {

Bytes framed(const auto& value) {
    Bytes bytes;
    encode(value, bytes);
    return bytes;
}

std::span<const std::byte> payload(const Bytes& frame) {
    return parse_frame(frame)->value().payload;
}

raft::Message random_message(std::uint64_t seed) {
    auto draw = [seed, n = 0U]() mutable {
        return promtact_choose(seed, PROMTACT_PURPOSE_WORKLOAD, 0, n++);
    };
    raft::Message m{
        static_cast<raft::MessageType>(seed % raft::message_types), draw() % 2 == 0,
        draw() % 2 == 0};
    for (auto* field :
         {&m.from, &m.to, &m.term, &m.index, &m.log_term, &m.commit, &m.hint, &m.hint_term,
          &m.context}) {
        *field = draw();
    }
    raft::EntriesBuilder entries(1 + draw() % 1000, 4, 400);
    for (std::uint8_t i = 0; i < static_cast<std::uint8_t>(seed % 4); ++i)
        entries.push(i + 1U, raft::EntryKind{i}, Bytes(draw() % 100, std::byte{i}));
    if (seed % 4 != 0) m.entries = entries.build();
    const raft::SnapshotMeta meta{draw(), draw(), raft::make_configuration({1, 2}, {3}), draw()};
    const raft::SnapshotChunk chunk{meta, draw(), 5, Bytes(5, std::byte{7})};
    if (seed % 3 == 0) m.chunk = std::make_shared<raft::SnapshotChunk>(chunk);
    return m;
}

Response full_response() {
    const NodeStatus node{
        {std::byte{1}},
        2,
        "leader",
        true,
        3,
        4,
        5,
        6,
        7,
        8,
        9,
        10,
        11,
        "d",
        "s",
        "v",
        {{1, "a:1", "a:2", true, 12, false}}};
    return {1,   Status::mismatch,        true, false, true, 2, 3, 4, 5, "v", "a:2",
            "m", {{"k", "v"}, {"l", ""}}, node};
}

TEST(WireFrame, WaitsForEveryPrefixAndAcceptsNoFlippedBit) {
    Bytes bytes = framed(Request{.op = Op::get, .key = "key"});
    ASSERT_EQ(parse_frame(bytes)->value().size(), bytes.size());
    for (std::size_t size = 0; size < bytes.size(); ++size)
        EXPECT_FALSE(parse_frame(std::span(bytes).first(size))->has_value());
    for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
        Bytes damaged = bytes;
        damaged[bit / 8] ^= std::byte{1} << (bit % 8);
        const auto frame = parse_frame(damaged);
        EXPECT_FALSE(frame && frame->has_value()) << bit;
    }
}

TEST(WireFrame, TheProtocolPageShowsTheRealBytes) {
    std::istringstream page(
        *read_text_file(test_source_path("docs/service/protocol.md"), promtact::Bytes{1U << 20}));
    std::string shown;
    for (std::string line; std::getline(page, line);) {
        if (const auto note = line.find("  # "); note != std::string::npos)
            shown += line.substr(0, note);
    }
    std::erase(shown, ' ');
    Bytes real = framed(Request{
        .id = 7,
        .op = Op::put,
        .session = 5,
        .number = 1,
        .first_unanswered = 1,
        .key = "k",
        .value = "hi"});
    encode(Response{.id = 7, .leader = 2, .term = 3, .index = 6}, real);
    EXPECT_EQ(shown, strings::hex(real));
}

TEST(WireCodec, ClientMessagesRoundTrip) {
    const std::string binary("\0\xff\n", 3);
    for (const Request& request : std::vector<Request>{
             {.id = 1, .op = Op::put, .cluster = {std::byte{9}}, .key = binary, .value = binary},
             {.op = Op::remove, .session = 2, .number = 4, .first_unanswered = 3, .key = "k"},
             {.op = Op::get, .stale = true, .key = "k"},
             {.op = Op::status},
             {.op = Op::compare_and_set, .key = "k", .value = "v"},
             {.op = Op::compare_and_set, .key = "k", .expected = ""},
             {.op = Op::range, .key = "a", .end = "b", .limit = 3},
             {.op = Op::open_session},
             {.op = Op::close_session, .session = 2},
             {.op = Op::keep_alive, .session = 2, .first_unanswered = 3},
             {.op = Op::member_add, .member = 4, .peer_address = "a:1", .client_address = "a:2"},
             {.op = Op::member_promote, .force = true, .member = 4},
             {.op = Op::member_remove, .member = 4},
             {.op = Op::transfer, .member = 4},
             {.op = Op::command, .session = 2, .number = 4, .first_unanswered = 3, .value = binary},
             {.op = Op::query, .stale = true, .value = binary},
             {.op = Op::barrier},
             {.op = Op::accept_loss},
             {.op = Op::backup, .offset = 1ULL << 40}}) {
        EXPECT_EQ(*decode_request(payload(framed(request))), request) << to_string(request.op);
    }
    EXPECT_EQ(*decode_response(payload(framed(full_response()))), full_response());
}

TEST(WireCodec, PeerMessagesKeepEveryField) {
    for (std::uint64_t seed = 0; seed < 1000; ++seed) {
        const raft::Message message = random_message(seed);
        ASSERT_EQ(digest(*decode_message(payload(framed(message)))), digest(message)) << seed;
    }
    const Hello hello{{std::byte{1}}, 2, 3, "settings", "a:1", {{2, 4}, {5, 6}}};
    EXPECT_EQ(*decode_hello(payload(framed(hello))), hello);
}

TEST(WireCodec, AReportOnlyAppendsToThatOfEarlierReleases) {
    const Report earlier{1, 2, 3, {{4, 5}}};
    Report report{
        1, 2, 3, {{4, 5}}, true, 6, 7, 8, 9, "text", {{1, 2, 3, 4, {5, 6}}}, {{{7, 8}, 9}}};
    EXPECT_EQ(*decode_report(payload(framed(report))), report);
    report.terms[0].sequel = 10;
    report.standing = {11, 12, true, false};
    report.disk_full = report.wants_brief = true;
    const std::size_t common = framed(earlier).size() - frame_header_bytes;
    Bytes bytes = framed(report);
    bytes.push_back(std::byte{1}); // from a later release
    const auto whole = std::span(bytes).subspan(frame_header_bytes);
    EXPECT_EQ(*decode_report(whole), report);
    EXPECT_EQ(*decode_report(whole.first(common)), earlier);
    for (std::size_t size = common + 1; size < whole.size() - 1; ++size)
        EXPECT_FALSE(decode_report(whole.first(size))) << size;
}

TEST(WireCodec, FalseLengthsAllocateLittle) {
    const auto peak = [](const Bytes& frame, auto decode) {
        return test_support::memory_for_hostile_bytes(
            payload(frame), [&](auto bytes) { return decode(bytes).has_value(); });
    };
    EXPECT_LT(peak(framed(Request{.op = Op::put, .key = "k"}), decode_request), 16'384U);
    EXPECT_LT(peak(framed(full_response()), decode_response), 16'384U);
    EXPECT_LT(peak(framed(random_message(3)), decode_message), 16'384U);
}

} // namespace codec_test
} // namespace promtact::wire
