// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/storage/directory_lock.hpp>
#include <promtact/base/storage/scratch_file.hpp>
#include <promtact/catalog/plug_pull.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "files_internal.hpp"
#include "support/peer/ledger_internal.hpp"
#include "support/peer/session_internal.hpp"
#include "support/storage/flush_evidence_internal.hpp"

namespace promtact::gates {
namespace plug_pull {
namespace {

constexpr std::chrono::milliseconds sign_of_life{50};
constexpr std::chrono::milliseconds pause_max{500};

Result<void> remove_files(const std::filesystem::path& directory) {
    for (const char* name : {blocks_name, canary_name}) {
        if (::unlink((directory / name).c_str()) != 0 && errno != ENOENT)
            return Error::from_errno(errno, "remove " + (directory / name).string());
    }
    return {};
}

Result<UniqueFd> create_file(const std::filesystem::path& path) {
    UniqueFd fd(::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
    if (!fd) return Error::from_errno(errno, "create " + path.string());
    return fd;
}

class Writer {
  public:
    Writer(const PlugPullWriter& options, peer::Session& session, std::uint64_t run)
        : options_(options), session_(session), run_(run) {}

    // Afterwards the files and their names are durable, and writes change no metadata.
    Result<void> prepare() {
        const std::filesystem::path& directory = options_.directory;
        PROMTACT_TRY(remove_files(directory));
        PROMTACT_TRY_ASSIGN(const UniqueFd zeros, create_file(directory / blocks_name));
        PROMTACT_TRY_ASSIGN(blocks_, open_blocks(directory, O_WRONLY));
        PROMTACT_TRY_ASSIGN(canary_, create_file(directory / canary_name));
        PROMTACT_TRY(write_canary(canary_.get(), run_, 0));
        PROMTACT_TRY(fill_with_zeros(zeros.get(), slots * block_bytes, blocks_name));
        const UniqueFd folder(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
        if (!folder || ::fsync(zeros.get()) != 0 || ::fsync(canary_.get()) != 0)
            return Error::from_errno(errno, "sync the files in " + directory.string());
        PROMTACT_TRY(sync_directory(directory));
        return sync_ancestors(folder.get());
    }

    Result<void> write_until(peer::Time end) {
        heard_ = peer::now();
        while (peer::now() < end && !options_.stop()) {
            if (written_ < recorded_ + window) PROMTACT_TRY(write_block());
            PROMTACT_TRY(take_receipts());
        }
        return {};
    }

    [[nodiscard]] std::uint64_t written() const { return written_; }
    [[nodiscard]] bool disk_failed() const { return disk_failed_; }

  private:
    Result<void> write_block() {
        const Block block = make_block(run_, written_);
        const ssize_t done = ::pwrite(
            blocks_.get(), block.bytes.data(), block_bytes,
            static_cast<off_t>(offset_of(written_)));
        if (done >= 0 && done != ssize_t{block_bytes})
            return Error{Errc::short_write, 0, std::string("write ") + blocks_name};
        if (done < 0 || ::fdatasync(blocks_.get()) != 0) {
            const int code = errno;
            return disk_error(
                Error::from_errno(code, std::string("write and sync ") + blocks_name));
        }
        // Before the report, so that without a cut the canary is never behind the ledger.
        if (Result<void> noted = write_canary(canary_.get(), run_, written_ + 1); !noted)
            return disk_error(std::move(noted).error());
        return session_.send(peer::Kind::ledger_append, {++written_});
    }

    // Either file can be the first to meet a disk that has lost its power.
    Error disk_error(Error error) {
        const int code = error.sys_errno;
        disk_failed_ = code != 0 && code != ENOSPC && code != EDQUOT;
        return error;
    }

    Result<void> take_receipts() {
        const std::uint64_t before = recorded_;
        while (recorded_ < written_) {
            const bool full = written_ >= recorded_ + window;
            PROMTACT_TRY_ASSIGN(
                const auto receipt, session_.receive(peer::now() + (full ? 1 : 0) * sign_of_life));
            if (!receipt) break;
            ++recorded_;
        }
        const peer::Time time = peer::now();
        if (recorded_ == before) {
            if (written_ < recorded_ + window || time - heard_ < peer::reply_timeout) return {};
            return session_.failure("the listener has stopped answering");
        }
        heard_ = time;
        if (before < blocks_min && recorded_ >= blocks_min)
            options_.log("the ledger is growing: cut the power now");
        if (time - signalled_ < sign_of_life) return {};
        signalled_ = time;
        if (::write(options_.witness, ".", 1) == 1 || peer::try_again()) return {};
        return Error::from_errno(errno, "signal the witness process");
    }

    const PlugPullWriter& options_;
    peer::Session& session_;
    std::uint64_t run_;
    UniqueFd blocks_{};
    UniqueFd canary_{};
    std::uint64_t written_ = 0;  // and reported
    std::uint64_t recorded_ = 0; // of those, confirmed by the listener
    peer::Time heard_{};
    peer::Time signalled_{};
    bool disk_failed_ = false;
};

// The ledger keeps this, because a reboot resets the setting.
bool flushes_are_withheld(const std::filesystem::path& directory) {
    const std::optional<BlockDeviceFacts> device = inspect_storage(directory).device;
    if (!device) return false;
    const Result<DiskWatch> watch = DiskWatch::below(*device);
    return watch && find_hidden_cache(*watch);
}

Result<std::uint64_t> open_ledger(peer::Session& session, const std::filesystem::path& directory) {
    PROMTACT_TRY_ASSIGN(const std::uint64_t run, peer::random_id());
    const peer::Ledger ledger{
        .place = place_of(directory),
        .run = run,
        .mount = mount_digest(directory),
        .boot = peer::boot_id(),
        .flushes_withheld = flushes_are_withheld(directory)};
    PROMTACT_TRY_ASSIGN(const auto reply, session.call(peer::Kind::ledger_open, ledger.values()));
    if (reply[0] == 0) return session.failure("the listener has no room for another ledger");
    return run;
}

} // namespace
} // namespace plug_pull

Result<std::uint64_t> write_plug_pull(const PlugPullWriter& writer) {
    if (const auto earlier = plug_pull::open_blocks(writer.directory, O_RDONLY);
        !earlier && earlier.error().code != Errc::not_found)
        return earlier.error();
    PROMTACT_TRY_ASSIGN(peer::Session session, peer::Session::open(writer.peer));
    if (session.on_this_host()) {
        writer.log(
            "warning: the listener runs on this host, and loses its ledger if the host does");
    }
    writer.log(
        "the listener ends in " + format_duration(session.lifetime()) + "; verify before then");
    // First the ledger, so that an older one is never compared with the new files.
    PROMTACT_TRY_ASSIGN(const std::uint64_t run, plug_pull::open_ledger(session, writer.directory));
    plug_pull::Writer blocks(writer, session, run);
    Result<void> ran = blocks.prepare();
    if (ran) ran = blocks.write_until(peer::now() + writer.duration);
    plug_pull::sync_canary(writer.directory);
    const auto ending = blocks.disk_failed() ? peer::Ending::disk_failed : peer::Ending::stopped;
    // If this does not arrive, the synced canary says the same.
    static_cast<void>(session.call(peer::Kind::ledger_close, {static_cast<std::uint64_t>(ending)}));
    if (!ran) return std::move(ran).error();
    return blocks.written();
}

void witness_plug_pull(int pipe, const std::filesystem::path& directory) {
    std::array<char, 4096> signs{};
    for (bool open = true; open;) {
        if (peer::wait_until(pipe, POLLIN, peer::now() + plug_pull::pause_max)) {
            const ssize_t got = ::read(pipe, signs.data(), signs.size());
            if (got > 0 || (got < 0 && peer::try_again())) continue;
            open = false;
        }
        plug_pull::sync_canary(directory);
    }
}

Result<void> clear_plug_pull(const Peer& peer, const std::filesystem::path& directory) {
    PROMTACT_TRY_ASSIGN(peer::Session session, peer::Session::open(peer));
    PROMTACT_TRY(session.call(peer::Kind::ledger_forget, {plug_pull::place_of(directory)}));
    return plug_pull::remove_files(directory);
}

} // namespace promtact::gates
