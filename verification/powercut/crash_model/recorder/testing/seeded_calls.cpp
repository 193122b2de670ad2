// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Makes seeded file calls from several threads under a stream of signals, and prints every result.
// Each thread has a directory of its own, so the output depends only on the seed and the file
// system.
//
//   crash_model_seeded_calls SEED    an odd seed also uses Linux AIO
#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <initializer_list>
#include <latch>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <linux/aio_abi.h>

namespace {

constexpr long page = 4096;
constexpr long given_times_from = 4'000'000'000;
std::atomic<long> signals_handled{0};

class Caller {
  public:
    Caller(unsigned seed, unsigned number)
        : random_(seed * 16 + number), home_(std::to_string(number)) {
        ::mkdir(home_.c_str(), 0755);
        if (seed % 2 == 1) note("io_setup", ::syscall(SYS_io_setup, 4, &aio_));
        for (std::size_t slot = 0; slot < files_.size(); ++slot)
            files_[slot] = ::open((home_ + "/" + "abc"[slot]).c_str(), O_RDWR | O_CREAT, 0644);
        direct_ = ::open((home_ + ".direct").c_str(), O_RDWR | O_CREAT | O_DIRECT, 0644);
        note("fill", ::write(direct_, bytes_.data(), bytes_.size()));
    }

    std::string run() {
        for (int step = 0; step < 400; ++step) {
            std::memset(bytes_.data(), 1 + step % 250, bytes_.size());
            (this->*pick(
                        {&Caller::names, &Caller::data, &Caller::syncs, &Caller::attributes,
                         &Caller::look, &Caller::direct, &Caller::reopen}))();
        }
        holes();
        return log_;
    }

  private:
    long below(long limit) { return static_cast<long>(random_()) % limit; }
    template <class T>
    T pick(std::initializer_list<T> all) {
        return all.begin()[random_() % all.size()];
    }
    std::string path() { return home_ + pick({"/a", "/b", "/c", "/d", "/e", "/d/a", "/d/e"}); }
    int& file() { return files_[random_() % files_.size()]; }

    void note(const std::string& call, long result) {
        log_ += home_ + " " + call + " = " +
                (result < 0 ? ::strerrorname_np(errno) : std::to_string(result)) + "\n";
    }
    void note_bytes(const std::string& call, long result) {
        note(call, result);
        note(
            "bytes",
            static_cast<long>(std::hash<std::string_view>()({bytes_.data(), bytes_.size()}) >> 1));
    }

    void reopen() {
        const int flags = pick({O_RDWR, O_RDWR, O_RDONLY}) |
                          pick({O_CREAT, O_CREAT, O_CREAT | O_EXCL, 0}) |
                          pick({0, 0, O_TRUNC, O_APPEND, O_DSYNC, O_NOFOLLOW});
        const int opened = ::open(path().c_str(), flags, 0666);
        note("open " + std::to_string(flags), std::min(opened, 0));
        if (opened < 0) return;
        int& slot = file();
        note("close", ::close(slot));
        slot = opened;
    }

    void names() {
        const std::string from = path();
        const std::string to = path();
        switch (below(6)) {
        case 0:
            return note("mkdir " + to, ::mkdir(to.c_str(), 0750));
        case 1:
            return note("rmdir " + to, ::rmdir(to.c_str()));
        case 2:
            return note("unlink " + to, ::unlink(to.c_str()));
        case 3:
            return note("link " + to, ::link(from.c_str(), to.c_str()));
        case 4:
            return note("symlink " + to, ::symlink("a", to.c_str()));
        default:
            return note(
                "rename " + from + " " + to,
                ::renameat2(
                    AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(),
                    pick<unsigned>({0, RENAME_NOREPLACE, RENAME_EXCHANGE})));
        }
    }

