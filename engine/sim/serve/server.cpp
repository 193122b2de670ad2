// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A deployed node: its thread, and its requests from the application and from the client port.
#include <algorithm>
#include <atomic>
#include <cerrno>
#include <ctime>
#include <exception>
#include <future>
#include <map>
#include <mutex>
#include <random>
#include <thread>
#include <utility>

#include <sys/eventfd.h>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/sim/server.hpp>

#include "deployment_internal.hpp"
#include "node_server_internal.hpp"
#include "supervisor/members_internal.hpp"

namespace promtact::sim {
namespace serving {
namespace {

using Done = std::function<void(Result<std::string>)>;

std::chrono::nanoseconds read_clock(clockid_t clock) {
    timespec now{};
    ::clock_gettime(clock, &now);
    return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

Error invalid(std::string why) {
    return {Errc::invalid_argument, 0, std::move(why)};
}

Error stopped_before() {
    return {Errc::cancelled, 0, "the node has stopped"};
}

/// Only one spelling is allowed, or two strings would be the same key.
Result<std::uint64_t> number_in(const std::string& text) {
    Result<std::uint64_t> number = parse_u64(text);
    if (number && std::to_string(*number) == text) return number;
    return invalid("this node's keys and values are decimal numbers, not " + harness::shown(text));
}

Result<Request> numbered(const StringMap::Input& input) {
    Request request{.command = input.command};
    PROMTACT_TRY_ASSIGN(request.key, number_in(input.key));
    if (request.key == 0) return invalid("this node's keys begin at 1");
    if (input.command == Command::write || input.command == Command::compare_and_set) {
        PROMTACT_TRY_ASSIGN(request.value, number_in(input.value));
    }
    if (input.command == Command::compare_and_set && input.expected) {
        PROMTACT_TRY_ASSIGN(request.expected, number_in(*input.expected));
    }
    return request;
}

Result<void> check_settings(
    const detail::ServedProtocol& protocol, const ServerOptions& options, std::size_t nodes) {
    std::vector<SettingRange> ranges = protocol.options.settings;
    if (!protocol.options.operations.empty())
        ranges.push_back({std::string(program::members_setting), 1, nodes});
    for (const Setting& one : options.settings) {
        const auto range = std::ranges::find(ranges, one.name, &SettingRange::name);
        if (range == ranges.end()) {
            return invalid(
                format_text("{} has no setting {}", protocol.name, harness::shown(one.name)));
        }
        if (one.value < range->low || one.value > range->high) {
            return invalid(format_text(
                R"(setting "{}" is outside {}..{})", one.name, range->low, range->high));
        }
        if (std::ranges::count(options.settings, one.name, &Setting::name) > 1)
            return invalid(format_text(R"(setting "{}" is given twice)", one.name));
    }
    return {};
}

} // namespace

/// It ignores the reports of its node, which only tests compare.
class Service final : private detail::NodeServer, private detail::NodeReports {
  public:
    Service(detail::ServedProtocol protocol, wire::ClusterFile cluster, std::uint32_t id)
        : NodeServer(std::move(protocol), std::move(cluster), id) {}
    ~Service() override {
        request_stop();
        if (thread_.joinable()) thread_.join();
    }

    // Any thread may call these.
    Result<void> launch(const std::vector<Setting>& settings);
    void submit(std::string_view model, std::string input, const Done& done);
    Result<AdminAnswer> administer(const AdminOperation& operation);
    Result<bool> wait(std::chrono::milliseconds time) const;
    void request_stop();
    void require_other_thread() const {
        PROMTACT_ASSERT(std::this_thread::get_id() != thread_.get_id());
    }

  private:
    struct Pending {
        std::uint64_t client = 0;
        wire::Deadline deadline{};
        std::any input{};
        Done done{};
    };
    using PendingMap = std::map<std::uint64_t, Pending>;

    Result<void> open(const std::vector<Setting>& settings);
    void guarded(const std::function<Result<void>()>& work);
    Result<void> serve();
    Result<void> end();
    bool post(std::function<void()> job);
    void run_jobs();
    Result<void> admit();
    Result<Request> read_request(std::string_view model, std::string_view bytes, std::any& input);
    void begin(std::string_view model, std::string_view bytes, Done done);
    void finish(std::uint64_t id, Result<std::string> result);
    Result<std::string> result_of(const engine::ClientAnswer& answer, const std::any& output);

