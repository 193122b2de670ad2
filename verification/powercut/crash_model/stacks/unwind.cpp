// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// /proc shows only rip and rsp of a waiting thread, and ptrace cannot stop one that waits for FUSE.
// So the first frame that is based on rbp is measured from its prologue, unless a callee saved rbp.
// On arm64, a function that calls no other, such as the C library's rename(), keeps its return
// address in a register, so the stack ends there.
#include <algorithm>
#include <cstring>

#include "address_space_internal.hpp"

namespace promtact::crash_model {
namespace unwinding {
namespace {

template <class Number>
std::uint64_t immediate(std::string_view code, std::size_t at) {
    Number number = 0;
    std::memcpy(&number, &code[at], sizeof number);
    return static_cast<std::uint64_t>(std::int64_t{number});
}

struct CallSite {
    std::optional<std::uint64_t> target{}; // empty for a call through a pointer or the PLT
};

// Empty unless the frame's instruction is a call.
std::optional<CallSite> call_site(const StackFrame& frame) {
    const std::string code = frame.binary->code(frame.address - 6, 7);
    if (code[2] == '\xe8') {
        const std::uint64_t target = frame.address + 1 + immediate<std::int32_t>(code, 3);
        const bool stub = frame.binary->code(target, 7).find("\xff\x25") != std::string::npos;
        return stub ? CallSite{} : CallSite{target};
    }
    for (const std::size_t at : {0U, 1U, 3U, 4U, 5U})
        if (code[at] == '\xff' && (code[at + 1] & 0x38) == 0x10) return CallSite{};
    return std::nullopt;
}

// Whether the code starts with a push of rbx, or of one of r12 to r15.
bool pushes_saved_register(std::string_view code) {
    return code[0] == '\x53' || (code[0] == '\x41' && (code[1] & 0xfc) == 0x54);
}

// The size of a frame, from the code after `mov %rsp,%rbp`. The saved registers add to it only if
// they are pushed, because GCC 16 may instead move them into the space that it has subtracted.
std::uint64_t frame_bytes_of(std::string_view code, std::uint64_t saved_bytes) {
    constexpr std::uint64_t linkage = 16; // the return address and rbp
    constexpr std::uint64_t probe = 4096; // stack clash protection takes one page at a time
    std::uint64_t bytes = linkage;
    for (; code.size() >= 8; code.remove_prefix(1)) {
        if (bytes == linkage && pushes_saved_register(code)) bytes = saved_bytes;
        if (code.starts_with("\x48\x83\xec")) return bytes + immediate<std::int8_t>(code, 3);
        if (code.starts_with("\x48\x83\xc4\x80")) return bytes + 128;
        // gcc and LLVM put the end of a loop of probes into r11.
        if (code.starts_with("\x4c\x8d\x9c\x24")) bytes -= immediate<std::int32_t>(code, 4) + probe;
        if (code.starts_with("\x49\x81\xeb")) bytes += immediate<std::int32_t>(code, 3) - probe;
        if (!code.starts_with("\x48\x81\xec")) continue;
        bytes += immediate<std::int32_t>(code, 3);
        if (immediate<std::int32_t>(code, 3) != probe) break;
    }
    return bytes;
}

struct Prologue {
    std::uint64_t entry = 0;
    std::uint64_t frame_bytes = 0; // without alloca(), realignment and pushed arguments
};

// Goes back through the function's rules to the one after `push %rbp`.
std::optional<Prologue> prologue_of(const StackFrame& frame, const FrameRule& rule) {
    constexpr int rules_max = 256;
    constexpr std::uint64_t prologue_bytes_max = 128;
    std::uint64_t body = rule.begin;
    for (int step = 0; step < rules_max; ++step) {
        const auto earlier = frame.binary->rule(body - 1);
        if (!earlier) break;
        if (earlier->from_frame_pointer || earlier->offset != 16) {
            body = earlier->begin;
            continue;
        }
        const auto first = frame.binary->rule(earlier->begin - 1);
        if (!first) break;
        const std::size_t size = std::min(prologue_bytes_max, frame.address - body + 4);
        const std::uint64_t bytes =
            frame_bytes_of(frame.binary->code(body, size), rule.saved_bytes);
        return Prologue{first->begin, bytes};
    }
    return std::nullopt;
}

// Uninitialised variables hold return addresses of earlier calls. So one that is not where the
// prologue puts it counts only if its call names this function.
std::optional<std::uint64_t> cfa_without_rbp(
    AddressSpace& space, const StackFrame& frame, const FrameRule& rule, std::uint64_t rsp) {
    constexpr std::uint64_t searched_bytes_max = 64U << 10;
    const auto prologue = prologue_of(frame, rule);
    if (!prologue) return std::nullopt;
    const std::uint64_t expected = (rsp + prologue->frame_bytes + 15) / 16 * 16;
    const auto caller = space.frame_before(space.word(expected - 8).value_or(0));
    const auto call = caller ? call_site(*caller) : std::nullopt;
    if (call && !call->target) return expected;
    // The second search is for a prologue that was overestimated, by the probes of an alloca().
    for (const std::uint64_t from : {expected, rsp / 16 * 16 + 16}) {
        for (std::uint64_t cfa = from; cfa - from < searched_bytes_max; cfa += 16) {
            const auto word = space.word(cfa - 8);
            if (!word) break;
            const auto other = space.frame_before(*word, true);
            if (other && other->binary == frame.binary &&
                call_site(*other).value_or(CallSite{}).target == prologue->entry) {
                return cfa;
            }
        }
        if (call) return expected; // its callee made a tail call
    }
    return std::nullopt;
}

bool is_call(const StackFrame& frame) {
    if (!on_arm64) return call_site(frame).has_value();
    // bl, or blr with or without authentication
    const auto code = immediate<std::uint32_t>(frame.binary->code(frame.address - 3, 4), 0);
    return (code & 0xfc000000U) == 0x94000000U || (code & 0xfefff000U) == 0xd63f0000U;
}

} // namespace
} // namespace unwinding

Stack unwind(AddressSpace& space, std::uint64_t pc, std::uint64_t sp) {
    constexpr std::size_t frames_max = 64;
    Stack stack;
    std::uint64_t frame_pointer = 0; // unknown
    while (stack.size() < frames_max) {
        const auto frame = space.frame_before(pc);
        if (!frame || (!stack.empty() && !unwinding::is_call(*frame))) break;
        stack.push_back(*frame);
        const auto rule = frame->binary->rule(frame->address);
        if (!rule) break;
        std::uint64_t cfa = (rule->from_frame_pointer ? frame_pointer : sp) + rule->offset;
        if (rule->from_frame_pointer && frame_pointer == 0)
            cfa = on_arm64 ? 0 : unwinding::cfa_without_rbp(space, *frame, *rule, sp).value_or(0);
        if (cfa <= sp) break;
        if (rule->frame_pointer_below != 0)
            frame_pointer = space.word(cfa - rule->frame_pointer_below).value_or(0);
        pc = space.word(cfa - rule->return_address_below).value_or(0);
        sp = cfa;
    }
    return stack;
}

} // namespace promtact::crash_model
