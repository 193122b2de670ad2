// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <netinet/tcp.h>

#include <fmt/core.h>

#include "relay_internal.hpp"
#include "requests_internal.hpp"

namespace promtact::chaos {
namespace requests {
namespace {

constexpr std::uint64_t listed_max = 100'000;

// Sequence numbers wrap.
std::int64_t beyond(std::uint32_t later, std::uint32_t earlier) {
    return static_cast<std::int32_t>(later - earlier);
}

std::uint32_t end_of(const Segment& segment) {
    return segment.sequence() + static_cast<std::uint32_t>(segment.payload().size());
}

// Redis, HTTP and SQL name the command so. Nothing else is kept, since it may be a password.
std::string verb_of(std::span<const std::byte> payload) {
    constexpr std::size_t start_max = 10;
    constexpr std::string_view capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
    const std::string_view head(
        reinterpret_cast<const char*>(payload.data()), std::min<std::size_t>(payload.size(), 24));
    for (std::size_t at = head.find_first_of(capitals), end = 0; at <= start_max;
         at = head.find_first_of(capitals, end)) {
        end = head.find_first_not_of(capitals, at);
        if (end == head.npos) break;
        if (end - at >= 3) {
            return std::string(
                head[end] == ' ' || head[end] == '\r' ? head.substr(at, end - at) : "");
        }
    }
    return {};
}

} // namespace
} // namespace requests

std::string TestRequest::name() const {
    if (bytes == 0)
        return fmt::format("request {} (opens connection {} to port {})", number, connection, port);
    return fmt::format(
        "request {} ({}on connection {} to port {})", number, verb.empty() ? "" : verb + " ",
        connection, port);
}

RequestWatch::RequestWatch(const Plan& plan) : plan_(plan) {
    PROMTACT_ASSERT(plan.connection_faults.size() <= 1);
}

Result<void> RequestWatch::start(Network& network, const Fault& links) {
    network_ = &network;
    return network.inspect(links, [this](Frame& frame) { return see(frame); });
}

void RequestWatch::stop() {
    if (network_ != nullptr) std::exchange(network_, nullptr)->stop_inspecting();
}

bool RequestWatch::fires(ConnectionMode mode, const Flow& flow) {
    if (hit_ || plan_.connection_faults.empty()) return false;
    const ConnectionFault& fault = plan_.connection_faults.begin()->second;
    if (fault.mode != mode || flow.request.number < fault.request) return false;
    if (mode == ConnectionMode::truncated_reply && flow.request.reply_bytes <= fault.bytes)
        return false;
    hit_ = flow.request;
    hit_ns_ = monotonic_ns();
    return true;
}

void RequestWatch::list(const TestRequest& request) {
    if (request.number > requests::listed_max) return;
    requests_.resize(std::max(requests_.size(), request.number));
    requests_[request.number - 1] = request;
}

// Only an attempt that the server accepts counts, so polling for its start moves no number.
void RequestWatch::open(Flow& flow, const Segment& accepting) {
    if (flow.request.number != 0 && flow.opening == accepting.sequence()) return;
    flow = {
        .opening = accepting.sequence(),
        .request = {++count_, ++connections_, accepting.source().port},
        .request_end = accepting.acknowledged(),
        .reply_end = accepting.sequence() + 1};
    list(flow.request);
    flow.broken = fires(ConnectionMode::refusal, flow);
}

void RequestWatch::see_request(Flow& flow, const Segment& segment) {
    // The server is reset once the client has the end of the stream, as with --cut-after.
    if (flow.cut && requests::beyond(segment.acknowledged(), *flow.cut) > 0) flow.broken = true;
    const std::int64_t fresh = requests::beyond(requests::end_of(segment), flow.request_end);
    if (flow.broken || segment.payload().empty() || fresh <= 0) return;
    const bool begins = flow.request.bytes == 0 || flow.request.reply_bytes > 0;
    if (begins) {
        flow.request = {
            ++count_, flow.request.connection, flow.request.port,
            requests::verb_of(segment.payload())};
    }
    flow.request.bytes += static_cast<std::uint64_t>(fresh);
    flow.request_end = requests::end_of(segment);
    list(flow.request);
    flow.broken = begins && fires(ConnectionMode::reset_request, flow);
}

void RequestWatch::see_reply(Flow& flow, const Segment& segment) {
    const std::int64_t fresh = requests::beyond(requests::end_of(segment), flow.reply_end);
    if (flow.broken || segment.payload().empty() || fresh <= 0) return;
    flow.request.reply_bytes += static_cast<std::uint64_t>(fresh);
    flow.reply_end = requests::end_of(segment);
    list(flow.request);
    flow.broken = fires(ConnectionMode::lost_reply, flow);
    if (!fires(ConnectionMode::truncated_reply, flow)) return;
    const std::uint32_t kept = plan_.connection_faults.begin()->second.bytes;
    flow.cut = flow.reply_end - static_cast<std::uint32_t>(flow.request.reply_bytes) + kept;
}

Frame RequestWatch::see(Frame& frame) {
    std::optional<Segment> segment = Segment::in(frame);
    if (!segment || !segment->has(TH_ACK) || segment->has(TH_RST)) return {};
    const std::lock_guard lock(mutex_);
    const std::pair reverse(segment->destination(), segment->source());
    if (segment->has(TH_SYN)) {
        const std::optional<Loopback>& loopback = plan_.cluster.loopback;
        if (loopback && !loopback->ports.empty() &&
            std::ranges::count(loopback->ports, segment->source().port) == 0)
            return {};
        flows_.erase({reverse.second, reverse.first}); // the two ports have changed roles
        open(flows_[reverse], *segment);
    }
    auto found = flows_.find(reverse);
    const bool reply = found != flows_.end();
    if (!reply) found = flows_.find({reverse.second, reverse.first});
    if (found == flows_.end()) return {};
    Flow& flow = found->second;
    if (!segment->has(TH_SYN)) reply ? see_reply(flow, *segment) : see_request(flow, *segment);
    if (reply && flow.cut) {
        const std::int64_t room = requests::beyond(*flow.cut, segment->sequence());
        if (room >= 0 && room < std::ssize(segment->payload()))
            segment->finish_after(static_cast<std::size_t>(room));
        if (room < 0) frame.clear();
        return {};
    }
    return flow.broken ? segment->reset_both_ends() : Frame{};
}

void RequestWatch::add_to(Report& report, std::uint64_t now_ns) {
    const std::lock_guard lock(mutex_);
    report.requests = requests_;
    for (const auto& [id, fault] : plan_.connection_faults) {
        FaultReport& entry = report.faults.at(id);
        entry.connection = fault;
        entry.request = hit_;
        if (!hit_) continue;
        entry.started = true;
        entry.fired = 1;
        entry.begin_ns = entry.end_ns = now_ns - std::min(now_ns, monotonic_ns() - hit_ns_);
    }
}

} // namespace promtact::chaos
