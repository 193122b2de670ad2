// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a program sees on the recorder, compared with ext4.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include <sys/mount.h>
#include <sys/syscall.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/block/volume.hpp>
#include <promtact/crash_model/image.hpp>
#include <promtact/crash_model/mount.hpp>

#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::crash_model {
namespace recorder_test {

using testing::ElementsAre;
using testing::IsEmpty;

class PosixRecorder : public testing::Test {
  protected:
    void SetUp() override {
        if (const auto host = check_host(); !host) GTEST_SKIP() << host.error().context;
        ASSERT_TRUE(block::isolate_mounts());
        std::filesystem::create_directory(where_);
        auto made = Mount::create(where_);
        ASSERT_TRUE(made) << describe(made.error());
        mount_.emplace(*std::move(made));
    }
    void TearDown() override { ::umount2(where_.c_str(), MNT_DETACH); }

    // Returns the output of a program, which must succeed.
    std::string record(std::vector<std::string> argv, bool races = true, const Image& start = {}) {
        const std::filesystem::path log = directory_ / "log";
        std::filesystem::remove(log);
        argv.insert(argv.begin(), {"setsid", "--fork", "--wait"}); // in place of a sandbox's init
        mount_->begin(
            start, {.races = races, .error = fault_, .orders_stores = true, .accesses = accesses_});
        process::Process program = *process::Process::start(
            {.argv = std::move(argv), .directory = where_, .log = log, .before_exec = [this] {
                 return mount_->watch_syncs();
             }});
        EXPECT_TRUE(mount_->attach());
        while (program.running())
            mount_->serve(std::chrono::milliseconds(2));
        error_ = mount_->failure();
        recording_ = mount_->end().value_or(Recording{});
        std::string output = *read_text_file(log, Bytes{1U << 24});
        EXPECT_EQ(program.kill().code, 0) << output;
        return output;
    }
    // Python installs its handlers without SA_RESTART. Through ctypes, it repeats no call.
    std::string python(const std::string& script) {
        return record(
            {"/usr/bin/python3", "-SBuc",
             "import ctypes, mmap, os, signal, time\nlibc = ctypes.CDLL(None)\n" + script});
    }
    [[nodiscard]] std::ptrdiff_t count(Call call) const {
        return std::ranges::count(recording_.ops, call, &Op::call);
    }

