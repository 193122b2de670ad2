// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <future>
#include <system_error>
#include <thread>
#include <utility>

#include <promtact/service/server.hpp>

namespace promtact::service {

struct EmbeddedServer::Running {
    ServerOptions options{};
    std::atomic<bool> stop = false;
    std::atomic<bool> ended = false;
    std::promise<bool> started{};
    Result<void> result{}; // the thread's until it is joined
    std::thread thread{};

    ~Running() { join(); }

    void run() {
        bool listens = false;
        options.stop = &stop;
        options.on_start = [this, &listens, own = std::move(options.on_start)] {
            if (own) own();
            listens = true;
            started.set_value(true);
        };
        result = serve(options);
        ended = true;
        if (!listens) started.set_value(false);
    }
    void join() {
        stop = true;
        if (thread.joinable()) thread.join();
    }
};

Result<EmbeddedServer> EmbeddedServer::start(ServerOptions options) {
    if (options.stop != nullptr)
        return Error{Errc::invalid_argument, 0, "use EmbeddedServer::stop(), not options.stop"};
    auto running = std::make_unique<Running>();
    running->options = std::move(options);
    std::future<bool> started = running->started.get_future();
    try {
        running->thread = std::thread(&Running::run, running.get());
    } catch (const std::system_error& error) {
        return Error{Errc::system, error.code().value(), "start the server's thread"};
    }
    EmbeddedServer server(std::move(running));
    if (started.get()) return server;
    return server.stop().error();
}

EmbeddedServer::EmbeddedServer(std::unique_ptr<Running> running) : running_(std::move(running)) {}
EmbeddedServer::EmbeddedServer(EmbeddedServer&& other) noexcept = default;
EmbeddedServer& EmbeddedServer::operator=(EmbeddedServer&& other) noexcept = default;
EmbeddedServer::~EmbeddedServer() = default;

bool EmbeddedServer::running() const {
    return running_ && !running_->ended;
}

Result<void> EmbeddedServer::stop() {
    if (!running_) return {};
    running_->join();
    return running_->result;
}

} // namespace promtact::service
