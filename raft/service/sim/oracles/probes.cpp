// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "probes.hpp"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <promtact/base/text/format.hpp>
#include <promtact/wire/peer.hpp>

namespace promtact::service_sim {
namespace {

class Prober {
  public:
    using Op = wire::Op;
    using Status = wire::Status;

    Prober(const World& world, Process& server)
        : world_(world), server_(server), node_(server.node().status()) {}

    void malformed_requests();
    void malformed_peers();
    void administration(const std::map<std::uint64_t, std::uint64_t>& quotas);

  private:
    void additions();
    void about(const wire::Member& member, std::uint64_t quota);
    std::optional<wire::Response> expect_frame(
        std::string_view what, const wire::Bytes& frame, std::initializer_list<Status> allowed);
    std::optional<wire::Response> expect(
        std::string_view what, const wire::Request& request,
        std::initializer_list<Status> allowed) {
        wire::Bytes frame;
        wire::encode(request, frame);
        return expect_frame(what, frame, allowed);
    }
    /// A leader may always answer that another change is in progress.
    void expect_change(std::string_view what, const wire::Request& request, Status status) {
        expect(what, request, {status, Status::unavailable});
    }
    void fail(std::string_view what, std::string_view answer) const {
        world_.violate(
            "a request without effect gets the documented answer",
            format_text("member {} answers {} with {}", node_.id, what, answer));
    }