    test_support::TemporaryDirectory directory_{};
    std::filesystem::path where_ = directory_ / "recorder";
    std::optional<Mount> mount_{};
    CallFault fault_{};
    bool accesses_ = false;
    Recording recording_{};
    std::optional<Error> error_{};
};

// The first line that differs, after those that led to it.
std::string first_difference(const std::string& real, const std::string& recorded) {
    std::istringstream left(real);
    std::istringstream right(recorded);
    std::string before;
    for (std::string one, other; std::getline(left, one); before += one + "\n") {
        if (std::getline(right, other) && one == other) continue;
        before.erase(0, before.size() - std::min<std::size_t>(before.size(), 600));
        return before + "ext4: " + one + "\nrecorder: " + other;
    }
    return real == recorded ? "" : "the recorder's output is longer";
}

// PROMTACT_SEED is the first seed.
TEST_F(PosixRecorder, AnswersSeededCallsAsExt4DoesUnderSignalsAndThreads) {
    const auto host = block::check_host(block::FileSystem::ext4);
    if (!host) GTEST_SKIP() << host.error().context;
    block::Volume ext4 = *block::Volume::create({.mount_point = directory_ / "ext4"});
    ext4.set({.flush_time = {}});
    const char* given = std::getenv("PROMTACT_SEED");
    const int first = given != nullptr ? std::stoi(given) : 0;
    for (int seed = first; seed < first + 12; ++seed) {
        const std::vector<std::string> argv{
            test_build_path("verification/powercut/crash_model/crash_model_seeded_calls"),
            std::to_string(seed)};
        std::filesystem::create_directory(ext4.data() / argv[1]);
        const auto real = process::run({.argv = argv, .directory = ext4.data() / argv[1]});
        ASSERT_TRUE(real && real->exit_code == 0);
        ASSERT_THAT(real->out, testing::HasSubstr("direct pwrite = EINVAL"));
        const std::string difference = first_difference(real->out, record(argv, seed % 4 < 2));
        EXPECT_TRUE(difference.empty()) << "seed " << seed << "\n" << difference;
    }
    EXPECT_THAT(mount_->differences(), ElementsAre(Difference::direct_buffer, Difference::holes));
}

// Arguments: a step and a seed. `shape` makes sparse and preallocated files. A file's name tries
// each of its blocks, after a first call that fills the recorder's disk for 16 refusals.
constexpr const char* block_script = R"(
import ctypes, os, random, sys
libc, draws, long = ctypes.CDLL(None), random.Random(sys.argv[2]), ctypes.c_long
def place(): return draws.randrange(5) * 4096 + draws.choice([0, draws.randrange(4096)])
if sys.argv[1] == 'shape':
    os.open('first', os.O_CREAT)
    for name in 'abcde':
        fd = os.open(name, os.O_RDWR | os.O_CREAT)
        for _ in range(draws.randrange(2, 9)):
            at, length, size = place(), place() // 2 or 4096, os.fstat(fd).st_size
            mode = draws.choice(['write', 'write', 'cut', 'cut', 0, 1, 3, 3, 16, 17])
            if mode == 'write': os.pwrite(fd, b'x' * length, at)
            elif mode == 'cut': os.ftruncate(fd, draws.choice([at, at + length, size]))
            elif mode != 3 or size % 4096 or at + length <= size:  # kernels differ in the rest
                assert libc.fallocate(fd, mode, long(at), long(length)) == 0
    sys.exit()
print('full', libc.write(os.open('first', os.O_WRONLY), b'x', 1))
fd = os.open(sys.argv[1], os.O_RDWR)
# A refused write beyond the end would make ext4 free the blocks there, and so end the full disk.
at = os.fstat(fd).st_size + 4095
if libc.fallocate(fd, 1, long(at), long(1)) == 0: print('append', os.pwrite(fd, b'y', at))
os.ftruncate(fd, 10 * 4096)
for at in range(0, 8 * 4096, 4096):
    print('write', at, libc.pwrite(fd, b'y' * 9, 9, long(at + draws.randrange(4000))))
for at in (place() for _ in range(4)):
    print('fallocate', at, libc.fallocate(fd, 1, long(at), long(place() // 2 + 1)))
)";

// The files pass through a saved state, and those of a replay must own the same blocks.
TEST_F(PosixRecorder, RefusesTheSameSeededWritesAsAFullExt4) {
    const auto host = block::check_host(block::FileSystem::ext4);
    if (!host) GTEST_SKIP() << host.error().context;
    block::Volume ext4 = *block::Volume::create({.mount_point = directory_ / "ext4"});
    ext4.set({.flush_time = {}});
    const char* given = std::getenv("PROMTACT_SEED");
    const int first = given != nullptr ? std::stoi(given) : 0;
    std::string answers;
    for (int seed = first; seed < first + 8; ++seed) {
        const auto step = [&](const std::string& name) {
            return std::vector<std::string>{
                "/usr/bin/python3", "-SBc", block_script, name, std::to_string(seed)};
        };
        const std::filesystem::path real = ext4.data() / std::to_string(seed);
        std::filesystem::create_directories(real / "replay");
        ASSERT_EQ(process::run({.argv = step("shape"), .directory = real})->exit_code, 0);
        fault_ = {};
        record(step("shape"), false);
        const Image saved = *decode(encode(recording_.end().tree));
        Replayer replayer = *Replayer::open(real / "replay");
        for (const Op& op : seed % 2 == 0 ? recording_.ops : operations_of(saved.tree))
            ASSERT_TRUE(replayer.apply(op));
        ASSERT_TRUE(replayer.apply({.call = Call::sync_all}));
        ASSERT_TRUE(ext4.fill(true));
        fault_ = {CallFault::Kind::stays_full};
        for (const char* file : {"a", "b", "c", "d", "e"}) {
            SCOPED_TRACE("seed " + std::to_string(seed) + ", file " + file);
            const std::string wanted = process::run({.argv = step(file), .directory = real})->out;
            EXPECT_EQ(record(step(file), false, saved), wanted);
            EXPECT_EQ(
                process::run({.argv = step(file), .directory = real / "replay"})->out, wanted);
            answers += wanted;
        }
        ASSERT_TRUE(ext4.fill(false));
    }
    EXPECT_THAT(answers, testing::HasSubstr("write 4096 -1\nwrite 8192 9\n"));
}

TEST_F(PosixRecorder, AFailedCloseReleasesTheFileAndItsLock) {
    fault_ = {CallFault::Kind::io_error, Call::close};
    EXPECT_EQ(
        python(R"(
fd = os.open('f', os.O_RDWR | os.O_CREAT)
os.write(fd, b'x')
libc.flock(fd, 2)
print(libc.close(os.dup(fd)), libc.close(fd), libc.close(fd), libc.write(fd, b'y', 1))
print(libc.flock(os.open('f', os.O_RDWR), 6)))"),
        "0 -1 -1 -1\n0\n");
    EXPECT_TRUE(recording_.ops.back().failed);
}

TEST_F(PosixRecorder, ListsReadsAndLetsASignalInterruptOnlyThatOfAPipe) {
    accesses_ = true;
    EXPECT_EQ(
        python(R"(
fd, byte = os.open('f', os.O_RDWR | os.O_CREAT), ctypes.create_string_buffer(1)
os.pwrite(fd, bytes(1024), 0)
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0003, 0.0003)
counts = sum(libc.read(fd, byte, 1) for _ in range(1024)), libc.read(os.pipe()[0], byte, 1)
signal.setitimer(signal.ITIMER_REAL, 0)
print(*counts))"),
        "1024 -1\n");
    EXPECT_EQ(recording_.accesses.size(), 1024U);
}

TEST_F(PosixRecorder, RecordsEverySyncOfAProcessAndItsForkUnderATimer) {
    python(R"(
signal.signal(signal.SIGALRM, lambda *_: None)
child = os.fork()
signal.setitimer(signal.ITIMER_REAL, 0.0003, 0.0003)
for _ in range(1000): libc.sync()
signal.setitimer(signal.ITIMER_REAL, 0)
if child: os.wait())");
    EXPECT_GE(count(Call::sync_all), 2000); // before Linux 5.19, one may be repeated
    EXPECT_THAT(mount_->differences(), IsEmpty());
}

TEST_F(PosixRecorder, DoesNotTraceAProgramWithoutSuchAHandler) {
    EXPECT_THAT(
        python("os.execv('/bin/cat', ['cat', '/proc/self/status'])"),
        testing::HasSubstr("TracerPid:\t0\n"));
}

TEST_F(PosixRecorder, KeepsJobControlAndExitCodes) {
    EXPECT_EQ(
        python(R"(
child = os.fork()
if not child:
    os.kill(os.getpid(), signal.SIGSTOP)
    os._exit(7 if os.path.exists('continued') else 1)
print(os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1]))
os.mkdir('continued')
os.kill(child, signal.SIGCONT)
print(os.WEXITSTATUS(os.wait()[1])))"),
        "True\n7\n");
}

