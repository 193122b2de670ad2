// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Calls that change names, sizes and attributes.
#include <algorithm>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include <promtact/base/numbers.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/crash_model/model.hpp>

#include "handlers_internal.hpp"
#include "real_tree_internal.hpp"
#include "recorder/ext4_rules_internal.hpp"

namespace promtact::crash_model::traced {
namespace {

bool is_own_terminal(const Stop& stop, unsigned index) {
    for (const int thread : stop.tracer.threads()) {
        for (const std::string& fd :
             list_directory(format_text("/proc/{}/fd", thread)).value_or({})) {
            const FdInfo info(thread, static_cast<int>(parse_u64(fd).value_or(0)));
            if (info.field("tty-index") == index) return true;
        }
    }
    return false;
}

// Source: Linux, Documentation/admin-guide/devices.txt
bool is_harmless(const Stop& stop, const Place& place, const struct stat& file) {
    if (is_of_own_process(stop, place.path)) return true;
    if (!S_ISCHR(file.st_mode)) return false;
    // null, zero, full, random, urandom, tty and ptmx
    const std::array devices{makedev(1, 3), makedev(1, 5), makedev(1, 7), makedev(1, 8),
                             makedev(1, 9), makedev(5, 0), makedev(5, 2)};
    constexpr unsigned terminals = 136;
    if (major(file.st_rdev) == terminals) return is_own_terminal(stop, minor(file.st_rdev));
    return std::ranges::count(devices, file.st_rdev) > 0;
}

class NameCall {
  public:
    NameCall(Boot& boot, Stop& stop) : boot_(boot), stop_(stop) {}

    void handle() {
        if (rule_.kind == Kind::open) return open();
        const Place place = place_of(stop_, boot_.overlay, rule_.file);
        if (place.error != 0) return stop_.answer(place.error);
        if (!follow(stop_, rule_.file, place)) return;
        if (rule_.kind <= Kind::symlink) {
            const auto given = static_cast<std::uint32_t>(operand(0) & S_IFMT);
            create(
                place, rule_.kind == Kind::mkdir     ? S_IFDIR
                       : rule_.kind == Kind::symlink ? S_IFLNK
                                                     : given);
            return;
        }
        if (!place.path.starts_with('/') && rule_.kind != Kind::link) return; // a pipe or a socket
        const struct stat file = place.status();
        if (file.st_mode == 0 && rule_.kind != Kind::rename) return stop_.answer(ENOENT);
        if (rule_.kind == Kind::link || rule_.kind == Kind::rename) return move(place, file);
        if (rule_.kind == Kind::ioctl) return ioctl(place, file);
        if (boot_.area_of(place) == Area::covered) return change_covered(place, file);
        if (is_copy(place)) return change_copy(place);
        const Inode inode = recorded(place);
        if (inode == 0) return;
        if (rule_.kind == Kind::unlink || rule_.kind == Kind::rmdir)
            return unlink(place, file, inode);
        if (rule_.kind == Kind::truncate) return truncate(place, inode, operand(0));
        // The thread's descriptor is gone if it is killed during the call.
        const UniqueFd held(
            ::open(place.reach(), O_PATH | O_CLOEXEC | (place.link.empty() ? O_NOFOLLOW : 0)));
        const Place same{.link = format_text("/proc/self/fd/{}", held.get())};
        rule_.kind >= Kind::set_xattr ? change_xattr(same, inode)
                                      : change_status(same, file, inode);
    }

    bool create(const Place& place, std::uint32_t type) {
        if (place.status().st_mode != 0) {
            stop_.answer(rule_.kind == Kind::bind ? EADDRINUSE : EEXIST);
            return false;
        }
        if (S_ISCHR(type) || S_ISBLK(type)) {
            boot_.recorder.refuse("mknod() for a device", stop_.thread);
            return false;
        }
        if (boot_.area_of(place) != Area::recorded) return change_other(place, Change::name);
        const Op op{
            .call = Call::create,
            .inode = tree_.next_inode(),
            .directory = boot_.inode_at(place.parent()),
            .mode = type,
            .name = place.name()};
        if (!is_directory(op.directory)) return false;
        if (!agrees(tree_.find(op.directory, op.name) == 0, place) || !boot_.admit(stop_, op))
            return false;
        boot_.checked(stop_.perform()); // open() can fail after it has created the file
        return record_creation(op, place);
    }

