// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Promtact's side of the benchmark: default settings, and writes deduplicated through sessions.
#include <algorithm>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/cluster/local_cluster.hpp>

#include "bench/service/load.hpp"

namespace promtact::harness::bench {
namespace {

class PromtactChannel final : public Channel {
  public:
    PromtactChannel(client::Connection opened, std::uint64_t session)
        : Channel(std::move(opened)), request_{.session = session} {}

    void send(bool write, const std::string& key, const std::string& value) override {
        ++request_.id;
        request_.op = write ? wire::Op::put : wire::Op::get;
        if (request_.session != 0) request_.first_unanswered = ++request_.number;
        request_.key = key;
        request_.value = value;
        connection.send(request_);
    }

    Result<Answers> collect() override {
        for (Answers answers;;) {
            PROMTACT_TRY_ASSIGN(const auto response, connection.next());
            if (!response) return answers;
            if (response->status == wire::Status::overloaded) {
                ++answers.overloaded;
                continue;
            }
            if (response->status != wire::Status::ok) {
                return Error{
                    Errc::refused, 0,
                    "promtact answered " + std::string(to_string(response->status))};
            }
            if (response->duplicate ||
                (request_.op == wire::Op::get && response->value != request_.value))
                return Error{Errc::corrupt, 0, "promtact gave a wrong answer for " + request_.key};
            ++answers.done;
        }
    }

  private:
    wire::Request request_;
};

class PromtactService final : public Service {
  public:
    explicit PromtactService(cluster::LocalCluster local) : local_(std::move(local)) {}

    // Also waits for the followers, so that none of them catches up during the peer's run.
    Result<std::string> leader() override {
        PROMTACT_TRY(local_.agreed_digest());
        PROMTACT_TRY_ASSIGN(const std::uint64_t id, local_.leader());
        return local_.file().find(id)->client;
    }

    Result<std::unique_ptr<Channel>> connect(const std::string& address, bool pipelined) override {
        const client::Deadline deadline = client::after(std::chrono::seconds(30));
        auto connection = client::Connection::open(address, deadline, local_.client_options().tls);
        if (!connection) return connection.error();
        wire::Response opened;
        // Pipelined load must fill the server's queue, not the window of a session.
        if (!pipelined) {
            const wire::Request open{.id = 1, .op = wire::Op::open_session};
            PROMTACT_TRY_ASSIGN(opened, connection->call(open, deadline));
            if (opened.session == 0)
                return Error{Errc::refused, 0, "open a session: " + opened.message};
        }
        return {std::make_unique<PromtactChannel>(std::move(*connection), opened.session)};
    }

    std::vector<process::Process*> members() override {
        return {local_.process(1), local_.process(2), local_.process(3)};
    }

    // Listing the directory costs the server nothing. Generations have a fixed width in the names.
    Result<Snapshots> snapshots(const std::string& leader) override {
        Snapshots found;
        for (const wire::NodeConfig& node : local_.file().nodes) {
            PROMTACT_TRY_ASSIGN(const auto names, list_directory(node.data_dir + "/snapshots"));
            for (const std::string& name : names) {
                if (name == "snapshot.tmp") found.writing = true;
                if (node.client == leader && name.ends_with(".snap"))
                    found.newest = std::max(found.newest, name);
            }
        }
        return found;
    }

  private:
    cluster::LocalCluster local_;
};

} // namespace

Result<std::unique_ptr<Service>> start_promtact(const std::filesystem::path& directory, bool tls) {
    PROMTACT_TRY_ASSIGN(auto local, cluster::LocalCluster::create(directory, {.tls = tls}));
    PROMTACT_TRY(local.up());
    return {std::make_unique<PromtactService>(std::move(local))};
}

} // namespace promtact::harness::bench
