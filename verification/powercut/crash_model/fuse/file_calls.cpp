// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#define FUSE_USE_VERSION 35

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/crash_model/model.hpp>

#include "file_calls_internal.hpp"
#include "recorder/ext4_rules_internal.hpp"
#include "recorder/threads_internal.hpp"

namespace promtact::crash_model {

struct FileCalls::Session {
    Session(Recorder& owner, StoreBarrier& stores) : recorder(owner), barrier(stores) {}
    Session(const Session&) = delete;
    Session& operator=(const Session&) = delete;
    ~Session() {
        if (fuse != nullptr) ::fuse_session_destroy(fuse);
    }

    struct Sync {
        fuse_req_t request = nullptr;
        Inode inode = 0;
        bool data_only = false;
        int thread = 0;
        std::optional<Range> written{}; // if the request is an asynchronous write with O_DSYNC
    };

    void arrive(const Sync& sync) {
        pass_gate(); // for those of a hold that has just ended
        waiting.push_back(sync);
        SyncGate gate = SyncGate::hold_next;
        recorder.gate.compare_exchange_strong(gate, SyncGate::holding);
        if (gate < SyncGate::stopped) ++recorder.sync_calls;
        pass_gate();
    }

    void pass_gate() {
        const SyncGate gate = recorder.gate;
        if (gate == SyncGate::holding || gate == SyncGate::stopped) return;
        for (const Sync& sync : std::exchange(waiting, {})) {
            const std::optional<int> error =
                gate == SyncGate::failing
                    ? EIO
                    : recorder.sync(sync.inode, sync.data_only, sync.thread, sync.written);
            if (error) {
                error == 0 && sync.written ? ::fuse_reply_write(sync.request, sync.written->length)
                                           : ::fuse_reply_err(sync.request, *error);
                continue;
            }
            PROMTACT_ASSERT(held == nullptr);
            held = sync.request;
        }
    }

    void process(std::span<char> bytes) const {
        fuse_buf buffer{};
        buffer.size = bytes.size();
        buffer.mem = bytes.data();
        ::fuse_session_process_buf(fuse, &buffer);
    }

    Recorder& recorder;
    StoreBarrier& barrier;
    DirectIo direct{recorder};
    std::vector<Sync> waiting{}; // at the gate
    int device = -1;
    fuse_session* fuse = nullptr;
    fuse_req_t held = nullptr;
    std::vector<char> request = std::vector<char>((std::size_t{1} << 20) + 8192);
    std::vector<char> reply{};
};

namespace {

// Every change passes through the kernel, so its caches stay right until drop_caches().
constexpr double cached_s = 1e9;
constexpr std::size_t name_bytes_max = 255;

// A mapping of a file with O_DIRECT goes through the page cache, whose requests have no owner.
bool is_direct(const fuse_file_info& file) {
    return (file.flags & O_DIRECT) != 0 && file.lock_owner != 0;
}

// One request. Node ids carry the recording's number, so the kernel's inodes of an earlier one
// never alias those of this one.
class Request {
  public:
    explicit Request(fuse_req_t request)
        : request_(request),
          session_(*static_cast<FileCalls::Session*>(::fuse_req_userdata(request))),
          recorder_(session_.recorder), tree_(recorder_.tree()),
          thread_(::fuse_req_ctx(request)->pid) {}

    // Calls the member with the inode that the first node id stands for.
    template <auto Member, class... Arguments>
    static void call(fuse_req_t request, fuse_ino_t id, Arguments... arguments) {
        Request self(request);
        const Inode inode = self.inode_of(id);
        if (inode == 0) return self.done(ESTALE);
        (self.*Member)(inode, arguments...);
    }

    void lookup(Inode directory, const char* name) {
        if (std::strlen(name) > name_bytes_max) return done(ENAMETOOLONG);
        const Inode inode = recorder_.active() ? tree_.find(directory, name) : 0;
        // drop_caches() could not name a cached miss in the root directory.
        if (inode == 0 && directory == root_inode) return done(ENOENT);
        entry(0, inode);
    }

