// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// ELF files and their DWARF. libdwfl is not used: it searches the host's files, whatever the
// program's root, and asks debuginfod.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <elfutils/libdwelf.h>

#include <promtact/base/unique_fd.hpp>
#include <promtact/crash_model/stack.hpp>

namespace promtact::crash_model {

/// Used by one thread at a time. One that could not be opened has no contents.
class ElfFile {
  public:
    ElfFile() = default;
    /// Symbolic links stay below the directory `root`.
    static ElfFile open(int root, const std::filesystem::path& path);

    explicit operator bool() const noexcept { return elf_ != nullptr; }
    [[nodiscard]] int fd() const noexcept { return fd_.get(); }
    [[nodiscard]] Elf* elf() const noexcept { return elf_.get(); }
    /// Reads all debug sections on the first call. Null without any.
    Dwarf* dwarf();
    /// `name` lacks the leading "." or ".z". Null if there is none.
    [[nodiscard]] Elf_Scn* section(std::string_view name) const;
    /// The demangled function symbol that covers the address, or nothing.
    [[nodiscard]] std::string symbol(std::uint64_t address) const;
    /// See Binary::exported().
    [[nodiscard]] std::uint64_t exported(std::string_view name) const;

    /// The separate debug file, by build ID or debug link.
    [[nodiscard]] ElfFile debug_file(int root) const;
    /// The file to which dwz has moved part of the DWARF.
    [[nodiscard]] ElfFile supplement(int root) const;

  private:
    [[nodiscard]] std::string_view build_id() const;
    static ElfFile by_build_id(int root, std::string_view id);

    std::filesystem::path path_{};
    UniqueFd fd_{};
    std::unique_ptr<Elf, int (*)(Elf*)> elf_{nullptr, ::elf_end};
    std::unique_ptr<Dwarf, int (*)(Dwarf*)> dwarf_{nullptr, ::dwarf_end};
};

/// The functions, files and lines at an address, innermost first. Empty if no unit covers it.
std::vector<SourceLine> dwarf_lines(Dwarf* dwarf, std::uint64_t address);
/// A C++ or Rust name as in the source. Any other stays as it is.
std::string demangled(const char* symbol);

} // namespace promtact::crash_model
