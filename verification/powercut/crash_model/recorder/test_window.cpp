// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <fstream>
#include <utility>

#include <sys/stat.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>

#include "test_window_internal.hpp"

namespace promtact::crash_model {
namespace {

Error misuse_by_test(const std::string& what) {
    return {Errc::invalid_argument, 0, "the test " + what};
}

void remove_entry(Tree& tree, Inode directory, std::string_view name) {
    if (const Inode inode = tree.find(directory, name); inode != 0)
        tree.apply({.call = Call::unlink, .inode = inode, .directory = directory, .name = name});
}

} // namespace

void TestWindow::open(const std::filesystem::path& mount, Tree& live) {
    PROMTACT_ASSERT(stage_ == Stage::no_test);
    Inode inode = link_ = live.next_inode();
    const auto add = [&](std::string_view name, std::uint32_t mode) {
        ++inode;
        live.apply(
            {.call = Call::create,
             .inode = inode,
             .directory = root_inode,
             .mode = mode,
             .name = name});
        return inode;
    };
    add("tmp", S_IFDIR | 01777);
    ready_ = add("ready", S_IFREG | 0666);
    acks_ = add("ack", S_IFREG | 0666);
    done_ = add("done", S_IFREG | 0666);
    mount_ = mount;
    stage_ = Stage::fixture;
}

bool TestWindow::is_channel(Inode inode) const {
    return stage_ != Stage::no_test && (inode == ready_ || inode == acks_ || inode == done_);
}

bool TestWindow::hides(Inode inode) const {
    if (stage_ != Stage::recording) return stage_ != Stage::no_test;
    return is_channel(inode) || unnamed_.contains(inode);
}

// 0 unless the path is in "tmp".
Inode TestWindow::resolve(const Tree& live, const std::filesystem::path& path) const {
    const std::filesystem::path inside = path.lexically_normal().lexically_relative(mount_);
    if (inside.empty() || *inside.begin() != "tmp") return 0;
    Inode inode = root_inode;
    for (const std::filesystem::path& name : inside)
        if (inode != 0 && !name.empty()) inode = live.find(inode, name.native());
    return inode;
}

// `go test` builds its program in $TMPDIR. An unchanged copy keeps its cached debug information.
void TestWindow::copy_program(int thread, const Tree& live) const {
    std::error_code ignored;
    const std::string path =
        std::filesystem::read_symlink(format_text("/proc/{}/exe", thread), ignored);
    const std::size_t after_chroot = std::min(path.rfind(mount_.native()), path.size());
    const Inode inode = resolve(live, path.substr(after_chroot));
    constexpr Bytes program_max{256U << 20};
    if (inode == 0 || live[inode].content.size() > program_max.value) return;
    const std::string bytes = live[inode].content.bytes();
    const std::filesystem::path copy = copies_beside(mount_) / live[inode].name;
    std::filesystem::create_directory(copy.parent_path(), ignored);
    if (read_text_file(copy, program_max).value_or("") == bytes) return;
    std::filesystem::remove(copy, ignored); // an earlier stack may still have it open
    std::ofstream(copy, std::ios::binary) << bytes;
}

Result<void> TestWindow::end_fixture(std::string_view path, const Tree& live, Tree& start) {
    if (stage_ != Stage::fixture)
        return misuse_by_test("wrote to $PROMTACT_READY twice; select one test, and run it once");
    directory_ = resolve(live, path);
    if (directory_ == 0 || !live[directory_].is_directory()) {
        const bool elsewhere = path.starts_with('/') && !path.starts_with(mount_.native());
        return misuse_by_test(format_text(
            "wrote \"{}\" to $PROMTACT_READY, which needs the absolute path of an existing "
            "directory in $TMPDIR ({}){}",
            path.substr(0, 300), (mount_ / "tmp").native(),
            elsewhere ? ". Java ignores that variable, so give the test's JVM "
                        "-Djava.io.tmpdir=$TMPDIR, inside the single quotes of --test"
                      : ""));
    }
    for (Inode inode = root_inode; inode < live.next_inode(); ++inode)
        if (live.contains(inode) && live[inode].links == 0) unnamed_.insert(inode);
    start = live;
    stage_ = Stage::recording;
    return {};
}

// A line that comes late would hide a sync that comes late.
Result<std::optional<std::string>> TestWindow::acknowledge(std::string_view text) {
    constexpr std::size_t bytes_max = std::size_t{8} << 20;
    if (stage_ == Stage::fixture)
        return misuse_by_test("acknowledged before it wrote its directory to $PROMTACT_READY");
    if (stage_ != Stage::recording)
        return misuse_by_test("acknowledged after $PROMTACT_DONE, or after removing its directory");
    if (text.find('\n') < text.size() - 1) {
        return misuse_by_test(
            "wrote several lines to $PROMTACT_ACK at once, as a buffer does; flush each line");
    }
    if (line_.append(text).size() > bytes_max)
        return misuse_by_test("wrote a line of more than 8 MiB");
    if (!line_.ends_with('\n')) return std::optional<std::string>();
    line_.pop_back();
    return std::optional(std::exchange(line_, {}));
}

Result<std::optional<std::string>>
TestWindow::receive(const Op& write, int thread, const Tree& live, Tree& start) {
    PROMTACT_ASSERT(is_channel(write.inode));
    if (write.inode == acks_) return acknowledge(write.data);
    const std::string_view path = strings::trimmed(write.data, "\r\n");
    if (write.inode == ready_ && !path.empty()) {
        PROMTACT_TRY(end_fixture(path, live, start));
        copy_program(thread, live);
    } else if (write.inode == done_ && stage_ == Stage::recording) {
        stage_ = Stage::done;
    }
    return std::optional<std::string>();
}

Result<void> TestWindow::see(const Op& op) {
    if (stage_ == Stage::no_test || !op.changes_names()) return {};
    if (stage_ == Stage::recording && op.call == Call::unlink && op.inode == directory_)
        stage_ = Stage::removed;
    if (stage_ > Stage::recording) return {};
    if (op.directory == root_inode || op.to_directory == root_inode) {
        return misuse_by_test("changed the directory above $TMPDIR; append to the files there, and "
                              "do not replace them");
    }
    if (stage_ == Stage::fixture) return {};
    if (op.inode == directory_ || op.other == directory_) {
        return misuse_by_test(
            "renamed or replaced its directory; write the parent to $PROMTACT_READY");
    }
    if (!unnamed_.contains(op.inode)) return {};
    return misuse_by_test(
        "linked a file that had no name when it wrote to $PROMTACT_READY; do that earlier");
}

void TestWindow::see_listing(
    const Tree& live, Inode directory, bool first, bool last, std::size_t point) {
    if (stage_ != Stage::recording || directory != directory_) return;
    // Go removes a large directory in batches, and begins a new listing for each.
    if (first && !listing_ && !live[directory].entries.empty()) listed_at_ = point;
    listing_ = !last;
}

// A recursive removal lists the directory first. What was deleted before that is the program's own
// work, such as a log that it drops when it closes.
std::size_t TestWindow::start_of_clean_up(const std::vector<Op>& ops) const {
    std::size_t from = ops.size();
    bool failed = false; // an injected error may have kept the removal from finishing
    for (; from > listed_at_; --from) {
        const Op& op = ops[from - 1];
        if (op.call != Call::unlink && op.attempt != Call::unlink) break;
        failed = failed || op.call == Call::error;
    }
    const bool unfinished = stage_ == Stage::recording && failed && from == listed_at_;
    return stage_ == Stage::removed || unfinished ? from : ops.size();
}

Result<void> TestWindow::close(Recording& recording) const {
    if (stage_ < Stage::recording) return {};
    if (!line_.empty())
        return misuse_by_test("did not end its line in $PROMTACT_ACK with a newline");
    recording.ops.resize(start_of_clean_up(recording.ops));
    Tree& start = recording.start.tree;
    std::set<Inode> changed;
    for (const Op& op : recording.ops)
        changed.insert({op.inode, op.other});
    const Tree marked = start;
    const Node& home = marked[directory_];
    const std::string inside = marked.path_of(directory_) + "/";
    marked.walk([&](const std::string& path, Inode directory, std::string_view name, Inode inode) {
        if (S_ISREG(marked[inode].attributes.mode) && !path.starts_with(inside) &&
            !changed.contains(inode))
            remove_entry(start, directory, name);
    });
    // Reports and checkers get the same path in every run, and a link keeps the old one valid.
    const auto target = recording.start.add_arena().keep((mount_ / "data").native());
    if (!target) return Error{Errc::out_of_range, 0, "the host has no memory for the recording"};
    remove_entry(start, root_inode, "data");
    start.apply(
        {.call = Call::rename,
         .inode = directory_,
         .directory = home.parent,
         .to_directory = root_inode,
         .time_ns = home.time_ns,
         .name = home.name,
         .to_name = "data"});
    start.apply(
        {.call = Call::create,
         .inode = link_,
         .directory = home.parent,
         .mode = S_IFLNK | 0777,
         .time_ns = home.time_ns,
         .name = home.name,
         .data = *target});
    return {};
}

} // namespace promtact::crash_model