    void getattr(Inode inode, fuse_file_info* /*file*/) {
        const struct stat status = status_of(inode);
        ::fuse_reply_attr(request_, &status, cached_s);
    }

    void setattr(Inode inode, struct stat* wanted, int set, fuse_file_info* file) {
        const auto has = [set](int bits) { return (set & bits) != 0; };
        const auto size = static_cast<std::uint64_t>(wanted->st_size);
        if (has(FUSE_SET_ATTR_SIZE)) session_.direct.drain(inode);
        int error = has(FUSE_SET_ATTR_SIZE) && size > file_bytes_max ? EFBIG : 0;
        if (error == 0 && has(FUSE_SET_ATTR_SIZE)) recorder_.touch(inode);
        if (error == 0 && has(FUSE_SET_ATTR_SIZE)) {
            error = size == tree_[inode].content.size()
                        ? recorder_.release(inode, whole_pages(size), file_bytes_max, thread_)
                        : record({.call = Call::truncate, .inode = inode, .length = size});
        }
        const Attributes old = tree_[inode].attributes;
        const Op chmod{
            .call = Call::chmod,
            .inode = inode,
            .mode = has(FUSE_SET_ATTR_MODE) ? (old.mode & S_IFMT) | (wanted->st_mode & 07777U)
                                            : old.mode,
            .uid = has(FUSE_SET_ATTR_UID) ? wanted->st_uid : old.uid,
            .gid = has(FUSE_SET_ATTR_GID) ? wanted->st_gid : old.gid};
        if (error == 0 && (chmod.mode != old.mode || chmod.uid != old.uid || chmod.gid != old.gid))
            error = record(chmod);
        if (error == 0 && has(FUSE_SET_ATTR_ATIME | FUSE_SET_ATTR_MTIME) &&
            !has(FUSE_SET_ATTR_SIZE)) {
            const struct stat now = status_of(inode);
            error = record(
                {.call = Call::set_time,
                 .inode = inode,
                 .offset = static_cast<std::uint64_t>(
                     clamped_ns(has(FUSE_SET_ATTR_ATIME) ? wanted->st_atim : now.st_atim)),
                 .time_ns = clamped_ns(has(FUSE_SET_ATTR_MTIME) ? wanted->st_mtim : now.st_mtim)});
        }
        error == 0 ? getattr(inode, file) : done(error);
    }

    void readlink(Inode inode) {
        ::fuse_reply_readlink(request_, tree_[inode].content.bytes().c_str());
    }

    void mknod(Inode directory, const char* name, mode_t mode, dev_t /*device*/) {
        if (S_ISCHR(mode) || S_ISBLK(mode)) return refuse("mknod() for a device", EPERM);
        const Inode inode = tree_.next_inode();
        entry(make(directory, name, mode, ""), inode);
    }

    void mkdir(Inode directory, const char* name, mode_t mode) {
        mknod(directory, name, S_IFDIR | mode | (tree_[directory].attributes.mode & S_ISGID), 0);
    }

    void symlink(Inode directory, const char* name, const char* target) {
        const Inode inode = tree_.next_inode();
        entry(make(directory, name, S_IFLNK | 0777, target), inode);
    }

    void create(Inode directory, const char* name, mode_t mode, fuse_file_info* file) {
        const Inode inode = tree_.next_inode();
        const bool unnamed = (file->flags & O_TMPFILE) == O_TMPFILE;
        if (const int error = make(directory, unnamed ? "" : name, mode, ""); error != 0)
            return done(error);
        fuse_entry_param made = entry_of(inode);
        made.attr.st_nlink = 1; // the kernel takes one off for O_TMPFILE
        file->keep_cache = 1;
        ::fuse_reply_create(request_, &made, file);
    }

    void link(Inode inode, fuse_ino_t parent, const char* name) {
        const Inode directory = inode_of(parent);
        if (directory == 0) return done(ESTALE);
        if (tree_.find(directory, name) != 0) return done(EEXIST);
        entry(
            record({.call = Call::link, .inode = inode, .directory = directory, .name = name}),
            inode);
    }

