// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include <cxxabi.h>
#include <dwarf.h>

#include "elf_file_internal.hpp"

namespace promtact::crash_model {
namespace {

const char* text_attribute(Dwarf_Die& entry, unsigned name) {
    Dwarf_Attribute attribute{};
    const char* text = ::dwarf_formstring(::dwarf_attr_integrate(&entry, name, &attribute));
    return text != nullptr ? text : "";
}

Dwarf_Word number_attribute(Dwarf_Die& entry, unsigned name, Dwarf_Word otherwise) {
    Dwarf_Attribute attribute{};
    Dwarf_Word number = 0;
    const int failed = ::dwarf_formudata(::dwarf_attr(&entry, name, &attribute), &number);
    return failed != 0 ? otherwise : number;
}

// A linker moves the ranges of the functions that it discards to address 0 or 1.
bool covers_address(Dwarf_Die& entry, std::uint64_t address) {
    Dwarf_Addr base = 0;
    Dwarf_Addr begin = 0;
    Dwarf_Addr end = 0;
    for (std::ptrdiff_t at = 0; (at = ::dwarf_ranges(&entry, at, &base, &begin, &end)) > 0;)
        if (begin > 1 && begin <= address && address < end) return true;
    return false;
}

// Innermost first. dwarf_getscopes() misses functions inside namespaces and other functions.
void find_functions(
    Dwarf_Die& parent, std::uint64_t address, int depth, std::vector<Dwarf_Die>& found) {
    constexpr int depth_max = 256;
    Dwarf_Die entry{};
    for (int end = ::dwarf_child(&parent, &entry); end == 0 && found.empty() && depth < depth_max;
         end = ::dwarf_siblingof(&entry, &entry)) {
        find_functions(entry, address, depth + 1, found);
        const int tag = ::dwarf_tag(&entry);
        const bool function = tag == DW_TAG_subprogram || tag == DW_TAG_inlined_subroutine;
        if (function && covers_address(entry, address)) found.push_back(entry);
    }
}

std::string function_name(Dwarf_Die& function) {
    const char* symbol = text_attribute(function, DW_AT_linkage_name);
    const std::string name = demangled(symbol);
    return name != symbol ? name : text_attribute(function, DW_AT_name);
}

std::vector<SourceLine> lines_in_unit(Dwarf_Die& unit, std::uint64_t address) {
    const std::filesystem::path directory = text_attribute(unit, DW_AT_comp_dir);
    const auto path_of = [&](const char* file) -> std::string {
        if (file == nullptr) return "";
        return (directory.is_absolute() ? directory / file : file).lexically_normal();
    };
    Dwarf_Line* row = ::dwarf_getsrc_die(&unit, address);
    int number = 0;
    ::dwarf_lineno(row, &number);
    SourceLine next{
        .file = path_of(::dwarf_linesrc(row, nullptr, nullptr)),
        .line = static_cast<std::uint64_t>(std::max(number, 0))};
    Dwarf_Die split{};
    ::dwarf_cu_info(unit.cu, nullptr, nullptr, nullptr, &split, nullptr, nullptr, nullptr);
    std::vector<Dwarf_Die> functions;
    find_functions(split.addr != nullptr ? split : unit, address, 0, functions);
    if (functions.empty()) return {next};
    Dwarf_Files* files = nullptr;
    ::dwarf_getsrcfiles(&unit, &files, nullptr);
    std::vector<SourceLine> lines;
    for (Dwarf_Die& function : functions) {
        next.function = function_name(function);
        lines.push_back(next);
        const Dwarf_Word file = number_attribute(function, DW_AT_call_file, UINT64_MAX);
        next.file = path_of(::dwarf_filesrc(files, file, nullptr, nullptr));
        next.line = number_attribute(function, DW_AT_call_line, 0);
    }
    return lines;
}

// Rust's legacy mangling is that of C++, with escapes and a final hash.
std::string without_rust_escapes(std::string name) {
    constexpr std::size_t hash_bytes = 19;
    const std::size_t hash = name.size() - std::min(name.size(), hash_bytes);
    if (hash == 0 || name.compare(hash, 3, "::h") != 0 ||
        name.find_first_not_of("0123456789abcdef", hash + 3) != std::string::npos) {
        return name;
    }
    name.resize(hash);
    constexpr auto escapes = std::to_array<std::pair<std::string_view, std::string_view>>(
        {{"..", "::"},
         {"$LT$", "<"},
         {"$GT$", ">"},
         {"$RF$", "&"},
         {"$BP$", "*"},
         {"$LP$", "("},
         {"$RP$", ")"},
         {"$u20$", " "},
         {"$u5b$", "["},
         {"$u5d$", "]"},
         {"$u7b$", "{"},
         {"$u7d$", "}"},
         {"$u2b$", "+"},
         {"$u3b$", ";"},
         {"$C$", ","}});
    std::string plain_name;
    for (std::string_view rest = name; !rest.empty();) {
        if (rest.starts_with("_$")) rest.remove_prefix(1);
        const auto* escape = std::ranges::find_if(
            escapes, [&](const auto& one) { return rest.starts_with(one.first); });
        plain_name += escape != escapes.end() ? escape->second : rest.substr(0, 1);
        rest.remove_prefix(escape != escapes.end() ? escape->first.size() : 1);
    }
    return plain_name;
}

} // namespace

std::string demangled(const char* symbol) {
    if (!std::string_view(symbol).starts_with("_Z")) return symbol;
    const std::unique_ptr<char, void (*)(void*)> name(
        abi::__cxa_demangle(symbol, nullptr, nullptr, nullptr), std::free);
    return name ? without_rust_escapes(name.get()) : symbol;
}

// dwarf_addrdie() needs .debug_aranges, which clang and Go do not write.
std::vector<SourceLine> dwarf_lines(Dwarf* dwarf, std::uint64_t address) {
    Dwarf_CU* at = nullptr;
    Dwarf_Die unit{};
    while (::dwarf_get_units(dwarf, at, &at, nullptr, nullptr, &unit, nullptr) == 0) {
        if (unit.addr != nullptr && covers_address(unit, address))
            return lines_in_unit(unit, address);
    }
    return {};
}

} // namespace promtact::crash_model