    void data() {
        const int fd = file();
        const off_t at = below(5 * page);
        const long length = below(3 * page);
        const auto size = static_cast<std::size_t>(length);
        const int mode = pick(
            {0, FALLOC_FL_KEEP_SIZE, FALLOC_FL_ZERO_RANGE,
             FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE});
        switch (below(7)) {
        case 0:
            return note("write", ::write(fd, bytes_.data(), size));
        case 1:
            return note("pwrite", ::pwrite(fd, bytes_.data(), size, at));
        case 2:
            return note("ftruncate", ::ftruncate(fd, at));
        case 3:
            return note("truncate", ::truncate(path().c_str(), at));
        case 4:
            return note("fallocate " + std::to_string(mode), ::fallocate(fd, mode, at, length));
        case 5:
            return note("copy_file_range", copy(file(), at, fd, size));
        default:
            return store(fd, at);
        }
    }

    // Signals interrupt this call on ext4 too.
    static long copy(int from, off_t at, int to, std::size_t size) {
        sigset_t mask;
        ::sigfillset(&mask);
        sigset_t before;
        ::pthread_sigmask(SIG_SETMASK, &mask, &before);
        const long copied = ::copy_file_range(from, &at, to, nullptr, size, 0);
        ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
        return copied;
    }

    void store(int fd, off_t at) {
        struct stat status {};
        if (::fstat(fd, &status) != 0 || at >= status.st_size) return;
        void* pages = ::mmap(nullptr, 5 * page, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        note("mmap", pages == MAP_FAILED ? -1 : 0);
        if (pages == MAP_FAILED) return;
        static_cast<char*>(pages)[at] = bytes_[0];
        note("msync", ::msync(pages, 5 * page, pick({MS_SYNC, MS_ASYNC})));
        ::munmap(pages, 5 * page);
        ::futimens(fd, nullptr); // when a store moves the time depends on write-back
    }

    void syncs() {
        switch (below(5)) {
        case 0:
            return note("fsync", ::fsync(file()));
        case 1:
            return note("fdatasync", ::fdatasync(file()));
        case 2:
            return note("syncfs", ::syncfs(file()));
        case 3:
            return note("sync_file_range", ::sync_file_range(file(), 0, 0, SYNC_FILE_RANGE_WRITE));
        default:
            return note("flock", ::flock(file(), LOCK_NB | pick({LOCK_SH, LOCK_EX, LOCK_UN})));
        }
    }

    void attributes() {
        const int fd = file();
        const char* name = pick({"user.a", "user.a", "trusted.b", "other.c"});
        const timespec time{given_times_from + below(1000), below(1000)};
        const std::array<timespec, 2> times{
            timespec{time.tv_sec + 1, 0}, pick({time, {0, UTIME_OMIT}})};
        const std::array<std::uint16_t, 14> acl{2, 0, 1,  7, 0, 0, 4, pick<std::uint16_t>({0, 5}),
                                                0, 0, 32, 4, 0, 0};
        struct stat status {};
        switch (below(7)) {
        case 0:
            return note("fchmod", ::fchmod(fd, pick({0600U, 04755U, 02775U})));
        case 1:
            return note("fchown", ::fchown(fd, pick({0U, 7U}), 8));
        case 2:
            return note(
                "fsetxattr",
                ::fsetxattr(
                    fd, name, bytes_.data(), 9, pick<int>({0, XATTR_CREATE, XATTR_REPLACE})));
        case 3:
            return note("fremovexattr", ::fremovexattr(fd, name));
        case 4:
            return note_bytes(
                "fgetxattr", ::fgetxattr(fd, name, bytes_.data(), pick({0U, 3U, 99U})));
        case 5:
            return note(
                "acl", ::fsetxattr(fd, "system.posix_acl_access", acl.data(), sizeof acl, 0));
        default:
            note("futimens", ::futimens(fd, times.data()));
            return note("atime", ::fstat(fd, &status) == 0 ? status.st_atime : -1);
        }
    }

    void look() {
        note_bytes("pread", ::pread(file(), bytes_.data(), bytes_.size(), below(page)));
        struct stat status {};
        note("stat", below(2) == 0 ? ::fstat(file(), &status) : ::lstat(path().c_str(), &status));
        note("mode", status.st_mode);
        note("links", static_cast<long>(status.st_nlink));
        note("owner", status.st_uid * 100 + status.st_gid);
        note("size", S_ISDIR(status.st_mode) ? 0 : status.st_size);
        note("mtime", std::max(status.st_mtime, given_times_from - 1));
        note("ctime", std::max(status.st_ctime, given_times_from - 1));
        DIR* directory = ::opendir(home_.c_str());
        std::set<std::pair<std::string, int>> entries;
        while (const dirent* entry = ::readdir(directory))
            entries.emplace(entry->d_name, entry->d_type);
        ::closedir(directory);
        for (const auto& [name, type] : entries)
            note("entry " + name, type);
    }

    // With AIO the recorder cannot see buffers, and says so.
    void direct() {
        const auto skew = [this] { return below(6) == 0 ? 1 + 2 * below(200) : 0; };
        char* buffer = bytes_.data() + (aio_ == 0 ? skew() : 0);
        const long at = 512 * below(24) + skew();
        const auto size = static_cast<std::size_t>(512 * (1 + below(16)) + skew());
        const iovec vector{bytes_.data(), size};
        const int flags = pick({0, RWF_DSYNC});
        switch (below(aio_ == 0 ? 3 : 6)) {
        case 0:
            return note("direct pwrite", ::pwrite(direct_, buffer, size, at));
        case 1:
            return note("direct pwritev2", ::pwritev2(direct_, &vector, 1, at, flags));
        case 2:
            return note_bytes("direct pread", ::pread(direct_, buffer, size, at));
        default:
            break;
        }
        iocb request{};
        request.aio_lio_opcode = pick<std::uint16_t>({IOCB_CMD_PREAD, IOCB_CMD_PWRITE});
        request.aio_fildes = static_cast<std::uint32_t>(direct_);
        request.aio_buf = reinterpret_cast<std::uintptr_t>(buffer);
        request.aio_nbytes = size;
        request.aio_offset = at;
        request.aio_rw_flags = flags;
        iocb* list = &request;
        const long submitted = ::syscall(SYS_io_submit, aio_, 1, &list);
        io_event event{};
        while (submitted == 1 && ::syscall(SYS_io_getevents, aio_, 1, 1, &event, nullptr) != 1) {
        }
        note("io_submit", submitted);
        errno = static_cast<int>(-event.res);
        note_bytes("aio " + std::to_string(request.aio_lio_opcode), event.res);
    }

    void holes() {
        const int fd = ::open((home_ + ".sparse").c_str(), O_RDWR | O_CREAT, 0644);
        for (int count = 0; count < 4; ++count)
            note("sparse pwrite", ::pwrite(fd, bytes_.data(), 100, below(16 * page)));
        note("sparse ftruncate", ::ftruncate(fd, 17 * page + below(page)));
        note("sparse fsync", ::fsync(fd));
        for (int count = 0; count < 20; ++count)
            note("lseek", ::lseek(fd, below(20 * page), count % 2 == 0 ? SEEK_DATA : SEEK_HOLE));
    }

    alignas(page) std::array<char, 8 * page> bytes_{};
    std::mt19937 random_;
    std::string home_;
    std::array<int, 3> files_{};
    int direct_ = -1;
    aio_context_t aio_ = 0;
    std::string log_{};
};

} // namespace

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    const auto seed = static_cast<unsigned>(std::stoul(argv[1]));
    std::array<std::string, 3> logs;
    std::vector<std::thread> threads;
    std::latch armed(1);
    const auto start = [&](unsigned number) {
        threads.emplace_back([&, number] {
            armed.wait();
            logs[number] = Caller(seed, number).run();
        });
    };
    start(0); // it is older than the handler
    struct sigaction action {};
    action.sa_handler = [](int) { ++signals_handled; };
    ::sigaction(SIGALRM, &action, nullptr);
    start(1);
    start(2);
    ::sigaddset(&action.sa_mask, SIGALRM);
    ::pthread_sigmask(SIG_BLOCK, &action.sa_mask, nullptr);
    const itimerval often{{0, 300}, {0, 300}};
    ::setitimer(ITIMER_REAL, &often, nullptr);
    armed.count_down();
    for (std::thread& thread : threads)
        thread.join();
    for (const std::string& log : logs)
        std::fputs(log.c_str(), stdout);
    std::fflush(stdout);
    ::_exit(signals_handled > 0 ? 0 : 1); // without LeakSanitizer, which traces
}
