// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The frames of a CPython thread, read from its memory. They cannot change while it waits for us.
#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <utility>

#include <promtact/base/host/procfs.hpp>
#include <promtact/crash_model/tree.hpp>

#include "address_space_internal.hpp"
#include "recorder/threads_internal.hpp"

namespace promtact::crash_model {
namespace python {
namespace {

// Offsets in the interpreter's structures, with 64 bits and the GIL.
struct Layout {
    std::uint64_t minor;
    std::uint64_t interpreters;     // in _PyRuntime; from 3.13 on, that has these two offsets there
    std::uint64_t threads;          // in PyInterpreterState
    std::uint64_t thread_id, frame; // in PyThreadState
    std::uint64_t previous, code, instruction;       // in a frame
    std::uint64_t first_line, file, table, bytecode; // in PyCodeObject; the name follows the file
};
constexpr std::array<Layout, 7> layouts{{
    {8, 32, 8, 176, 24, 24, 32, 104, 40, 104, 120, 0},
    {9, 32, 8, 176, 24, 24, 32, 104, 40, 104, 120, 0},
    {10, 32, 8, 176, 24, 24, 32, 96, 40, 104, 120, 0},
    {11, 40, 16, 152, 56, 48, 32, 56, 72, 112, 136, 184},
    {12, 40, 72, 136, 56, 8, 0, 56, 68, 112, 136, 192},
    {13, 40, 72, 152, 72, 8, 0, 56, 68, 112, 136, 200},
    {14, 40, 72, 152, 72, 8, 0, 56, 68, 112, 136, 208},
}};

// Stands for a binary in a stack, with line numbers for addresses.
class Function final : public Binary {
  public:
    explicit Function(SourceLine source) : source_(std::move(source)) {}

    [[nodiscard]] std::uint64_t identity() const override {
        return Name::of(source_.file + source_.function).hash;
    }
    [[nodiscard]] const std::string& path() const override { return source_.file; }
    [[nodiscard]] std::optional<std::uint64_t> address_of(std::uint64_t /*offset*/) const override {
        return {};
    }
    std::uint64_t exported(const std::string& /*name*/) override { return 0; }
    std::string code(std::uint64_t /*address*/, std::size_t size) override {
        return std::string(size, '\0');
    }
    std::optional<FrameRule> rule(std::uint64_t /*address*/) override { return {}; }
    std::vector<SourceLine> lines(std::uint64_t address) override {
        return {{source_.function, source_.file, address, source_.binary}};
    }

  private:
    SourceLine source_;
};

void append_utf8(std::string& text, std::uint32_t point) {
    const unsigned more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    text += static_cast<char>(std::array{0U, 0xc0U, 0xe0U, 0xf0U}[more] | point >> (6 * more));
    for (unsigned left = more; left-- > 0;)
        text += static_cast<char>(0x80U | (point >> (6 * left) & 63U));
}

class Reader {
  public:
    Reader(AddressSpace& space, Binary& interpreter, const Layout& layout)
        : space_(space), interpreter_(interpreter), at_(layout) {}

    void add_frames(int thread, std::size_t count, Stack& stack) {
        const std::uint64_t code_type = space_.symbol(interpreter_, "PyCode_Type");
        std::uint64_t frame = word(state_of(thread) + at_.frame);
        if (at_.minor == 11 || at_.minor == 12) frame = word(frame + (at_.minor == 11 ? 8 : 0));
        for (; frame != 0 && count-- > 0; frame = word(frame + at_.previous)) {
            const std::uint64_t code = word(frame + at_.code) / 8 * 8; // 3.14 tags it
            if (word(code + 8) != code_type) continue;                 // a call from C
            SourceLine source{
                text(word(code + at_.file + 8)), text(word(code + at_.file)), 0,
                interpreter_.path()};
            const std::int64_t line = line_of(frame, code);
            if (line <= 0 || source.file.empty() || source.file == "<shim>") continue;
            // Shared with copies of the stack.
            stack.push_back(
                {std::make_shared<Function>(std::move(source)), static_cast<std::uint64_t>(line)});
        }
    }

  private:
    std::uint64_t word(std::uint64_t address) { return space_.word(address).value_or(0); }
    std::uint32_t half(std::uint64_t address) {
        return static_cast<std::uint32_t>(word(address / 8 * 8) >> (address % 8 * 8));
    }
    std::string bytes(std::uint64_t address, std::uint64_t size) {
        std::string all(size <= 1U << 20 ? size : 0, '\0');
        for (std::size_t at = 0; at < all.size(); at += 8) {
            const std::uint64_t part = word(address + at);
            std::memcpy(&all[at], &part, std::min<std::size_t>(8, all.size() - at));
        }
        return all;
    }

