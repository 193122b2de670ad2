// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim/drive.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>
#include <utility>

namespace promtact::service_sim {
namespace {

constexpr std::uint32_t files_per_view = 64;

engine::SimDiskOptions disk_options(const World& world, NodeId machine) {
    engine::SimDiskOptions options{
        .seed = world.seed,
        .node = machine,
        .max_delay = world.disk_steps,
        .tick_ns = static_cast<std::uint64_t>(world.step.count())};
    options.limits.atomic_bytes = world.sector_bytes; // writes tear between sectors
    options.limits.sparse = true;                     // as on a real file system
    return options;
}

} // namespace

/// One open directory.
class Drive::View final : public Storage {
  public:
    View(Drive& drive, std::string names, bool holds_snapshots, bool blocking)
        : prefix(std::move(names)), of_snapshots(holds_snapshots), drive_(drive),
          blocking_(blocking) {
        auto slot = std::ranges::find(drive.views_, nullptr);
        if (slot == drive.views_.end()) slot = drive.views_.insert(slot, nullptr);
        *slot = this;
        first_file = files_per_view * static_cast<std::uint32_t>(slot - drive.views_.begin());
    }
    ~View() override {
        drive_.await(*this);
        drive_.views_[first_file / files_per_view] = nullptr;
    }

    [[nodiscard]] StorageLimits limits() const override { return drive_.disk_.limits(); }
    bool submit(const IoOp& op) override { return drive_.submit(*this, op); }
    std::size_t poll(std::span<IoDone> done) override {
        if (blocking_) drive_.await(*this);
        if (in_flight > 0) drive_.collect();
        const auto count = static_cast<std::ptrdiff_t>(std::min(done.size(), ready.size()));
        std::copy_n(ready.begin(), count, done.begin());
        ready.erase(ready.begin(), ready.begin() + count);
        return static_cast<std::size_t>(count);
    }
    std::size_t wait(std::span<IoDone> done, std::uint64_t /*timeout_ns*/) override {
        if (ready.empty()) drive_.await(*this);
        return poll(done);
    }

    std::string prefix;
    bool of_snapshots;
    std::uint32_t first_file = 0;
    std::size_t in_flight = 0;
    std::vector<IoDone> ready{};

