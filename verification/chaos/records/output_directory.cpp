// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <iterator>
#include <set>
#include <sstream>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/private_files.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/base/storage/directory_lock.hpp>
#include <promtact/chaos/output_directory.hpp>

namespace promtact::chaos {
namespace output_directory {
namespace {

namespace fs = std::filesystem;
using Paths = std::vector<fs::path>;

constexpr const char* list_end = "complete";

struct Layout {
    std::string noun;
    std::string marker;
    std::string last;                 // the file that is written last
    std::set<std::string> whole;      // reserved with everything in them
    std::vector<std::string> folders; // only some names in them are reserved; the first is created
};

const Layout& layout_of(OutputKind kind) {
    static const Layout run{
        "run",
        ".promtact-chaos",
        "report.json",
        {"report.json", "report.html", "history.edn", "cluster.json", "data", "config",
         "command-tmp"},
        {"logs", "disks"}};
    static const Layout search{
        "search",
        ".promtact-chaos-search",
        "search.json",
        {"search.json", "failure.json", "failure.origin"},
        {"runs"}};
    return kind == OutputKind::run ? run : search;
}

Error refusal(const fs::path& path, const std::string& cause) {
    return {Errc::refused, 0, path.string() + " " + cause + "; move it or choose another --out"};
}

// Relative paths, each directory before its contents. Links are not followed.
Result<Paths> reserved_paths(const fs::path& out, OutputKind kind) {
    Paths found;
    for (Paths pending{""}; !pending.empty();) {
        const fs::path folder = std::move(pending.back());
        pending.pop_back();
        PROMTACT_TRY_ASSIGN(const auto names, list_directory(out / folder));
        for (const std::string& name : names) {
            const fs::path path = folder / name;
            if (!is_reserved(kind, path)) continue;
            std::error_code ignored;
            const bool directory = fs::is_directory(fs::symlink_status(out / path, ignored));
            if (directory) pending.push_back(path);
            if (!directory || std::ranges::count(layout_of(kind).folders, path.string()) == 0)
                found.push_back(path);
        }
    }
    return found;
}

// Survives a move, chown and tar. Reading every disk image would take too long.
std::string fingerprint(const fs::path& out, const fs::path& relative) {
    constexpr off_t read_bytes_max = 1 << 20;
    const fs::path path = out / relative;
    struct stat status{};
    ::lstat(path.c_str(), &status);
    std::string facts = relative.string() + '\0' + std::to_string(status.st_mode & S_IFMT) + ' ';
    std::error_code ignored;
    if (S_ISLNK(status.st_mode)) {
        facts += fs::read_symlink(path, ignored).string();
    } else if (S_ISREG(status.st_mode) && status.st_size <= read_bytes_max) {
        facts += read_text_file(path, Bytes{read_bytes_max}).value_or("");
    } else if (S_ISREG(status.st_mode)) {
        facts += std::to_string(status.st_size) + ' ' + std::to_string(status.st_mtime);
    }
    return to_hex(sha256(facts));
}

// Without a list, what is newer than the final report is still known to be the user's.
Result<void> check_unlisted(const fs::path& out, const Paths& paths, const fs::path& last) {
    std::error_code error;
    const fs::file_time_type end = fs::last_write_time(last, error);
    if (error) return {};
    if (read_text_file(last, Bytes{1U << 30}).value_or("").find("\"promtact.") == std::string::npos)
        return refusal(last, "is not a report");
    for (const fs::path& path : paths) {
        if (fs::is_regular_file(fs::symlink_status(out / path, error)) &&
            fs::last_write_time(out / path, error) > end)
            return refusal(out / path, "was added or changed after the last run");
    }
    return {};
}

Result<fs::path> set_aside(const fs::path& out, const Paths& paths) {
    fs::path aside;
    for (std::uint64_t number = 1;; ++number) {
        aside = out / ("previous-" + std::to_string(number));
        if (::mkdir(aside.c_str(), 0700) == 0) break;
        if (errno != EEXIST) return Error::from_errno(errno, "create " + aside.string());
    }
    for (const fs::path& path : paths) {
        std::error_code error;
        if (!fs::exists(fs::symlink_status(out / path, error))) continue; // moved with its parent
        fs::create_directories((aside / path).parent_path(), error);
        fs::rename(out / path, aside / path, error);
        if (error) return Error::from_errno(error.value(), "move " + (out / path).string());
    }
    give_to_invoker(aside);
    return aside;
}

// A saved failure may have taken long to find, so it is kept.
Result<void> remove_listed(
    const fs::path& out, const Paths& paths, const std::set<std::string>& listed,
    const std::function<void(const std::string&)>& note) {
    for (const fs::path& path : paths) {
        if (!listed.contains(fingerprint(out, path)))
            return refusal(out / path, "was added or changed after the last run");
    }
    if (std::ranges::contains(paths, fs::path("failure.json"))) {
        PROMTACT_TRY_ASSIGN(const auto aside, set_aside(out, {"failure.json", "failure.origin"}));
        note("moved the last search's failure.json to " + aside.string());
    }
    for (auto path = paths.rbegin(); path != paths.rend(); ++path) {
        std::error_code error;
        fs::remove(out / *path, error);
        if (error) return Error::from_errno(error.value(), "remove " + (out / *path).string());
    }
    return {};
}

Result<void>
clear(const fs::path& out, OutputKind kind, const std::function<void(const std::string&)>& note) {
    const Layout& layout = layout_of(kind);
    PROMTACT_TRY_ASSIGN(const Paths paths, reserved_paths(out, kind));
    if (paths.empty()) return {};
    PROMTACT_TRY_ASSIGN(const auto text, read_text_file(out / layout.marker, Bytes{1U << 30}));
    std::istringstream lines(text);
    const std::set<std::string> listed(std::istream_iterator<std::string>(lines), {});
    if (listed.contains(list_end)) return remove_listed(out, paths, listed, note);
    PROMTACT_TRY(check_unlisted(out, paths, out / layout.last));
    PROMTACT_TRY_ASSIGN(const fs::path aside, set_aside(out, paths));
    note("the last " + layout.noun + " left no list of its files; moved them to " + aside.string());
    return {};
}

} // namespace
} // namespace output_directory

bool is_reserved(OutputKind kind, const std::filesystem::path& relative) {
    if (relative.empty()) return false;
    const output_directory::Layout& layout = output_directory::layout_of(kind);
    auto part = relative.begin();
    const std::string top = part->string();
    if (std::ranges::count(layout.folders, top) == 0) return layout.whole.contains(top);
    if (++part == relative.end()) return true;
    if (top == "logs") return part->extension() == ".log";
    return part->stem().string().find_first_not_of("0123456789") == std::string::npos;
}

Result<OutputDirectory> OutputDirectory::claim(
    const std::filesystem::path& out, OutputKind kind,
    const std::function<void(const std::string&)>& note) {
    const output_directory::Layout& layout = output_directory::layout_of(kind);
    PROMTACT_TRY(create_invoker_directories(out));
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(out));
    if (!names.empty() && std::ranges::count(names, layout.marker) == 0) {
        return output_directory::refusal(
            out, "is not empty and not from an earlier " + layout.noun);
    }
    UniqueFd marker(
        ::open((out / layout.marker).c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (!marker) return Error::from_errno(errno, "write to " + out.string());
    if (!lock_descriptor(marker.get(), LockMode::exclusive, std::chrono::seconds(1)))
        return Error{Errc::busy, 0, "another " + layout.noun + " is using " + out.string()};
    PROMTACT_TRY(output_directory::clear(out, kind, note));
    if (::ftruncate(marker.get(), 0) != 0)
        return Error::from_errno(errno, "write to " + out.string());
    // The way to {data} stays open during the run, for a server that drops its privileges.
    const std::filesystem::path folder = out / layout.folders.front();
    PROMTACT_TRY(create_invoker_directories(folder));
    if (kind == OutputKind::run) make_private({&folder, 1});
    return OutputDirectory(out, kind, std::move(marker));
}

// After an error here the list has no end, and the next run sets the files aside.
OutputDirectory::~OutputDirectory() {
    if (!marker_) return;
    const output_directory::Layout& layout = output_directory::layout_of(kind_);
    const auto paths = output_directory::reserved_paths(out_, kind_);
    if (!paths) return;
    output_directory::Paths closed{out_ / layout.marker};
    for (const std::string& folder : layout.folders)
        give_to_invoker(out_ / folder);
    std::string list;
    for (const std::filesystem::path& path : *paths) {
        list += output_directory::fingerprint(out_, path) + '\n';
        const bool report = !path.has_parent_path() && path.has_extension();
        report && !failed_ ? give_to_invoker(out_ / path) : closed.push_back(out_ / path);
    }
    list.append(output_directory::list_end) += '\n';
    static_cast<void>(write_all(marker_.get(), bytes_of(list), layout.marker));
    make_private(closed);
}

} // namespace promtact::chaos
