// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <random>
#include <sstream>

#include <gtest/gtest.h>

#include <promtact/http/client.hpp>
#include <promtact/http/responder.hpp>

namespace promtact::http::http_test {
namespace {

constexpr std::size_t limit = 64 << 10;

Page echo_path(std::string_view path) {
    return {"200 OK", std::string(path)};
}

std::uint32_t status_of(const std::string& request) {
    return parse_response(respond(request, echo_path).value(), false, limit).value().status;
}

void expect_only_whole(std::string_view whole, const std::string& body) {
    const Response response = parse_response(whole, false, limit).value();
    EXPECT_EQ(response.status, 200U);
    EXPECT_EQ(response.body, body);
    for (std::size_t size = 0; size < whole.size(); ++size) {
        ASSERT_FALSE(parse_response(whole.substr(0, size), false, limit).has_value()) << size;
        ASSERT_EQ(parse_response(whole.substr(0, size), true, limit).value().status, 0U) << size;
    }
}

TEST(Http, OnlyAWholeRequestIsAnswered) {
    const std::string request = get_request("host", "/page?query");
    for (std::size_t size = 0; size < request.size(); ++size)
        EXPECT_FALSE(respond(request.substr(0, size), echo_path).has_value()) << size;
    expect_only_whole(respond(request, echo_path).value(), "/page");
    EXPECT_TRUE(respond("HEAD /page HTTP/1.0\n\n", echo_path).value().ends_with(": 5\r\n\r\n"));
}

TEST(Http, BadRequestsGetTheirStatus) {
    EXPECT_EQ(status_of("GET /\r\n\r\n"), 400U);
    EXPECT_EQ(status_of("PUT / HTTP/1.1\r\n\r\n"), 405U);
    EXPECT_FALSE(respond(std::string(request_bytes_max, 'x'), echo_path).has_value());
    EXPECT_EQ(status_of(std::string(request_bytes_max + 1, 'x')), 431U);
}

TEST(Http, OnlyAWholeResponseHasAStatus) {
    expect_only_whole("HTTP/1.1 200 OK\r\ncontent-LENGTH: 2\r\n\r\nok", "ok");
    EXPECT_FALSE(parse_response("HTTP/1.0 503 Busy\r\n\r\n", false, limit).has_value());
    EXPECT_EQ(parse_response("HTTP/1.0 503 Busy\r\n\r\n", true, limit).value().status, 503U);
    EXPECT_EQ(parse_response("HTTP/1.1 204 None\r\n\r\n", false, limit).value().status, 204U);
    EXPECT_EQ(parse_response("-ERR wrong number\r\n", false, limit).value().status, 0U);
}

TEST(Http, AnyChunksJoinToTheirBody) {
    const int seed = ::testing::UnitTest::GetInstance()->random_seed();
    SCOPED_TRACE("--gtest_random_seed=" + std::to_string(seed));
    std::mt19937 random(static_cast<unsigned>(seed));
    for (int round = 0; round < 100; ++round) {
        std::ostringstream whole;
        whole << "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" << std::hex;
        std::string body;
        while (random() % 4 != 0) {
            std::string chunk(1 + random() % 40, ' ');
            for (char& c : chunk)
                c = std::string_view("0\r\n")[random() % 3]; // looks like the last chunk
            whole << chunk.size() << (random() % 2 == 0 ? ";a=b\r\n" : "\r\n") << chunk << "\r\n";
            body += chunk;
        }
        whole << (random() % 2 == 0 ? "0\r\nTrailer: a\r\n\r\n" : "0\r\n\r\n");
        expect_only_whole(whole.str(), body);
    }
}

TEST(Http, AnEndlessResponseEndsAtTheLimit) {
    const std::string endless(limit, 'x');
    const Response cut = parse_response("HTTP/1.1 200 OK\r\n\r\n" + endless, false, limit).value();
    EXPECT_EQ(cut.status, 200U);
    EXPECT_TRUE(cut.truncated);
    EXPECT_EQ(parse_response("HTTP/1.1 200 OK" + endless, false, limit).value().status, 0U);
}

} // namespace
} // namespace promtact::http::http_test
