// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <csignal>
#include <utility>

#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>

#include "outside_internal.hpp"

namespace promtact::powercut {
namespace {

bool is_in_closed_directory(std::filesystem::path path) {
    while (path.has_relative_path()) {
        path = path.parent_path();
        struct stat status {};
        if (::stat(path.c_str(), &status) == 0 && (status.st_mode & S_IXOTH) == 0) return true;
    }
    return false;
}

} // namespace

bool is_volatile(const std::string& path) {
    return std::ranges::any_of(
        std::array{"/run/", "/var/run/", "/var/lock/"},
        [&](const char* name) { return path.starts_with(root_graft + name); });
}

bool OutsideHistory::is_sure(std::uint64_t point) const {
    return std::ranges::none_of(
        unsure, [=](const auto& range) { return range.first <= point && point <= range.second; });
}

Result<void> Outside::boot(sandbox::Layer files, const std::function<Result<void>()>& prepare) {
    const std::lock_guard lock(mutex_);
    settle();
    if (error_) return *error_;
    std::erase_if(files, [](const auto& file) { return is_volatile(file.first); });
    PROMTACT_TRY(overlay_.show(files, prepare));
    history_ = {};
    history_.layers.add(0, overlay_.layer());
    next_point_ = compared_at_ = 0;
    return {};
}

void Outside::start(bool checker) {
    const std::lock_guard lock(mutex_);
    settle();
    running_ = true;
    checker_ = checker;
    finished_ = false;
    unsampled_.reset();
    if (!checker) return;
    before_ = overlay_.layer();
    firsts_.start(overlay_, root_graft);
    (observes_ ? reads_ : opens_).start(overlay_, root_graft);
}

// A checker that aborts has given its verdict, and its core file or report is wanted.
void Outside::note_exit(std::optional<int> code) {
    const std::lock_guard lock(mutex_);
    finished_ = code && *code != 128 + SIGKILL && *code != 128 + SIGTERM;
}

void Outside::only_observe() {
    const std::lock_guard lock(mutex_);
    observes_ = true;
}

CheckEvents Outside::events() {
    const std::lock_guard lock(mutex_);
    PROMTACT_ASSERT(!running_);
    return events_;
}

void Outside::offer_sample(
    const std::function<Result<crash_model::Image>()>& disk, const std::string& lines,
    std::uint64_t run) {
    const std::lock_guard lock(mutex_);
    PROMTACT_ASSERT(!running_);
    if (!unsampled_) return;
    if (Result<crash_model::Image> image = disk())
        ledger_.note_sample(*unsampled_, {*std::move(image), lines, run, before_});
}

// What is found holds for every point since the latest operation, up to `point`.
sandbox::LayerScan Outside::scan(bool thorough, std::uint64_t point) {
    if (error_) return {};
    Result<sandbox::LayerScan> found = overlay_.scan(thorough);
    if (history_.layers.bytes() > bytes_max_)
        found = Error{Errc::out_of_range, 0, "the changes outside {data} reached the memory limit"};
    if (!found) {
        error_ = found.error();
        error_->context += " (give the commands a copy in {data}; --share is for logs and caches)";
        return {};
    }
    if (found->late && compared_at_ + 1 < next_point_)
        history_.unsure.emplace_back(compared_at_ + 1, next_point_ - 1);
    if (thorough) compared_at_ = point;
    if (!found->changed.empty()) history_.layers.add(next_point_, overlay_.layer());
    changed_.insert(found->changed.begin(), found->changed.end());
    return *std::move(found);
}

void Outside::before_operation(std::uint64_t index) {
    // Only reading a file shows a store to a mapping. Large layers are read less often.
    constexpr std::uint64_t bytes_per_operation = 512U << 10;
    constexpr std::uint64_t bytes_per_open = 16U << 10;
    constexpr int scans_max = 5;
    const std::lock_guard lock(mutex_);
    const auto began = std::chrono::steady_clock::now();
    if (index < next_point_) next_point_ = index; // the recorder has joined two writes
    std::uint64_t cost = 0;
    for (const auto& [path, file] : overlay_.layer())
        cost += bytes_per_open + file.bytes().size();
    sandbox::LayerScan found =
        scan(cost > 0 && index >= compared_at_ + cost / bytes_per_operation, index);
    // Other threads go on writing. A scan is one moment only if the next finds the same.
    for (int scans = 1; scans < scans_max && !found.changed.empty(); ++scans)
        found = scan(false, index);
    if (!found.only_appends) history_.unsure.emplace_back(next_point_, index);
    next_point_ = index + 1;
    delay_ = delay_.load() + (std::chrono::steady_clock::now() - began);
}

void Outside::settle_check() {
    ledger_.note_opened(opens_.take());
    events_ = {firsts_.take(), reads_.take()};
    scan(true, next_point_);
    if (observes_ || error_) return; // a failed scan has seen only some of the changes
    // `cp -a` can leave exactly the file that it found.
    for (const auto& [path, event] : events_.first)
        if ((event & write_events) != 0) changed_.insert(path);
    unsampled_ = ledger_.note_check(changed_, before_, overlay_, finished_);
}

void Outside::settle() {
    if (!std::exchange(running_, false)) return;
    if (checker_) {
        settle_check();
    } else {
        scan(true, next_point_);
        ledger_.note_program(changed_, overlay_.layer());
    }
    ledger_.note_unprotected(overlay_.unprotected());
    changed_.clear();
}

Result<sandbox::Layer> Outside::files() {
    const std::lock_guard lock(mutex_);
    settle();
    if (error_) return *error_;
    return overlay_.layer();
}

Result<OutsideHistory> Outside::end() {
    const std::lock_guard lock(mutex_);
    settle();
    if (error_) return *error_;
    return std::exchange(history_, {});
}

Result<void>
save_outside(const Plan& plan, sandbox::Layer files, const std::filesystem::path& directory) {
    std::error_code ignored;
    const std::string home = std::filesystem::canonical(plan.directory, ignored);
    // Failures are passed on, and a setup that adds an account has copied /etc/shadow.
    std::erase_if(files, [&](const auto& file) {
        const std::string& path = file.first;
        return S_ISREG(file.second.mode) && !sandbox::is_within(path, home) &&
               (path.starts_with("/etc/") || file_kind(path) == FileKind::regular) &&
               ((file.second.mode & S_IROTH) == 0 || is_in_closed_directory(path));
    });
    if (files.empty()) return {};
    return write_file_atomic(directory / "outside.layer", sandbox::encode_layer(files, home));
}

Result<sandbox::Layer> load_outside(const Plan& plan, const std::filesystem::path& directory) {
    const std::filesystem::path path = directory / "outside.layer";
    if (file_kind(path) == FileKind::absent) return sandbox::Layer{};
    PROMTACT_TRY_ASSIGN(
        const std::string bytes, read_text_file(path, Bytes{std::uint64_t{64} << 30}));
    std::error_code ignored;
    auto files = sandbox::decode_layer(bytes, std::filesystem::canonical(plan.directory, ignored));
    if (!files) return Error{Errc::format, 0, path.string() + ": " + files.error().context};
    return files;
}

} // namespace promtact::powercut
