// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Test fixture: a cluster of the built program in a temporary directory.
#pragma once

#include <fstream>
#include <iostream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/cluster/local_cluster.hpp>
#include <promtact/cluster/writers.hpp>

#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::cluster {

using namespace std::chrono_literals;
using client::Client;
using client::Outcome;
using ::testing::HasSubstr;
using wire::Op;

template <class T>
::testing::AssertionResult ok(const Result<T>& result) {
    if (result) return ::testing::AssertionSuccess();
    return ::testing::AssertionFailure() << describe(result.error());
}

inline ::testing::AssertionResult ok(const client::Reply& reply) {
    return ok(reply.ok() ? Result<void>{} : reply.error());
}

class ClusterFixture : public ::testing::Test {
  protected:
    ClusterFixture() { server_program() = test_build_path("bin/promtact"); }

    void TearDown() override {
        if (!HasFailure() || !local) return;
        for (const wire::NodeConfig& node : local->file().nodes) {
            std::ifstream log(local->log_path(node.id));
            for (std::string line; std::getline(log, line);)
                std::cerr << "node " << node.id << ": " << line << '\n';
        }
    }

    Result<void> create(const char* name = "cluster") {
        PROMTACT_TRY_ASSIGN(local, LocalCluster::create(scratch / name, layout, launch));
        options = local->client_options();
        return {};
    }

    Result<void> up() {
        if (!local) PROMTACT_TRY(create());
        PROMTACT_TRY_ASSIGN(leader, local->up());
        follower = leader % layout.nodes + 1;
        return {};
    }

    [[nodiscard]] const wire::NodeConfig& node(std::uint64_t id) const {
        return *local->file().find(id);
    }

    /// A client that talks to this node only.
    [[nodiscard]] Client only(std::uint64_t id, std::chrono::nanoseconds timeout = 20s) const {
        return Client(
            {.addresses = {node(id).client},
             .tls = options.tls,
             .timeout = timeout,
             .follow_leader = false});
    }

    /// Writes go on, none is lost or applied twice, and the replicas agree.
    Result<void> intact(Writers& writers) {
        PROMTACT_TRY(writers.advance(5));
        PROMTACT_TRY_ASSIGN(const Audit audit, writers.audit(options));
        PROMTACT_TRY(local->agreed_digest());
        EXPECT_EQ(audit.failed + audit.unknown, 0U);
        return audit.check();
    }

    test_support::TemporaryDirectory scratch{};
    Layout layout{.settings = {.tick = 30ms, .segment_bytes = 1U << 20U}};
    Launch launch{.timeout = 20s};
    std::optional<LocalCluster> local{};
    client::Options options{};
    std::uint64_t leader = 0; // when up() returned
    std::uint64_t follower = 0;
};

} // namespace promtact::cluster
