// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>

#include <linux/sockios.h>

#include <promtact/gates/checklist.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/network_summary.hpp>

#include "body_internal.hpp"
#include "exchanges_internal.hpp"
#include "heartbeats_internal.hpp"
#include "path_internal.hpp"
#include "prober_internal.hpp"
#include "support/peer/pattern_internal.hpp"

namespace promtact::gates::peer_network {
namespace {

using peer::now;
using peer::Session;
using peer::Time;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds idle_interval{1};
constexpr milliseconds loaded_interval{10};
// With no more than this in flight, a process that waits for a CPU overflows no socket buffer,
// which would count as loss.
constexpr std::size_t in_flight_max = 128;
constexpr milliseconds stalled_interval{20};
constexpr std::size_t full_size_probes_max = 1000;
constexpr std::size_t full_size_in_flight_max = 8;

Result<void> measure_idle(Session& session, const Plan& plan, Path& path) {
    PROMTACT_TRY_ASSIGN(Prober prober, Prober::open(session));
    path.local_address = prober.local_address();
    const Time end = now() + 2 * static_cast<std::int64_t>(plan.probes) * idle_interval;
    const std::size_t unanswered_max = in_flight_max + silence_max / stalled_interval;
    // A slow host or a long path gets fewer probes, but enough to estimate loss.
    while (path.sent < plan.probes && prober.in_flight() < unanswered_max &&
           (now() < end || path.sent < plan.probes / 3)) {
        const Time sent = prober.probes()[prober.send()].sent;
        ++path.sent;
        prober.wait(sent + idle_interval);
        if (prober.in_flight() >= in_flight_max)
            prober.wait(sent + stalled_interval, prober.probes().size() - in_flight_max);
    }
    // Two round trips on TCP outlast the probes that are still in flight, on a busy host too.
    PROMTACT_TRY(prober.status(session));
    prober.wait(now() + stalled_interval, path.sent - 1);
    PROMTACT_TRY_ASSIGN(const peer::Values status, prober.status(session));
    prober.collect();

    for (std::size_t i = 0; i < path.sent; ++i) {
        const Probe& probe = prober.probes()[i];
        if (!probe.round_trip_ns || (plan.discard_every != 0 && i % plan.discard_every == 0))
            continue;
        path.idle_ns.record(*probe.round_trip_ns);
        if (*probe.round_trip_ns != path.idle_ns.min()) continue;
        // The peer read its clock at some time during the round trip.
        path.clock_error_ns = *probe.round_trip_ns / 2;
        path.clock_offset_ns = static_cast<std::int64_t>(
            probe.peer_wall_ns - probe.sent_wall_ns - path.clock_error_ns);
    }
    path.arrived = std::clamp(status[0], path.idle_ns.count(), path.sent);
    return {};
}

std::uint64_t largest_answered(const Prober& prober) {
    std::uint64_t largest = prober.packet_bytes_min();
    for (const Probe& probe : prober.probes())
        if (probe.round_trip_ns) largest = std::max(largest, probe.packet_bytes);
    return largest;
}

// Each large probe is followed by a small one. A size is too large once 12 small ones have come
// back and no large one has, so neither random loss nor a slow peer is taken for a limit.
Result<bool> fits(const Session& session, Prober& prober, std::uint64_t size, nanoseconds wait) {
    std::vector<std::size_t> small;
    const auto answered = [&](std::size_t i) {
        return prober.probes()[i].round_trip_ns.has_value();
    };
    for (const Time end = now() + 4 * silence_max; now() < end;) {
        for (int pair = 0; pair < 4; ++pair) {
            prober.send(size);
            small.push_back(prober.send());
            prober.wait(now() + idle_interval);
        }
        prober.wait(now() + wait, small.back());
        if (largest_answered(prober) >= size) return true;
        if (std::ranges::count_if(small, answered) >= 12) return false;
    }
    return session.failure("too few UDP probes came back to find the path MTU");
}

Result<void> measure_mtu(Session& session, Path& path) {
    PROMTACT_TRY_ASSIGN(Prober prober, Prober::open(session));
    const auto kernel_mtu = [&] {
        const std::uint64_t mtu = peer::route_mtu(prober.fd(), session.address());
        return mtu == 0 ? peer::packet_bytes_max : std::min(mtu, peer::packet_bytes_max);
    };
    const nanoseconds wait = nanoseconds(2 * path.idle_ns.p90()) + stalled_interval;
    std::uint64_t too_large = kernel_mtu() + 1;
    for (std::uint64_t size = too_large - 1; size > largest_answered(prober);) {
        PROMTACT_TRY_ASSIGN(const bool fit, fits(session, prober, size, wait));
        if (!fit) too_large = size;
        size = (largest_answered(prober) + too_large) / 2;
    }
    path.mtu = largest_answered(prober);
    // A socket looks its route up again, and so sees what ICMP has said, when it next sends.
    prober.send();
    PROMTACT_TRY(session.call(peer::Kind::status));
    PROMTACT_TRY_ASSIGN(const peer::Values status, session.call(peer::Kind::status));
    path.mtu_expected = status[1] == 0 ? kernel_mtu() : std::min(kernel_mtu(), status[1]);
    return {};
}

Result<std::uint64_t> segment_bytes(const Session& session) {
    PROMTACT_TRY_ASSIGN(const tcp_info info, tcp_counters(session));
    const std::uint64_t options = (info.tcpi_options & TCPI_OPT_TIMESTAMPS) != 0 ? 12 : 0;
    return info.tcpi_snd_mss + options + (session.address().is_ipv6() ? 60 : 40);
}

// One TCP stream in one direction.
class Transfer {
  public:
    Transfer(Session stream, bool upload) : stream_(std::move(stream)), upload_(upload) {}

