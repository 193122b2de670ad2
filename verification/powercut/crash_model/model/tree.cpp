// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <sys/stat.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/trace_hash.hpp>
#include <promtact/crash_model/blocks.hpp>
#include <promtact/crash_model/tree.hpp>

namespace promtact::crash_model {

Name Name::of(std::string_view text) noexcept {
    // A positive offset, above those of "." and "..".
    return {digest128(bytes_of(text)).low >> 2U | 4U, text};
}

bool Node::is_directory() const noexcept {
    return S_ISDIR(attributes.mode);
}

Arena& Image::add_arena() {
    return *arenas.emplace_back(std::make_shared<Arena>()); // shared with copies of the image
}

Image Recording::end() const {
    Image image = start;
    for (const Op& op : ops)
        image.tree.apply(op);
    return image;
}

std::string lines_of(const std::vector<Op>& ops) {
    std::string lines;
    for (const Op& op : ops)
        if (op.call == Call::acknowledge) lines.append(op.data) += '\n';
    return lines;
}

Tree::Tree() : nodes_(root_inode + 1) {
    // Nodes are shared between copies of a tree; see edit().
    nodes_[root_inode] = std::make_shared<Node>(
        Node{.attributes = {.mode = S_IFDIR | 0755}, .links = 1, .parent = root_inode});
}

bool Tree::contains(Inode inode) const noexcept {
    return inode < nodes_.size() && nodes_[inode] != nullptr;
}

const Node& Tree::operator[](Inode inode) const {
    PROMTACT_ASSERT(contains(inode));
    return *nodes_[inode];
}

Node& Tree::edit(Inode inode) {
    PROMTACT_ASSERT(contains(inode));
    auto& node = nodes_[inode];
    if (node.use_count() > 1) node = std::make_shared<Node>(*node); // shared, so copy
    return *node;
}

Inode Tree::find(Inode directory, std::string_view name) const {
    const auto& entries = (*this)[directory].entries;
    const auto found = entries.find(Name::of(name));
    return found == entries.end() ? 0 : found->second;
}

void Tree::attach(Inode directory, std::string_view name, Inode inode, std::int64_t time_ns) {
    Node& parent = edit(directory);
    PROMTACT_ASSERT(parent.is_directory());
    const bool fresh = parent.entries.emplace(Name::of(name), inode).second;
    PROMTACT_ASSERT(fresh);
    parent.time_ns = parent.change_ns = time_ns;
    Node& node = edit(inode);
    ++node.links;
    if (node.is_directory()) ++parent.subdirectories;
    node.change_ns = time_ns;
    node.parent = directory;
    node.name = name;
}

void Tree::detach(Inode directory, std::string_view name, std::int64_t time_ns) {
    Node& parent = edit(directory);
    const auto entry = parent.entries.extract(Name::of(name));
    PROMTACT_ASSERT(!entry.empty());
    parent.time_ns = parent.change_ns = time_ns;
    Node& node = edit(entry.mapped());
    --node.links;
    if (node.is_directory()) --parent.subdirectories;
    node.change_ns = time_ns;
}

void apply_data(Content& content, const Op& op) {
    PROMTACT_ASSERT(op.changes_data());
    if (op.call != Call::write) return content.resize(op.length);
    content.put({op.offset, op.length, op.data.data()});
    content.resize(std::max(content.size(), op.offset + op.length));
}

void Tree::apply(const Op& op) {
    if (op.call == Call::create) {
        PROMTACT_ASSERT(!contains(op.inode));
        if (nodes_.size() <= op.inode) nodes_.resize(op.inode + std::size_t{1});
        Node node{.attributes = {op.mode, op.uid, op.gid}, .time_ns = op.time_ns};
        node.content.put({0, op.data.size(), op.data.data()});
        node.content.resize(op.data.size());
        nodes_[op.inode] = std::make_shared<Node>(std::move(node)); // shared with later copies
    }
    if (op.changes_data() || op.changes_attributes()) edit(op.inode).change_ns = op.called_ns();
    if (op.call == Call::create || op.call == Call::link) {
        if (op.directory != 0) attach(op.directory, op.name, op.inode, op.time_ns);
    } else if (op.changes_names()) {
        PROMTACT_ASSERT(find(op.directory, op.name) == op.inode);
        detach(op.directory, op.name, op.time_ns);
        if (op.call == Call::unlink) return;
        if (op.other != 0) detach(op.to_directory, op.to_name, op.time_ns);
        attach(op.to_directory, op.to_name, op.inode, op.time_ns);
        if (op.call == Call::exchange) attach(op.directory, op.name, op.other, op.time_ns);
    } else if (op.changes_data() || op.call == Call::set_time) {
        Node& node = edit(op.inode);
        if (op.changes_data()) apply_to_file(node, op);
        if (op.call == Call::set_time) node.access_ns = static_cast<std::int64_t>(op.offset);
        node.time_ns = op.time_ns;
    } else if (op.call == Call::reserve || op.call == Call::release) {
        apply_to_file(edit(op.inode), op);
    } else if (op.call == Call::chmod) {
        Attributes& attributes = edit(op.inode).attributes;
        attributes = {op.mode, op.uid, op.gid, std::move(attributes.extended)};
    } else if (op.call == Call::set_xattr) {
        edit(op.inode).attributes.extended[op.name] = op.data;
    } else if (op.call == Call::remove_xattr) {
        edit(op.inode).attributes.extended.erase(op.name);
    }
}

std::string Tree::path_of(Inode inode) const {
    std::string path;
    // The parent of a removed file may have moved anywhere since, so bound the depth.
    for (int depth = 0; inode != root_inode && depth < 4096; ++depth) {
        const Node& node = (*this)[inode];
        if (node.parent == 0) return "(unnamed)";
        path.insert(0, std::string(node.name) + (depth > 0 ? "/" : ""));
        inode = node.parent;
    }
    return path;
}

void Tree::walk(
    const std::function<void(const std::string&, Inode, std::string_view, Inode)>& visit) const {
    std::vector<std::pair<std::string, Inode>> directories{{"", root_inode}};
    while (!directories.empty()) {
        const auto [prefix, directory] = std::move(directories.back());
        directories.pop_back();
        for (const auto& [name, inode] : (*this)[directory].entries) {
            const std::string path = prefix + std::string(name.text);
            visit(path, directory, name.text, inode);
            if ((*this)[inode].is_directory()) directories.emplace_back(path + "/", inode);
        }
    }
}

} // namespace promtact::crash_model
