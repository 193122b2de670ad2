// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The client's retry rules against a real server, through a relay that loses or alters responses.
#include <netinet/in.h>
#include <sys/socket.h>

#include "fixture_internal.hpp"

namespace promtact::cluster {
namespace client_test {

// Forwards one request at a time. When the filter returns false, the connection closes instead of
// delivering the response.
class Relay {
  public:
    using Filter = std::function<bool(const wire::Request&, wire::Response&)>;

    Relay(const client::Options& server, Filter filter)
        : server_(server), filter_(std::move(filter)) {
        sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
        socklen_t size = sizeof address;
        EXPECT_EQ(::bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), size), 0);
        EXPECT_EQ(::listen(listener_.get(), 8), 0);
        ::getsockname(listener_.get(), reinterpret_cast<sockaddr*>(&address), &size);
        address_ = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
        thread_ = std::thread([this] {
            while (const UniqueFd socket{::accept(listener_.get(), nullptr, nullptr)})
                serve(socket.get());
        });
    }
    ~Relay() {
        ::shutdown(listener_.get(), SHUT_RDWR);
        thread_.join();
    }

    [[nodiscard]] Client connect(std::chrono::milliseconds attempt = 20s) const {
        return Client({.addresses = {address_}, .timeout = 20s, .attempt_timeout = attempt});
    }

  private:
    void serve(int fd) {
        wire::Bytes bytes;
        for (std::byte next{}; ::recv(fd, &next, 1, 0) == 1;) {
            bytes.push_back(next);
            const auto frame = *wire::parse_frame(bytes);
            if (!frame) continue;
            const wire::Request request = *wire::decode_request(frame->payload);
            client::Reply reply = server_.call(request);
            reply.id = request.id;
            if (!filter_(request, reply)) return;
            bytes.clear();
            wire::encode(reply, bytes);
            ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
            bytes.clear();
        }
    }

    Client server_;
    Filter filter_;
    UniqueFd listener_{::socket(AF_INET, SOCK_STREAM, 0)};
    std::string address_{};
    std::thread thread_{};
};

class ServiceClient : public ClusterFixture {
  protected:
    void SetUp() override {
        layout.nodes = 1;
        ASSERT_TRUE(ok(up()));
    }
    void expire(std::uint64_t session) {
        EXPECT_TRUE(ok(Client(options).call({.op = Op::close_session, .session = session})));
    }
    int seen = 0;
};

TEST_F(ServiceClient, RetriesALostResponseWithoutApplyingTheWriteAgain) {
    const Relay relay(options, [&](auto& request, auto&) {
        return request.op != Op::compare_and_set || ++seen > 2;
    });
    const client::Reply reply = relay.connect().compare_and_set("key", std::nullopt, "value");
    EXPECT_TRUE(ok(reply));
    EXPECT_TRUE(reply.duplicate);
    EXPECT_EQ(reply.attempts, 3U);
}

TEST_F(ServiceClient, WaitsLongerForAMemberThatIsSlow) {
    const Relay relay(options, [](auto&, auto&) {
        std::this_thread::sleep_for(30ms);
        return true;
    });
    const client::Reply reply = relay.connect(10ms).put("key", "value");
    EXPECT_TRUE(ok(reply));
    EXPECT_FALSE(reply.found);
}

TEST_F(ServiceClient, ReplacesAnExpiredSessionWhenNothingIsInDoubt) {
    const Relay relay(options, [&](auto& request, auto& response) {
        if (request.op == Op::open_session && ++seen == 1) expire(response.session);
        return true;
    });
    EXPECT_TRUE(ok(relay.connect().compare_and_set("key", std::nullopt, "value")));
}

TEST_F(ServiceClient, ReportsUnknownWhenTheSessionExpiresAfterALostResponse) {
    const Relay relay(options, [&](auto& request, auto&) {
        if (request.op != Op::put || ++seen > 1) return true;
        expire(request.session);
        return false;
    });
    Client client = relay.connect();
    EXPECT_EQ(client.put("key", "first").outcome, Outcome::unknown);
    EXPECT_TRUE(ok(client.compare_and_set("key", "first", "second")));
}

TEST_F(ServiceClient, KeepsNoBackupThatFailsItsChecksum) {
    const Relay relay(options, [](auto&, auto& response) {
        if (!response.value.empty()) response.value[0] ^= 1;
        return true;
    });
    EXPECT_EQ(relay.connect().backup(scratch / "backup").error().code, Errc::corrupt);
    EXPECT_THAT(scratch.names(), ::testing::ElementsAre("cluster"));
}

TEST_F(ServiceClient, ReportsFailureWhenNothingCanHaveHappened) {
    Client client(options);
    EXPECT_EQ(client.put("", "value").status, wire::Status::invalid);
    EXPECT_EQ(client.put("key", std::string(3 << 20, 'x')).status, wire::Status::too_large);
    EXPECT_EQ(client.compare_and_set("key", "other", "value").outcome, Outcome::failure);
    options.cluster = wire::random_cluster_id();
    EXPECT_EQ(Client(options).put("key", "value").status, wire::Status::wrong_cluster);

    Client brief = only(1, 300ms);
    ASSERT_TRUE(eventually([&] { return brief.put("key", "value").ok(); }));
    ASSERT_TRUE(local->kill({1}));
    const client::Reply reply = brief.put("key", "late");
    EXPECT_EQ(reply.outcome, Outcome::failure);
    EXPECT_FALSE(reply.answered);
}

TEST_F(ServiceClient, RequestsOutOfOrderAreDeduplicatedAcrossARestart) {
    Client client(options);
    const std::uint64_t session = client.call({.op = Op::open_session}).session;
    const auto put = [&](std::uint64_t number, std::uint64_t first) {
        return client.call(
            {.op = Op::put,
             .session = session,
             .number = number,
             .first_unanswered = first,
             .key = "key",
             .value = std::to_string(number)});
    };
    EXPECT_TRUE(ok(put(3, 2)));
    EXPECT_TRUE(ok(put(2, 2)));
    EXPECT_EQ(put(1, 1).status, wire::Status::stale_request);
    ASSERT_TRUE(local->kill({1}));
    ASSERT_TRUE(ok(up()));
    EXPECT_TRUE(put(3, 2).duplicate);
    EXPECT_EQ(client.get("key").value, "2");
}

} // namespace client_test
} // namespace promtact::cluster