TEST_F(PosixRecorder, LetsNoIgnoredSignalEndAWait) {
    EXPECT_EQ(
        python(R"(
import select
reader, writer = os.pipe()
events = select.epoll()
events.register(reader)
if not os.fork():
    for _ in range(50):
        os.kill(os.getppid(), signal.SIGWINCH)
        time.sleep(0.002)
    os.write(writer, b'x')
    os._exit(0)
print(libc.epoll_wait(events.fileno(), ctypes.create_string_buffer(16), 1, -1))
os.wait())"),
        "1\n");
}

TEST_F(PosixRecorder, GivesWayToTheProgramsOwnTracerAndSaysSo) {
    EXPECT_EQ(
        python(R"(
child = os.fork()
if not child: signal.pause()
print(libc.ptrace(0x4206, child, None, None))  # PTRACE_SEIZE
os.kill(child, signal.SIGKILL)
os.wait()
os.sync())"),
        "0\n");
    EXPECT_EQ(count(Call::sync_all), 1);
    EXPECT_THAT(mount_->differences(), ElementsAre(Difference::interruptible_calls));
}

TEST_F(PosixRecorder, RefusesARecordingFromWhichASignalDroppedASync) {
    python("number = " + std::to_string(SYS_sync) + R"(
child = os.fork()
if not child: signal.pause()
libc.ptrace(0x4206, child, None, None)
os.kill(child, signal.SIGKILL)
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0001, 0.0001)
assert any(libc.syscall(number) < 0 for _ in range(500000))
signal.setitimer(signal.ITIMER_REAL, 0)
os.sync())");
    ASSERT_TRUE(error_);
    EXPECT_EQ(error_->code, Errc::unsupported);
}

