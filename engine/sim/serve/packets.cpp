// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <concepts>
#include <type_traits>

#include <promtact/wire/codec.hpp>

#include "packets_internal.hpp"

namespace promtact::sim::serving {
namespace {

constexpr std::size_t hello_bytes_max = 4096;
constexpr std::size_t fields_bytes_max = 1024; // beside an input or output

/// By Answer::failure - 1, and by the index of a Packet.
constexpr std::array failures{
    Errc::indeterminate, Errc::refused, Errc::busy, Errc::invalid_argument, Errc::cancelled};
constexpr std::array frame_kinds{
    wire::FrameKind::hello, wire::FrameKind::message, wire::FrameKind::request,
    wire::FrameKind::response};

template <class Io, class T>
void fields(Io& io, T& one) {
    using Kind = std::remove_const_t<T>;
    if constexpr (std::same_as<Kind, Hello>)
        io(one.cluster, one.from, one.to, one.settings, one.refusal);
    if constexpr (std::same_as<Kind, Message>) io(one.bytes);
    if constexpr (std::same_as<Kind, Question>) io(one.tag, one.model, one.input);
    if constexpr (std::same_as<Kind, Answer>) io(one.tag, one.failure, one.text);
}

template <class T>
Result<std::optional<Decoded>> read_packet(const wire::Frame& frame) {
    T packet;
    wire::Reader in(frame.payload);
    fields(in, packet);
    if constexpr (std::same_as<T, Answer>) in.require(packet.failure <= failures.size());
    PROMTACT_TRY(in.finish("a packet"));
    return std::optional(Decoded{packet, frame.size()});
}

} // namespace

Answer Answer::of(std::uint64_t tag, const Result<std::string>& result) {
    if (result) return {tag, 0, *result};
    const auto* known = std::ranges::find(failures, result.error().code);
    PROMTACT_ASSERT(known != failures.end());
    return {tag, static_cast<std::uint8_t>(known - failures.begin() + 1), result.error().context};
}

Result<std::string> Answer::result() const {
    if (failure == 0) return std::string(text);
    return Error{failures.at(failure - 1U), 0, std::string(text)};
}

void encode(const Packet& packet, wire::Bytes& out) {
    const std::size_t start = wire::begin_frame(out);
    wire::Writer io(out);
    std::visit([&io](const auto& one) { fields(io, one); }, packet);
    wire::end_frame(out, start, frame_kinds.at(packet.index()));
}

Result<std::optional<Decoded>> decode(std::span<const std::byte> input, Sender sender) {
    using Kind = wire::FrameKind;
    const std::size_t content_max = sender == Sender::node ? message_bytes_max : input_bytes_max;
    PROMTACT_TRY_ASSIGN(
        const auto frame,
        wire::parse_frame(
            input, sender == Sender::unknown ? hello_bytes_max : content_max + fields_bytes_max));
    if (!frame) return std::optional<Decoded>();
    const Kind kind = frame->kind;
    if (sender == Sender::unknown && kind == Kind::hello) return read_packet<Hello>(*frame);
    if (sender == Sender::client && kind == Kind::request) return read_packet<Question>(*frame);
    if (sender == Sender::node && kind == Kind::message) return read_packet<Message>(*frame);
    if (sender == Sender::node && kind == Kind::response) return read_packet<Answer>(*frame);
    return Error{Errc::format, 0, "unexpected kind of frame"};
}

} // namespace promtact::sim::serving
