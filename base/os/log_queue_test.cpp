// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <string>

#include <fcntl.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include <promtact/base/os/log.hpp>
#include <promtact/base/os/log_queue.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact {
namespace log_queue_test {

TEST(LogQueue, AFullPipeBlocksNobodyAndEveryLineIsWrittenOrCounted) {
    std::array<int, 2> ends{};
    ASSERT_EQ(::pipe2(ends.data(), O_CLOEXEC), 0);
    const UniqueFd reader(ends[0]);
    const UniqueFd writer(ends[1]);
    const std::string filler(static_cast<std::size_t>(::fcntl(writer.get(), F_GETPIPE_SZ)), '.');
    ASSERT_EQ(::write(writer.get(), filler.data(), filler.size()), std::ssize(filler));
    const auto queue = LogQueue::open(writer.get(), 1000);
    ASSERT_TRUE(queue);
    for (int i = 0; i < 500; ++i)
        log_event(LogLevel::warn, "step", {{"n", i}});

    std::string text;
    const auto read_through = [&](const std::string& wanted) {
        for (char c = 0; text.find(wanted, filler.size()) == std::string::npos || c != '\n';
             text += c)
            ASSERT_EQ(::read(reader.get(), &c, 1), 1);
    };
    read_through("lines=");
    int written = 0;
    while (text.find(" n=" + std::to_string(written) + "\n") != std::string::npos)
        ++written;
    EXPECT_GT(written, 5);
    EXPECT_TRUE(text.ends_with("lines=" + std::to_string(500 - written) + "\n"));
    log_event(LogLevel::warn, "again");
    read_through("event=again");
}

} // namespace log_queue_test
} // namespace promtact