TEST_F(PosixRecorder, SyncsOnlyTheRangeOfADirectWriteBesideAio) {
    python("libc.syscall(" + std::to_string(SYS_io_setup) + R"(, 1, ctypes.byref(ctypes.c_long()))
fd = os.open('f', os.O_RDWR | os.O_CREAT | os.O_DIRECT | os.O_DSYNC)
os.pwrite(fd, mmap.mmap(-1, 8192), 0)
os.pwrite(fd, mmap.mmap(-1, 4096), 0)
os.fdatasync(fd))");
    std::vector<std::uint64_t> lengths;
    for (const Op& op : recording_.ops)
        if (op.call == Call::sync) lengths.push_back(op.length);
    EXPECT_THAT(lengths, ElementsAre(8192, 4096, UINT64_MAX));
}

TEST_F(PosixRecorder, SaysThatAnAppendThroughAioWasSynchronous) {
    python(
        "setup, submit = " + std::to_string(SYS_io_setup) + ", " + std::to_string(SYS_io_submit) +
        R"(
import struct
context, page = ctypes.c_long(), ctypes.c_char.from_buffer(mmap.mmap(-1, 4096))
libc.syscall(setup, 1, ctypes.byref(context))
fd = os.open('f', os.O_RDWR | os.O_CREAT | os.O_DIRECT)
write = ctypes.c_char_p(struct.pack('16xHHIQQ24x', 1, 0, fd, ctypes.addressof(page), 4096))
assert libc.syscall(submit, context, 1, ctypes.byref(write)) == 1)");
    EXPECT_THAT(mount_->differences(), testing::Contains(Difference::extending_write));
}

TEST_F(PosixRecorder, ReportsEachDifferenceOnceAProgramHasMetIt) {
    const std::vector<std::pair<Difference, std::string>> rows{
        {Difference::statistics, "os.statvfs('.')"},
        {Difference::ioctl, "libc.ioctl(fd, 0xc020660b, ctypes.create_string_buffer(32))"},
        {Difference::no_wait, "libc.preadv2(fd, None, 0, 0, os.RWF_NOWAIT)"},
        {Difference::direct_alignment, "libc.statx(-100, b'f', 0, 0x2000, None)"},
        {Difference::large_attribute, "os.setxattr(fd, 'user.a', bytes(5000))"},
        {Difference::holes,
         "os.truncate(fd, 9000); mmap.mmap(fd, 0)[0] = 1; "
         "assert os.lseek(fd, 0, os.SEEK_DATA) == 0; os.lseek(fd, 0, os.SEEK_HOLE)"}};
    std::set<Difference> met;
    for (const auto& [difference, call] : rows) {
        python("fd = os.open('f', os.O_RDWR | os.O_CREAT)\n" + call);
        met.insert(difference);
        EXPECT_EQ(mount_->differences(), met) << call;
    }
}

} // namespace recorder_test
} // namespace promtact::crash_model