    [[nodiscard]] pollfd polled() const {
        return {stream_.fd(), upload_ ? short{POLLIN | POLLOUT} : short{POLLIN}, 0};
    }
    Result<void> advance(short events) {
        // During an upload, the listener speaks only to say that the bytes arrived altered.
        if (upload_ && (events & POLLIN) != 0) {
            const auto notice = stream_.receive(now());
            if (!notice && notice.error().code != Errc::corrupt) return notice.error();
        }
        const std::span<const std::byte> data = peer::pattern_at(bytes_);
        const ssize_t moved = upload_ ? ::send(stream_.fd(), data.data(), data.size(), MSG_NOSIGNAL)
                                      : ::recv(stream_.fd(), buffer_.data(), buffer_.size(), 0);
        if (moved < 0 && peer::try_again()) return {};
        if (moved <= 0)
            return stream_.failure("the bulk transfer ended early", moved < 0 ? errno : 0);
        const auto size = static_cast<std::size_t>(moved);
        if (!upload_ && intact_ && !peer::matches_pattern(std::span(buffer_).first(size), bytes_)) {
            intact_ = false;
            ++stream_.altered().tcp_back;
        }
        bytes_ += size;
        return {};
    }
    /// Bytes that have reached the other host's kernel, however much the socket buffers hold.
    [[nodiscard]] std::uint64_t delivered() const {
        int queued = 0;
        static_cast<void>(::ioctl(stream_.fd(), upload_ ? SIOCOUTQ : SIOCINQ, &queued));
        const auto count = static_cast<std::uint64_t>(queued);
        return upload_ ? bytes_ - std::min(bytes_, count) : bytes_ + count;
    }
    [[nodiscard]] Result<std::uint64_t> retransmitted_bytes() const {
        PROMTACT_TRY_ASSIGN(const tcp_info info, tcp_counters(stream_));
        return std::uint64_t{info.tcpi_total_retrans} * info.tcpi_snd_mss;
    }

