// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What served nodes and their clients send each other, one packet in each frame.
//
// The side that connects sends a Hello, and waits for one. After that a client sends Questions and
// gets Answers. A node sends Messages, and the Answers to requests that the other node received.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>

#include <promtact/base/result.hpp>
#include <promtact/wire/frame.hpp>
#include <promtact/wire/identity.hpp>

namespace promtact::sim::serving {

inline constexpr std::size_t message_bytes_max = std::size_t{16} << 20; // also of an output
inline constexpr std::size_t input_bytes_max = std::size_t{2} << 20;

struct Hello {
    wire::ClusterId cluster{};
    std::uint32_t from = 0; // 0: a client
    std::uint32_t to = 0;
    std::string_view settings{}; // on which the nodes must agree
    std::string_view refusal{};  // why the sender closes the connection
    friend bool operator==(const Hello&, const Hello&) = default;
};

struct Message {
    std::string_view bytes{};
    friend bool operator==(const Message&, const Message&) = default;
};

struct Question {
    std::uint64_t tag = 0;
    std::string_view model{};
    std::string_view input{};
    friend bool operator==(const Question&, const Question&) = default;
};

struct Answer {
    std::uint64_t tag = 0;    // that of the Question; between nodes, the request's id
    std::uint8_t failure = 0; // 0, or the kind of error
    std::string_view text{};  // the output, or what went wrong

    /// Lifetime: `result` outlives the answer.
    static Answer of(std::uint64_t tag, const Result<std::string>& result);
    [[nodiscard]] Result<std::string> result() const;
    friend bool operator==(const Answer&, const Answer&) = default;
};

using Packet = std::variant<Hello, Message, Question, Answer>;

/// Decides which packets are allowed, and how large they may be.
enum class Sender : std::uint8_t { unknown, client, node };

struct Decoded {
    Packet packet{};      // its texts point into the input
    std::size_t size = 0; // of its frame
};

/// Appends one frame.
void encode(const Packet& packet, wire::Bytes& out);
/// The packet at the start of untrusted input, or nullopt if more bytes are needed.
/// Errors: those of wire::parse_frame(); format, if this sender has no such packet; corrupt
Result<std::optional<Decoded>> decode(std::span<const std::byte> input, Sender sender);

} // namespace promtact::sim::serving
