// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Host names, in network and mount namespaces where the only name server is the test's own.
#include <cstring>
#include <fstream>

#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>

#include "fixture_internal.hpp"

namespace promtact::service {
namespace names_kernel_test {

struct ServiceNames : Service {
    void overlay(const std::string& name, const std::string& text) {
        std::ofstream(directory.path() / name) << text;
        const std::string source = directory.path() / name;
        ASSERT_EQ(::mount(source.c_str(), ("/etc/" + name).c_str(), nullptr, MS_BIND, nullptr), 0);
    }

    /// Threads that `body` starts inherit the namespaces. The name server never answers.
    void isolated(const std::string& hosts, const std::function<void()>& body) {
        std::thread([&] {
            if (::unshare(CLONE_NEWNET | CLONE_NEWNS) != 0) GTEST_SKIP() << "unsupported: unshare";
            for (const char* path : {"/etc/hosts", "/etc/resolv.conf", "/etc/nsswitch.conf"})
                if (!std::ifstream(path)) GTEST_SKIP() << "unsupported: no " << path;
            ASSERT_EQ(::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr), 0);
            const UniqueFd dns(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
            ifreq loopback{};
            std::string_view("lo").copy(loopback.ifr_name, 2);
            loopback.ifr_flags = IFF_UP;
            ASSERT_EQ(::ioctl(dns.get(), SIOCSIFFLAGS, &loopback), 0);
            const sockaddr_in at{AF_INET, htons(53), {htonl(INADDR_LOOPBACK)}, {}};
            ASSERT_EQ(::bind(dns.get(), reinterpret_cast<const sockaddr*>(&at), sizeof at), 0);
            overlay("hosts", hosts);
            overlay("nsswitch.conf", "hosts: files dns\n");
            overlay("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n");
            file.insecure = true;
            if (!HasFailure()) body();
        }).join();
    }
};

// A lookup takes 150 s here, far beyond the fixture's patience.
TEST_F(ServiceNames, ANameThatNeverResolvesDelaysNoOtherPeerNoClientAndNoShutdown) {
    isolated("127.0.0.1 n2.test n3.test\n", [this] {
        declare(3);
        launch(3);
        for (const std::uint64_t id : {1U, 2U, 3U})
            stop(id);
        file.cluster_id = file.id();
        for (wire::NodeConfig& one : file.nodes) {
            one.peer.replace(0, 9, "n" + std::to_string(one.id) + ".test");
            one.client.replace(0, 9, "n" + std::to_string(one.id) + ".test");
        }
        start(2);
        start(3);
        EXPECT_TRUE(user().put("k", "v").ok());
        EXPECT_TRUE(logs("address=" + node(1).peer + " reason=\"the resolver has not answered\""));
        running[2].stop = true;
        EXPECT_EQ(running[2].result.wait_until(patience()), std::future_status::ready);
    });
}

TEST_F(ServiceNames, AClientGetsPastTheAddressesOfANameThatDropPacketsOrNeverAnswer) {
    isolated("127.0.0.2 kv.test\n127.0.0.3 kv.test\n127.0.0.4 kv.test\n", [this] {
        if (!std::ifstream("/etc/host.conf")) GTEST_SKIP() << "unsupported: no /etc/host.conf";
        overlay("host.conf", "multi on\n");
        declare(1);
        node().client = "127.0.0.4:7000";
        launch();
        std::vector<UniqueFd> useless;
        for (const int backlog : {0, 16}) {
            const in_addr_t host = INADDR_LOOPBACK + (backlog == 0 ? 1 : 2);
            const sockaddr_in at{AF_INET, htons(7000), {htonl(host)}, {}};
            const int fd =
                useless.emplace_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)).get();
            ASSERT_EQ(::bind(fd, reinterpret_cast<const sockaddr*>(&at), sizeof at), 0);
            ASSERT_EQ(::listen(fd, backlog), 0);
        }
        const auto queued = connect("127.0.0.2:7000"); // further handshakes are dropped
        client::Client client(
            {.addresses = {"kv.test:7000"}, .timeout = 30s, .attempt_timeout = 300ms});
        EXPECT_TRUE(client.get("k").ok());
    });
}

TEST_F(ServiceNames, FoundersWaitForANameThatNeverResolvesAsForAnAbsentNode) {
    isolated("127.0.0.1 n2.test n3.test\n", [this] {
        declare(3);
        for (wire::NodeConfig& one : file.nodes)
            one.peer.replace(0, 9, "n" + std::to_string(one.id) + ".test");
        start(2);
        start(3);
        EXPECT_TRUE(logs("waiting for node 1 before founding"));
        EXPECT_TRUE(logs("no leader: waiting for member 1"));
        EXPECT_EQ(status(2).term + status(3).term, 0U);
    });
}

TEST_F(ServiceNames, AMemberThatOtherHostsCannotReachIsNotReadyAndDoesNotKeepLeading) {
    isolated("127.0.1.1 n1.test\n10.9.0.2 n2.test\n", [this] {
        const UniqueFd control(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
        ifreq alias{};
        std::string_view("lo:1").copy(alias.ifr_name, 4);
        const sockaddr_in address{AF_INET, 0, {htonl(0x0a09'0002)}, {}};
        std::memcpy(&alias.ifr_addr, &address, sizeof address);
        ASSERT_EQ(::ioctl(control.get(), SIOCSIFADDR, &alias), 0);
        declare(2);
        node(1).peer.replace(0, 9, "n1.test");
        node(1).client.replace(0, 9, "n1.test");
        node(2).peer.replace(0, 9, "n2.test");
        file.cluster_id = file.id();
        start(1);
        start(2);
        ASSERT_TRUE(user().put("k", "v").ok());
        stop(1);
        stop(2);
        skip_log();
        file.founded = true;
        start(1);
        node(1).peer = reserve_address(); // as from another host, member 2 cannot dial it
        start(2);
        EXPECT_TRUE(
            eventually([&] { return status(1).problem.starts_with("n1.test resolves to"); }));
        EXPECT_TRUE(
            eventually([&] { return user().call({.op = Op::transfer, .member = 1}).ok(); }));
        EXPECT_TRUE(logs("unfit to lead"));
        EXPECT_TRUE(eventually([&] { return status(2).role == "leader" && status(2).ready; }));
    });
}

TEST_F(ServiceNames, AHostNameThatResolvesToLoopbackIsNamed) {
    isolated("127.0.1.1 n1.test\n127.0.0.1 n2.test\n", [this] {
        declare(2);
        node(1).peer.replace(0, 9, "n1.test");
        node(2).peer.replace(0, 9, "n2.test");
        start(1);
        const std::string cause = "n1.test resolves to the loopback address 127.0.1.1";
        EXPECT_TRUE(logs(cause));
        EXPECT_TRUE(logs("Connection refused (resolved to 127.0.0.1)"));
        EXPECT_THAT(http("GET /readyz"), HasSubstr(cause));
    });
}

} // namespace names_kernel_test
} // namespace promtact::service
