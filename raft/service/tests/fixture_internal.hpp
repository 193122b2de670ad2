// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Real servers on threads of the test process, with real files and loopback sockets.
#pragma once

#include <future>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include <netinet/in.h>
#include <sys/socket.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/os/sys.hpp>
#include <promtact/client/client.hpp>
#include <promtact/service/server.hpp>
#include <promtact/wire/codec.hpp>
#include <promtact/wire/peer.hpp>

#include "temporary_directory.hpp"

namespace promtact::service {

using namespace std::chrono_literals;

/// The least that a peer must report after its hello.
inline wire::Report first_report(std::uint64_t member, std::uint64_t process = 1) {
    return {.process = process, .sightings = {{.member = member}}, .standing = wire::Standing{}};
}
using ::testing::HasSubstr;
using wire::Op;
using wire::Status;

inline client::Deadline patience() {
    return client::after(30s);
}

inline bool eventually(const std::function<bool()>& condition) {
    for (const auto deadline = patience(); !client::expired(deadline);
         std::this_thread::sleep_for(5ms)) {
        if (condition()) return true;
    }
    return false;
}

/// Sends what is queued and reads until the server closes the connection.
inline bool is_closed_by_server(client::Connection& connection) {
    const auto deadline = patience();
    while (connection.pump(deadline)) {
    }
    return !client::expired(deadline);
}

struct Service : ::testing::Test {
    struct Running {
        std::atomic<bool> stop = false;
        std::future<Result<void>> result{};
    };

    test_support::TemporaryDirectory directory;
    wire::ClusterFile file{
        .tick = 10ms, .election_ticks = 30, .request_timeout = 20s, .segment_bytes = 1U << 20};
    IoMode io = IoMode::automatic;
    MachineType machine{};
    SysCalls calls = real_sys_calls;
    std::function<void()> on_server_thread = [] {};
    std::vector<UniqueFd> reserved;
    std::map<std::uint64_t, Running> running;
    std::mutex mutex; // guards log
    std::string log;
    std::size_t log_skipped = 0;

    void SetUp() override {
        set_log_sink(
            [this](LogLevel level, std::string_view event, std::span<const LogField> fields) {
                const std::scoped_lock lock(mutex);
                log += format_log_line(0, level, event, fields) + "\n";
            });
    }

    void TearDown() override {
        for (auto& [id, server] : running)
            server.stop = true;
        while (!running.empty())
            stop(running.begin()->first);
        set_log_sink({});
        if (HasFailure()) std::fputs(log.c_str(), stderr);
    }

    /// The port stays bound, without listening, so that no other test is given it.
    std::string reserve_address() {
        const int fd =
            reserved.emplace_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)).get();
        sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
        socklen_t size = sizeof address;
        const int on = 1;
        EXPECT_EQ(::bind(fd, reinterpret_cast<sockaddr*>(&address), size), 0);
        EXPECT_EQ(::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
        EXPECT_EQ(::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size), 0);
        return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
    }

    /// For tests that an election would disturb: a busy host can stall a thread for longer than the
    /// usual timeout.
    void keep_the_leader() { file.election_ticks = 200; }

    void declare(std::uint64_t count) {
        for (std::uint64_t id = file.nodes.size() + 1; id <= count; ++id) {
            file.nodes.push_back(
                {id, reserve_address(), reserve_address(), reserve_address(),
                 directory.path() / std::to_string(id)});
        }
    }
    wire::NodeConfig& node(std::uint64_t id = 1) { return file.nodes.at(id - 1); }

    void start(std::uint64_t id) { start_as(id, id, file); }
    /// stop() and exit_of() know the server as `id`.
    void start_as(std::uint64_t id, std::uint64_t member, const wire::ClusterFile& cluster) {
        const ServerOptions options{
            .cluster = cluster,
            .id = member,
            .io = io,
            .stop = &running[id].stop,
            .machine = machine};
        running[id].result = std::async(std::launch::async, [this, options, table = calls] {
            const ScopedSysCalls scope(table);
            on_server_thread();
            return serve(options);
        });
    }

    /// Starts nodes 1 to `count` and waits until they are ready.
    void launch(std::uint64_t count = 1) {
        declare(count);
        for (std::uint64_t id = 1; id <= count; ++id)
            start(id);
        for (std::uint64_t id = 1; id <= count; ++id)
            ASSERT_TRUE(eventually([&] { return status(id).ready; }));
    }

    /// Waits for the server to end by itself. The context is empty after a clean exit.
    Error exit_of(std::uint64_t id) {
        running[id].result.wait_until(patience());
        running[id].stop = true;
        const Result<void> result = running.extract(id).mapped().result.get();
        return result ? Error{} : result.error();
    }
    void stop(std::uint64_t id) {
        running[id].stop = true;
        EXPECT_EQ(exit_of(id).context, "");
    }

    client::Client user() const {
        client::Options options = *client::options_for(file);
        options.timeout = 30s;
        return client::Client(options);
    }
    wire::NodeStatus status(std::uint64_t id = 1) {
        client::Options options = *client::options_for(file);
        options.attempt_timeout = 30s;
        return client::status_of(node(id).client, options).value_or({});
    }
    void lead(std::uint64_t id) {
        ASSERT_TRUE(
            eventually([&] { return user().call({.op = Op::transfer, .member = id}).ok(); }));
        ASSERT_TRUE(eventually([&] { return status(id).role == "leader"; }));
    }
    static client::Connection connect(const std::string& address, std::string_view first = {}) {
        auto connection = *client::Connection::open(address, patience());
        wire::Writer(connection.output()).raw(bytes_of(first));
        static_cast<void>(connection.flush().has_value()); // the server may have closed it already
        return connection;
    }
    /// One attempt, without retries or redirects.
    wire::Response ask(const wire::Request& request, std::uint64_t id = 1) {
        return *connect(node(id).client).call(request, patience());
    }
    /// Does what `ctl accept-loss` does, once the first of these members names that command.
    void accept_loss(const std::vector<std::uint64_t>& ids) {
        ASSERT_TRUE(eventually([&] {
            return status(ids[0]).problem.find("`ctl accept-loss`") != std::string::npos;
        })) << status(ids[0]).problem;
        for (const std::uint64_t id : ids)
            ASSERT_TRUE(eventually([&] { return status(id).id == id; }));
        for (const std::uint64_t id : ids)
            EXPECT_EQ(ask({.op = Op::accept_loss}, id).status, Status::ok);
    }
    std::string http(const std::string& line, std::uint64_t id = 1) {
        auto connection = connect(node(id).http, line + " HTTP/1.1\r\n\r\n");
        EXPECT_TRUE(is_closed_by_server(connection));
        return std::string(text_of(connection.input()));
    }
    double metric(const std::string& name, std::uint64_t id = 1) {
        const std::string page = http("GET /metrics", id);
        std::istringstream line(page.substr(page.find("\n" + name + " ")).substr(name.size() + 2));
        double value = 0;
        EXPECT_TRUE(line >> value) << name;
        return value;
    }
    /// Makes logs() ignore what has been logged so far.
    void skip_log() {
        const std::scoped_lock lock(mutex);
        log_skipped = log.size();
    }
    bool logs(const std::string& text) {
        return eventually([&] {
            const std::scoped_lock lock(mutex);
            return log.find(text, log_skipped) != std::string::npos;
        });
    }
};

} // namespace promtact::service