  private:
    // The arguments that follow the file.
    [[nodiscard]] std::uint64_t operand(int index) const {
        return stop_.word(std::max(rule_.file.fd, rule_.file.path) + 1 + index);
    }

    [[nodiscard]] bool is_directory(Inode inode) const {
        return inode != 0 && tree_[inode].is_directory();
    }

    bool agrees(bool with_tree, const Place& place) {
        if (with_tree) return true;
        boot_.recorder.fail(
            {Errc::unsupported, 0,
             place.path + " changed in a way that the ptrace recorder did not see"});
        return false;
    }

    // True if the call has succeeded.
    bool change_other(const Place& place, Change change) {
        const std::optional<Place> own = make_private(boot_, stop_, place, change);
        if (!own) return false;
        if (own->path != place.path) follow(stop_, rule_.file, *own);
        const bool was_directory = change == Change::removal && S_ISDIR(own->status().st_mode);
        if (boot_.change_other(stop_, *own).value_or(-1) < 0) return false;
        if ((change == Change::name || change == Change::removal) && is_copy(*own)) {
            overlay_.note_entry(overlay_.seen_path(own->path), was_directory);
            overlay_.origins.note_removal(overlay_.seen_path(own->path));
        }
        return true;
    }

    [[nodiscard]] bool is_copy(const Place& place) const {
        return is_within(place.path, overlay_.upper());
    }

    [[nodiscard]] bool keeps_rights(const struct stat& file) const {
        const auto keeps = [&](int index, std::uint32_t id) {
            const auto given = static_cast<std::uint32_t>(operand(index));
            return given == id || given == UINT32_MAX;
        };
        if (rule_.kind == Kind::chmod) return ((operand(0) ^ file.st_mode) & 07777U) == 0;
        return rule_.kind == Kind::chown && keeps(0, file.st_uid) && keeps(1, file.st_gid);
    }

    void change_copy(const Place& place) {
        const bool removes = rule_.kind == Kind::unlink || rule_.kind == Kind::rmdir;
        change_other(
            place, removes                        ? Change::removal
                   : rule_.kind == Kind::truncate ? Change::content
                                                  : Change::attributes);
    }

    void change_covered(const Place& place, const struct stat& file) {
        const bool copied = overlay_.origins.of_host(place.path) != nullptr; // since it was opened
        const bool directory = S_ISDIR(file.st_mode);
        if (rule_.kind == Kind::unlink || rule_.kind == Kind::rmdir) {
            if (directory != removes_directory()) return stop_.answer(directory ? EISDIR : ENOTDIR);
            change_other(place, Change::removal);
        } else if (rule_.kind == Kind::truncate && (directory || rule_.file.path < 0)) {
            stop_.answer(rule_.file.path < 0 ? EINVAL : EISDIR); // no descriptor can write there
        } else if (keeps_rights(overlay_.seen_status(place).value_or(file))) {
            stop_.answer(0);
        } else if (directory && rule_.kind == Kind::set_time && !copied) {
            set_directory_times(boot_, stop_, place);
        } else if (directory && rule_.kind == Kind::chmod && rule_.file.path < 0) {
            // `install -d` does this. The descriptor would reach the host's directory.
            if (const auto own = make_private(boot_, stop_, place, Change::rights))
                stop_.answer(::chmod(own->reach(), operand(0) & 07777U) == 0 ? 0 : errno);
        } else if (rule_.file.path < 0) {
            boot_.refuse_change(
                stop_, place, "it cannot change the host's files through a read-only descriptor");
        } else {
            change_other(
                place, rule_.kind == Kind::truncate ? Change::content
                       : rule_.kind <= Kind::chown  ? Change::rights
                                                    : Change::attributes);
        }
    }

    [[nodiscard]] bool removes_directory() const {
        return (stop_.flags() & AT_REMOVEDIR) != 0 || rule_.kind == Kind::rmdir;
    }

    // For an existing file. After 0, the call has been dealt with.
    Inode recorded(const Place& place) {
        if (boot_.area_of(place) != Area::recorded) {
            boot_.change_other(stop_, place);
            return 0;
        }
        const Inode inode = boot_.inode_of(place);
        agrees(inode != 0 || place.status().st_mode == 0, place);
        return inode;
    }

