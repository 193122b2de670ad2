// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <climits>

#include <promtact/base/durations.hpp>
#include <promtact/base/os/pipe.hpp>
#include <promtact/base/text.hpp>
#include <promtact/workload/json_lines.hpp>

#include "cpu_delay_internal.hpp"
#include "nodes_internal.hpp"
#include "records/output_internal.hpp"
#include "records/violations_internal.hpp"

namespace promtact::chaos {
namespace {

// Beyond its timeout, so that a client that enforces the timeout itself is not restarted.
constexpr std::chrono::milliseconds reply_grace{500};
constexpr const char* no_reply = "no reply; the client program was restarted";

class ProgramClient final : public workload::Client {
  public:
    ProgramClient(
        const netns::Fabric& fabric, process::Options program, const Cluster& cluster,
        DiskUsers* users, std::function<void(Violation)> report)
        : fabric_(fabric), program_(std::move(program)), cluster_(cluster),
          users_(users != nullptr ? *users : alone_), report_(std::move(report)) {}
    ~ProgramClient() override { stop(); }

    Result<void> prepare() override {
        while (!sandbox_ || lost_power_)
            PROMTACT_TRY(start());
        return {};
    }

    Result<void> start() {
        stop();
        // We keep the reading end of the requests open, so that writing never raises SIGPIPE.
        PROMTACT_TRY_ASSIGN(requests_, open_pipe());
        PROMTACT_TRY_ASSIGN(replies_, open_pipe());
        ::fcntl(requests_.write.get(), F_SETFL, O_NONBLOCK);
        program_.out = replies_.write.get();
        {
            const std::lock_guard lock(users_.mutex);
            PROMTACT_TRY_ASSIGN(
                sandbox::Sandbox fresh,
                sandbox::Sandbox::start(
                    fabric_.host(netns::Fabric::clients), program_, requests_.read.get()));
            lost_power_ = false;
            users_.running[&sandbox_.emplace(std::move(fresh))] = &lost_power_;
        }
        replies_.write.reset();
        unread_.clear();
        starting_.emplace(fabric_);
        PROMTACT_TRY_ASSIGN(const auto reply, call("open", nullptr, cluster_.ready_timeout));
        starting_.reset();
        stores_pad_ = reply.stores_pad;
        if (reply.outcome == history::Outcome::ok || lost_power_) return {};
        if (sandbox_) return broken("refused \"open\": " + reply.error);
        return broken(
            "did not answer \"open\" within " + format_duration(cluster_.ready_timeout) +
            " (it must flush each line)");
    }

    Result<void> invoke(history::Operation& operation) override {
        const bool erase = operation.function == history::Function::erase;
        const std::string_view function = erase ? "delete" : to_string(operation.function);
        PROMTACT_TRY_ASSIGN(auto reply, call(function, &operation, cluster_.client_timeout));
        operation.outcome = reply.outcome;
        operation.error = std::move(reply.error);
        if (operation.function == history::Function::read) operation.value = std::move(reply.value);
        return {};
    }

    Result<void> call(const workload::Spec& spec, workload::Call& sent) override {
        const auto timeout = cluster_.client_timeout;
        const workload::Request request{
            .id = ++last_id_, .timeout = std::chrono::ceil<std::chrono::milliseconds>(timeout)};
        const std::string text = workload::to_line(request, spec, sent);
        PROMTACT_TRY_ASSIGN(
            const auto line, exchange(text, timeout, workload::call_reply_bytes_max));
        if (!line.empty()) return accept(line, parse_reply(line, request, spec.type, sent));
        sent.record.error = no_reply;
        return {};
    }

    Result<std::optional<std::uint64_t>> leader_term() override {
        PROMTACT_TRY_ASSIGN(const auto reply, call("status", nullptr, cluster_.client_timeout));
        follows_ = reply.outcome == history::Outcome::ok && !reply.leader_term;
        return reply.leader_term;
    }

    [[nodiscard]] bool is_follower() const override { return follows_ && !cluster_.named_client; }
    [[nodiscard]] bool stores_pad() const override { return stores_pad_; }

  private:
    using Clock = std::chrono::steady_clock;

    void stop() {
        if (!sandbox_) return;
        {
            const std::lock_guard lock(users_.mutex);
            sandbox_->send_kill();
            users_.running.erase(&*sandbox_);
        }
        sandbox_.reset();
    }

    [[nodiscard]] Error broken(const std::string& what) const {
        return {Errc::format, 0, program_.argv[0] + " " + what + point_to_log(program_.log)};
    }

