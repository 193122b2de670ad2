// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <fstream>

#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/wait.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/sandbox/delivery.hpp>

#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace delivering {
namespace {

namespace fs = std::filesystem;

// Gets a name for the host's file in which no directory can be exchanged for a link.
using Action = std::function<Result<void>(const fs::path&)>;

Result<void> at_host(const fs::path& path, const Action& action) {
    const UniqueFd parent =
        open_confined(AT_FDCWD, path.parent_path(), O_PATH | O_DIRECTORY, RESOLVE_NO_SYMLINKS);
    if (!parent) return Error::from_errno(errno, "open " + path.parent_path().string());
    const Result<void> done = action(descriptor_path(parent) / path.filename());
    if (done) return {};
    return Error{
        done.error().code == Errc::corrupt ? Errc::io : done.error().code, done.error().sys_errno,
        "change " + path.string()};
}

// at_host() adds the name.
Result<void> checked(int result) {
    if (result == 0) return {};
    return Error::from_errno(errno, "change a file");
}

UniqueFd open_file(const fs::path& at, int flags) {
    return UniqueFd(::open(at.c_str(), flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
}

Result<void> remove_tree(const fs::path& at) {
    std::error_code error;
    if (link_status(at).st_mode != 0) fs::remove_all(at, error);
    if (error) return Error::from_errno(error.value(), "remove a file");
    return {};
}

// Only the owner may, and others may still write the file.
void set_time(const UniqueFd& file, const timespec& time) {
    ::futimens(file.get(), std::array{timespec{0, UTIME_OMIT}, time}.data());
}

// The group's bits are the mask of the ACL, so without that only the owner gets access.
Result<void> set_rights(const fs::path& at, const Delivery& wanted) {
    if (has_rights(at, wanted.file, wanted.attributes)) return {};
    // EINVAL: our user namespace lacks the owner.
    if (::lchown(at.c_str(), wanted.file.user, wanted.file.group) != 0 && errno != EINVAL)
        return checked(-1);
    const mode_t mask = set_attributes(at, wanted.attributes) ? 07777U : 07700U;
    return checked(::fchmodat(AT_FDCWD, at.c_str(), wanted.file.mode & mask, AT_SYMLINK_NOFOLLOW));
}

Result<void> copy_durably(const fs::path& from, const fs::path& to) {
    std::vector<std::string> tails;
    PROMTACT_TRY(copy_files(from, to, [&](const fs::path& path) -> Result<bool> {
        const mode_t mode = link_status(path).st_mode;
        if (S_ISREG(mode) || S_ISDIR(mode))
            tails.push_back(path.native().substr(from.native().size()));
        return true;
    }));
    for (const std::string& tail : tails) {
        set_attributes(to.native() + tail, attributes_of(from.native() + tail));
        PROMTACT_TRY(checked(::fsync(open_file(to.native() + tail, O_RDONLY).get())));
    }
    return sync_directory(to.parent_path());
}

// Without a `copy`, the file was only appended to.
Result<void> restore_content(const fs::path& at, const fs::path& copy, const struct stat& old) {
    const UniqueFd out = open_file(at, O_WRONLY);
    PROMTACT_TRY(checked(::ftruncate(out.get(), old.st_size)));
    const UniqueFd in = open_file(copy, O_RDONLY);
    for (off_t done = 0; !copy.empty() && done < old.st_size;)
        if (::sendfile(out.get(), in.get(), &done, 1U << 30) <= 0) return checked(-1);
    set_time(out, old.st_mtim);
    return {};
}

// Each step notes how it is undone.
class Transaction {
  public:
    explicit Transaction(KeptFiles& kept) : kept_(kept) {}

    Result<std::vector<std::string>> run(const Deliveries& changes) {
        for (const auto& change : changes) {
            path_ = change.first;
            const Result<void> done =
                at_host(path_, [&](const fs::path& at) { return apply(at, change.second); });
            if (!done) return roll_back(done.error());
        }
        for (const fs::path& path : copied_)
            static_cast<void>(at_host(path, remove_tree));
        return previous_;
    }

  private:
    Error roll_back(Error cause) {
        for (auto step = undo_.rbegin(); step != undo_.rend(); ++step) {
            const Result<void> undone = at_host(step->first, step->second);
            if (!undone && cause.code != Errc::corrupt)
                cause = {Errc::corrupt, 0, describe(cause) + "; undo: " + describe(undone.error())};
        }
        return cause;
    }

    Result<void> apply(const fs::path& at, const Delivery& change) {
        const LayerFile& file = change.file;
        const struct stat host = link_status(at);
        if (S_ISDIR(host.st_mode) && S_ISDIR(file.mode) && !file.replaces)
            return change_rights(at, host, change);
        if (S_ISREG(host.st_mode) && S_ISREG(file.mode) && change.same_as.empty()) {
            if (change.appends) return write(at, host, change, file.bytes(), {});
            const bool writable = static_cast<bool>(open_file(at, O_WRONLY));
            const auto old = read_text_file(
                descriptor_path(open_file(at, O_RDONLY)), Bytes{file.bytes().size() + 1});
            if (writable && old && file.bytes().starts_with(*old))
                return write(at, host, change, file.bytes().substr(old->size()), {});
            if (writable && host.st_nlink == 1 && has_rights(at, file, change.attributes)) {
                PROMTACT_TRY_ASSIGN(const fs::path copy, place_for_previous());
                PROMTACT_TRY(copy_durably(at, copy));
                return write(at, host, change, file.bytes(), copy);
            }
        }
        if (host.st_mode != 0) PROMTACT_TRY(move_away(at));
        if (file.mode == 0) return {};
        undo_.emplace_back(path_, remove_tree);
        if (change.same_as.empty()) return create_file(at, change);
        return at_host(change.same_as, [&](const fs::path& first) {
            return checked(::link(first.c_str(), at.c_str()));
        });
    }

    Result<void>
    change_rights(const fs::path& at, const struct stat& host, const Delivery& change) {
        const Delivery old{{host.st_mode, host.st_uid, host.st_gid}, attributes_of(at)};
        undo_.emplace_back(path_, [old](const fs::path& now) { return set_rights(now, old); });
        return set_rights(at, change);
    }

    // Keeps the inode, and so its mounts and other programs' descriptors. Appends, unless there is
    // a `copy`. Truncating last keeps the blocks that an undo needs on a full disk.
    Result<void> write(
        const fs::path& at, const struct stat& host, const Delivery& change, std::string_view bytes,
        const fs::path& copy) {
        PROMTACT_TRY(change_rights(at, host, change));
        const UniqueFd out = open_file(at, copy.empty() ? O_WRONLY | O_APPEND : O_WRONLY);
        if (!out) return checked(-1);
        const auto size = static_cast<off_t>(bytes.size());
        undo_.emplace_back(path_, [=](const fs::path& now) -> Result<void> {
            // Another program's lines follow ours.
            if (copy.empty() && link_status(now).st_size > host.st_size + size)
                return Error::from_errno(EBUSY, "truncate a log");
            return restore_content(now, copy, host);
        });
        PROMTACT_TRY(write_all(out.get(), bytes_of(bytes), path_.native()));
        if (!copy.empty()) PROMTACT_TRY(checked(::ftruncate(out.get(), size)));
        const std::int64_t time = change.file.modified_ns;
        set_time(out, {time / 1'000'000'000, time % 1'000'000'000});
        return set_rights(at, change); // a write may clear set-id bits
    }

    // Across file systems the original waits under another name, so that an undo needs no space.
    Result<void> move_away(const fs::path& at) {
        PROMTACT_TRY_ASSIGN(fs::path to, place_for_previous());
        std::string aside;
        if (::rename(at.c_str(), to.c_str()) != 0) {
            if (errno != EXDEV) return checked(-1);
            PROMTACT_TRY(copy_durably(at, to));
            while (aside.empty() || link_status(at.parent_path() / aside).st_mode != 0)
                aside = ".promtact-removed-" + std::to_string(++names_);
            PROMTACT_TRY(checked(::rename(at.c_str(), (at.parent_path() / aside).c_str())));
            copied_.push_back(path_.parent_path() / aside);
        }
        undo_.emplace_back(path_, [to, aside](const fs::path& now) {
            const fs::path from = aside.empty() ? to : now.parent_path() / aside;
            return checked(::rename(from.c_str(), now.c_str()));
        });
        return {};
    }

    Result<fs::path> place_for_previous() {
        return kept_.place("previous", previous_.emplace_back(path_));
    }

    KeptFiles& kept_;
    fs::path path_{}; // of the current change
    std::vector<std::pair<fs::path, Action>> undo_{};
    std::vector<std::string> previous_{};
    std::vector<fs::path> copied_{};
    std::uint64_t names_ = 0;
};

// Runs `work` in a child with a session of its own that blocks every signal, and returns its words.
// A child that shared our memory could wait for ever for a lock of malloc() after we are killed.
Result<std::vector<std::string>>
run_to_completion(const std::function<std::vector<std::string>()>& work) {
    const UniqueFd answer(::memfd_create("delivery", MFD_CLOEXEC));
    if (!answer) return Error::from_errno(errno, "create a file in memory");
    sigset_t all;
    sigset_t before;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, &before);
    const pid_t child = ::fork();
    if (child == 0) {
        ::setsid();
        std::string text;
        for (const std::string& word : work())
            text.append(word) += '\0';
        ::_exit(write_all(answer.get(), bytes_of(text + "end"), "the answer") ? 0 : 1);
    }
    const int error = errno;
    if (child > 0) ::waitpid(child, nullptr, 0);
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (child < 0) return Error::from_errno(error, "fork");
    std::vector<std::string> words;
    std::ifstream text(descriptor_path(answer));
    for (std::string word; std::getline(text, word, '\0');) {
        if (text.eof() && word == "end") return words;
        words.push_back(word);
    }
    return Error{Errc::corrupt, 0, "the delivery was killed"};
}

} // namespace
} // namespace delivering