    void unlink(Inode directory, const char* name) {
        const Inode inode = tree_.find(directory, name);
        if (inode == 0) return done(ENOENT);
        if (!tree_[inode].entries.empty()) return done(ENOTEMPTY);
        done(record({.call = Call::unlink, .inode = inode, .directory = directory, .name = name}));
    }

    void
    rename(Inode from, const char* name, fuse_ino_t to_id, const char* to_name, unsigned flags) {
        if ((flags & ~unsigned{RENAME_NOREPLACE | RENAME_EXCHANGE}) != 0)
            return refuse("renameat2() with RENAME_WHITEOUT", EINVAL);
        const Inode to = inode_of(to_id);
        if (to == 0) return done(ESTALE);
        const bool exchange = (flags & RENAME_EXCHANGE) != 0;
        const Inode inode = tree_.find(from, name);
        const Inode other = tree_.find(to, to_name);
        if (inode == 0 || (exchange && other == 0)) return done(ENOENT);
        if (other != 0 && (flags & RENAME_NOREPLACE) != 0) return done(EEXIST);
        if (other == inode) return done(0);
        if (other != 0 && !exchange && !tree_[other].entries.empty()) return done(ENOTEMPTY);
        done(record(
            {.call = exchange ? Call::exchange : Call::rename,
             .inode = inode,
             .other = other,
             .directory = from,
             .to_directory = to,
             .name = name,
             .to_name = to_name}));
    }

    void read(Inode inode, std::size_t size, off_t offset, fuse_file_info* file) {
        const Content& content = tree_[inode].content;
        const std::uint64_t from = std::min(static_cast<std::uint64_t>(offset), content.size());
        const std::span<char> bytes = buffer(std::min<std::uint64_t>(size, content.size() - from));
        // It is the disk that needs alignment, and a hole is not read from the disk.
        if (is_direct(*file) &&
            session_.direct.classify({inode, from, size}, thread_) == DirectIo::Kind::misaligned &&
            next_data(content, from) < from + bytes.size()) {
            return done(EINVAL);
        }
        content.read(from, bytes);
        int error = recorder_.read(inode, thread_);
        if (error == 0 && !is_direct(*file) && session_.barrier.is_mapped(inode))
            error = recorder_.fault_in({inode, from, size}, thread_);
        if (error != 0) return done(error);
        ::fuse_reply_buf(request_, bytes.data(), bytes.size());
    }

    void write(Inode inode, const char* data, std::size_t size, off_t at, fuse_file_info* file) {
        Op op{
            .call = Call::write,
            .mapped = file->writepage != 0,
            .direct = (file->flags & O_DIRECT) != 0,
            .inode = inode,
            .offset = static_cast<std::uint64_t>(at),
            .length = size,
            .data = {data, size}};
        if (is_direct(*file)) {
            const DirectIo::Kind kind = session_.direct.classify({inode, op.offset, size}, thread_);
            if (kind == DirectIo::Kind::misaligned) return done(EINVAL);
            // The kernel waits for a write that extends the file, as it does on ext4.
            const bool extends = op.offset + size > tree_[inode].content.size();
            if (kind == DirectIo::Kind::asynchronous && !extends) return submit(op, file->flags);
            if (kind == DirectIo::Kind::asynchronous &&
                blocked_call(thread_).value_or(BlockedCall{}).number == SYS_io_submit) {
                recorder_.differs(Difference::extending_write);
            }
        }
        const int error = size == 0 ? 0 : recorder_.write(op, file->flags, thread_);
        if (error == 0 && op.length == size) return written(0, size);
        const bool injected =
            recorder_.killing || recorder_.options().error.kind != CallFault::Kind::none;
        const bool named =
            tree_[inode].links > 0 && tree_.find(tree_[inode].parent, tree_[inode].name) == inode;
        if (!named || !injected || op.mapped || op.direct) return written(error, op.length);
        session_.barrier.ask(
            {tree_.path_of(inode), inode, op.offset, size,
             [self = *this, id = entry_of(inode).ino, op, error](std::uint64_t cached) mutable {
                 if (cached > 0 && self.inode_of(id) != 0)
                     self.restore_cache({op.inode, op.offset, cached});
                 self.written(error, op.length);
             }});
    }

