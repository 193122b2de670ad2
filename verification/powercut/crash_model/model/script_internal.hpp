// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writes a recording by hand, for tests and benchmarks. Paths are below the data directory.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include <sys/stat.h>

#include <promtact/crash_model/model.hpp>

namespace promtact::crash_model {

class Script {
  public:
    Script() {
        recording_.start.add_arena();
        add({.call = Call::create, .inode = 2, .directory = 1, .mode = S_IFDIR, .name = "data"});
        begin();
    }

    /// Makes everything so far the durable start.
    void begin() {
        recording_.start.tree = tree_;
        recording_.ops.clear();
    }
    [[nodiscard]] Index now() const { return static_cast<Index>(recording_.ops.size()); }
    [[nodiscard]] const Tree& tree() const { return tree_; }
    [[nodiscard]] Model model(std::uint64_t sector = 512) const { return {recording_, sector}; }

    [[nodiscard]] Inode inode(std::string_view path) const {
        if (path.empty()) return 2;
        const auto [directory, name] = split(path);
        return tree_.find(directory, name);
    }
    Index add(Op op) {
        for (std::string_view* text : {&op.name, &op.to_name, &op.data})
            *text = *recording_.start.arenas[0]->keep(*text);
        tree_.apply(op);
        recording_.ops.push_back(op);
        return now() - 1;
    }
    Index create(std::string_view path, std::uint32_t mode = S_IFREG | 0644) {
        const auto [in, name] = split(path);
        return add(
            {.call = Call::create,
             .inode = tree_.next_inode(),
             .directory = in,
             .mode = mode,
             .name = name});
    }
    Index unlink(std::string_view path) {
        const auto [in, name] = split(path);
        return add({.call = Call::unlink, .inode = inode(path), .directory = in, .name = name});
    }
    Index rename(std::string_view from, std::string_view to) {
        Op op{.call = Call::rename, .inode = inode(from), .other = inode(to)};
        std::tie(op.directory, op.name) = split(from);
        std::tie(op.to_directory, op.to_name) = split(to);
        return add(op);
    }
    Index write(std::string_view path, std::uint64_t at, std::string_view data) {
        return add(
            {.call = Call::write,
             .inode = inode(path),
             .offset = at,
             .length = data.size(),
             .data = data});
    }
    Index append(std::string_view path, std::string_view data) {
        return write(path, tree_[inode(path)].content.size(), data);
    }
    Index truncate(std::string_view path, std::uint64_t size) {
        return add({.call = Call::truncate, .inode = inode(path), .length = size});
    }
    /// `how` may set the range, `began`, `failed` and `data_only`.
    Index sync(std::string_view path, Op how = {}) {
        how.call = Call::sync;
        how.inode = inode(path);
        if (how.length == 0) how.length = UINT64_MAX;
        if (how.began == 0) how.began = now();
        return add(how);
    }
    Index acknowledge(std::string_view line) {
        return add({.call = Call::acknowledge, .data = line});
    }

  private:
    [[nodiscard]] std::pair<Inode, std::string_view> split(std::string_view path) const {
        const std::size_t slash = path.rfind('/');
        if (slash == std::string_view::npos) return {2, path};
        return {inode(path.substr(0, slash)), path.substr(slash + 1)};
    }

    Recording recording_{};
    Tree tree_{};
};

/// The bytes of each file below the data directory. A directory has "/".
inline std::map<std::string, std::string> contents(const Tree& tree) {
    std::map<std::string, std::string> files;
    tree.walk([&](const std::string& path, Inode, std::string_view, Inode inode) {
        if (!path.starts_with("data/")) return;
        files[path.substr(5)] = tree[inode].is_directory() ? "/" : tree[inode].content.bytes();
    });
    return files;
}

} // namespace promtact::crash_model