Result<void> create_file(const std::filesystem::path& at, const Delivery& delivery) {
    const UniqueFd parent(::open(at.parent_path().c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    LayerFile closed = delivery.file;
    closed.mode &= ~077U;
    PROMTACT_TRY(put_file(parent.get(), at.filename(), closed));
    return S_ISLNK(closed.mode) ? Result<void>{} : delivering::set_rights(at, delivery);
}

Result<std::vector<std::string>> deliver(const Deliveries& changes, KeptFiles& kept) {
    // The answer is the new state of `kept`, the outcome, and then the paths or the error.
    const auto work = [&] {
        const auto done = delivering::Transaction(kept).run(changes);
        std::vector<std::string> words{kept.directory_};
        words.insert(words.end(), kept.for_invoker_.begin(), kept.for_invoker_.end());
        words.insert(words.end(), {"", done ? "done" : "failed"});
        if (done) {
            words.insert(words.end(), done->begin(), done->end());
        } else {
            const Error& error = done.error();
            words.insert(
                words.end(), {std::to_string(static_cast<int>(error.code)),
                              std::to_string(error.sys_errno), error.context});
        }
        return words;
    };
    PROMTACT_TRY_ASSIGN(const auto words, delivering::run_to_completion(work));
    const auto gap = std::find(words.begin() + 1, words.end(), "");
    PROMTACT_ASSERT(words.end() - gap >= 2);
    kept.directory_ = words[0];
    kept.for_invoker_.assign(words.begin() + 1, gap);
    if (gap[1] == "done") return std::vector<std::string>(gap + 2, words.end());
    return Error{
        static_cast<Errc>(*parse_u64(gap[2])), static_cast<int>(*parse_u64(gap[3])), gap[4]};
}

} // namespace promtact::sandbox