    bool record_creation(Op op, const Place& place) {
        const struct stat file = place.status();
        if (file.st_mode == 0) return false;
        const Attributes made = attributes_of(file);
        const std::string target = S_ISLNK(made.mode) ? link_target(AT_FDCWD, place.reach()) : "";
        op.mode = made.mode;
        op.uid = made.uid;
        op.gid = made.gid;
        op.data = target;
        if (boot_.recorder.record(op, stop_.thread) != 0) return false;
        boot_.unnamed.erase(file.st_ino);
        if (op.directory == 0) boot_.unnamed[file.st_ino] = op.inode;
        if (S_ISREG(op.mode)) boot_.stamp(boot_.reader(place, op.inode), op.inode);
        return true;
    }

    void open_unnamed(const Place& directory) {
        if (directory.path == "/dev/shm") return;
        if (boot_.area_of(directory) == Area::covered) {
            if (!boot_.overlay.mirror(directory.path)) return lacks("O_TMPFILE");
            const std::string copy = boot_.overlay.upper() + directory.path;
            follow(stop_, rule_.file, {.path = copy, .detour = true});
            return;
        }
        const Op op{.call = Call::create, .inode = tree_.next_inode(), .mode = S_IFREG};
        if (recorded(directory) == 0 || !boot_.admit(stop_, op)) return;
        const std::int64_t fd = boot_.checked(stop_.perform()).value_or(-1);
        if (fd >= 0) record_creation(op, place_of(stop_, static_cast<int>(fd)));
        if (fd == -EOPNOTSUPP) lacks("O_TMPFILE");
    }

    // The program's fallback would be tested in place of what it does on ext4.
    void lacks(const char* feature) {
        boot_.refuse(stop_, EOPNOTSUPP, feature, "set TMPDIR to a file system that supports it");
    }

    // The kernel does not look at the last name.
    void create_with_slash() {
        const int fd = rule_.file.fd < 0 ? AT_FDCWD : stop_.integer(rule_.file.fd);
        const std::string path = stop_.text_at(stop_.word(rule_.file.path)).value_or("/");
        const int error = place_of(stop_, overlay_, fd, path, false).error;
        stop_.answer(error != 0 ? error : EISDIR);
    }

    void open() {
        constexpr std::uint64_t resolve_in_root = 0x10;
        int flags = rule_.flags < 0 ? O_WRONLY | O_CREAT | O_TRUNC : stop_.flags();
        bool in_root = false;
        if (stop_.is(SYS_openat2)) {
            const auto how = stop_.value_at<std::array<std::uint64_t, 3>>(stop_.word(2));
            if (!how) return stop_.answer(EFAULT);
            flags = static_cast<int>((*how)[0]);
            in_root = ((*how)[2] & resolve_in_root) != 0;
        }
        const auto has = [flags](int bits) { return (flags & bits) == bits; };
        const bool writes = (flags & (O_ACCMODE | O_TRUNC)) != 0;
        const bool only_looks = has(O_PATH) || (!writes && !has(O_CREAT) && !boot_.extras.opens);
        if (only_looks && overlay_.private_paths().empty()) return;
        if (has(O_CREAT) && !only_looks && ends_in_slash(rule_.file)) return create_with_slash();
        const bool follows = !has(O_NOFOLLOW) && !has(O_CREAT | O_EXCL);
        const Place place =
            place_of(stop_, boot_.overlay, {rule_.file.fd, rule_.file.path, follows}, in_root);
        if (!follow(stop_, rule_.file, place) || refuse_split_link(boot_, stop_, place, writes) ||
            only_looks)
            return;
        const struct stat file = place.status();
        if (place.error == 0 && has(O_CREAT) && (file.st_mode == 0 || has(O_EXCL))) {
            create(place, S_IFREG);
        } else if (file.st_mode == 0) {
            if (writes || has(O_CREAT)) stop_.answer(place.error != 0 ? place.error : ENOENT);
        } else if (has(O_TMPFILE)) {
            open_unnamed(place);
        } else if (S_ISDIR(file.st_mode) || S_ISLNK(file.st_mode) || has(O_DIRECTORY)) {
            return; // it can only fail or read
        } else if (const Area area = boot_.area_of(place); area != Area::recorded) {
            if (writes && S_ISREG(file.st_mode) && area != Area::host) {
                change_other(place, has(O_TRUNC) ? Change::emptying : Change::content);
            } else if (writes && area >= Area::covered && !is_harmless(stop_, place, file)) {
                boot_.change_other(stop_, place);
            }
        } else if (const Inode inode = S_ISREG(file.st_mode) ? recorded(place) : 0; inode != 0) {
            if (writes) boot_.written.insert(inode);
            if (const int error = boot_.recorder.open_call(inode, stop_.thread); error != 0)
                return stop_.answer(error);
            if (has(O_TRUNC)) truncate(place, inode, 0);
        }
    }

