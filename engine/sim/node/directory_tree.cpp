// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <vector>

#include "directory_tree_internal.hpp"

namespace promtact::sim::detail {
namespace {

constexpr std::string_view tree_slash = "%2F";
constexpr std::string_view top_directory = ".";

std::string_view directory_of(std::string_view name) {
    if (name.ends_with(tree_slash)) name.remove_suffix(tree_slash.size());
    const std::size_t last = name.rfind(tree_slash);
    return last == std::string_view::npos ? top_directory
                                          : name.substr(0, last + tree_slash.size());
}

bool changes_a_name(const disk::Change& change) {
    return change.kind != disk::ChangeKind::data && change.kind != disk::ChangeKind::size;
}

bool is_below_any(std::string_view name, const std::vector<std::string_view>& directories) {
    return std::ranges::any_of(directories, [name](auto one) { return name.starts_with(one); });
}

} // namespace

bool names_directory(std::string_view name) {
    return name == top_directory || (name.ends_with(tree_slash) && name.size() <= 255);
}

std::set<disk::Ticket>
changes_of_directory(const disk::DiskModel& model, std::string_view directory) {
    const disk::Pool& pool = model.pool();
    std::set<disk::Ticket> covered;
    std::set<disk::NameId> names;          // of the later changes that are covered
    std::vector<std::string_view> removed; // the directories among them, which had to be empty
    const auto is_needed = [&](disk::NameId name) {
        return names.contains(name) || is_below_any(pool.name(name), removed);
    };
    const auto pending = model.pending();
    for (auto change = pending.rbegin(); change != pending.rend(); ++change) {
        if (!changes_a_name(*change)) continue;
        const std::string_view target = pool.name(change->new_name);
        if (directory_of(target) != directory && !is_needed(change->name) &&
            !is_needed(change->new_name))
            continue;
        covered.insert(change->ticket);
        names.insert({change->name, change->new_name});
        if (change->kind == disk::ChangeKind::unlink && names_directory(target))
            removed.push_back(target);
    }
    return covered;
}

void drop_orphans(const disk::DiskModel& model, disk::Image& left) {
    const disk::Pool& pool = model.pool();
    std::vector<std::string_view> lost;
    for (const disk::Change& change : model.pending()) {
        if (changes_a_name(change) && names_directory(pool.name(change.name)) &&
            left.find(change.name) == nullptr)
            lost.push_back(pool.name(change.name));
    }
    const auto is_orphan = [&](const disk::Image::Link& link) {
        return is_below_any(pool.name(link.name), lost);
    };
    std::set<std::uint32_t> orphans;
    for (const disk::Image::Link& link : left.links)
        if (is_orphan(link)) orphans.insert(link.inode);
    std::erase_if(left.links, is_orphan);
    for (const disk::Image::Link& link : left.links)
        orphans.erase(link.inode);
    for (const disk::Image::Link& link : model.durable().links) {
        if (orphans.contains(link.inode) && !is_orphan(link) && left.find(link.name) == nullptr)
            left.set_link(link.name, link.inode);
    }
}

} // namespace promtact::sim::detail
