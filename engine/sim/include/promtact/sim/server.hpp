// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs one sim::Node in your own process, with real files, timers and TCP:
//
//     auto server = sim::Server::start(sim::node_protocol<MyNode>("my"), {.id = 1});
//     auto output = server->call({.command = sim::Command::write, .key = "1", .value = "42"});
//
// Link promtact::sim_main. docs/simulate/serve.md describes the cluster file and the guarantees.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/workloads.hpp>

namespace promtact::sim {

struct ServerOptions {
    std::string cluster_file = "cluster.json";
    std::uint32_t id = 0;
    std::vector<Setting> settings{}; // what NodeBase::setting() returns
};

namespace serving {
class Service;
class Caller;

/// Decodes an answer. Errors: those of the answer; indeterminate, if it is no Output
template <class Model>
Result<typename Model::Output> output_in(Result<std::string> answer) {
    if (!answer) return std::move(answer).error();
    auto output = detail::Encoding<typename Model::Output>::decode(*answer);
    if (!output) return Error{Errc::indeterminate, 0, "the reply cannot be decoded"};
    return *std::move(output);
}
} // namespace serving

/// One running node, whose handlers run on a thread of its own. Any thread may call it.
///
/// A request is an operation of the node's model: StringMap, unless the node is a ModelNode of
/// another. A plain Node takes keys and values that are decimal numbers. A request fails with:
///   indeterminate     it may have taken effect, or may do so later
///   refused           the node called reject(); like those below, it had no effect
///   busy              the cluster file's "queueCapacity" is used up
///   invalid_argument  the node cannot take it
///   cancelled         the server had stopped
class Server {
  public:
    /// Creates the data directory of a new node. Errors: refused, unless it is missing or empty
    static Result<void> initialise(const Protocol& protocol, const ServerOptions& options);
    /// Returns once the node listens and on_start() has taken effect.
    /// Errors: format, invalid_argument (the options); refused (the data directory is not this
    /// node's); busy (it is in use); those of wait()
    static Result<Server> start(const Protocol& protocol, const ServerOptions& options);

    Server(Server&& other) noexcept;
    Server& operator=(Server&& other) noexcept;
    /// Calls stop(), and waits. Requires: it is not called from a `done` of submit()
    ~Server();

    /// Calls `done` once: on this thread if the request is not queued, and otherwise on the node's,
    /// which it must not block.
    template <class Model = StringMap>
    void submit(
        const typename Model::Input& input,
        std::type_identity_t<std::function<void(Result<typename Model::Output>)>> done) {
        submit_bytes(
            Model::name, detail::Encoding<typename Model::Input>::encode(input),
            [typed = std::move(done)](Result<std::string> answer) {
                typed(serving::output_in<Model>(std::move(answer)));
            });
    }
    /// Submits, and waits for the outcome. Requires: it is not called from a `done` of submit()
    template <class Model = StringMap>
    Result<typename Model::Output> call(const typename Model::Input& input) {
        return serving::output_in<Model>(
            call_bytes(Model::name, detail::Encoding<typename Model::Input>::encode(input)));
    }
    /// Gives one of NodeOptions::operations to this node's on_admin(), and waits for its answer.
    /// Errors: as for a request. Requires: it is not called from a `done` of submit()
    Result<AdminAnswer> administer(const AdminOperation& operation);

    /// Whether the node still runs after waiting that long for its end.
    /// Errors: why it stopped by itself: by errno (its files); poisoned (a check or an exception)
    Result<bool> wait(std::chrono::milliseconds time);
    /// To the node this is a crash that keeps its files. It does not wait for the node's thread.
    void stop();

  private:
    explicit Server(std::unique_ptr<serving::Service> service);
    void submit_bytes(
        std::string_view model, std::string input,
        const std::function<void(Result<std::string>)>& done);
    Result<std::string> call_bytes(std::string_view model, std::string input);

    std::unique_ptr<serving::Service> service_;
};

/// Sends requests to the servers of a cluster file over TCP. Not thread-safe.
///
/// It stays with a node while that serves it, and otherwise tries the others until the file's
/// "requestTimeout". It never repeats a request that may have taken effect.
class Client {
  public:
    /// first: the node to begin with. Errors: format, invalid_argument
    static Result<Client> open(const std::string& cluster_file, std::uint32_t first = 1);

    Client(Client&& other) noexcept;
    Client& operator=(Client&& other) noexcept;
    ~Client();

    /// Errors: as for a request to a Server; not_found if no node could be reached
    template <class Model = StringMap>
    Result<typename Model::Output> call(const typename Model::Input& input) {
        return serving::output_in<Model>(
            call_bytes(Model::name, detail::Encoding<typename Model::Input>::encode(input)));
    }

  private:
    explicit Client(std::unique_ptr<serving::Caller> caller);
    Result<std::string> call_bytes(std::string_view model, std::string_view input);

    std::unique_ptr<serving::Caller> caller_;
};

} // namespace promtact::sim