    void fallocate(Inode inode, int mode, off_t offset, off_t length, fuse_file_info* /*file*/) {
        session_.direct.drain(inode);
        if ((mode & FALLOC_FL_PUNCH_HOLE) != 0) recorder_.differs(Difference::holes);
        done(recorder_.fallocate(
            {inode, static_cast<std::uint64_t>(offset), static_cast<std::uint64_t>(length)}, mode,
            thread_));
    }

    void fsync(Inode inode, int data_only, fuse_file_info* /*file*/) {
        session_.arrive({request_, inode, data_only != 0, thread_});
    }

    // Only SEEK_DATA and SEEK_HOLE get here.
    void lseek(Inode inode, off_t offset, int whence, fuse_file_info* /*file*/) {
        const Content& content = tree_[inode].content;
        const auto from = static_cast<std::uint64_t>(offset);
        if (from >= content.size()) return done(ENXIO);
        const bool data = whence == SEEK_DATA;
        std::uint64_t found = data ? next_data(content, from) : next_hole(content, from);
        // Stores to a mapping may have filled a hole without our knowledge.
        if (!recorder_.options().orders_stores || session_.barrier.is_mapped(inode)) {
            const std::uint64_t dense = data ? from : content.size();
            if (std::exchange(found, dense) != dense) recorder_.differs(Difference::holes);
        }
        if (data && found == content.size()) return done(ENXIO);
        ::fuse_reply_lseek(request_, static_cast<off_t>(found));
    }

    void statfs() {
        if (!is_our_thread(thread_)) recorder_.differs(Difference::statistics);
        struct statvfs status {};
        status.f_bsize = status.f_frsize = 4096;
        status.f_blocks = status.f_bfree = status.f_bavail = 1U << 24;
        status.f_files = status.f_ffree = 1U << 24;
        status.f_namemax = name_bytes_max;
        ::fuse_reply_statfs(request_, &status);
    }

    void readdir(Inode inode, std::size_t size, off_t offset, fuse_file_info* /*file*/) {
        const std::span<char> bytes = buffer(size);
        std::size_t used = 0;
        const auto add = [&](std::string_view name, Inode child, std::uint64_t next) {
            const struct stat status = status_of(child);
            const std::size_t needs = ::fuse_add_direntry(
                request_, bytes.data() + used, size - used, std::string(name).c_str(), &status,
                static_cast<off_t>(next));
            const bool fits = needs <= size - used;
            used += fits ? needs : 0;
            return fits;
        };
        const Node& node = tree_[inode];
        bool room = (offset > 0 || add(".", inode, 1)) && (offset > 1 || add("..", node.parent, 2));
        for (auto at = node.entries.lower_bound({static_cast<std::uint64_t>(offset) + 1, ""});
             room && at != node.entries.end(); ++at) {
            room = add(at->first.text, at->second, at->first.hash);
        }
        recorder_.test().see_listing(tree_, inode, offset == 0, used == 0, recorder_.ops().size());
        ::fuse_reply_buf(request_, bytes.data(), used);
    }

    void setxattr(Inode inode, const char* name, const char* value, std::size_t size, int flags) {
        if (!is_attribute_name(name)) return done(EOPNOTSUPP);
        if (is_acl(name)) return done(set_acl(inode, mode_of_acl(name, {value, size})));
        constexpr std::size_t fits_in_block = 4040;
        if (std::strlen(name) + size > fits_in_block)
            recorder_.differs(Difference::large_attribute);
        const bool exists = tree_[inode].attributes.extended.contains(name);
        if (flags == (exists ? XATTR_CREATE : XATTR_REPLACE))
            return done(exists ? EEXIST : ENODATA);
        done(
            record({.call = Call::set_xattr, .inode = inode, .name = name, .data = {value, size}}));
    }