    [[nodiscard]] const std::any* input_of(const Request& request) const override;
    [[nodiscard]] bool passes_strings() const override { return true; }
    /// The date at the start, so that the nodes' clocks agree and go on while a node is down.
    [[nodiscard]] std::chrono::nanoseconds elapsed() const override {
        return date_of_boot_ + serving::read_clock(CLOCK_BOOTTIME);
    }
    void answered(const engine::ClientAnswer& answer, const std::any& output) override;
    void violated(const std::string& property, const std::string& text) override {
        stop({Errc::poisoned, 0, format_text(R"(violated "{}": {})", property, text)});
    }
    void handled(const std::vector<detail::Claim>& /*claims*/) override { finished_.clear(); }
    Result<void> receive(const Origin& origin, const Packet& packet) override;

    const std::chrono::nanoseconds date_of_boot_ =
        serving::read_clock(CLOCK_REALTIME) - serving::read_clock(CLOCK_BOOTTIME);
    std::optional<NodeDirectory> directory_{};
    PendingMap pending_{};                          // by id, and so by deadline
    std::vector<PendingMap::node_type> finished_{}; // the handler may still use their inputs
    /// As in the simulator, a client number has one request at a time, and none after an unknown
    /// outcome. Reusing the others keeps a node's tables of clients small.
    std::vector<std::uint64_t> idle_clients_{};

