// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Gives an application's StateMachine sessions, a digest, and snapshots that are taken on a Worker.
// Byte layout: ../README.md.
#include <algorithm>
#include <array>
#include <atomic>
#include <deque>
#include <optional>
#include <utility>

#include <promtact/base/numbers.hpp>
#include <promtact/kv/snapshot_loader.hpp>
#include <promtact/wire/codec.hpp>

#include "machine/exceptions.hpp"
#include "machine/hosted_machine.hpp"

namespace promtact::service {
namespace {

/// Precedes the image, the deferred entries and the snapshot of the sessions.
struct ImageHeader {
    static constexpr std::size_t bytes = 41;

    std::uint64_t applied = 0;
    Digest128 replies{};
    bool has_image = false; // otherwise the application is in its initial state
    std::uint64_t image_bytes = 0;
    std::uint64_t deferred_bytes = 0;

    void fields(auto& io) {
        io(applied, replies.low, replies.high, has_image, image_bytes, deferred_bytes);
    }
};

void take_fingerprints(Inspection& job) {
    std::array<std::uint64_t, 256> counts{};
    for (const char byte : job.image)
        ++counts[static_cast<unsigned char>(byte)];
    TraceHash hash;
    for (const std::uint64_t count : counts)
        hash.add<1>({{count}});
    job.fingerprint = hash.value().low;
    job.exact = digest128(bytes_of(job.image)).low;
}

/// Moves bytes from the front of `from` to the front of `to`, and advances both.
void transfer_bytes(std::span<const std::byte>& from, std::span<std::byte>& to) {
    const std::size_t count = std::min(from.size(), to.size());
    std::ranges::copy(from.first(count), to.begin());
    from = from.subspan(count);
    to = to.subspan(count);
}

class ApplicationMachine final : public HostedMachine {
  public:
    explicit ApplicationMachine(MachineType type) : type_(std::move(type)) {}

    [[nodiscard]] std::string_view type() const override { return type_.name; }
    Result<kv::Answer> apply(std::uint64_t index, std::span<const std::byte> command) override;
    void skip_to(std::uint64_t index) override {
        PROMTACT_ASSERT(index >= applied_);
        applied_ = index;
    }
    std::size_t read(wire::Op op, const Query& query, wire::Response& response) const override;

    [[nodiscard]] std::uint64_t applied() const override { return applied_; }
    /// The state itself cannot be hashed in constant time, so the replies stand in for it.
    [[nodiscard]] Digest128 digest() const override {
        TraceHash hash = replies_;
        const Digest128 sessions = sessions_.digest();
        hash.add<2>({{sessions.low, sessions.high}});
        return hash.value();
    }
    [[nodiscard]] bool knows_digest() const override { return deferred_.empty(); }
    [[nodiscard]] std::uint64_t used_bytes() const override { return last_image_bytes_; }
    [[nodiscard]] const kv::StateMachine& table() const override { return sessions_; }

    void begin_snapshot(Worker& worker) override;
    [[nodiscard]] Capture capture() const override {
        const auto job = latest_.lock();
        return job ? job->phase.load() : Capture::done;
    }
    Result<std::size_t> read_snapshot(std::span<std::byte> out) override;
    void end_snapshot() override;

    InspectionRef inspect(Worker& worker) override { return take_image(worker, true); }
    InspectionRef rebuild(Worker& worker, std::string&& image) override;
    void adopt(Worker& worker, const InspectionRef& rebuilt) override;
    void note_image_bytes(std::uint64_t bytes) override { last_image_bytes_ = bytes; }

    Result<void> feed(std::span<const std::byte> bytes) override;
    Result<void> finish_feeding() override;
    Result<void> start() override;
    [[nodiscard]] bool runs_application() const override { return type_.make != nullptr; }

  private:
    [[nodiscard]] Error threw(const std::string& call, const std::string& text) const {
        return {
            Errc::format, 0,
            "the state machine \"" + type_.name + "\" threw in " + call + ": " + text};
    }
    Result<kv::Answer> execute(std::uint64_t index, std::span<const std::byte> command);
    Result<void> execute_deferred();
    InspectionRef take_image(Worker& worker, bool fingerprint);

    MachineType type_;
    /// Shared with the jobs that read it, which may outlast this machine.
    std::shared_ptr<StateMachine> instance_{};
    kv::StateMachine sessions_{};
    TraceHash replies_{};
    std::uint64_t applied_ = 0;
    std::uint64_t last_image_bytes_ = 0;

    // Without `make`, these two stay as they are, and later commands join deferred_.
    std::optional<std::string> image_{};
    wire::Bytes deferred_{}; // u64 index, u32 size and the command of each entry

