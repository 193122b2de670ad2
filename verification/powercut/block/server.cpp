// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#define FUSE_USE_VERSION 35

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstring>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <promtact/base/choice.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>

#include "media_internal.hpp"
#include "server_internal.hpp"

namespace promtact::block {
namespace {

constexpr fuse_ino_t disk_inode = 2;
constexpr double cache_forever = 1e9;

// A dying owner may itself be waiting for this disk, for example to unmount it. Its sockets close
// and its pidfd fires only after that, so look at its flags and pending signals instead.
void exit_if_owner_is_dying(int owner_stat) {
    std::array<char, 1024> buffer{};
    const auto owner = parse_task_stat(reread(owner_stat, buffer));
    constexpr std::uint64_t exiting = 4; // PF_EXITING
    if (!owner || (owner->flags & exiting) != 0 ||
        (owner->pending_signals >> (SIGKILL - 1) & 1U) != 0)
        ::_exit(0);
}

class Server {
  public:
    explicit Server(const ServerSetup& setup) : setup_(setup), panel_(*setup.panel) {}

    static Server& of(fuse_req_t request) {
        return *static_cast<Server*>(::fuse_req_userdata(request));
    }

    [[nodiscard]] struct stat attributes(fuse_ino_t inode) const {
        struct stat status {};
        status.st_ino = inode;
        status.st_nlink = 1;
        status.st_mode = inode == disk_inode ? S_IFREG | 0600 : S_IFDIR | 0700;
        status.st_size = static_cast<off_t>(setup_.size_bytes);
        return status;
    }

    void read(fuse_req_t request, std::uint64_t offset, std::size_t size) {
        if (await_turn(Panel::Number{0}, 0) && panel_.unreadable) {
            ::fuse_reply_err(request, fail());
            return;
        }
        reply_.resize(size);
        if (media_.read(offset, reply_) && !panel_.off) ++panel_.rotten_reads;
        ::fuse_reply_buf(request, reinterpret_cast<const char*>(reply_.data()), size);
    }

    // These two return 0 or an errno.
    int write(std::uint64_t offset, std::span<const std::byte> bytes) {
        if (!panel_.off) count(panel_.writes);
        const bool powered = await_turn(panel_.write_us, 0);
        if (powered && panel_.failing && chance(panel_.failing_ppm)) return fail();
        if (media_.memory_bytes() + 4 * bytes.size() > setup_.memory_max_bytes) {
            panel_.out_of_memory = true;
            return EIO;
        }
        media_.write(offset, bytes, powered);
        if (powered) panel_.unflushed_bytes = media_.unflushed_bytes();
        panel_.memory_peak_bytes = std::max(panel_.memory_peak_bytes.load(), media_.memory_bytes());
        return 0;
    }

    int flush() {
        if (!panel_.off) {
            panel_.cut_inside_flush = true;
            FlushHold wanted = FlushHold::wanted;
            if (media_.has_unflushed_writes())
                panel_.flush_hold.compare_exchange_strong(wanted, FlushHold::holding);
            count(panel_.flushes);
        }
        constexpr auto usual_us = static_cast<std::uint64_t>(Behaviour{}.flush_time.count());
        if (!await_turn(panel_.flush_us, usual_us)) return 0;
        panel_.cut_inside_flush = false;
        if (panel_.failing && chance(panel_.failing_ppm)) return fail();
        if (panel_.ignores_flushes && chance(panel_.ignoring_ppm)) {
            ++panel_.ignored_flushes;
        } else {
            media_.flush();
            panel_.unflushed_bytes = 0;
        }
        return 0;
    }

    void obey() {
        Order order;
        if (::recv(setup_.control, &order, sizeof order, 0) != sizeof order) ::_exit(0);
        switch (order.kind) {
        case Order::Kind::cut: {
            const Cut cut = media_.cut(static_cast<Keep>(order.keep), order.seed);
            panel_.unflushed_bytes = 0;
            return answer(&cut, sizeof cut);
        }
        case Order::Kind::flip_bit: {
            const bool flipped = media_.flip_bit(order.offset, order.length, order.seed);
            if (flipped) ++panel_.flipped_bits;
            return answer(&flipped, sizeof flipped);
        }
        case Order::Kind::export_image:
        case Order::Kind::export_pinned: {
            const auto send = [this](std::uint64_t offset, std::span<const std::byte> page) {
                reply_.resize(sizeof offset);
                std::memcpy(reply_.data(), &offset, sizeof offset);
                reply_.insert(reply_.end(), page.begin(), page.end());
                answer(reply_.data(), reply_.size());
            };
            media_.each_page_at_cut(send, order.kind == Order::Kind::export_pinned);
            return answer("", 1);
        }
        case Order::Kind::pin:
        case Order::Kind::unpin:
            media_.pin(order.kind == Order::Kind::pin);
            return answer("", 1);
        }
    }

  private:
    // Cuts the power if this request is the one that a trigger waits for.
    void count(Panel::Number& requests) {
        ++requests;
        const bool due =
            panel_.writes >= panel_.cut_at_write || panel_.flushes >= panel_.cut_at_flush;
        if (due && (!panel_.cut_needs_unflushed_data || media_.has_unflushed_writes()))
            panel_.off = true;
    }

    bool chance(std::uint64_t ppm) {
        return ChoiceStream(0, Purpose::disk_fault, 0).below({++draws_}, 1'000'000) < ppm;
    }

    int fail() {
        ++panel_.failed;
        return EIO;
    }