  private:
    Session stream_;
    bool upload_;
    bool intact_ = true;
    std::uint64_t bytes_ = 0;
    std::vector<std::byte> buffer_ = std::vector<std::byte>(peer::pattern_bytes);
};

Result<void> run_until(Time end, Transfer& transfer, Prober& prober) {
    for (Time next = now(); now() < end;) {
        if (now() >= next) next = prober.probes()[prober.send()].sent + loaded_interval;
        std::array<pollfd, 2> polled{pollfd{prober.fd(), POLLIN, 0}, transfer.polled()};
        if (!peer::wait_until(polled, std::min(next, end))) continue;
        if (polled[0].revents != 0) prober.collect();
        if (polled[1].revents != 0) PROMTACT_TRY(transfer.advance(polled[1].revents));
    }
    return {};
}

Result<std::uint64_t> measure_stream(
    const Session& session, peer::Kind direction, const Plan& plan, Prober& prober,
    TcpMeasurement& tcp) {
    PROMTACT_TRY_ASSIGN(Session stream, session.sibling());
    PROMTACT_TRY(stream.call(direction));
    // Closing then discards what is queued, instead of loading the path during the next phase.
    const linger reset{.l_onoff = 1, .l_linger = 0};
    if (::setsockopt(stream.fd(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset) != 0)
        return session.failure("set SO_LINGER", errno);
    Transfer transfer(std::move(stream), direction == peer::Kind::upload);
    PROMTACT_TRY(run_until(now() + plan.transfer / 3, transfer, prober));
    PROMTACT_TRY_ASSIGN(const std::uint64_t resent_before, transfer.retransmitted_bytes());
    const std::uint64_t before = transfer.delivered();
    const Time start = now();
    plan.on_count();
    PROMTACT_TRY(run_until(start + plan.transfer * 2 / 3, transfer, prober));
    // A retransmission timeout is not yet a stream that has stopped.
    while (transfer.delivered() <= before && now() < start + plan.transfer * 2)
        PROMTACT_TRY(run_until(now() + plan.transfer / 3, transfer, prober));
    const std::uint64_t bytes = std::max(transfer.delivered(), before) - before;
    const auto microseconds = ns_since(start) / 1000;
    plan.on_count();
    PROMTACT_TRY_ASSIGN(const std::uint64_t resent_after, transfer.retransmitted_bytes());
    if (direction == peer::Kind::upload && resent_after > resent_before) {
        const std::uint64_t resent = resent_after - resent_before;
        tcp.stream_retransmitted_ppm = resent * 1'000'000 / (bytes + resent);
    }
    return bytes * 8'000'000 / microseconds;
}

Result<void> measure_load(const Session& session, const Plan& plan, Path& path) {
    PROMTACT_TRY_ASSIGN(path.segment_bytes, segment_bytes(session));
    for (const peer::Kind direction : {peer::Kind::upload, peer::Kind::download}) {
        PROMTACT_TRY_ASSIGN(Prober prober, Prober::open(session));
        PROMTACT_TRY_ASSIGN(
            const std::uint64_t rate, measure_stream(session, direction, plan, prober, path.tcp));
        (direction == peer::Kind::upload ? path.bits_per_second_out : path.bits_per_second_back) =
            rate;
        // The last probes waited longest, so wait for the queue to drain.
        const std::size_t loaded = prober.probes().size();
        prober.drain(stalled_interval);
        path.loaded_sent += loaded;
        for (std::size_t i = 0; i < loaded; ++i)
            if (const auto ns = prober.probes()[i].round_trip_ns) path.loaded_ns.record(*ns);
    }
    return {};
}

// Bit errors hit large packets first. At half of the measured rate, no queue or policer drops them.
Result<void> measure_full_size_loss(const Session& session, const Plan& plan, Path& path) {
    const std::uint64_t rate = std::min(path.bits_per_second_out, path.bits_per_second_back);
    if (rate == 0) return {};
    const nanoseconds interval =
        std::max<nanoseconds>(idle_interval, nanoseconds(2 * path.mtu * 8'000'000'000 / rate));
    PROMTACT_TRY_ASSIGN(Prober prober, Prober::open(session));
    const Time end = now() + plan.transfer / 2;
    while (now() < end && path.full_size_sent < full_size_probes_max) {
        const Time sent = prober.probes()[prober.send(path.mtu)].sent;
        ++path.full_size_sent;
        prober.wait(std::min(sent + interval, end));
        if (prober.in_flight() < full_size_in_flight_max) continue;
        // Few of them fill a socket buffer, so wait out a listener that has no CPU.
        const Time overdue = sent + nanoseconds(path.idle_ns.p50()) + 10 * stalled_interval;
        while (prober.in_flight() >= full_size_in_flight_max && now() < overdue)
            prober.wait(now() + idle_interval);
    }
    prober.drain(stalled_interval);
    for (std::size_t i = 0; i < path.full_size_sent; ++i)
        if (!prober.probes()[i].round_trip_ns) ++path.full_size_lost;
    return {};
}

Result<void> measure_capacity(
    Session& session, const Plan& plan, const GateContext::StepFunction& step, Path& path) {
    step("path MTU");
    PROMTACT_TRY(measure_mtu(session, path));
    step("TCP connects and exchanges");
    PROMTACT_TRY(measure_exchanges(session, plan, path));
    step("throughput and round trips under load");
    PROMTACT_TRY(measure_load(session, plan, path));
    step("loss of full-size packets");
    return measure_full_size_loss(session, plan, path);
}

// There are few of these probes, so the excess must be 3 standard deviations of the sampling error.
bool loses_full_size_packets(const Path& path) {
    const std::uint64_t allowed = path.full_size_sent * path_loss_ppm_max / 1'000'000 + 1;
    const std::uint64_t excess = path.full_size_lost - std::min(path.full_size_lost, allowed);
    return excess * excess > 9 * allowed;
}

std::uint64_t lost_ppm(std::uint64_t sent, std::uint64_t arrived) {
    PROMTACT_ASSERT(arrived <= sent);
    return sent == 0 ? 0 : (sent - arrived) * 1'000'000 / sent;
}

} // namespace

std::uint64_t Path::loss_out_ppm() const {
    return lost_ppm(sent, arrived);
}

std::uint64_t Path::loss_back_ppm() const {
    return lost_ppm(arrived, idle_ns.count());
}

std::uint64_t Path::loaded_loss_ppm() const {
    return lost_ppm(loaded_sent, loaded_ns.count());
}

std::uint64_t Path::full_size_loss_ppm() const {
    return lost_ppm(full_size_sent, full_size_sent - full_size_lost);
}

Result<Path> measure_path(const Peer& peer, const Plan& plan, const GateContext& context) {
    const auto step = [&](std::string_view what) {
        context.step(peer.address + ": " + std::string(what));
    };
    PROMTACT_TRY_ASSIGN(Session session, Session::open(peer));
    PROMTACT_TRY(session.require_remote());
    const std::string listener = session.address().text();
    if (std::ranges::count(plan.measured, listener) > 0) {
        return Error{
            Errc::invalid_argument, 0, "an earlier --peer is the same listener, " + listener};
    }
    std::unique_ptr<Heartbeats> heartbeats;
    if (plan.heartbeats) {
        PROMTACT_TRY_ASSIGN(heartbeats, Heartbeats::start(session));
    }
    Path path{.listener = listener, .profile = context.options().profile};
    step("round trips, loss and clock");
    const Result<void> idle = measure_idle(session, plan, path);
    if (!idle) {
        path.sent = 0; // the listener has not said how many arrived
        path.interrupted = idle.error();
    } else if (path.idle_ns.count() > 0) {
        if (const Result<void> rest = measure_capacity(session, plan, step, path); !rest)
            path.interrupted = rest.error();
        if (heartbeats) heartbeats->finish(path);
    }
    const peer::AlteredCounts& altered = session.altered();
    path.altered = {altered.tcp_out, altered.tcp_back, altered.udp_out, altered.udp_back};
    if (!idle && !path.altered.any()) return idle.error();
    return path;
}

std::string path_tcp_defect(const Path& path) {
    const auto offset = static_cast<std::uint64_t>(path.clock_offset_ns);
    const PeerSummary summary{
        .idle_ns = path.idle_ns,
        .bits_per_second_out = path.bits_per_second_out,
        .bits_per_second_back = path.bits_per_second_back,
        .clock_offset_ns = path.clock_offset_ns < 0 ? 0 - offset : offset,
        .clock_behind = path.clock_offset_ns < 0,
        .clock_error_ns = path.clock_error_ns,
        .local_address = path.local_address,
        .tcp = path.tcp,
        .profile = path.profile,
        .tried_ports = path.tried_ports,
        .blocked_ports = path.blocked_ports,
        .address_owners = path.address_owners};
    const std::string defect = tcp_defect(summary);
    return defect.empty() ? profile_defect(summary) : defect;
}

std::string path_defect(const Path& path) {
    if (path.altered.any()) return "the path alters data: " + path.altered.text();
    if (path.idle_ns.count() == 0)
        return "TCP connects but no UDP probe came back; open the same port for UDP";
    if (path.drops_segments()) {
        return "MTU black hole: packets over " + grouped(path.mtu) +
               " bytes are dropped without ICMP, and TCP sends " + grouped(path.segment_bytes);
    }
    if (path.outage_ns >= path.profile.outage_ns()) {
        return "an outage: no probe was answered for " + duration_text(*path.outage_ns) +
               ", and the limit is " + duration_text(path.profile.outage_ns());
    }
    std::string loss = loss_defect(path.loss_out_ppm(), path.loss_back_ppm());
    if (!loss.empty() || path.interrupted) return loss;
    if (loses_full_size_packets(path)) {
        return value_text(path.full_size_loss_ppm(), "ppm") + " of the round trips of " +
               grouped(path.mtu) + "-byte packets are lost, and the limit is 5 %";
    }
    if (path.bits_per_second_out == 0) return "a TCP stream to the peer stalled";
    if (path.bits_per_second_back == 0) return "a TCP stream from the peer stalled";
    return {};
}

} // namespace promtact::gates::peer_network
