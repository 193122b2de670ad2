// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>
#include <cstring>
#include <string>
#include <thread>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <climits>
#include <gtest/gtest.h>

#include <promtact/base/os/pass_descriptor.hpp>
#include <promtact/trace/seccomp_filter.hpp>
#include <promtact/trace/tracee.hpp>

namespace promtact::trace {
namespace {

// A filter binds only the thread that installs it.
template <class Body>
void under_filter(const SeccompFilter& filter, Body body) {
    const SeccompProgram program = filter.compile();
    std::thread([&] {
        ASSERT_EQ(::prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L), 0);
        ASSERT_EQ(program.install(), 0);
        body();
    }).join();
}

int error_of(long call, std::uint64_t argument = 0) {
    return ::syscall(call, 0L, argument) < 0 ? errno : 0;
}

TEST(SeccompFilter, TheKernelMatchesTheArgumentsForWhichATestHolds) {
    for (const ArgumentTest& test :
         {ArgumentTest{}, argument_is(1, 4), argument_has(1, 6), argument_has_any(1, 0x8003),
          argument_not_null(1), ArgumentTest{.index = 1, .value = 0x54, .differs = 0xff},
          ArgumentTest{.index = 1, .same = 1U << 31, .differs = INT32_MAX}}) {
        SeccompFilter filter(SECCOMP_RET_ERRNO | EDOM);
        filter.trace(SYS_getppid, {test});
        under_filter(filter, [&] {
            for (const std::uint64_t base : {0UL, 4UL, 6UL, 0x54UL, 1UL << 31, 1UL << 32, ~0UL}) {
                for (int bit = 0; bit <= 64; ++bit) {
                    const std::uint64_t value = bit == 64 ? base : base ^ (1UL << bit);
                    EXPECT_EQ(error_of(SYS_getppid, value), test.holds(value) ? EDOM : 0) << value;
                }
            }
        });
    }
}

TEST(SeccompFilter, TakesNumbersThatLibseccompDoesNotKnow) {
    SeccompFilter filter;
    filter.refuse(900, EDOM);
    filter.refuse(901, EDOM);
    filter.last_call = 900;
    under_filter(filter, [] {
        EXPECT_EQ(error_of(900), EDOM);
        EXPECT_EQ(error_of(901), ENOSYS);
        EXPECT_EQ(error_of(SYS_getppid), 0);
    });
}

TEST(SeccompFilter, ARuleThatLibseccompRejectsFailsTheInstallation) {
    SeccompFilter filter;
    filter.trace(SYS_getppid, {argument_is(0, 1), argument_is(0, 2)});
    EXPECT_EQ(filter.compile().install(), EINVAL);
}

TEST(Tracee, APathMayCrossAPageAndEndJustBeforeAHole) {
    const auto page = static_cast<std::size_t>(::getpagesize());
    auto* memory = static_cast<char*>(
        ::mmap(nullptr, 3 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
    ASSERT_EQ(::mprotect(memory + 2 * page, page, PROT_NONE), 0);
    const auto start = reinterpret_cast<std::uint64_t>(memory);
    std::memset(memory, 'a', 2 * page);
    bool hidden = false;
    EXPECT_EQ(read_path(::getpid(), start + 1), std::string(PATH_MAX, 'a'));
    EXPECT_EQ(read_path(::getpid(), start + 2 * page - 3, &hidden), std::nullopt);
    EXPECT_FALSE(hidden);
    EXPECT_TRUE(write_to(::getpid(), start + page + 2, '\0'));
    EXPECT_TRUE(write_to(::getpid(), start + 2 * page - 1, '\0'));
    EXPECT_EQ(read_path(::getpid(), start + page - 2), "aaaa");
    EXPECT_EQ(read_path(::getpid(), start + 2 * page - 3), "aa");
    ::munmap(memory, 3 * page);
}

TEST(Tracee, APassedDescriptorNamesTheSameDirectory) {
    std::array<int, 2> ends{};
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, ends.data()), 0);
    const UniqueFd sender(ends[0]);
    const UniqueFd receiver(ends[1]);
    const UniqueFd directory(::open("/dev", O_PATH | O_CLOEXEC));
    char byte = 0;
    UniqueFd passed;
    for (const int fd : {-1, directory.get()}) {
        ASSERT_EQ(send_with_descriptor(sender, "x", 1, fd, 0), 1);
        ASSERT_EQ(receive_with_descriptor(receiver, &byte, 1, passed, 0), 1);
        EXPECT_EQ(passed.get() >= 0, fd >= 0);
    }
    EXPECT_EQ(full_path(::getpid(), passed.get(), ""), "/dev");
    EXPECT_EQ(full_path(::getpid(), passed.get(), "null"), "/dev/null");
    EXPECT_EQ(full_path(::getpid(), passed.get(), "/null"), "/null");
    EXPECT_FALSE(full_path(::getpid(), sender.get(), "null").starts_with('/'));
}

} // namespace
} // namespace promtact::trace
