// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

#include <fcntl.h>

#include <promtact/base/choice.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/unique_fd.hpp>

#include "fake_system.hpp"

namespace promtact::kernel_text_test {

TEST(KernelText, AFailedReadIsNoValue) {
    const testing::FakeSystem host;
    const std::string file = host.roots().sys + "/value";
    EXPECT_EQ(read_trimmed(file).error().code, Errc::not_found);
    EXPECT_FALSE(read_trimmed(host.roots().sys));
    EXPECT_FALSE(read_number(file));
    EXPECT_FALSE(read_keyed_number(file, "key"));
    for (const char* text : {"", "max\n", "-1\n", "1 2\n", "0x10\n", "18446744073709551616\n"}) {
        host.write("sys/value", text);
        EXPECT_FALSE(read_number(file)) << text;
    }
    host.write("sys/value", " 0\n");
    EXPECT_EQ(read_number(file), 0U);
    EXPECT_EQ(*read_kernel_file(file), " 0\n");
}

TEST(KernelText, ReadsALongFileAndRefusesAnEndlessOne) {
    const testing::FakeSystem host;
    host.write("proc/long", std::string(10'000, '\n') + "last 7\n");
    EXPECT_EQ(read_keyed_number(host.roots().proc + "/long", "last"), 7U);
    EXPECT_EQ(read_kernel_file("/dev/zero").error().code, Errc::out_of_range);
}

TEST(KernelText, RereadsAnOpenFile) {
    const testing::FakeSystem host;
    host.write("proc/value", "first");
    const UniqueFd file(::open((host.roots().proc + "/value").c_str(), O_RDONLY | O_CLOEXEC));
    std::array<char, 16> buffer{};
    EXPECT_EQ(reread(file.get(), buffer), "first");
    host.write("proc/value", "next");
    EXPECT_EQ(reread(file.get(), buffer), "next");
    EXPECT_EQ(reread(-1, buffer), "");
}

TEST(KernelText, TakesTheWordInBrackets) {
    EXPECT_EQ(chosen_word("none [mq-deadline] kyber"), "mq-deadline");
    EXPECT_EQ(chosen_word("write back"), "write back");
}

TEST(KernelText, FindsWholeKeysOnly) {
    const std::string text = "CONFIG_HZ_250=y\nCONFIG_HZ=250\nNAME=\"quoted text\"\n";
    EXPECT_EQ(line_value(text, "CONFIG_HZ", '='), "250");
    EXPECT_EQ(line_value(text, "NAME", '='), "quoted text");
    EXPECT_FALSE(line_value(text, "CONFIG", '=').has_value());
    EXPECT_EQ(keyed_number("Name:\tTgid: 1\ninactive_anon 2\n", "Tgid"), std::nullopt);
    EXPECT_EQ(keyed_number("inactive_anon 2\nanon_thp 3\nanon 4\n", "anon"), 4U);
    EXPECT_EQ(keyed_number("CapEff:\t00000000000001ff\n", "CapEff", 16), 0x1ffU);
}

// Each key is a prefix of all the keys before it.
TEST(KernelText, FindsEveryNumberOfASeededTable) {
    constexpr std::array marks{":\t", ":      ", " "};
    constexpr std::array blanks{" ", "\t", "    "};
    for (std::uint64_t seed = 0; seed < 200; ++seed) {
        auto draw = [seed, at = 0U]() mutable {
            return promtact_choose(seed, PROMTACT_PURPOSE_WORKLOAD, 0, at++);
        };
        std::vector<std::uint64_t> numbers(1 + draw() % 20);
        const auto key = [&](std::size_t i) { return std::string(numbers.size() - i, 'k'); };
        std::string lines;
        std::string columns;
        for (std::size_t i = 0; i < numbers.size(); ++i) {
            numbers[i] = draw();
            numbers[i] >>= draw() % 64;
            lines += key(i) + marks[draw() % 3] + std::to_string(numbers[i]);
            lines += draw() % 2 == 0 ? " kB\n" : "\n";
            columns += blanks[draw() % 3] + std::to_string(numbers[i]);
        }
        for (std::size_t i = 0; i < numbers.size(); ++i) {
            EXPECT_EQ(keyed_number(lines, key(i)), numbers[i]) << seed;
            EXPECT_EQ(number_in_column(columns, i), numbers[i]) << seed;
        }
        EXPECT_FALSE(keyed_number(lines, key(0) + "k")) << seed;
        EXPECT_FALSE(number_in_column(columns + "\n", numbers.size())) << seed;
    }
}

} // namespace promtact::kernel_text_test