    Result<workload::Reply> call(
        std::string_view function, const history::Operation* operation,
        std::chrono::nanoseconds timeout) {
        const workload::Request request{
            ++last_id_, function, operation, std::chrono::ceil<std::chrono::milliseconds>(timeout)};
        const std::string text = workload::to_line(request);
        PROMTACT_TRY_ASSIGN(const auto line, exchange(text, timeout, workload::reply_bytes_max));
        if (line.empty()) return workload::Reply{.error = no_reply};
        return accept(line, workload::parse_reply(line, request));
    }

    // Returns the reply; empty if none came in time.
    Result<std::string>
    exchange(const std::string& text, std::chrono::nanoseconds timeout, std::size_t bytes_max) {
        // The whole request must fit into the pipe, which only padded values make us enlarge.
        const int pipe = requests_.write.get();
        if (text.size() > PIPE_BUF && ::fcntl(pipe, F_GETPIPE_SZ) < std::ssize(text) &&
            ::fcntl(pipe, F_SETPIPE_SZ, static_cast<int>(text.size())) < 0)
            return Error::from_errno(errno, "enlarge a pipe (see fs.pipe-max-size)");
        if (::write(pipe, text.data(), text.size()) != std::ssize(text))
            return broken("does not read its standard input");
        PROMTACT_TRY_ASSIGN(auto line, read_line(Clock::now() + timeout + reply_grace, bytes_max));
        if (line.empty()) stop(); // a late reply must not be taken for that of the next request
        return line;
    }

    template <class T>
    Result<T> accept(const std::string& line, Result<T> reply) const {
        const Result<std::optional<Violation>> violation = read_violation(line);
        if (!violation) reply = violation.error();
        if (violation && *violation) report_(**violation);
        if (!reply)
            return broken("printed `" + line.substr(0, 200) + "`: " + reply.error().context);
        if (!strings::trimmed(unread_).empty()) return broken("printed two replies to one request");
        return reply;
    }

    // Moves the deadline by the time that the host withheld from us, or from a starting client.
    bool await_output(Clock::time_point& deadline) {
        constexpr std::chrono::milliseconds slice{100};
        for (auto before = Clock::now(); before < deadline;) {
            pollfd readable{replies_.read.get(), POLLIN, 0};
            if (::poll(&readable, 1, static_cast<int>(slice.count())) > 0) return true;
            const auto now = Clock::now();
            if (now - before > 2 * slice) deadline += now - before - slice;
            if (starting_ && !starting_->overloaded()) deadline += starting_->take();
            before = now;
        }
        return false;
    }

    // The next line that is not blank; empty at the deadline.
    Result<std::string> read_line(Clock::time_point deadline, std::size_t bytes_max) {
        for (;;) {
            unread_.erase(0, unread_.find_first_not_of(" \t\r\n"));
            if (const std::size_t end = unread_.find('\n'); end != std::string::npos) {
                std::string line = unread_.substr(0, end);
                unread_.erase(0, end);
                return line;
            }
            if (unread_.size() > bytes_max) {
                return broken(
                    "printed a line longer than " + std::to_string(bytes_max >> 10) + " KiB");
            }
            if (!await_output(deadline)) return std::string();
            std::array<char, 16'384> chunk{};
            const ssize_t got = ::read(replies_.read.get(), chunk.data(), chunk.size());
            if (got <= 0 && lost_power_) return std::string();
            if (got <= 0) {
                const auto code = sandbox_->exit_code(std::chrono::seconds(5));
                return broken(code ? sandbox::describe_exit(*code) : "closed its standard output");
            }
            unread_.append(chunk.data(), static_cast<std::size_t>(got));
        }
    }

    const netns::Fabric& fabric_;
    process::Options program_;
    const Cluster& cluster_;
    DiskUsers alone_{};
    DiskUsers& users_;
    std::function<void(Violation)> report_;
    std::atomic<bool> lost_power_ = false;
    Pipe requests_{};
    Pipe replies_{};
    std::optional<sandbox::Sandbox> sandbox_{};
    std::optional<CpuDelay> starting_{};
    std::string unread_{};
    std::uint64_t last_id_ = 0;
    bool follows_ = false;
    bool stores_pad_ = false;
};

} // namespace

std::unique_ptr<workload::Client> program_client(
    const netns::Fabric& fabric, process::Options program, const Cluster& cluster, DiskUsers* users,
    std::function<void(Violation)> report) {
    return std::make_unique<ProgramClient>(
        fabric, std::move(program), cluster, users, std::move(report));
}

} // namespace promtact::chaos
