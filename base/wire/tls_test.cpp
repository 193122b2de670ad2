// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/wire/tls.hpp>

#include "temporary_directory.hpp"

namespace promtact::wire {
namespace tls_test {

using ::testing::HasSubstr;

struct WireTls : ::testing::Test {
    test_support::TemporaryDirectory directory;
    std::string root = directory.path().string() + "/";
    std::optional<TlsSession> client;
    std::optional<TlsSession> server;

    void SetUp() override {
        for (const char* authority : {"ours", "other"})
            ASSERT_TRUE(generate_certificates(root + authority, std::vector<std::uint64_t>{1, 27}));
    }
    Result<TlsContext> load(const std::string& cert, const std::string& key) const {
        // A member loads only with its own CA. The foreign client trusts ours.
        const std::string ca = cert.starts_with("other/member") ? "other" : "ours";
        return TlsContext::load({root + ca + "/ca.pem", root + cert + ".pem", root + key + ".key"});
    }
    Result<void> connect(const std::string& from, const std::string& to) {
        client.emplace(*load(from, from), TlsSession::Side::connect);
        server.emplace(*load(to, to), TlsSession::Side::accept);
        Bytes flight;
        Bytes plain;
        for (TlsSession* side : {&*client, &*server, &*client, &*server})
            PROMTACT_TRY(side->receive(std::exchange(flight, {}), plain, flight));
        return {};
    }
};

TEST_F(WireTls, CarriesIdentitiesAndDataAndDetectsTampering) {
    ASSERT_TRUE(connect("ours/client", "ours/member-27"));
    EXPECT_EQ(client->remote_member(), 27U);
    EXPECT_EQ(server->remote_member(), 0U);
    const Bytes data(100'000, std::byte{7});
    Bytes sent;
    Bytes plain;
    Bytes back;
    ASSERT_TRUE(client->send(data, sent));
    ASSERT_TRUE(server->receive(std::span(sent).first(3), plain, back));
    ASSERT_TRUE(server->receive(std::span(sent).subspan(3), plain, back));
    EXPECT_TRUE(plain == data);
    sent.clear();
    ASSERT_TRUE(client->send(data, sent));
    sent[50] ^= std::byte{1};
    EXPECT_FALSE(server->receive(sent, plain, back));
}

TEST_F(WireTls, RefusesOtherAuthoritiesAndAClientAsServer) {
    EXPECT_THAT(connect("other/client", "ours/member-1").error().context, HasSubstr("TLS"));
    EXPECT_FALSE(server->established());
    EXPECT_FALSE(connect("ours/client", "other/member-1"));
    EXPECT_FALSE(client->established());
    EXPECT_FALSE(connect("ours/member-1", "ours/client"));
}

TEST_F(WireTls, NamesTheFileThatIsWrong) {
    EXPECT_THAT(
        load("absent", "ours/client").error().context, HasSubstr("absent.pem: No such file"));
    EXPECT_THAT(load("ours/member-1", "ours/client").error().context, HasSubstr("client.key"));
}

} // namespace tls_test
} // namespace promtact::wire