  private:
    Drive& drive_;
    bool blocking_;
};

Drive::Drive(const World& world, NodeId machine)
    : world_(world), pool_(world.sector_bytes), disk_(pool_, disk_options(world, machine)) {}

void Drive::note_failure(bool of_snapshots) {
    (of_snapshots && !starting ? harm.snapshot_failed : harm.failed) = true;
}

bool Drive::admit(IoKind kind, bool of_snapshots) {
    if (harm.dead) return false;
    if (fuse && world_.now() >= fuse->until) fuse.reset();
    if (!fuse || (fuse->scope == Fuse::Scope::start && !starting)) return true;
    if (fuse->scope == Fuse::Scope::snapshots && (starting || !of_snapshots)) return true;
    // Recovery takes an unreadable block for lost data, which is damage of another kind.
    if (fuse->effect == Fuse::Effect::io_error && starting && kind == IoKind::read) return true;
    if (fuse->requests-- > 0) return true;
    const Fuse::Effect effect = std::exchange(fuse, std::nullopt)->effect;
    if (starting) world_.reach(goal::start_cut);
    if (!starting && of_snapshots) world_.reach(goal::snapshot_cut);
    note_failure(of_snapshots);
    if (effect != Fuse::Effect::io_error) harm.dead = effect;
    if (effect != Fuse::Effect::power_cut) return false;
    disk_.crash();
    fail_requests();
    return false;
}

std::int64_t Drive::write_listing(const View& view, const IoOp& op) const {
    const std::vector<std::string> names = names_with(view.prefix);
    std::string text;
    for (std::size_t n = op.offset; n < names.size(); ++n) {
        if (text.size() + names[n].size() + 2 > op.data.size()) break;
        text += linked_.contains(view.prefix + names[n]) ? DirectoryEntry::other
                                                         : DirectoryEntry::regular;
        text.append(names[n]).push_back('\0');
    }
    std::ranges::copy(std::as_bytes(std::span(text)), op.data.begin());
    return std::ssize(text);
}

void Drive::set_linked(const std::string& path, bool linked) {
    if (!examine(path)) return;
    linked_.erase(disk_name(path));
    if (linked) linked_.insert(disk_name(path));
}

bool Drive::is_linked(const std::string& path) const {
    return examine(path) && linked_.contains(disk_name(path));
}

void Drive::forget_links(const IoOp& op) {
    if (op.kind != IoKind::rename && op.kind != IoKind::unlink) return;
    linked_.erase(std::string(op.name));
    linked_.erase(std::string(op.new_name));
}

bool Drive::submit(View& view, const IoOp& op) {
    PROMTACT_ASSERT(op.file < files_per_view);
    const auto answer = [&](std::int64_t result) {
        view.ready.push_back({op.id, result});
        return true;
    };
    if (view.of_snapshots) ++snapshot_requests;
    if (!admit(op.kind, view.of_snapshots)) return answer(-EIO);
    if (view.of_snapshots && !starting && (outage.kinds >> static_cast<int>(op.kind) & 1U) != 0 &&
        world_.now() < outage.until && snapshot_requests % outage.every == 0) {
        world_.reach(goal::failed_call);
        note_failure(true);
        return answer(-outage.error);
    }
    if (op.kind == IoKind::list) return answer(write_listing(view, op));
    const auto is_ours = [&view](const auto& one) { return one.second == view.prefix; };
    if (op.kind == IoKind::create && std::ranges::none_of(prefixes_, is_ours))
        return answer(-ENOENT);
    IoOp asked = op;
    asked.id = ++last_id_;
    asked.file += view.first_file;
    std::string name;
    std::string new_name;
    if (!op.name.empty()) asked.name = name.append(view.prefix).append(op.name);
    if (!op.new_name.empty()) asked.new_name = new_name.append(view.prefix).append(op.new_name);
    if ((op.kind == IoKind::open || op.kind == IoKind::create) && linked_.contains(name)) {
        if (view.of_snapshots) harm.snapshot_failed = true;
        return answer(-ELOOP);
    }
    if (!disk_.submit(asked)) return false;
    forget_links(asked);
    ++view.in_flight;
    flights_.push_back({asked.id, &view, op});
    return true;
}

void Drive::hand_out(const IoDone& done) {
    const auto flight = std::ranges::find(flights_, done.id, &Flight::id);
    PROMTACT_ASSERT(flight != flights_.end());
    View& view = *flight->view;
    if (done.result == -ENOSPC) note_failure(view.of_snapshots);
    const bool read = flight->op.kind == IoKind::read && done.result > 0;
    if (read && view.of_snapshots && std::exchange(misread_next, false)) {
        flight->op.data[0] ^= std::byte{1};
        harm.misread = true;
    }
    --view.in_flight;
    view.ready.push_back({flight->op.id, done.result});
    flights_.erase(flight);
}

bool Drive::collect() {
    std::array<IoDone, 1> done{};
    while (!flights_.empty() && disk_.poll(done) == 1)
        hand_out(done[0]);
    return std::ranges::any_of(
        views_, [](const View* view) { return view != nullptr && !view->ready.empty(); });
}

void Drive::await(View& view) {
    for (std::array<IoDone, 1> done{}; view.in_flight > 0; hand_out(done[0])) {
        const std::size_t count = disk_.wait(done, 0);
        PROMTACT_ASSERT(count == 1);
    }
}

void Drive::fail_requests() {
    while (!flights_.empty())
        hand_out({flights_.front().id, -EIO});
}

Result<std::unique_ptr<Storage>> Drive::open(const std::string& directory, bool blocking) {
    if (!prefixes_.contains(directory)) return Error::from_errno(ENOENT, "open " + directory);
    return std::unique_ptr<Storage>(std::make_unique<View>(
        *this, prefixes_.at(directory), directory == snapshot_directory, blocking));
}

std::vector<std::string> Drive::names_with(const std::string& prefix) const {
    std::vector<std::string> names;
    for (const disk::Image::Link& link : disk_.model().completed().links) {
        const std::string_view name = pool_.name(link.name);
        if (name.starts_with(prefix)) names.emplace_back(name.substr(prefix.size()));
    }
    std::ranges::sort(names);
    return names;
}

std::vector<std::string> Drive::list(const std::string& directory) const {
    if (!prefixes_.contains(directory)) return {};
    return names_with(prefixes_.at(directory));
}

std::string Drive::disk_name(const std::string& path) const {
    const std::size_t slash = path.rfind('/');
    return prefixes_.at(path.substr(0, slash)) + path.substr(slash + 1);
}

/// The requests of the server end first, since the change may concern the same name.
bool Drive::perform(const IoOp& op) {
    disk_.hurry();
    collect();
    std::array<IoDone, 1> done{};
    const bool completed = disk_.submit(op) && disk_.wait(done, 0) == 1;
    PROMTACT_ASSERT(completed);
    return done[0].result >= std::ssize(op.data);
}

void Drive::change(IoOp op) {
    forget_links(op);
    perform(op);
    perform({.kind = IoKind::sync_dir});
}

std::optional<service::FileFacts> Drive::examine(const std::string& path) const {
    if (!prefixes_.contains(path.substr(0, path.rfind('/')))) return std::nullopt;
    const std::string name = disk_name(path);
    const disk::Image& image = disk_.model().completed();
    for (const disk::Image::Link& link : image.links) {
        if (pool_.name(link.name) == name)
            return service::FileFacts{link.inode + 1, image.files[link.inode].size};
    }
    return std::nullopt;
}

std::unique_ptr<Storage> Drive::durable(const std::string& directory) {
    const disk::Image& whole = disk_.model().durable();
    const auto prefix = prefixes_.find(directory);
    disk::Image part;
    for (const disk::Image::Link& link : whole.links) {
        const std::string name(pool_.name(link.name));
        if (prefix == prefixes_.end() || !name.starts_with(prefix->second)) continue;
        part.set_link(
            pool_.name(name.substr(prefix->second.size())),
            static_cast<std::uint32_t>(part.files.size()));
        part.files.push_back(whole.files[link.inode]);
    }
    return std::make_unique<disk::ModelStorage>(
        pool_, part, disk::ModelStorageOptions{.limits = disk_.limits()});
}

Drive::Image Drive::image() const {
    const disk::Image& whole = disk_.model().completed();
    Image found;
    for (const auto& [path, prefix] : prefixes_) {
        auto& files = found[path];
        for (const disk::Image::Link& link : whole.links) {
            const std::string_view name = pool_.name(link.name);
            if (name.starts_with(prefix))
                files.emplace(name.substr(prefix.size()), whole.files[link.inode]);
        }
    }
    return found;
}

void Drive::restore(const Image& image, const std::string& directory) {
    PROMTACT_ASSERT(!prefixes_.contains(directory));
    make_directory(directory);
    for (const auto& [name, file] : image.at(directory)) {
        const bool written = put_file(pool_, file, (directory + "/").append(name));
        PROMTACT_ASSERT(written);
    }
}

bool Drive::copy_file(Drive& source, const std::string& from, const std::string& to) {
    const disk::Image& image = source.disk_.model().completed();
    return put_file(
        source.pool_, image.files[image.find(source.pool_.name(source.disk_name(from)))->inode],
        to);
}

bool Drive::put_file(const disk::Pool& pool, const disk::FileImage& file, const std::string& to) {
    constexpr std::uint32_t number = 16 * files_per_view; // beyond those of the views
    constexpr std::string_view partial = "copy";
    wire::Bytes bytes;
    for (std::size_t atom = 0; bytes.size() < file.size; ++atom) {
        const auto piece = pool.bytes(file.atom(atom));
        bytes.insert(bytes.end(), piece.begin(), piece.end());
    }
    bytes.resize(file.size);
    const bool copied =
        perform({.kind = IoKind::create, .file = number, .name = partial}) &&
        (bytes.empty() || perform({.kind = IoKind::write, .file = number, .data = bytes})) &&
        perform({.kind = IoKind::sync_all, .file = number});
    if (copied) {
        change({.kind = IoKind::rename, .name = partial, .new_name = disk_name(to)});
    } else {
        change({.kind = IoKind::unlink, .name = partial});
    }
    return copied;
}

bool Drive::copy_directory(Drive& source, const std::string& from, const std::string& to) {
    if (!source.prefixes_.contains(from)) return false;
    make_directory(to);
    empty_directory(to);
    source.disk_.hurry();
    return std::ranges::all_of(source.list(from), [&](const std::string& name) {
        return copy_file(source, from + "/" + name, to + "/" + name);
    });
}

void Drive::make_directory(const std::string& path) {
    prefixes_.try_emplace(path, std::to_string(++directories_made_) + ":");
}

void Drive::empty_directory(const std::string& path) {
    disk_.hurry();
    for (const std::string& name : list(path))
        change({.kind = IoKind::unlink, .name = prefixes_.at(path) + name});
}

void Drive::remove_directory(const std::string& path) {
    empty_directory(path);
    prefixes_.erase(path);
}

void Drive::rename_directory(const std::string& from, const std::string& to) {
    PROMTACT_ASSERT(!prefixes_.contains(to));
    prefixes_[to] = prefixes_.extract(from).mapped();
}

void Drive::rename_file(const std::string& from, const std::string& to) {
    change({.kind = IoKind::rename, .name = disk_name(from), .new_name = disk_name(to)});
}

void Drive::remove_file(const std::string& path) {
    change({.kind = IoKind::unlink, .name = disk_name(path)});
}

bool Drive::flip(const std::string& path, std::uint64_t bit) {
    const std::string name = disk_name(path);
    const disk::Image& stored = disk_.model().durable();
    const disk::Image::Link* link = stored.find(pool_.name(name));
    if (link == nullptr || stored.files[link->inode].size == 0) return false;
    return disk_.flip(name, bit % (8 * stored.files[link->inode].size));
}

} // namespace promtact::service_sim