    void truncate(const Place& place, Inode inode, std::uint64_t size) {
        constexpr std::uint64_t stub_bytes = 3; // SQLite leaves these of its shared memory
        if (!S_ISREG(tree_[inode].attributes.mode) || size > INT64_MAX) return;
        if (size > file_bytes_max) return stop_.answer(EFBIG);
        Op op{.call = Call::truncate, .inode = inode, .length = size};
        bool changes = size != tree_[inode].content.size();
        if (size <= stub_bytes && size < tree_[inode].content.size()) boot_.emptied.insert(inode);
        if (!changes) {
            const std::vector<Extent>& reserved = tree_[inode].reserved.extents();
            op = {
                .call = Call::release,
                .inode = inode,
                .offset = whole_pages(size),
                .length = file_bytes_max - whole_pages(size)};
            changes = !reserved.empty() && reserved.back().end() > op.offset;
        }
        if (changes && !boot_.admit(stop_, op)) return;
        const int file = boot_.reader(place, inode);
        struct stat now {};
        if (boot_.checked(stop_.perform()).value_or(0) < 0 || ::fstat(file, &now) != 0 ||
            static_cast<std::uint64_t>(now.st_size) != size) {
            return;
        }
        boot_.recorder.touch(inode);
        if (changes) boot_.recorder.record(op, stop_.thread);
        boot_.note_attributes(stop_, now, inode);
        boot_.stamp(file, inode);
    }

    // The call replaces or removes the file with the number `before`, or 0, at `place`.
    void change_name(const Op& op, const Place& place, ino_t before) {
        if (!boot_.admit(stop_, op)) return;
        const std::optional<std::int64_t> result = boot_.checked(stop_.perform());
        if (result ? *result == 0 : place.status().st_ino != before)
            boot_.recorder.record(op, stop_.thread);
    }

    void unlink(const Place& place, const struct stat& file, Inode inode) {
        const bool wants_directory = removes_directory();
        if (inode == root_inode) return stop_.answer(EBUSY);
        if (wants_directory != is_directory(inode))
            return stop_.answer(wants_directory ? ENOTDIR : EISDIR);
        if (!tree_[inode].entries.empty()) return stop_.answer(ENOTEMPTY);
        boot_.unnamed[file.st_ino] = inode;
        change_name(
            {.call = Call::unlink,
             .inode = inode,
             .directory = boot_.inode_at(place.parent()),
             .name = place.name()},
            place, file.st_ino);
    }

    [[nodiscard]] bool ends_in_slash(const FileArgument& file) const {
        return stop_.text_at(stop_.word(file.path)).value_or("").ends_with('/');
    }

    // What the kernel finds before it sees that the target is not empty.
    [[nodiscard]] int rename_error(const Place& from, const Place& to) const {
        if ((stop_.flags() & RENAME_EXCHANGE) != 0) return 0;
        const bool directory = S_ISDIR(from.status().st_mode);
        const std::string source = overlay_.seen_path(from.path);
        const std::string target = overlay_.seen_path(to.path);
        if (source != target && is_within(target, source)) return EINVAL;
        if (source != target && is_within(source, target)) return ENOTEMPTY;
        if (!directory && (ends_in_slash(rule_.file) || ends_in_slash(rule_.target)))
            return ENOTDIR;
        return !directory && S_ISDIR(to.status().st_mode) ? EISDIR : 0;
    }