    void answer(const void* bytes, std::size_t size) const {
        if (::send(setup_.control, bytes, size, MSG_NOSIGNAL) < 0) ::_exit(0);
    }

    // Waits until the request may complete, and returns whether the disk still has power.
    bool await_turn(const Panel::Number& takes_us, std::uint64_t usual_us) {
        using std::chrono::microseconds;
        using std::chrono::steady_clock;
        const auto began = steady_clock::now();
        const bool slow = takes_us > usual_us && chance(panel_.slow_ppm);
        if (!panel_.off && slow) ++panel_.delayed;
        bool stalled = false;
        for (std::uint64_t naps = 1;; ++naps) {
            const std::uint64_t us = slow ? takes_us.load() : std::min(takes_us.load(), usual_us);
            const auto left = began + microseconds(us) - steady_clock::now();
            // In this order, so that a hold that ends after a cut does not let the flush through.
            const bool held = panel_.flush_hold == FlushHold::holding;
            const bool off = panel_.off;
            if (off && !panel_.hold) return false;
            if (!off && !held && !panel_.stalled && left.count() <= 0) return true;
            if (!off && panel_.stalled && !std::exchange(stalled, true)) ++panel_.stalls;
            const steady_clock::duration nap = microseconds(off ? 100 : 1000);
            std::this_thread::sleep_for(left.count() > 0 ? std::min(left, nap) : nap);
            if (naps % 64 == 0) exit_if_owner_is_dying(setup_.owner_stat);
        }
    }

    ServerSetup setup_;
    Panel& panel_;
    Media media_{};
    std::uint64_t draws_ = 0;
    std::vector<std::byte> reply_{};
};

fuse_lowlevel_ops operations() {
    fuse_lowlevel_ops ops{};
    ops.lookup = [](fuse_req_t request, fuse_ino_t, const char*) {
        fuse_entry_param entry{};
        entry.ino = disk_inode;
        entry.attr = Server::of(request).attributes(disk_inode);
        entry.attr_timeout = entry.entry_timeout = cache_forever;
        ::fuse_reply_entry(request, &entry);
    };
    ops.getattr = [](fuse_req_t request, fuse_ino_t inode, fuse_file_info*) {
        const struct stat status = Server::of(request).attributes(inode);
        ::fuse_reply_attr(request, &status, cache_forever);
    };
    ops.open = [](fuse_req_t request, fuse_ino_t, fuse_file_info* file) {
        file->direct_io = 1; // a page cache here would survive the cut
        ::fuse_reply_open(request, file);
    };
    ops.read = [](fuse_req_t request, fuse_ino_t, std::size_t size, off_t at, fuse_file_info*) {
        Server::of(request).read(request, static_cast<std::uint64_t>(at), size);
    };
    ops.write = [](fuse_req_t request, fuse_ino_t, const char* text, std::size_t size, off_t at,
                   fuse_file_info*) {
        const int error = Server::of(request).write(
            static_cast<std::uint64_t>(at), std::as_bytes(std::span(text, size)));
        error == 0 ? ::fuse_reply_write(request, size) : ::fuse_reply_err(request, error);
    };
    ops.fsync = [](fuse_req_t request, fuse_ino_t, int, fuse_file_info*) {
        ::fuse_reply_err(request, Server::of(request).flush());
    };
    return ops;
}

// An inherited loop device, pipe or mount would stay open for as long as the server runs.
void close_all_except(std::array<int, 3> kept) {
    std::sort(kept.begin(), kept.end());
    for (int fd = 0; fd < kept.back(); ++fd)
        if (!std::binary_search(kept.begin(), kept.end(), fd)) ::close(fd);
    if (::syscall(SYS_close_range, kept.back() + 1, ~0U, 0) == 0) return;
    for (int fd = kept.back() + 1, end = ::getdtablesize(); fd < end; ++fd)
        ::close(fd);
}

} // namespace

void serve_disk(const ServerSetup& setup) {
    close_all_except({setup.fuse, setup.control, setup.owner_stat});
    ::prctl(PR_SET_NAME, "promtact-disk");
    // The kernel must not make our allocations wait for write-back to this very disk.
    ::prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
    ::prctl(PR_SET_TIMERSLACK, 1000);
    Server server(setup);
    const fuse_lowlevel_ops ops = operations();
    std::string name = "promtact";
    std::array<char*, 2> words{name.data(), nullptr};
    fuse_args arguments{1, words.data(), 0};
    fuse_session* session = ::fuse_session_new(&arguments, &ops, sizeof ops, &server);
    const std::string mounted = "/dev/fd/" + std::to_string(setup.fuse);
    if (session == nullptr || ::fuse_session_mount(session, mounted.c_str()) != 0) ::_exit(1);
    // A request that was announced can be withdrawn when its caller is killed.
    ::fcntl(setup.fuse, F_SETFL, O_NONBLOCK);
    fuse_buf request{};
    std::array<pollfd, 2> events{{{setup.fuse, POLLIN, 0}, {setup.control, POLLIN, 0}}};
    for (;;) {
        if (::poll(events.data(), events.size(), 100) <= 0) {
            exit_if_owner_is_dying(setup.owner_stat);
            continue;
        }
        if (events[1].revents != 0) server.obey();
        if (events[0].revents == 0) continue;
        const int got = ::fuse_session_receive_buf(session, &request);
        if (got == -EINTR || got == -EAGAIN) continue;
        if (got <= 0) ::_exit(0);
        ::fuse_session_process_buf(session, &request);
    }
}

} // namespace promtact::block
