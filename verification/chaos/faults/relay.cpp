// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <chrono>
#include <cstring>
#include <tuple>

#include <netpacket/packet.h>
#include <poll.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "relay_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::uint64_t relay_step_ns = 1000;
constexpr std::size_t held_frames_max = 131'072; // about 200 MiB of full frames
constexpr std::size_t frame_bytes_max = 2048;    // segmentation offload is off, and the MTU is 1500
constexpr int receive_batch = 16;

} // namespace

std::uint64_t monotonic_ns() noexcept {
    const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now.count());
}

bool use_realtime_priority() noexcept {
    ::prctl(PR_SET_TIMERSLACK, 1UL);
    const sched_param lowest{.sched_priority = 1};
    return ::sched_setscheduler(0, SCHED_FIFO | SCHED_RESET_ON_FORK, &lowest) == 0;
}

Relay::~Relay() {
    if (!thread_.joinable()) return;
    ::eventfd_write(stop_.get(), 1);
    thread_.join();
}

Result<std::uint32_t> Relay::start() {
    PROMTACT_TRY_ASSIGN(tap_, fabric_.add_tap());
    return netns::run_inside(fabric_.hub(), [this]() -> Result<std::uint32_t> {
        out_ = UniqueFd(::socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
        if (!out_) return Error::from_errno(errno, "open a packet socket: needs CAP_NET_RAW");
        stop_ = UniqueFd(::eventfd(0, EFD_CLOEXEC));
        if (!stop_) return Error::from_errno(errno, "create an eventfd");
        thread_ = std::thread([this] { run(); });
        return tap_.index;
    });
}

void Relay::prepare(std::uint32_t slot, std::uint32_t id, const Fault& fault, std::uint64_t seed) {
    std::vector<NodeId> nodes;
    for (std::uint32_t node = 1; node <= hosts(); ++node)
        nodes.emplace_back(node);
    const engine::RunConfig config{
        .seed = seed, .key = DecisionKey::index, .tick_ns = relay_step_ns};
    engine::LinkFault decider(fault, id, config, engine::Membership(nodes));
    const std::lock_guard lock(mutex_);
    faults_[slot] = std::move(decider);
    // The simulator's order, on which keepOrder depends: rates, maxDelay, then the rest as listed.
    const auto rank = [this](std::uint32_t at) {
        const engine::LinkFault& one = *faults_[at];
        return std::tuple(
            one.fault().kind != FaultKind::rate, one.id() < Network::background_id, one.id());
    };
    std::erase(order_, slot);
    order_.insert(std::ranges::upper_bound(order_, rank(slot), {}, rank), slot);
}

void Relay::inspect(std::uint32_t slot, Inspector inspector) {
    const std::lock_guard lock(mutex_);
    PROMTACT_ASSERT(!inspector || !faults_[slot]);
    inspected_slot_ = slot;
    inspector_ = std::move(inspector);
}

std::uint64_t Relay::fired(std::uint32_t slot) {
    const std::lock_guard lock(mutex_);
    return faults_[slot]->fired();
}

void Relay::add_statistics(std::uint64_t diverted, NetworkStatistics& out) {
    std::unique_lock lock(mutex_);
    // A frame may still be queued in the device. What has not arrived after a second overflowed it.
    for (int waited_ms = 0; received_ < diverted && waited_ms < 1000; ++waited_ms) {
        lock.unlock();
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
        lock.lock();
    }
    out.unaccounted += statistics_.unaccounted + diverted - std::min(diverted, received_);
    out.relay_lateness_ns = statistics_.relay_lateness_ns;
    out.relay_realtime = statistics_.relay_realtime;
}

void Relay::run() {
    std::unique_lock lock(mutex_);
    statistics_.relay_realtime = use_realtime_priority();
    std::array<pollfd, 2> events{{{stop_.get(), POLLIN, 0}, {tap_.fd.get(), POLLIN, 0}}};
    while (events[0].revents == 0) {
        for (int count = 0; count < receive_batch && receive();)
            ++count;
        release_due();
        const std::uint64_t now = monotonic_ns();
        const std::uint64_t due = held_.empty() ? UINT64_MAX : std::max(now, held_.begin()->first);
        const timespec wait{0, static_cast<long>(std::min<std::uint64_t>(due - now, 999'999'999))};
        lock.unlock();
        ::ppoll(events.data(), events.size(), &wait, nullptr);
        lock.lock();
    }
}

bool Relay::receive() {
    std::array<std::byte, frame_bytes_max> buffer{};
    promtact_relay_trailer trailer{};
    const ssize_t got = ::read(tap_.fd.get(), buffer.data(), buffer.size());
    if (got <= static_cast<ssize_t>(sizeof trailer)) return false;
    // A truncated frame has lost its trailer. It is not counted, so it shows as unaccounted.
    if (static_cast<std::size_t>(got) >= buffer.size()) return true;
    const std::size_t size = static_cast<std::size_t>(got) - sizeof trailer;
    std::memcpy(&trailer, buffer.data() + size, sizeof trailer);
    if (trailer.from - 1 >= hosts() || trailer.to - 1 >= hosts()) return true;
    ++received_;

    // The kernel's timestamp, rounded up: time spent in the TAP queue is part of the delay.
    const engine::Sending sending{
        .now = Step(trailer.time_ns / relay_step_ns + 1),
        .from = trailer.from - 1,
        .to = trailer.to - 1,
        .key = {NodeId(trailer.from), NodeId(trailer.to), trailer.index},
        .bytes = size};
    engine::Fate fate;
    for (const std::uint32_t slot : order_)
        if ((trailer.rules >> slot & 1) != 0) faults_[slot]->decide(sending, fate);
    if (fate.is_lost()) return true; // the queue of a rate limit is full
    if (held_.size() >= held_frames_max) {
        ++statistics_.unaccounted;
        return true;
    }
    const std::uint64_t due = (sending.now.value() + fate.delay) * relay_step_ns;
    Frame frame(buffer.data(), buffer.data() + size);
    Frame answer;
    if (inspector_ && (trailer.rules >> inspected_slot_ & 1) != 0) answer = inspector_(frame);
    if (!frame.empty()) held_.emplace(due, Held{trailer.from, trailer.to, std::move(frame)});
    if (!answer.empty()) held_.emplace(due, Held{trailer.to, trailer.from, std::move(answer)});
    return true;
}

void Relay::release_due() {
    while (!held_.empty()) {
        const auto first = held_.begin();
        const std::uint64_t now = monotonic_ns();
        if (first->first > now) return;
        statistics_.relay_lateness_ns.record(now - first->first);
        if (!send(first->second)) ++statistics_.unaccounted;
        held_.erase(first);
    }
}

bool Relay::send(const Held& held) {
    // The mark tells the port program who sent the frame, and that it has been decided.
    if (::setsockopt(out_.get(), SOL_SOCKET, SO_MARK, &held.from, sizeof held.from) != 0)
        return false;
    sockaddr_ll port{};
    port.sll_family = AF_PACKET;
    const std::uint32_t host = held.to > fabric_.nodes() ? netns::Fabric::clients : held.to;
    port.sll_ifindex = static_cast<int>(fabric_.port(host));
    const ssize_t sent = ::sendto(
        out_.get(), held.frame.data(), held.frame.size(), 0, reinterpret_cast<sockaddr*>(&port),
        sizeof port);
    return sent >= 0 || errno == ENOBUFS; // dropped at the port, by a partition that counted it
}

} // namespace promtact::chaos