    std::string text(std::uint64_t object) {
        const std::uint64_t length = word(object + 16);
        const std::uint64_t state = word(object + 32);
        const std::size_t width = state / 4 % 8;
        if ((state & 32U) == 0 || width == 0 || width > 4 || length > 4096)
            return ""; // not compact
        if ((state & 64U) != 0) return bytes(object + (at_.minor < 12 ? 48 : 40), length); // ASCII
        const std::string wide = bytes(object + (at_.minor < 12 ? 72 : 56), length * width);
        std::string utf8;
        for (std::size_t at = 0; at < wide.size(); at += width) {
            std::uint32_t point = 0;
            std::memcpy(&point, &wide[at], width);
            append_utf8(utf8, point / 0x800 == 0xd800 / 0x800 ? 0xfffd : point);
        }
        return utf8;
    }

    // Python knows a thread by its pthread_t, behind which the C library keeps the kernel's id.
    std::uint64_t state_of(int thread) {
        constexpr std::uint64_t id_in_glibc = on_arm64 ? 0xd0 : 0x2d0;
        constexpr std::uint64_t id_in_musl = on_arm64 ? 0x20 : 0x30;
        const std::optional<std::uint64_t> id = thread_status(thread, "NSpid");
        const std::uint64_t runtime = space_.symbol(interpreter_, "_PyRuntime");
        const auto offset = [&](std::uint64_t at) {
            return at_.minor < 13 ? at : word(runtime + at);
        };
        std::uint64_t state = word(word(runtime + offset(at_.interpreters)) + offset(at_.threads));
        std::uint64_t found = 0;
        // The oldest match comes last. A thread that is starting may still have its parent's id.
        for (int left = 1024; state != 0 && left > 0; --left, state = word(state + 8)) {
            const std::uint64_t self = word(state + at_.thread_id);
            if (id == half(self + id_in_musl) || id == half(self + id_in_glibc)) found = state;
        }
        return found;
    }

    std::int64_t line_of(std::uint64_t frame, std::uint64_t code) {
        const std::uint64_t offset =
            at_.minor > 10 ? word(frame + at_.instruction) - code - at_.bytecode
                           : half(frame + at_.instruction) * (at_.minor == 10 ? 2U : 1U);
        const std::uint64_t table = word(code + at_.table);
        return half(code + at_.first_line) +
               python_line_delta(at_.minor, bytes(table + 32, word(table + 16)), offset);
    }

    AddressSpace& space_;
    Binary& interpreter_;
    const Layout& at_;
};

// Before 3.11 only the file's name has it.
std::uint64_t minor_version(AddressSpace& space, Binary& interpreter) {
    if (const std::uint64_t version = space.symbol(interpreter, "Py_Version"); version != 0)
        return space.word(version).value_or(0) >> 16U & 0xffU;
    constexpr std::string_view name = "python3.";
    const std::string_view path = interpreter.path();
    const std::size_t at = path.rfind(name);
    std::uint64_t minor = 0;
    if (at != std::string_view::npos)
        std::from_chars(path.data() + at + name.size(), path.data() + path.size(), minor);
    return minor;
}

bool in_interpreter(const StackFrame& frame) {
    return frame.binary->exported("_PyRuntime") != 0;
}

// The code that the stack's memory points to, as far as the interpreter. It may have returned long
// ago, which is harmless: the script's frames come from the interpreter's own state.
Stack possible_callers(AddressSpace& space, std::uint64_t sp) {
    constexpr std::uint64_t searched_bytes_max = 4096;
    Stack found;
    for (std::uint64_t at = sp; at - sp < searched_bytes_max; at += 8) {
        const auto word = space.word(at);
        if (!word) break;
        const auto frame = space.frame_before(*word, true);
        if (frame && in_interpreter(found.emplace_back(*frame))) break;
    }
    return found;
}

} // namespace
} // namespace python

void add_python_frames(AddressSpace& space, int thread, std::uint64_t sp, Stack& stack) {
    constexpr std::size_t frames_max = 16;
    const Stack guessed =
        on_arm64 && stack.size() == 1 ? python::possible_callers(space, sp) : Stack{};
    const Stack& callers = guessed.empty() ? stack : guessed;
    const auto found = std::ranges::find_if(callers, python::in_interpreter);
    if (found == callers.end()) return;
    Binary& interpreter = *found->binary;
    const auto* layout = std::ranges::find(
        python::layouts, python::minor_version(space, interpreter), &python::Layout::minor);
    if (layout == python::layouts.end()) return;
    // A library such as SQLite has call sites of its own, which the script's would multiply.
    const bool direct = std::all_of(callers.begin(), found, [](const StackFrame& frame) {
        return is_runtime_library(frame.binary->path());
    });
    python::Reader(space, interpreter, *layout).add_frames(thread, direct ? frames_max : 1, stack);
}

} // namespace promtact::crash_model
