// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <optional>
#include <thread>
#include <utility>
#include <variant>

#include <promtact/base/error_text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/sim/server.hpp>
#include <promtact/wire/stream.hpp>

#include "deployment_internal.hpp"
#include "packets_internal.hpp"

namespace promtact::sim {
namespace serving {

class Caller {
  public:
    Caller(wire::ClusterFile cluster, std::optional<wire::TlsContext> tls, std::uint32_t first)
        : cluster_(std::move(cluster)), tls_(std::move(tls)), node_(first) {}

    Result<std::string> call(std::string_view model, std::string_view input);

  private:
    Result<void> connect(wire::Deadline deadline);
    Result<Packet> receive(Sender sender, wire::Deadline deadline);
    Result<std::string> ask(std::string_view model, std::string_view input);

    const wire::ClusterFile cluster_;
    const std::optional<wire::TlsContext> tls_;
    std::uint32_t node_; // gets the next request
    std::optional<wire::Stream> stream_{};
    std::uint64_t tags_ = 0;
};

Result<Packet> Caller::receive(Sender sender, wire::Deadline deadline) {
    for (;;) {
        PROMTACT_TRY_ASSIGN(const auto next, decode(stream_->input(), sender));
        if (next) {
            stream_->consume(next->size);
            return next->packet;
        }
        PROMTACT_TRY(stream_->pump(deadline));
    }
}

/// Keeps a connection that the node has not closed. The hello shows that the node is responsive,
/// while another one can still be tried.
Result<void> Caller::connect(wire::Deadline deadline) {
    if (stream_ && stream_->read()) return {};
    const wire::NodeConfig& node = *cluster_.find(node_);
    deadline = std::min(deadline, wire::after(cluster_.silence_max()));
    PROMTACT_TRY_ASSIGN(
        stream_, wire::Stream::open(wire::dialable(node.client, node.peer), deadline, tls_));
    if (tls_ && stream_->tls()->remote_member() != node_)
        return Error{Errc::denied, 0, format_text("the certificate is not that of node {}", node_)};
    encode(Hello{.cluster = cluster_.id(), .to = node_}, stream_->output());
    PROMTACT_TRY_ASSIGN(const Packet packet, receive(Sender::unknown, deadline));
    const std::string_view refusal = std::get<Hello>(packet).refusal;
    if (refusal.empty()) return {};
    return Error{Errc::denied, 0, harness::printable(refusal)};
}

Result<std::string> Caller::ask(std::string_view model, std::string_view input) {
    encode(Question{++tags_, model, input}, stream_->output());
    // The node answers at its own timeout, unless it is gone.
    const Result<Packet> packet =
        receive(Sender::node, wire::after(cluster_.request_timeout + cluster_.silence_max()));
    const Answer* answer = packet ? std::get_if<Answer>(&*packet) : nullptr;
    if (answer != nullptr && answer->tag == tags_) return answer->result();
    return Error{
        Errc::indeterminate, 0, packet ? "the node sent another answer" : describe(packet.error())};
}

Result<std::string> Caller::call(std::string_view model, std::string_view input) {
    if (input.size() > input_bytes_max)
        return Error{Errc::invalid_argument, 0, "a request has at most 2 MiB"};
    const wire::Deadline deadline = wire::after(cluster_.request_timeout);
    std::optional<Error> failure; // what a node has said counts for more than a failure to connect
    for (std::size_t attempt = 1;; ++attempt) {
        const Result<void> connected = connect(deadline);
        if (connected) {
            Result<std::string> result = ask(model, input);
            if (result || result.error().code == Errc::invalid_argument) return result;
            failure = std::move(result).error();
        } else if (!failure) {
            const Error& cause = connected.error();
            failure = {Errc::not_found, 0, cause.sys_errno == 0 ? cause.context : describe(cause)};
        }
        stream_.reset();
        node_ = node_ % static_cast<std::uint32_t>(cluster_.nodes.size()) + 1;
        if (failure->code == Errc::indeterminate) break;
        // All have refused, as during an election.
        if (attempt % cluster_.nodes.size() == 0)
            std::this_thread::sleep_until(std::min(deadline, wire::after(cluster_.tick)));
        if (wire::expired(deadline)) break;
    }
    return *std::move(failure);
}

} // namespace serving

Result<Client> Client::open(const std::string& cluster_file, std::uint32_t first) {
    PROMTACT_TRY_ASSIGN(wire::ClusterFile cluster, serving::load_cluster(cluster_file, first));
    std::optional<wire::TlsContext> tls;
    if (cluster.tls && (cluster.tls->cert.empty() || cluster.tls->key.empty())) {
        return Error{
            Errc::format, 0, cluster_file + R"(: a client needs "cert" and "key" in "tls")"};
    }
    if (cluster.tls) {
        PROMTACT_TRY_ASSIGN(tls, wire::TlsContext::load(*cluster.tls));
    }
    return Client(std::make_unique<serving::Caller>(std::move(cluster), std::move(tls), first));
}

Client::Client(std::unique_ptr<serving::Caller> caller) : caller_(std::move(caller)) {}
Client::Client(Client&& other) noexcept = default;
Client& Client::operator=(Client&& other) noexcept = default;
Client::~Client() = default;

Result<std::string> Client::call_bytes(std::string_view model, std::string_view input) {
    return caller_->call(model, input);
}

} // namespace promtact::sim