    // The overlay is a file system of its own too.
    void move_other(const Place& from, const Place& to) {
        const auto in_overlay = [&](const Place& place) {
            return boot_.area_of(place) == Area::covered || is_copy(place);
        };
        const bool from_host = boot_.area_of(from) == Area::host;
        if (from_host || boot_.area_of(to) == Area::host) {
            boot_.change_other(stop_, from_host ? from : to);
            return;
        }
        if (in_overlay(from) != in_overlay(to)) return stop_.answer(EXDEV);
        const bool links = rule_.kind == Kind::link;
        if (const int error = links ? 0 : rename_error(from, to); error != 0)
            return stop_.answer(error);
        const auto source = make_private(boot_, stop_, from, links ? Change::link : Change::name);
        if (!source) return;
        const bool keeps = links || (stop_.flags() & RENAME_EXCHANGE) != 0 || from.path == to.path;
        const auto target = make_private(boot_, stop_, to, keeps ? Change::name : Change::removal);
        if (!target) return;
        if (source->path != from.path) follow(stop_, rule_.file, *source);
        if (target->path != to.path) follow(stop_, rule_.target, *target);
        const struct stat moved = source->status();
        const struct stat replaced = target->status();
        if (boot_.change_other(stop_, *target).value_or(-1) < 0 || !is_copy(*target) ||
            moved.st_ino == replaced.st_ino) {
            return;
        }
        const std::string old_path = overlay_.seen_path(source->path);
        const std::string new_path = overlay_.seen_path(target->path);
        overlay_.note_entry(new_path, S_ISDIR(replaced.st_mode));
        if (links) return overlay_.origins.note_link(old_path, new_path);
        overlay_.note_entry(old_path, S_ISDIR(moved.st_mode));
        overlay_.origins.note_rename(old_path, new_path, (stop_.flags() & RENAME_EXCHANGE) != 0);
    }

    // The recorded tree is a file system of its own, as under FUSE.
    void move(const Place& from, const struct stat& file) {
        const bool links = rule_.kind == Kind::link;
        if (links && !S_ISDIR(file.st_mode) && ends_in_slash(rule_.file))
            return stop_.answer(ENOTDIR);
        const Place to = place_of(stop_, boot_.overlay, rule_.target);
        if (to.error != 0 || file.st_mode == 0)
            return stop_.answer(to.error != 0 ? to.error : ENOENT);
        if (!follow(stop_, rule_.target, to)) return;
        const struct stat replaced = to.status();
        if (replaced.st_mode != 0 && (links || (stop_.flags() & RENAME_NOREPLACE) != 0))
            return stop_.answer(EEXIST);
        if (links && ends_in_slash(rule_.target)) return stop_.answer(ENOENT);
        const Area source = boot_.area_of(from);
        const Area target = boot_.area_of(to);
        if ((source == Area::recorded) != (target == Area::recorded)) return stop_.answer(EXDEV);
        if (source != Area::recorded) return move_other(from, to);
        const Inode inode = recorded(from);
        const Inode other = boot_.inode_of(to);
        const Inode directory = boot_.inode_at(to.parent());
        if (inode == root_inode || other == root_inode) return stop_.answer(EBUSY);
        if (inode == 0 || !is_directory(directory)) return stop_.answer(ENOENT);
        if (!agrees((other == 0) == (replaced.st_mode == 0), to)) return;
        if (links) {
            return change_name(
                {.call = Call::link, .inode = inode, .directory = directory, .name = to.name()}, to,
                0);
        }
        if ((stop_.flags() & RENAME_WHITEOUT) != 0)
            return boot_.recorder.refuse("renameat2() with RENAME_WHITEOUT", stop_.thread);
        const bool exchanges = (stop_.flags() & RENAME_EXCHANGE) != 0;
        if (other == inode) return stop_.answer(0);
        if (exchanges && other == 0) return stop_.answer(ENOENT);
        if (!exchanges && other != 0 && !tree_[other].entries.empty())
            return stop_.answer(S_ISDIR(file.st_mode) ? ENOTEMPTY : EISDIR);
        if (other != 0) boot_.unnamed[replaced.st_ino] = other;
        change_name(
            {.call = exchanges ? Call::exchange : Call::rename,
             .inode = inode,
             .other = other,
             .directory = boot_.inode_at(from.parent()),
             .to_directory = directory,
             .name = from.name(),
             .to_name = to.name()},
            to, replaced.st_ino);
    }

