// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <mutex>
#include <tuple>
#include <utility>

#include <dwarf.h>
#include <sys/stat.h>
#include <unistd.h>

#include "elf_file_internal.hpp"
#include "stacks/binary_internal.hpp"

namespace promtact::crash_model {
namespace {

// DWARF's numbers.
constexpr int frame_pointer_register = on_arm64 ? 29 : 6;
constexpr int stack_pointer_register = on_arm64 ? 31 : 7;
constexpr std::array<int, 6> callee_saved{3, frame_pointer_register, 12, 13, 14, 15};

// How far below the CFA the frame has saved a register; 0 if it has not.
std::uint64_t saved_below(Dwarf_Frame* frame, int number) {
    std::array<Dwarf_Op, 3> memory{};
    Dwarf_Op* ops = nullptr;
    std::size_t count = 0;
    if (::dwarf_frame_register(frame, number, memory.data(), &ops, &count) != 0 || count != 2)
        return 0;
    const bool offset = ops[0].atom == DW_OP_call_frame_cfa && ops[1].atom == DW_OP_plus_uconst;
    return offset ? -ops[1].number : 0;
}

std::optional<FrameRule> rule_of(Dwarf_Frame* frame) {
    FrameRule rule;
    const int return_address = ::dwarf_frame_info(frame, &rule.begin, nullptr, nullptr);
    Dwarf_Op* cfa = nullptr;
    std::size_t count = 0;
    rule.return_address_below = saved_below(frame, return_address);
    if (rule.return_address_below == 0 || ::dwarf_frame_cfa(frame, &cfa, &count) != 0 ||
        count != 1 || cfa->atom != DW_OP_bregx ||
        (cfa->number != frame_pointer_register && cfa->number != stack_pointer_register)) {
        return std::nullopt;
    }
    rule.from_frame_pointer = cfa->number == frame_pointer_register;
    rule.offset = cfa->number2;
    rule.frame_pointer_below = saved_below(frame, frame_pointer_register);
    for (const int number : callee_saved)
        rule.saved_bytes = std::max(rule.saved_bytes, saved_below(frame, number));
    return rule;
}

class DwarfBinary final : public Binary {
  public:
    // The debug files are opened now, because the root may be gone when a report needs them.
    DwarfBinary(int root, std::string path, ElfFile file, std::uint64_t size)
        : path_(std::move(path)), size_(size), file_(std::move(file)),
          eh_frame_(::dwarf_getcfi_elf(file_.elf()), ::dwarf_cfi_end) {
        GElf_Phdr header{};
        for (int index = 0; ::gelf_getphdr(file_.elf(), index, &header) != nullptr; ++index)
            if (header.p_type == PT_LOAD && (header.p_flags & PF_X) != 0) text_.push_back(header);
        if (file_.section("debug_info") == nullptr && !is_runtime_library(path_))
            separate_ = file_.debug_file(root);
        supplement_ = debug().supplement(root);
    }

    [[nodiscard]] std::uint64_t identity() const override { return size_; }
    [[nodiscard]] const std::string& path() const override { return path_; }

    std::uint64_t exported(const std::string& name) override {
        const std::lock_guard lock(mutex_);
        const auto [known, added] = exported_.try_emplace(name);
        if (added) known->second = file_.exported(name);
        return known->second;
    }

    [[nodiscard]] std::optional<std::uint64_t> address_of(std::uint64_t offset) const override {
        for (const GElf_Phdr& part : text_) {
            if (offset - part.p_offset < part.p_filesz)
                return offset - part.p_offset + part.p_vaddr;
        }
        return std::nullopt;
    }

    std::string code(std::uint64_t address, std::size_t size) override {
        const std::lock_guard lock(mutex_);
        const auto [known, added] = code_.try_emplace({address, size}, size, '\0');
        for (const GElf_Phdr& part : text_) {
            if (!added || address - part.p_vaddr >= part.p_filesz) continue;
            const auto offset = static_cast<off_t>(address - part.p_vaddr + part.p_offset);
            if (::pread(file_.fd(), known->second.data(), size, offset) > 0) break;
        }
        return known->second;
    }

    std::optional<FrameRule> rule(std::uint64_t address) override {
        const std::lock_guard lock(mutex_);
        const auto [known, added] = rules_.try_emplace(address);
        if (!added) return known->second;
        Dwarf_Frame* frame = nullptr;
        if (::dwarf_cfi_addrframe(eh_frame_.get(), address, &frame) != 0 &&
            (debug().section("debug_frame") == nullptr ||
             ::dwarf_cfi_addrframe(::dwarf_getcfi(debug().dwarf()), address, &frame) != 0)) {
            return std::nullopt;
        }
        const std::unique_ptr<Dwarf_Frame, void (*)(void*)> owned(frame, std::free);
        return known->second = rule_of(frame);
    }

    std::vector<SourceLine> lines(std::uint64_t address) override {
        const std::lock_guard lock(mutex_);
        std::vector<SourceLine> found = dwarf_lines(complete_dwarf(), address);
        if (found.empty()) found.emplace_back();
        std::string& outermost = found.back().function;
        if (outermost.empty()) outermost = separate_.symbol(address);
        if (outermost.empty()) outermost = file_.symbol(address);
        for (SourceLine& line : found) {
            line.binary = path_;
            line.address = address;
        }
        return found;
    }

  private:
    ElfFile& debug() { return separate_ ? separate_ : file_; }

    // For a missing supplement, libdw would take the host's file of that name.
    Dwarf* complete_dwarf() {
        Dwarf* dwarf = debug().dwarf();
        if (dwarf == nullptr || debug().section("gnu_debugaltlink") == nullptr) return dwarf;
        if (supplement_.dwarf() == nullptr) return nullptr;
        ::dwarf_setalt(dwarf, supplement_.dwarf());
        return dwarf;
    }

    std::string path_;
    std::uint64_t size_;
    std::vector<GElf_Phdr> text_{};
    std::mutex mutex_; // guards the rest
    ElfFile supplement_{};
    ElfFile separate_{};
    ElfFile file_;
    std::unique_ptr<Dwarf_CFI, int (*)(Dwarf_CFI*)> eh_frame_;
    std::map<std::uint64_t, std::optional<FrameRule>> rules_{};
    std::map<std::pair<std::uint64_t, std::size_t>, std::string> code_{};
    std::map<std::string, std::uint64_t> exported_{};
};

} // namespace

// Jobs share a binary, whose DWARF may be large. Each sees it with other device and inode numbers.
std::shared_ptr<Binary> Binary::open(int root, const std::string& path) {
    static std::mutex mutex; // guards in_use
    static std::map<std::tuple<std::string, off_t, time_t, long>, std::weak_ptr<Binary>> in_use;
    ElfFile file = ElfFile::open(root, path);
    struct stat status {};
    if (!file || ::fstat(file.fd(), &status) != 0) return nullptr;
    const std::lock_guard lock(mutex);
    std::erase_if(in_use, [](const auto& entry) { return entry.second.expired(); });
    auto& known = in_use[{path, status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec}];
    if (auto binary = known.lock()) return binary;
    // Shared with the stacks that refer to it.
    auto binary = std::make_shared<DwarfBinary>(
        root, path, std::move(file), static_cast<std::uint64_t>(status.st_size));
    known = binary;
    return binary;
}

} // namespace promtact::crash_model
