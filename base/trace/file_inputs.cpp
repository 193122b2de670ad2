// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <span>

#include <sys/stat.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/trace/file_inputs.hpp>

namespace promtact::process {

Digest128 input_state(const std::string& path) {
    TraceHash hash;
    const auto add_text = [&hash](std::string_view text) {
        hash.add(std::as_bytes(std::span(text)));
    };
    const auto add_numbers = [&hash](auto... numbers) {
        hash.add(std::array{static_cast<std::uint64_t>(numbers)...});
    };
    std::error_code no_link;
    add_text(std::filesystem::read_symlink(path, no_link).native());
    struct stat file {};
    if (::stat(path.c_str(), &file) != 0) {
        add_numbers(errno);
        return hash.value();
    }
    add_numbers(file.st_dev, file.st_ino, file.st_mode, file.st_uid, file.st_gid);
    if (path.ends_with('/')) {
        if (const auto names = list_directory(path)) {
            for (const std::string& name : *names)
                add_text(name);
        }
    }
    if (!S_ISREG(file.st_mode)) return hash.value();
    add_numbers(
        file.st_size, file.st_mtim.tv_sec, file.st_mtim.tv_nsec, file.st_ctim.tv_sec,
        file.st_ctim.tv_nsec);
    // Times can miss a write through a mapping, or a second write within their resolution. But
    // reading a whole runtime takes longer than starting it.
    constexpr off_t small_bytes_max = 1 << 20;
    if (file.st_size <= small_bytes_max || file.st_ctim.tv_nsec == 0) {
        if (const auto content = read_text_file(path, Bytes{1U << 30U})) add_text(*content);
    }
    return hash.value();
}

// Defined here, so that construction does not touch the pages of the records.
FileInputLog::FileInputLog() noexcept = default;

void FileInputLog::add(const std::string& path, const Digest128& state) {
    PROMTACT_ASSERT(path.starts_with('/'));
    const std::size_t begin = size_;
    const std::size_t end = begin + sizeof state + path.size() + 1;
    if (end > records_.size()) return give_up();
    std::memcpy(&records_[begin], &state, sizeof state);
    std::memcpy(&records_[begin + sizeof state], path.c_str(), path.size() + 1);
    size_ = end;
}

bool FileInputLog::merge_into(FileInputs& all) const {
    for (std::size_t at = 0, end = size_; at < end;) {
        Digest128 state;
        std::memcpy(static_cast<void*>(&state), &records_[at], sizeof state);
        const std::string path(&records_[at + sizeof state]);
        if (all.try_emplace(path, state).first->second != state) return false;
        at += sizeof state + path.size() + 1;
    }
    return complete_;
}

} // namespace promtact::process