    void change_status(const Place& place, const struct stat& old, Inode inode) {
        struct stat wanted = old;
        const auto first = static_cast<std::uint32_t>(operand(0));
        const auto second = static_cast<std::uint32_t>(operand(1));
        if (rule_.kind == Kind::chmod) wanted.st_mode = (old.st_mode & S_IFMT) | (first & 07777U);
        if (rule_.kind == Kind::chown && first != UINT32_MAX) wanted.st_uid = first;
        if (rule_.kind == Kind::chown && second != UINT32_MAX) wanted.st_gid = second;
        const bool times = rule_.kind == Kind::set_time;
        const Attributes next = attributes_of(wanted);
        const Op op{
            .call = times ? Call::set_time : Call::chmod,
            .inode = inode,
            .mode = next.mode,
            .uid = next.uid,
            .gid = next.gid};
        const bool changes = times || wanted.st_mode != old.st_mode ||
                             wanted.st_uid != old.st_uid || wanted.st_gid != old.st_gid;
        if ((changes && !boot_.admit(stop_, op)) || stop_.perform().value_or(0) != 0) return;
        const struct stat now = place.status();
        if (!times) return boot_.note_attributes(stop_, now, inode);
        boot_.recorder.record(
            {.call = Call::set_time,
             .inode = inode,
             .offset = static_cast<std::uint64_t>(clamped_ns(now.st_atim)),
             .time_ns = clamped_ns(now.st_mtim)},
            stop_.thread);
    }

    void change_xattr(const Place& place, Inode inode) {
        constexpr std::uint64_t value_bytes_max = 65536;
        const bool sets = rule_.kind == Kind::set_xattr;
        if (sets && operand(2) > value_bytes_max) return stop_.answer(E2BIG);
        const std::optional<std::string> name = stop_.text_at(operand(0));
        std::string value(sets ? operand(2) : 0, '\0');
        if (!name || stop_.read(operand(1), value.data(), value.size()) != value.size())
            return stop_.answer(EFAULT);
        if (!is_attribute_name(*name)) return stop_.answer(EOPNOTSUPP);
        if (sets && is_acl(*name) && !mode_of_acl(*name, value)) {
            boot_.recorder.decline("setxattr() for an ACL");
            boot_.recorder.differs(Difference::acl);
            return stop_.answer(EOPNOTSUPP);
        }
        if (is_acl(*name)) {
            boot_.record_stores();
            stop_.perform();
            return boot_.note_attributes(stop_, place.status(), inode);
        }
        if (!sets && !tree_[inode].attributes.extended.contains(*name))
            return stop_.answer(ENODATA);
        const Op op{
            .call = sets ? Call::set_xattr : Call::remove_xattr,
            .inode = inode,
            .name = *name,
            .data = value};
        if (!boot_.admit(stop_, op)) return;
        const std::int64_t result = stop_.perform().value_or(0);
        if (result == 0) boot_.recorder.record(op, stop_.thread);
        if (result == -EOPNOTSUPP) lacks("an extended attribute");
    }

    // Many of these change a file or a device through a descriptor that is only for reading.
    void ioctl(const Place& place, const struct stat& file) {
        constexpr std::uint32_t clone = _IOW(0x94, 9, int);
        constexpr std::uint32_t clone_range = _IOC(_IOC_WRITE, 0x94, 13, 32);
        constexpr std::uint32_t fiemap = _IOC(_IOC_READ | _IOC_WRITE, 'f', 11, 32);
        const auto command = static_cast<std::uint32_t>(operand(0));
        if (_IOC_DIR(command) == _IOC_READ || command == fiemap || is_harmless(stop_, place, file))
            return;
        const Area area = boot_.area_of(place);
        if (area == Area::free) return;
        const unsigned type = _IOC_TYPE(command);
        if (area != Area::recorded) {
            boot_.change_other(stop_, place);
        } else if (command == clone || command == clone_range) {
            boot_.recorder.decline("ioctl(FICLONE) for a reflink");
            stop_.answer(EOPNOTSUPP);
        } else if (type == 'f' || type == 'X' || type == 0x94 || type == 0xf5) {
            boot_.recorder.refuse(format_text("ioctl({:#x})", command), stop_.thread);
        } else {
            stop_.answer(ENOTTY);
        }
    }

    Boot& boot_;
    Stop& stop_;
    const Rule& rule_ = *stop_.rule;
    Overlay& overlay_ = boot_.overlay;
    const Tree& tree_ = boot_.tree;
};

} // namespace

void handle_name_call(Boot& boot, Stop& stop) {
    NameCall(boot, stop).handle();
}

bool create_file(Boot& boot, Stop& stop, const Place& place, std::uint32_t type) {
    return NameCall(boot, stop).create(place, type);
}

} // namespace promtact::crash_model::traced
