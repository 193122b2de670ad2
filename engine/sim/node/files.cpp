// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// sim::Files on the simulated disk. Blocking requests use file number 0.
#include <algorithm>
#include <utility>

#include <promtact/base/text/format.hpp>

#include "host_internal.hpp"
#include "serve/node_server_internal.hpp"

namespace promtact::sim {
namespace detail {

bool NodeHost::require_name(const std::string& name) const {
    if (disk::detail::is_component(name)) return true;
    misuse("\"" + name + "\" is not a file name: use 1 to 255 bytes without a slash");
    return false;
}

bool NodeHost::require_file(const std::string& name, const std::string& call) const {
    if (cache_.contains(name)) return true;
    misuse(call + "(\"" + name + "\"): no such file");
    return false;
}

bool NodeHost::require_size(
    const std::string& name, std::uint64_t offset, std::uint64_t bytes) const {
    constexpr std::uint64_t size_max = std::uint64_t{1} << 30; // files are held in memory
    if (offset <= size_max && bytes <= size_max - offset) return true;
    misuse("\"" + name + "\" would be larger than 1 GiB");
    return false;
}

std::optional<std::string> NodeHost::read(const std::string& name) const {
    const auto file = cache_.find(name);
    if (file == cache_.end()) return std::nullopt;
    return file->second;
}

std::vector<std::string> NodeHost::list() const {
    std::vector<std::string> names;
    names.reserve(cache_.size());
    for (const auto& file : cache_)
        names.push_back(file.first);
    return names;
}

void NodeHost::write(const std::string& name, std::string_view bytes) {
    if (cache_.contains(name)) {
        cache_[name].clear();
        queue({.kind = IoKind::open, .name = name});
        queue({.kind = IoKind::truncate});
    }
    append(name, bytes);
}

void NodeHost::append(const std::string& name, std::string_view bytes) {
    if (!require_name(name)) return;
    queue({.kind = cache_.contains(name) ? IoKind::open : IoKind::create, .name = name});
    std::string& content = cache_[name];
    if (bytes.empty()) return;
    queue({.kind = IoKind::write, .offset = content.size(), .bytes = std::string(bytes)});
    content += bytes;
}

void NodeHost::write_at(const std::string& name, std::uint64_t offset, std::string_view bytes) {
    if (!require_name(name) || !require_size(name, offset, bytes.size())) return;
    append(name, {});
    if (bytes.empty()) return;
    queue({.kind = IoKind::write, .offset = offset, .bytes = std::string(bytes)});
    std::string& content = cache_[name];
    content.resize(std::max(content.size(), offset + bytes.size()));
    content.replace(offset, bytes.size(), bytes);
}

void NodeHost::sync(const std::string& name) {
    if (!require_file(name, "sync")) return;
    queue({.kind = IoKind::open, .name = name});
    queue({.kind = IoKind::sync_all});
    wait_for_sync();
}

void NodeHost::rename(const std::string& name, const std::string& new_name) {
    if (!require_file(name, "rename") || !require_name(new_name) || name == new_name) return;
    cache_[new_name] = std::move(cache_[name]);
    cache_.erase(name);
    queue({.kind = IoKind::rename, .name = name, .new_name = new_name});
}

void NodeHost::remove(const std::string& name) {
    if (!require_file(name, "remove")) return;
    cache_.erase(name);
    queue({.kind = IoKind::unlink, .name = name});
}

void NodeHost::sync_directory() {
    sync_names({}, {});
}

void NodeHost::sync_names(const std::string& directory, NodeBase::Completion done) {
    if (done)
        return queue_async({.kind = IoKind::sync_dir, .name = directory, .done = std::move(done)});
    queue({.kind = IoKind::sync_dir, .name = directory});
    wait_for_sync();
}

void NodeHost::truncate(const std::string& name, std::uint64_t size) {
    if (!require_file(name, "truncate") || !require_size(name, size, 0)) return;
    cache_[name].resize(size);
    queue({.kind = IoKind::open, .name = name});
    queue({.kind = IoKind::truncate, .offset = size});
}

void NodeHost::write_async(AsyncRequest request) {
    const std::string& name = request.name;
    const std::size_t size = request.bytes.size();
    if (!require_name(name) || !require_size(name, request.offset, size)) return;
    if (!cache_.contains(name)) queue({.kind = IoKind::create, .name = name});
    std::string& content = cache_[name];
    if (size == 0) request.offset = 0; // like pwrite(), it does not extend the file
    content.resize(std::max(content.size(), request.offset + size));
    content.replace(request.offset, size, request.bytes);
    queue_async(std::move(request));
}

void NodeHost::queue_async(AsyncRequest request) {
    if (attempt_) return misuse("an asynchronous request in try_io()");
    if (request.kind != IoKind::sync_dir)
        queue({.kind = IoKind::open, .name = request.name, .for_async = true});
    effects_.emplace_back(std::move(request));
}

bool NodeHost::issue(AsyncRequest& request) {
    if (disk_.in_flight() == NodeDisk::in_flight_max) {
        misuse(
            format_text("more than {} asynchronous requests in flight", NodeDisk::in_flight_max));
        return false;
    }
    disk_.issue(std::move(request));
    return true;
}

/// Turns the asynchronous requests that have completed into input. False after an I/O error.
bool NodeHost::collect_completions() {
    if (disk_.in_flight() == 0) return true;
    io_failed_ = !disk_.progress([this](NodeBase::Completion done) {
        if (done) inbox_.push_back({now_, std::move(done)});
    });
    return !io_failed_;
}

/// Passes the request to the disk, unless it must wait.
bool NodeHost::submit(DiskRequest& request) {
    const bool syncs = request.kind == IoKind::sync_all || request.kind == IoKind::sync_dir;
    if (!request.due) request.due = now_ + (syncs ? sync_steps_ : 0);
    // A sync must not cover the asynchronous writes that complete while it lasts.
    const bool at_once = syncs && disk_.in_flight() > 0;
    if (!at_once && now_ < *request.due) return false;
    IoOp op{
        .kind = request.kind,
        .offset = request.offset,
        .data = std::as_writable_bytes(std::span(request.bytes)),
        .name = request.name,
        .new_name = request.new_name};
    if (disk_.must_wait(open_name_, op)) return false;
    if (request.for_async) {
        op.file = disk_.reserve_number(request.name);
    } else if (request.kind == IoKind::open || request.kind == IoKind::create) {
        open_name_ = request.name;
    }
    disk_.submit(op, at_once ? sync_steps_ : 0);
    return true;
}

/// Moves the request on. Returns true once it has succeeded.
bool NodeHost::complete(DiskRequest& request) {
    if (!request.submitted) {
        if (request.for_async && disk_.number_of(request.name)) return true;
        request.submitted = submit(request);
        if (!request.submitted) return false;
    }
    const std::optional<std::int64_t> result = disk_.take_result();
    if (!result) return false;
    if (!attempt_ || !attempt_->begun) {
        io_failed_ = *result < 0;
        return !io_failed_;
    }
    if (*result < 0) {
        attempt_->error = static_cast<int>(-*result);
    } else {
        apply_to(attempt_->stored, request);
    }
    return true;
}

void NodeHost::apply_to(
    std::map<std::string, std::string>& files, const DiskRequest& request) const {
    if (request.kind == IoKind::create) files.try_emplace(request.name);
    if (request.kind == IoKind::truncate) files[open_name_].resize(request.offset);
    if (request.kind == IoKind::write) {
        std::string& content = files[open_name_];
        content.resize(std::max(content.size(), request.offset + request.bytes.size()));
        content.replace(request.offset, request.bytes.size(), request.bytes);
    }
    if (request.kind == IoKind::rename) files[request.new_name] = std::move(files[request.name]);
    if (request.kind == IoKind::rename || request.kind == IoKind::unlink) files.erase(request.name);
}

/// The handler stops on its fiber until the disk has answered. flush() drops what follows an error.
std::error_code NodeHost::try_io(const std::function<void()>& io) {
    if (attempt_) misuse("try_io() in try_io()");
    if (attempt_ || !world_.has_disk_faults || !fiber_ || !fiber_->running()) {
        io();
        return {};
    }
    attempt_ = Attempt{.stored = cache_};
    after_effects([this] {
        if (attempt_) attempt_->begun = true; // the last step ends a handler early
    });
    io();
    if (!effects_.empty()) fiber_->suspend();
    Attempt attempt = *std::exchange(attempt_, std::nullopt);
    if (attempt.error == 0) return {};
    cache_ = std::move(attempt.stored);
    return {attempt.error, std::generic_category()};
}

/// Fills the cache through the disk, so that read faults apply. It takes no virtual time.
bool NodeHost::load_files() {
    for (const disk::Image::Link& link : disk_.model().completed().links)
        cache_.emplace(world_.pool.name(link.name), "");
    for (auto& [name, content] : cache_) {
        const std::int64_t size = disk_.call({.kind = IoKind::open, .name = name});
        if (size < 0) return false;
        content.resize(static_cast<std::size_t>(size));
        const auto bytes = std::as_writable_bytes(std::span(content));
        if (disk_.call({.kind = IoKind::read, .data = bytes}) < 0) return false;
    }
    return true;
}

} // namespace detail

std::error_code NodeBase::try_io(const std::function<void()>& io) {
    if (host_.world_.server != nullptr) return host_.world_.server->try_io(io);
    return host_.try_io(io);
}

void NodeBase::write_async(
    const std::string& name, std::uint64_t offset, std::string_view bytes, Completion done,
    IoErrorHandler failed) {
    host_.write_async(
        {IoKind::write, name, offset, std::string(bytes), std::move(done), std::move(failed)});
}

void NodeBase::append_async(
    const std::string& name, std::string_view bytes, Completion done, IoErrorHandler failed) {
    const auto file = host_.cache_.find(name);
    const std::uint64_t end = file == host_.cache_.end() ? 0 : file->second.size();
    write_async(name, end, bytes, std::move(done), std::move(failed));
}

void NodeBase::sync_async(const std::string& name, Completion done, IoErrorHandler failed) {
    if (!host_.require_file(name, "sync_async")) return;
    host_.queue_async(
        {.kind = IoKind::sync_all,
         .name = name,
         .done = std::move(done),
         .failed = std::move(failed)});
}

void NodeBase::sync_directory_async(Completion done, IoErrorHandler failed) {
    host_.queue_async(
        {.kind = IoKind::sync_dir, .done = std::move(done), .failed = std::move(failed)});
}

} // namespace promtact::sim
