// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <fstream>
#include <new>
#include <string>

#include <sys/mman.h>

#include <gtest/gtest.h>

#include <promtact/base/os/huge_pages.hpp>

namespace promtact {
namespace {

/// The flags of the mapping that holds this address ("hg": huge pages were asked for).
std::string flags_of(const void* address) {
    std::ifstream maps("/proc/self/smaps");
    const auto wanted = reinterpret_cast<std::uintptr_t>(address);
    bool inside = false;
    for (std::string line; std::getline(maps, line);) {
        std::uintptr_t begin = 0;
        std::uintptr_t end = 0;
        if (std::sscanf(line.c_str(), "%lx-%lx ", &begin, &end) == 2)
            inside = begin <= wanted && wanted < end;
        if (inside && line.starts_with("VmFlags:")) return line;
    }
    return {};
}

TEST(HugePages, AreAskedForWhereTheyFit) {
    const std::align_val_t alignment{huge_page_bytes};
    const std::size_t bytes = 2 * huge_page_bytes + 4096;
    auto* memory = static_cast<std::byte*>(::operator new(bytes, alignment));
    prefer_huge_pages({memory, bytes});
    const std::string flags = flags_of(memory);
    ::operator delete(memory, alignment);
    if (flags.empty()) GTEST_SKIP() << "/proc/self/smaps tells no flags";
    EXPECT_NE(flags.find(" hg"), std::string::npos) << flags;
}

TEST(HugePages, SmallMemoryIsLeftAlone) {
    // A mapping of its own, because the heap keeps the flags that other tests have set.
    constexpr std::size_t bytes = 3 * huge_page_bytes;
    void* const mapping = ::mmap(nullptr, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    ASSERT_NE(mapping, MAP_FAILED);
    const std::size_t misalignment = reinterpret_cast<std::uintptr_t>(mapping) % huge_page_bytes;
    std::byte* const page = static_cast<std::byte*>(mapping) + huge_page_bytes - misalignment;
    const std::string before = flags_of(page);

    prefer_huge_pages({});
    prefer_huge_pages({page, 64});
    prefer_huge_pages({page, huge_page_bytes - 1});
    prefer_huge_pages({page - 4096, huge_page_bytes}); // large enough, but holds no aligned page
    const std::string after_small = flags_of(page);
    const std::string below = flags_of(page - 1);
    prefer_huge_pages({page, huge_page_bytes});
    const std::string after_whole = flags_of(page);
    ASSERT_EQ(::munmap(mapping, bytes), 0);

    if (before.empty()) GTEST_SKIP() << "/proc/self/smaps tells no flags";
    EXPECT_EQ(after_small, before);
    EXPECT_EQ(below, before);
    EXPECT_NE(after_whole, before) << "the flags must show a request that is made";
}

} // namespace
} // namespace promtact