    UniqueFd wake_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    std::atomic<std::uint32_t> admitted_ = 0; // requests that are queued or pending
    std::atomic<bool> stopping_ = false;
    std::mutex mutex_; // guards the next two
    std::vector<std::function<void()>> jobs_{};
    bool takes_jobs_ = true;
    std::shared_future<Result<void>> ended_{};
    std::thread thread_{};
};

Result<void> Service::launch(const std::vector<Setting>& settings) {
    if (!wake_) return Error{Errc::system, 0, "cannot create an eventfd"};
    std::promise<bool> opened;
    std::future<bool> running = opened.get_future();
    std::packaged_task<Result<void>()> task(
        [this, settings, started = std::move(opened)]() mutable {
            guarded([&] { return open(settings); });
            started.set_value(status().has_value());
            if (status()) guarded([this] { return serve(); });
            return end();
        });
    ended_ = task.get_future();
    try {
        thread_ = std::thread(std::move(task));
    } catch (const std::system_error& error) {
        return Error::from_errno(error.code().value(), "start the node's thread");
    }
    return running.get() ? Result<void>() : ended_.get();
}

Result<void> Service::open(const std::vector<Setting>& settings) {
    PROMTACT_TRY_ASSIGN(directory_, NodeDirectory::open(cluster_, id_, protocol_.name));
    PROMTACT_TRY(network_.open());
    PROMTACT_TRY(network_.watch(wake_.get(), [this] { run_jobs(); }));
    std::random_device entropy;
    const std::uint64_t seed = std::uniform_int_distribution<std::uint64_t>()(entropy);
    return start(directory_->files(), seed, settings, *this);
}

/// An exception of the node ends the node, and not the application.
void Service::guarded(const std::function<Result<void>()>& work) {
    try {
        if (Result<void> done = work(); !done) stop(std::move(done).error());
    } catch (const std::exception& error) {
        stop({Errc::poisoned, 0, format_text("exception in node {}: {}", id_, error.what())});
    } catch (...) {
        stop({Errc::poisoned, 0, format_text("exception in node {}", id_)});
    }
}

Result<void> Service::serve() {
    while (!stopping_) {
        const wire::Deadline now = wire::after({});
        while (!pending_.empty() && pending_.begin()->second.deadline <= now) {
            finish(
                pending_.begin()->first,
                Error{Errc::indeterminate, 0, format_text("node {} got no answer in time", id_)});
        }
        finished_.clear();
        const auto time =
            pending_.empty() ? cluster_.request_timeout : pending_.begin()->second.deadline - now;
        PROMTACT_TRY(turn(std::chrono::ceil<std::chrono::milliseconds>(time)));
    }
    flush();
    return {};
}

/// Fails all requests, releases the sockets and the directory, and returns why the node stopped.
Result<void> Service::end() {
    Result<void> reason = status();
    stop(stopped_before());
    {
        const std::lock_guard lock(mutex_);
        takes_jobs_ = false;
    }
    run_jobs();
    while (!pending_.empty())
        finish(pending_.begin()->first, Error{Errc::indeterminate, 0, "the node stopped"});
    shut_down();
    directory_.reset();
    return reason;
}

Result<bool> Service::wait(std::chrono::milliseconds time) const {
    // A longer time would overflow the clock.
    const std::chrono::milliseconds bounded =
        std::min<std::chrono::milliseconds>(time, std::chrono::years(100));
    const std::shared_future<Result<void>> ended = ended_; // each thread needs its own
    if (ended.wait_for(bounded) != std::future_status::ready) return true;
    PROMTACT_TRY(ended.get());
    return false;
}

void Service::request_stop() {
    stopping_ = true;
    ::eventfd_write(wake_.get(), 1);
}

/// False if the job will never run.
bool Service::post(std::function<void()> job) {
    const std::lock_guard lock(mutex_);
    if (!takes_jobs_) return false;
    if (jobs_.empty()) ::eventfd_write(wake_.get(), 1);
    jobs_.push_back(std::move(job));
    return true;
}

void Service::run_jobs() {
    eventfd_t ignored = 0;
    ::eventfd_read(wake_.get(), &ignored);
    std::unique_lock lock(mutex_);
    const std::vector<std::function<void()>> jobs = std::exchange(jobs_, {});
    lock.unlock();
    for (const std::function<void()>& job : jobs) {
        guarded([&job] {
            job();
            return Result<void>();
        });
    }
}

Result<void> Service::admit() {
    if (admitted_++ < cluster_.queue_capacity) return {};
    --admitted_;
    return Error{
        Errc::busy, 0,
        format_text("node {} has {} requests in flight", id_, cluster_.queue_capacity)};
}

void Service::submit(std::string_view model, std::string input, const Done& done) {
    if (Result<void> admitted = admit(); !admitted) return done(std::move(admitted).error());
    if (post([this, model, bytes = std::move(input), done] { begin(model, bytes, done); })) return;
    --admitted_;
    done(stopped_before());
}

Result<AdminAnswer> Service::administer(const AdminOperation& operation) {
    if (!std::ranges::contains(
            protocol_.options.operations, operation.name, &AdminOperationType::name))
        return invalid("NodeOptions::operations has no " + harness::shown(operation.name));
    for (const NodeId target : operation.targets) {
        if (cluster_.find(target.value()) == nullptr)
            return invalid(format_text("the cluster has no node {}", target.value()));
    }
    // The promise is shared because a job must be copyable. The job has the only reference, so its
    // end without an answer breaks the promise.
    auto promise = std::make_shared<std::promise<Tried>>();
    std::future<Tried> tried = promise->get_future();
    const bool posted = post([this, operation, answer = std::move(promise)] {
        const auto done = [weak = std::weak_ptr(answer)](Tried one) {
            weak.lock()->set_value(one);
        };
        deliver(detail::Offer{operation.name, operation.targets, done});
    });
    if (!posted) return stopped_before();
    try {
        const Tried one = tried.get();
        if (one == Tried::not_now) return AdminAnswer::postpone;
        return one == Tried::taken ? AdminAnswer::accept : AdminAnswer::decline;
    } catch (const std::future_error&) {
        return Error{Errc::indeterminate, 0, "the node stopped or crashed before it answered"};
    }
}

Result<void> Service::receive(const Origin& origin, const Packet& packet) {
    if (const auto* answer = std::get_if<Answer>(&packet)) finish(answer->tag, answer->result());
    const auto* question = std::get_if<Question>(&packet);
    if (question == nullptr) return NodeServer::receive(origin, packet);
    Done done = [this, to = origin.connection,
                 tag = question->tag](const Result<std::string>& one) {
        network_.send_to_client(to, Answer::of(tag, one));
    };
    if (Result<void> admitted = admit(); !admitted) {
        done(std::move(admitted).error());
    } else {
        begin(question->model, question->input, std::move(done));
    }
    return {};
}

Result<Request>
Service::read_request(std::string_view model, std::string_view bytes, std::any& input) {
    if (!status()) return stopped_before();
    const detail::ModelCodec& codec = protocol_.codec;
    const std::string_view own = codec.name.empty() ? StringMap::name : codec.name;
    if (model != own) {
        return invalid(format_text(
            R"(node {} serves the model "{}", not {})", id_, own, harness::shown(model)));
    }
    if (bytes.size() > input_bytes_max) return invalid("a request has at most 2 MiB");
    input = codec.name.empty() ? detail::codec_of<StringMap>().decode_input(bytes)
                               : codec.decode_input(bytes);
    const auto* strings = std::any_cast<StringMap::Input>(&input);
    if (!input.has_value() || (strings != nullptr && strings->command > Command::remove))
        return invalid("the request cannot be decoded");
    if (!codec.name.empty()) return Request{.command = strings ? strings->command : Command::read};
    Result<Request> request = numbered(*strings);
    input.reset();
    return request;
}

/// Requires: admit()
void Service::begin(std::string_view model, std::string_view bytes, Done done) {
    std::any input;
    Result<Request> request = read_request(model, bytes, input);
    Result<std::uint64_t> id = request ? directory_->next_request_id() : request.error();
    if (!id) {
        if (request) stop(id.error());
        --admitted_;
        return done(request ? stopped_before() : request.error());
    }
    request->id = request->client = *id;
    if (!idle_clients_.empty()) {
        request->client = idle_clients_.back();
        idle_clients_.pop_back();
    }
    pending_[*id] = {
        request->client, wire::after(cluster_.request_timeout), std::move(input), std::move(done)};
    deliver(*request);
}

/// The first answer counts.
void Service::finish(std::uint64_t id, Result<std::string> result) {
    if (!pending_.contains(id)) return;
    const Pending& request = finished_.emplace_back(pending_.extract(id)).mapped();
    if (result || result.error().code == Errc::refused) idle_clients_.push_back(request.client);
    --admitted_;
    request.done(std::move(result));
}

const std::any* Service::input_of(const Request& request) const {
    const auto found = pending_.find(request.id);
    return found != pending_.end() && found->second.input.has_value() ? &found->second.input
                                                                      : nullptr;
}

Result<std::string> Service::result_of(const engine::ClientAnswer& answer, const std::any& output) {
    const auto unknown = [this](std::string_view why) {
        return Error{Errc::indeterminate, 0, format_text("node {} {}", id_, why)};
    };
    if (answer.unknown) return unknown("does not know the outcome");
    if (!answer.done) return Error{Errc::refused, 0, format_text("node {} rejected it", id_)};
    const detail::ModelCodec& codec = protocol_.codec;
    std::optional<std::string> bytes;
    if (!codec.name.empty()) bytes = codec.encode_output(output);
    const auto* swapped = std::any_cast<bool>(&output);
    if ((codec.name.empty() || codec.name == StringMap::name) && (swapped || !output.has_value())) {
        const auto decimal = [](std::uint64_t value) { return std::to_string(value); };
        bytes = detail::Encoding<StringMap::Output>::encode(
            {answer.value.transform(decimal), swapped && *swapped});
    }
    if (!bytes) {
        misuse("the reply is not an Output of the node's model");
        return unknown("gave a reply of the wrong type");
    }
    if (bytes->size() > message_bytes_max) return unknown("gave a reply of more than 16 MiB");
    return *std::move(bytes);
}

/// Any node may answer a request, and the one that received it passes the answer on.
void Service::answered(const engine::ClientAnswer& answer, const std::any& output) {
    Result<std::string> result = result_of(answer, output);
    const std::uint32_t origin = origin_of(answer.id);
    if (origin == id_) return finish(answer.id, std::move(result));
    if (origin <= cluster_.nodes.size())
        return network_.send(origin, Answer::of(answer.id, result));
    misuse(format_text("reply to request {}, which nobody sent", answer.id));
}

} // namespace serving

Result<void> Server::initialise(const Protocol& protocol, const ServerOptions& options) {
    PROMTACT_TRY(detail::served_protocol(protocol));
    PROMTACT_TRY_ASSIGN(
        const wire::ClusterFile cluster, serving::load_cluster(options.cluster_file, options.id));
    return serving::NodeDirectory::create(cluster, options.id, protocol.name);
}

Result<Server> Server::start(const Protocol& protocol, const ServerOptions& options) {
    PROMTACT_TRY_ASSIGN(detail::ServedProtocol served, detail::served_protocol(protocol));
    if (served.codec.name.empty() && detail::find_type(served.options.workloads, {})->start) {
        return serving::invalid(
            protocol.name +
            " needs model_protocol(), and an Input and Output that have an encoding");
    }
    PROMTACT_TRY_ASSIGN(
        wire::ClusterFile cluster, serving::load_cluster(options.cluster_file, options.id));
    PROMTACT_TRY(serving::check_settings(served, options, cluster.nodes.size()));
    auto service =
        std::make_unique<serving::Service>(std::move(served), std::move(cluster), options.id);
    PROMTACT_TRY(service->launch(options.settings));
    return Server(std::move(service));
}

Server::Server(std::unique_ptr<serving::Service> service) : service_(std::move(service)) {}
Server::Server(Server&& other) noexcept = default;
Server& Server::operator=(Server&& other) noexcept = default;
Server::~Server() = default;

void Server::submit_bytes(std::string_view model, std::string input, const serving::Done& done) {
    service_->submit(model, std::move(input), done);
}

Result<std::string> Server::call_bytes(std::string_view model, std::string input) {
    service_->require_other_thread();
    // Shared, because the node's thread may still be inside set_value() when this one returns.
    const auto promise = std::make_shared<std::promise<Result<std::string>>>();
    std::future<Result<std::string>> answer = promise->get_future();
    service_->submit(model, std::move(input), [promise](Result<std::string> result) {
        promise->set_value(std::move(result));
    });
    return answer.get();
}

Result<AdminAnswer> Server::administer(const AdminOperation& operation) {
    service_->require_other_thread();
    return service_->administer(operation);
}

Result<bool> Server::wait(std::chrono::milliseconds time) {
    return service_->wait(time);
}

void Server::stop() {
    service_->request_stop();
}

} // namespace promtact::sim