    void removexattr(Inode inode, const char* name) {
        if (!is_attribute_name(name)) return done(EOPNOTSUPP);
        if (!tree_[inode].attributes.extended.contains(name))
            return done(is_acl(name) ? 0 : ENODATA);
        done(record({.call = Call::remove_xattr, .inode = inode, .name = name}));
    }

    void getxattr(Inode inode, const char* name, std::size_t size) {
        const auto& all = tree_[inode].attributes.extended;
        const auto found = all.find(name);
        if (found == all.end() && !is_attribute_name(name)) return done(EOPNOTSUPP);
        found == all.end() ? done(ENODATA) : sized(found->second, size);
    }

    void listxattr(Inode inode, std::size_t size) {
        std::string names;
        for (const auto& [name, value] : tree_[inode].attributes.extended)
            names.append(name) += '\0';
        sized(names, size);
    }

    // Programs probe with the ioctls that only read. The others would have changed the file.
    void ioctl(
        Inode /*inode*/, unsigned command, void* /*argument*/, fuse_file_info* /*file*/,
        unsigned /*flags*/, const void* /*input*/, std::size_t /*in*/, std::size_t /*out*/) {
        constexpr unsigned f2fs = 0xf5;
        const unsigned type = _IOC_TYPE(command);
        const bool file_system = type == 'f' || type == 'X' || type == 0x94 || type == f2fs;
        if (type == 'f' || type == 'X') recorder_.differs(Difference::ioctl);
        if (!file_system || _IOC_DIR(command) == _IOC_READ) return done(ENOTTY);
        refuse(format_text("ioctl({:#x})", command), ENOTTY);
    }

  private:
    [[nodiscard]] Inode inode_of(fuse_ino_t id) const {
        if (id == FUSE_ROOT_ID) return root_inode;
        const bool current = recorder_.active() && id >> 32U == recorder_.generation();
        return current ? static_cast<Inode>(id) : 0;
    }

    [[nodiscard]] struct stat status_of(Inode inode) const { return file_status(tree_, inode); }

    // FUSE copies a write into the page cache before it asks, and may keep what was refused.
    void restore_cache(const Range& range) {
        const fuse_ino_t id = entry_of(range.inode).ino;
        const auto offset = static_cast<off_t>(range.offset);
        if (!session_.barrier.is_mapped(range.inode)) {
            ::fuse_lowlevel_notify_inval_inode(
                session_.fuse, id, offset, static_cast<off_t>(range.length));
            return;
        }
        // To drop a dirty page, the kernel would wait for this thread to write it back.
        const Content& content = tree_[range.inode].content;
        if (range.offset >= content.size()) return;
        const std::span<char> bytes = buffer(std::min(range.length, content.size() - range.offset));
        content.read(range.offset, bytes);
        fuse_bufvec data{};
        data.count = 1;
        data.buf[0].mem = bytes.data();
        data.buf[0].size = bytes.size();
        ::fuse_lowlevel_notify_store(session_.fuse, id, offset, &data, FUSE_BUF_NO_SPLICE);
    }

    // The kernel sends no sync after an asynchronous write with O_DSYNC.
    void submit(const Op& write, int flags) {
        session_.direct.submit(
            write.inode,
            [self = *this, op = write, flags, data = std::string(write.data)]() mutable {
                op.data = data;
                if (const int error = self.recorder_.write(op, 0, self.thread_); error != 0) {
                    self.done(error);
                } else if ((flags & O_DSYNC) == 0) {
                    ::fuse_reply_write(self.request_, op.length);
                } else {
                    self.session_.arrive(
                        {self.request_, op.inode, (flags & O_SYNC) != O_SYNC, self.thread_,
                         Range{op.inode, op.offset, op.length}});
                }
            });
    }

    int set_acl(Inode inode, std::optional<std::uint32_t> permissions) {
        if (!permissions) {
            recorder_.decline("setxattr() for an ACL");
            recorder_.differs(Difference::acl);
            return EOPNOTSUPP;
        }
        const Attributes& old = tree_[inode].attributes;
        const std::uint32_t mode = (old.mode & ~0777U) | *permissions;
        if (mode == old.mode) return 0;
        ::fuse_lowlevel_notify_inval_inode(session_.fuse, entry_of(inode).ino, -1, 0);
        return record(
            {.call = Call::chmod, .inode = inode, .mode = mode, .uid = old.uid, .gid = old.gid});
    }