    ImageHeader header_{};
    wire::Bytes header_bytes_{};
    InspectionRef capturing_{};          // of a snapshot; shared with its jobs
    std::weak_ptr<Inspection> latest_{}; // of a snapshot or of inspect()
    std::optional<std::array<std::span<const std::byte>, 3>> unread_{};

    std::deque<std::string> pieces_{}; // of the image; start() joins them, which takes time
    std::uint64_t fed_image_bytes_ = 0;
    kv::SnapshotLoader loader_{};
};

Result<kv::Answer>
ApplicationMachine::apply(std::uint64_t index, std::span<const std::byte> command) {
    PROMTACT_ASSERT(index > applied_);
    PROMTACT_ASSERT(capture() != Capture::reading_state);
    if (!type_.make) wire::Writer{deferred_}(index, text_of(command));
    Result<kv::Answer> answer = type_.make ? execute(index, command) : kv::Answer{};
    if (answer) applied_ = index;
    return answer;
}

/// A reply that is too large is stored as `mismatch`, so that a retry gets the same answer.
Result<kv::Answer>
ApplicationMachine::execute(std::uint64_t index, std::span<const std::byte> command) {
    std::optional<Error> failure;
    auto answer = sessions_.apply_with(index, command, [&](const kv::Command& logged) {
        std::string reply;
        if (const auto text = exception_from([&] { reply = instance_->apply(logged.value); })) {
            failure = threw(
                "apply() at entry " + std::to_string(index) + ", the command " +
                    promtact::detail::quoted(logged.value),
                *text + "; nothing is lost, so correct the program, start it on the same data, and "
                        "run `ctl accept-loss` if every member has stopped");
        }
        replies_.add(bytes_of(reply));
        if (reply.size() > wire::value_bytes_max) return kv::Answer{.status = kv::Status::mismatch};
        return kv::Answer{.found = true, .value = std::move(reply)};
    });
    if (failure) return *failure;
    return answer;
}

std::size_t
ApplicationMachine::read(wire::Op op, const Query& query, wire::Response& response) const {
    PROMTACT_ASSERT(op == wire::Op::query);
    PROMTACT_ASSERT(capture() != Capture::reading_state);
    if (const auto text = exception_from([&] { response.value = instance_->query(query.key); }))
        response = {.status = wire::Status::invalid, .message = threw("query()", *text).context};
    const std::size_t bytes = response.value.size();
    if (bytes > wire::value_bytes_max) {
        response = {
            .status = wire::Status::too_large,
            .message = "the reply has " + std::to_string(bytes) + " bytes, and the limit is 1 MiB"};
    }
    return bytes;
}

void ApplicationMachine::begin_snapshot(Worker& worker) {
    PROMTACT_ASSERT(capture() == Capture::done);
    end_snapshot();
    header_ = {.applied = applied_, .replies = replies_.value()};
    sessions_.begin_snapshot();
    if (!type_.make) return;
    capturing_ = take_image(worker, false);
}

InspectionRef ApplicationMachine::take_image(Worker& worker, bool fingerprint) {
    auto job = std::make_shared<Inspection>(); // shared with the worker
    latest_ = job;
    worker.post([source = instance_, job] {
        // Without the memory for a copy, the original can still be serialised.
        static_cast<void>(exception_from([&] { job->copy = source->copy(); }));
        if (job->copy) job->phase = Capture::serialising;
    });
    worker.post([source = instance_, job, fingerprint] {
        const std::unique_ptr<StateMachine> copy = std::move(job->copy);
        const StateMachine& view = copy ? *copy : *source;
        job->exception = exception_from([&] { job->image = view.snapshot(); });
        if (fingerprint) take_fingerprints(*job);
        job->phase = Capture::done;
    });
    return job;
}

InspectionRef ApplicationMachine::rebuild(Worker& worker, std::string&& image) {
    auto job = std::make_shared<Inspection>(); // shared with the worker
    job->image = std::move(image);
    worker.post([make = type_.make, job] {
        job->restored = digest128(bytes_of(job->image)).low;
        job->exception = exception_from([&] {
            job->copy = make();
            job->copy->restore(std::exchange(job->image, {}));
            job->image = job->copy->snapshot();
        });
        take_fingerprints(*job);
        job->phase = Capture::done;
    });
    return job;
}

void ApplicationMachine::adopt(Worker& worker, const InspectionRef& rebuilt) {
    PROMTACT_ASSERT(rebuilt->copy != nullptr);
    worker.post([old = std::exchange(instance_, std::move(rebuilt->copy))] {}); // to free it there
}

Result<std::size_t> ApplicationMachine::read_snapshot(std::span<std::byte> out) {
    PROMTACT_ASSERT(capture() == Capture::done);
    if (capturing_ && capturing_->exception)
        return Error{Errc::system, 0, threw("snapshot()", *capturing_->exception).context};
    if (!unread_) {
        std::string_view image;
        if (image_) image = *image_;
        if (capturing_) image = capturing_->image;
        header_.has_image = capturing_ || image_;
        header_.image_bytes = last_image_bytes_ = image.size();
        header_.deferred_bytes = deferred_.size();
        header_bytes_.clear();
        wire::Writer writer(header_bytes_);
        header_.fields(writer);
        unread_ = {header_bytes_, bytes_of(image), deferred_};
    }
    std::span<std::byte> room = out;
    for (std::span<const std::byte>& part : *unread_)
        transfer_bytes(part, room);
    const bool more = !room.empty() && !sessions_.snapshot_done();
    return out.size() - room.size() + (more ? sessions_.read_snapshot(room) : 0);
}

void ApplicationMachine::end_snapshot() {
    sessions_.end_snapshot();
    unread_.reset();
    capturing_.reset();
}

Result<void> ApplicationMachine::feed(std::span<const std::byte> bytes) {
    const auto take = [&bytes](std::uint64_t wanted) {
        const auto taken = bytes.first(std::min<std::uint64_t>(bytes.size(), wanted));
        bytes = bytes.subspan(taken.size());
        return taken;
    };
    wire::Writer(header_bytes_).raw(take(ImageHeader::bytes - header_bytes_.size()));
    if (header_bytes_.size() < ImageHeader::bytes) return {};
    wire::Reader in(header_bytes_);
    header_.fields(in);
    in.require(header_.has_image || header_.image_bytes == 0);
    PROMTACT_TRY(in.finish("the header of the application's snapshot"));
    if (const auto piece = take(header_.image_bytes - fed_image_bytes_); !piece.empty()) {
        pieces_.emplace_back(text_of(piece));
        fed_image_bytes_ += piece.size();
    }
    wire::Writer(deferred_).raw(take(header_.deferred_bytes - deferred_.size()));
    return loader_.feed(bytes);
}

/// Calls `each` with the index and the command of every entry. They must follow `after`.
Result<void> for_each_deferred(
    std::span<const std::byte> entries, std::uint64_t after, std::uint64_t last, const auto& each) {
    constexpr std::size_t fixed_bytes = 12;
    const Error damaged{Errc::corrupt, 0, "the snapshot's deferred commands are damaged"};
    while (!entries.empty()) {
        if (entries.size() < fixed_bytes) return damaged;
        const auto index = load_le<std::uint64_t>(entries, 0);
        const auto size = load_le<std::uint32_t>(entries, sizeof index);
        if (index <= after || index > last || size > entries.size() - fixed_bytes) return damaged;
        PROMTACT_TRY(each(index, entries.subspan(fixed_bytes, size)));
        entries = entries.subspan(fixed_bytes + size);
        after = index;
    }
    return {};
}

Result<void> ApplicationMachine::finish_feeding() {
    PROMTACT_TRY_ASSIGN(sessions_, std::exchange(loader_, {}).finish());
    if (sessions_.applied() > header_.applied || sessions_.keys() != 0)
        return Error{Errc::corrupt, 0, "the snapshot's sessions do not fit its header"};
    applied_ = header_.applied;
    replies_ = TraceHash(header_.replies);
    last_image_bytes_ = header_.image_bytes;
    return for_each_deferred(
        deferred_, sessions_.applied(), applied_, [](auto, auto) { return Result<void>(); });
}

Result<void> ApplicationMachine::start() {
    PROMTACT_ASSERT(!instance_);
    if (header_.has_image) image_.emplace().reserve(fed_image_bytes_);
    for (; !pieces_.empty(); pieces_.pop_front())
        *image_ += pieces_.front();
    if (!type_.make) return {};
    if (const auto text = exception_from([this] { instance_ = type_.make(); }))
        return threw("its constructor", *text);
    if (!instance_) return Error{Errc::format, 0, "MachineType::make returned no state machine"};
    if (const std::optional<std::string> image = std::exchange(image_, std::nullopt)) {
        if (const auto text = exception_from([&] { instance_->restore(*image); }))
            return threw("restore() of the snapshot at entry " + std::to_string(applied_), *text);
    }
    return execute_deferred();
}

Result<void> ApplicationMachine::execute_deferred() {
    const wire::Bytes entries = std::exchange(deferred_, {});
    return for_each_deferred(
        entries, sessions_.applied(), applied_,
        [this](std::uint64_t index, std::span<const std::byte> command) -> Result<void> {
            PROMTACT_TRY(execute(index, command));
            return {};
        });
}

} // namespace

std::unique_ptr<HostedMachine> application_machine(const MachineType& type) {
    return std::make_unique<ApplicationMachine>(type);
}

} // namespace promtact::service