    const World& world_;
    Process& server_;
    wire::NodeStatus node_;
};

wire::Request addition(std::uint64_t id, std::string peer, std::string client) {
    return {
        .op = wire::Op::member_add,
        .member = id,
        .peer_address = std::move(peer),
        .client_address = std::move(client)};
}

std::optional<wire::Response> Prober::expect_frame(
    std::string_view what, const wire::Bytes& frame, std::initializer_list<Status> allowed) {
    const wire::Bytes answer = server_.ask(frame);
    if (answer.empty()) {
        fail(what, "nothing at once");
        return std::nullopt;
    }
    wire::Response response = *wire::decode_response((*wire::parse_frame(answer))->payload);
    if (std::ranges::count(allowed, response.status) == 0)
        fail(what, wire::to_string(response.status));
    return response;
}

void Prober::malformed_requests() {
    const auto status = expect("status", {.op = Op::status}, {Status::ok});
    if (status && (!status->node || status->node->digest != node_.digest))
        fail("status", "another state");
    expect(
        "another cluster's id", {.op = Op::status, .cluster = {std::byte{1}}},
        {Status::wrong_cluster});
    const std::string long_key(wire::key_bytes_max + 1, 'k');
    expect("a long key", {.op = Op::get, .key = long_key}, {Status::too_large});
    for (const auto& [op, answer] :
         {std::pair(std::byte{3}, Status::invalid), {std::byte{99}, Status::unsupported}}) {
        wire::Bytes frame;
        const std::size_t start = wire::begin_frame(frame);
        frame.insert(frame.end(), 8, std::byte{});
        frame.push_back(op);
        frame.insert(frame.end(), 1 + sizeof(wire::ClusterId), std::byte{});
        wire::end_frame(frame, start, wire::FrameKind::request);
        expect_frame("a request without a body", frame, {answer});
    }
    if (node_.role == "diverged") {
        expect("a stale read", {.op = Op::get, .stale = true, .key = "1"}, {Status::no_leader});
        return;
    }
    expect("member 0", {.op = Op::member_remove}, {Status::invalid});
    expect("the middle of a backup", {.op = Op::backup, .offset = 7}, {Status::invalid});
    for (const Op op : {Op::get, Op::put}) {
        expect(
            "an empty key", {.op = op},
            {Status::invalid, Status::no_leader, Status::unavailable, Status::overloaded});
    }
}

void Prober::malformed_peers() {
    wire::Bytes bytes;
    server_.node().write_hello(bytes);
    const wire::Hello own = *wire::decode_hello((*wire::parse_frame(bytes))->payload);
    const auto greet = [&](std::string_view what, const wire::Hello& hello,
                           std::uint64_t expected) {
        bytes.clear();
        wire::encode(hello, bytes);
        if (server_.node().on_hello(**wire::parse_frame(bytes), expected)) fail(what, "a welcome");
    };
    if (own.client_address != world_.addresses.at(node_.id).client)
        fail("a peer", "the client address " + own.client_address);
    greet("its own hello", own, 0);
    // Members that we know, with other data.
    for (std::size_t n = 0; n < own.instances.size(); ++n) {
        wire::Hello wiped = own;
        wiped.from = wiped.instances[n].member;
        ++wiped.instances[n].number;
        greet("the hello of a wiped member", wiped, 0);
    }
    wire::Hello earlier = own;
    for (wire::Instance& instance : earlier.instances)
        ++instance.number;
    earlier.from = 1000;
    earlier.instances.push_back({earlier.from, 1});
    if (node_.term != 0) greet("a hello from an earlier cluster", earlier, 0);
    std::erase_if(earlier.instances, [&](const auto& one) { return one.member == node_.id; });
    const auto known_voter = [&own](const wire::Member& one) {
        return !one.learner &&
               std::ranges::count(own.instances, one.id, &wire::Instance::member) > 0;
    };
    if (node_.members.size() >= 3 && std::ranges::all_of(node_.members, known_voter))
        greet("a hello from an earlier cluster that never had us", earlier, 0);
    wire::Hello other = own;
    other.from = 1000;
    greet("a hello without the sender's instance", other, 0);
    other.instances.push_back({other.from, 1});
    greet("a hello of an unexpected member", other, 1001);
    other.settings += " ";
    greet("a hello with other settings", other, 0);
    other.settings = own.settings;
    other.origin += 2;
    if (node_.term != 0 && own.origin != 0) greet("a hello from another backup", other, 0);
    other.origin = own.origin;
    other.cluster[0] ^= std::byte{1};
    greet("a hello of another cluster", other, 0);
    if (node_.role == "diverged") return;
    bytes.clear();
    wire::encode(
        raft::Message{.type = raft::MessageType::heartbeat_reply, .from = 1000, .to = node_.id},
        bytes);
    if (server_.node().on_message(1001, **wire::parse_frame(bytes)))
        fail("a message in another member's name", "no error");
}

void Prober::administration(const std::map<std::uint64_t, std::uint64_t>& quotas) {
    if (node_.role == "diverged") return;
    if (node_.role != "leader") {
        const auto leader = std::ranges::find(node_.members, node_.leader, &wire::Member::id);
        for (const Op op : {Op::transfer, Op::member_remove}) {
            const Status due = node_.leader == 0 ? Status::no_leader : Status::not_leader;
            const auto answer =
                expect("a request for the leader", {.op = op, .member = 1000}, {due});
            if (answer && leader != node_.members.end() && answer->leader_address != leader->client)
                fail("a request for the leader", "the address " + answer->leader_address);
        }
        return;
    }
    expect("a transfer to itself", {.op = Op::transfer, .member = node_.id}, {Status::ok});
    for (const Op op : {Op::transfer, Op::member_promote, Op::member_remove})
        expect_change("a request about a non-member", {.op = op, .member = 1000}, Status::refused);
    additions();
    for (const wire::Member& member : node_.members)
        about(member, quotas.contains(member.id) ? quotas.at(member.id) : 0);
    if (std::ranges::count(node_.members, false, &wire::Member::learner) == 1 &&
        std::ranges::count(node_.members, node_.id, &wire::Member::id) == 1) {
        expect_change(
            "the removal of the last voter", {.op = Op::member_remove, .member = node_.id},
            Status::refused);
        expect("a transfer to nobody", {.op = Op::transfer}, {Status::refused});
    }
}

void Prober::additions() {
    const std::string peer = "127.0.0.1:9000";
    const std::string client = "127.0.0.1:9001";
    expect_change("a bad address", addition(1000, "nowhere", client), Status::invalid);
    expect_change("one address for both ports", addition(1000, peer, peer), Status::refused);
    if (!world_.wildcard)
        expect_change("a public address", addition(1000, "192.0.2.1:1", client), Status::refused);
    // The operator completes each addition before it begins the next.
    for (std::uint64_t id = 1; id < node_.members.back().id; ++id) {
        if (std::ranges::count(node_.members, id, &wire::Member::id) > 0) continue;
        expect_change("a removed id", addition(id, peer, client), Status::refused);
        expect_change("a repeated removal", {.op = Op::member_remove, .member = id}, Status::ok);
    }
    for (const wire::Member& one : node_.members) {
        if (one.peer.empty() || one.client.empty()) continue;
        expect_change("an id in use", addition(one.id, peer, client), Status::refused);
        expect_change("a changed address", addition(one.id, one.peer, client), Status::refused);
        expect_change("a peer address in use", addition(1000, one.peer, client), Status::refused);
        expect_change("a client address in use", addition(1000, peer, one.client), Status::refused);
        expect_change("a repeated addition", addition(one.id, one.peer, one.client), Status::ok);
    }
}

void Prober::about(const wire::Member& member, std::uint64_t quota) {
    const wire::Request promote{.op = Op::member_promote, .member = member.id};
    const wire::Request transfer{.op = Op::transfer, .member = member.id};
    if (!member.learner) {
        expect_change("a repeated promotion", promote, Status::ok);
        if (!member.connected)
            expect("a transfer to an absent voter", transfer, {Status::unavailable});
        return;
    }
    expect("a transfer to a learner", transfer, {Status::refused});
    if (!member.connected || member.match == 0) {
        expect_change("the promotion of an absent learner", promote, Status::refused);
    } else if (quota != 0 && node_.quota_used_bytes > quota) {
        expect_change("a promotion beyond the learner's quota", promote, Status::refused);
    }
}

} // namespace

void probe(
    const World& world, Process& server, const std::map<std::uint64_t, std::uint64_t>& quotas,
    Draws& draws) {
    Prober prober(world, server);
    if (draws.one_in(8)) return prober.malformed_requests();
    if (draws.one_in(8)) return prober.malformed_peers();
    prober.administration(quotas);
}

} // namespace promtact::service_sim