    [[nodiscard]] fuse_entry_param entry_of(Inode inode) const {
        fuse_entry_param entry{};
        entry.attr_timeout = entry.entry_timeout = cached_s;
        if (inode == 0) return entry;
        entry.ino = std::uint64_t{recorder_.generation()} << 32U | inode;
        entry.attr = status_of(inode);
        return entry;
    }

    // An empty name makes a file without one.
    int make(Inode directory, std::string_view name, mode_t mode, std::string_view target) {
        if (tree_.find(directory, name) != 0) return EEXIST;
        const fuse_ctx& caller = *::fuse_req_ctx(request_);
        const Attributes& parent = tree_[directory].attributes;
        return record(
            {.call = Call::create,
             .inode = tree_.next_inode(),
             .directory = name.empty() ? 0 : directory,
             .mode = mode,
             .uid = caller.uid,
             .gid = (parent.mode & S_ISGID) != 0 ? parent.gid : caller.gid,
             .name = name,
             .data = target});
    }

    int record(const Op& op) { return recorder_.attempt(op, thread_); }
    void done(int error) { ::fuse_reply_err(request_, error); }
    void written(int error, std::uint64_t bytes) {
        error == 0 ? ::fuse_reply_write(request_, bytes) : ::fuse_reply_err(request_, error);
    }
    void refuse(const std::string& call, int error) {
        recorder_.refuse(call, thread_);
        done(error);
    }
    void entry(int error, Inode inode) {
        if (error != 0) return done(error);
        const fuse_entry_param found = entry_of(inode);
        ::fuse_reply_entry(request_, &found);
    }
    void sized(std::string_view value, std::size_t size) {
        if (size != 0 && size < value.size()) return done(ERANGE);
        size == 0 ? ::fuse_reply_xattr(request_, value.size())
                  : ::fuse_reply_buf(request_, value.data(), value.size());
    }
    std::span<char> buffer(std::size_t size) {
        if (session_.reply.size() < size) session_.reply.resize(size);
        return {session_.reply.data(), size};
    }

    fuse_req_t request_;
    FileCalls::Session& session_;
    Recorder& recorder_;
    const Tree& tree_;
    int thread_;
};

fuse_lowlevel_ops all_calls() {
    fuse_lowlevel_ops ops{};
    ops.init = [](void* session, fuse_conn_info* connection) {
        constexpr unsigned first_with_tmpfile = 37;
        static_cast<FileCalls::Session*>(session)->recorder.has_tmpfile =
            connection->proto_minor >= first_with_tmpfile;
        // Writes must arrive one call at a time, and truncation as such.
        connection->want &= ~unsigned{
            FUSE_CAP_WRITEBACK_CACHE | FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_AUTO_INVAL_DATA |
            FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_SPLICE_READ};
        connection->max_write = 1U << 20;
        // No write-back may wait in the kernel while a later request overtakes it.
        connection->max_background = connection->congestion_threshold = UINT16_MAX;
    };
    // ENOSYS tells the kernel to open files without asking.
    ops.open = ops.opendir = [](fuse_req_t request, fuse_ino_t, fuse_file_info*) {
        ::fuse_reply_err(request, ENOSYS);
    };
    ops.statfs = [](fuse_req_t request, fuse_ino_t) { Request(request).statfs(); };
    ops.symlink = [](fuse_req_t request, const char* target, fuse_ino_t id, const char* name) {
        Request::call<&Request::symlink>(request, id, name, target);
    };
    ops.lookup = Request::call<&Request::lookup>;
    ops.getattr = Request::call<&Request::getattr>;
    ops.setattr = Request::call<&Request::setattr>;
    ops.readlink = Request::call<&Request::readlink>;
    ops.mknod = Request::call<&Request::mknod>;
    ops.mkdir = Request::call<&Request::mkdir>;
    ops.create = Request::call<&Request::create>;
    ops.link = Request::call<&Request::link>;
    ops.unlink = ops.rmdir = Request::call<&Request::unlink>;
    ops.rename = Request::call<&Request::rename>;
    ops.read = Request::call<&Request::read>;
    ops.write = Request::call<&Request::write>;
    ops.fallocate = Request::call<&Request::fallocate>;
    ops.fsync = ops.fsyncdir = Request::call<&Request::fsync>;
    ops.lseek = Request::call<&Request::lseek>;
    ops.readdir = Request::call<&Request::readdir>;
    ops.setxattr = Request::call<&Request::setxattr>;
    ops.getxattr = Request::call<&Request::getxattr>;
    ops.listxattr = Request::call<&Request::listxattr>;
    ops.removexattr = Request::call<&Request::removexattr>;
    ops.ioctl = Request::call<&Request::ioctl>;
    return ops;
}

} // namespace

FileCalls::FileCalls(std::unique_ptr<Session> session) noexcept : session_(std::move(session)) {}
FileCalls::FileCalls(FileCalls&& other) noexcept = default;
FileCalls::~FileCalls() = default;

Result<FileCalls> FileCalls::create(int device, Recorder& recorder, StoreBarrier& barrier) {
    auto session = std::make_unique<Session>(recorder, barrier);
    const fuse_lowlevel_ops ops = all_calls();
    std::string name = "promtact";
    std::array<char*, 2> words{name.data(), nullptr};
    fuse_args arguments{1, words.data(), 0};
    session->device = device;
    session->fuse = ::fuse_session_new(&arguments, &ops, sizeof ops, session.get());
    ::fuse_opt_free_args(&arguments);
    const std::string mounted = "/dev/fd/" + std::to_string(device);
    if (session->fuse == nullptr || ::fuse_session_mount(session->fuse, mounted.c_str()) != 0) {
        ::close(device);
        return Error{Errc::io, 0, "libfuse could not start a session"};
    }
    return FileCalls(std::move(session));
}

bool FileCalls::answer() {
    std::vector<char>& bytes = session_->request;
    const ssize_t got = ::read(session_->device, bytes.data(), bytes.size());
    if (got <= 0) return got < 0 && (errno == ENOENT || errno == EINTR); // it was withdrawn
    // libfuse 3.14 lacks FUSE_TMPFILE, whose request and reply are those of FUSE_CREATE.
    constexpr std::uint32_t create = 35;
    constexpr std::uint32_t tmpfile = 51;
    std::uint32_t opcode = 0;
    std::memcpy(&opcode, &bytes[4], sizeof opcode);
    // The program waits for the answer to a request whatever signal it gets, as on ext4.
    constexpr std::uint32_t interrupt = 36;
    if (opcode == interrupt) return true;
    if (opcode == tmpfile) std::memcpy(&bytes[4], &create, sizeof create);
    const auto size = static_cast<std::size_t>(got);
    if (!session_->barrier.holds_back({bytes.data(), size}))
        session_->process({bytes.data(), size});
    return true;
}

void FileCalls::pass_barrier() {
    session_->barrier.deliver_answers();
    for (std::string& request : session_->barrier.released())
        session_->process(request);
}

DirectIo& FileCalls::direct_io() noexcept {
    return session_->direct;
}

void FileCalls::drop_caches() {
    for (const auto& [name, inode] : session_->recorder.tree()[root_inode].entries) {
        ::fuse_lowlevel_notify_inval_entry(
            session_->fuse, FUSE_ROOT_ID, std::string(name.text).c_str(), name.text.size());
    }
    ::fuse_lowlevel_notify_inval_inode(session_->fuse, FUSE_ROOT_ID, 0, 0);
}

void FileCalls::pass_gate() {
    session_->pass_gate();
}

void FileCalls::release() {
    session_->recorder.disarm_hold();
    if (session_->held != nullptr) ::fuse_reply_err(std::exchange(session_->held, nullptr), EIO);
}

} // namespace promtact::crash_model
