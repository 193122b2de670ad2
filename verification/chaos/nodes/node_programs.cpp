// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a node's programs start with: paths, environment, account, files and one-time commands.
#include <algorithm>
#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>

#include "node_internal.hpp"
#include "plan/roles_internal.hpp"
#include "plan/settings_internal.hpp"
#include "records/output_internal.hpp"

namespace promtact::chaos {
namespace {

// An account may be unable to reach the output directory, for example below /root, and a root
// does not contain it. So such a node sees the two directories here, in its private /run.
constexpr const char* shown_root = "/run/promtact-node";
constexpr const char* shown_data = "/run/promtact-node/data";
constexpr const char* shown_config = "/run/promtact-node/config";

bool make_mount_point(const char* path) {
    return ::mkdir(path, 0755) == 0 || errno == EEXIST;
}

Result<void>
give_to(const std::optional<sandbox::Account>& account, const std::filesystem::path& path) {
    if (!account || ::lchown(path.c_str(), account->user, account->group) == 0) return {};
    return Error::from_errno(errno, "give " + path.string() + " to " + account->name);
}

} // namespace

std::string locate(const Plan& plan, const std::string& program) {
    return program.find('/') == std::string::npos ? program : (plan.directory / program).string();
}

std::filesystem::path Node::data() const {
    if (!disk_) return site_.options.out / "data" / std::to_string(id_);
    return volumes_.empty() && !layer_ ? disk_->data() : disk_->data() / "data";
}

std::filesystem::path Node::volume_store() const {
    return disk_ && !volumes_.empty() ? disk_->data() / "volumes" : data().concat("-volumes");
}

void Node::save_disk() {
    disk_->save();
    std::filesystem::path to = site_.options.out / "data" / std::to_string(id_);
    copy_node_files(data(), to);
    if (layer_) copy_node_files(layer(), to.string() + "-layer");
    if (!volumes_.empty()) copy_node_files(volume_store(), to.concat("-volumes"));
}

std::filesystem::path Node::config() const {
    return site_.options.out / "config" / std::to_string(id_);
}

Placeholders Node::placeholders(View view) const {
    Placeholders values = with_peer_lists(plan_, id_, site_.members);
    const bool shown = view == View::node && relocated_;
    values["data"] = shown ? shown_data : data().string();
    values["config"] = shown ? shown_config : config().string();
    return values;
}

process::Options Node::program(
    const Command& words, const NamedTexts& environment, const Placeholders& values,
    const std::string& log_name) const {
    process::Options options{.directory = plan_.directory, .log = site_.log(log_name)};
    for (const std::string& word : words)
        options.argv.push_back(*expand(word, values));
    for (const auto& [name, value] : environment)
        options.environment.push_back(name + "=" + *expand(value, values));
    if (!words.empty()) options.program = locate(plan_, options.argv[0]);
    return options;
}

process::Options
Node::client_program(const Command& words, const std::string& log_name, Placeholders more) const {
    more.merge(placeholders(View::clients));
    process::Options options = program(words, plan_.cluster.client_environment, more, log_name);
    // Unlike a command line, the environment is in no report and no list of processes.
    if (const std::optional<NamedClient>& named = plan_.cluster.named_client) {
        options.environment.push_back("CHAOS_USER=" + named->user);
        options.environment.push_back("CHAOS_PASSWORD=" + named->password);
        options.environment.push_back("CHAOS_DATABASE=" + named->database);
    }
    site_.clients->place(options);
    return options;
}

std::function<int()> Node::show_directories() const {
    std::vector<sandbox::Share> all;
    if (!root_) all = volumes_.shares(volume_store());
    if (relocated_) all.insert(all.begin(), {{data(), shown_data}, {config(), shown_config}});
    return [all, relocated = relocated_] {
        const bool made =
            !relocated || (make_mount_point(shown_root) && ::chmod(shown_root, 0755) == 0 &&
                           make_mount_point(shown_data) && make_mount_point(shown_config));
        return made ? sandbox::bind_shares(all) : errno;
    };
}

Result<sandbox::Sandbox>
Node::start_sandbox(process::Options options, const std::function<int()>& inside) {
    const netns::Namespace& where = site_.fabric.host(id_);
    const CpuLimits::Lifted unthrottled(site_.cpu, id_);
    CallTraps* traps = site_.traps.stops(id_) == CallTraps::Stops::none ? nullptr : &site_.traps;
    if (!tracers_.shifts() && traps == nullptr)
        return sandbox::Sandbox::start(where, std::move(options), -1, inside);
    return tracers_.start(where, std::move(options), inside, traps, places_);
}

Result<sandbox::Sandbox>
Node::launch(const Service& service, const Command& words, const std::string& log_name) {
    PROMTACT_TRY(mount_layer());
    const NamedTexts& environment = service.settings.environment;
    const bool by_default = settings_.command.empty() && &words == &services_[0].settings.command;
    process::Options options = program(
        words, environment, placeholders(View::node),
        log_name.empty() ? "node-" + service.label : log_name);
    std::filesystem::path directory = sandbox::root_scenario_directory;
    if (is_container()) directory = root_->image.working_directory;
    if (by_default && root_) {
        options.argv = root_->image.command(options.argv);
        directory = root_->image.working_directory;
    } else if (by_default) {
        const std::string file = (site_.options.out / "cluster.json").string();
        options.argv.insert(
            options.argv.begin(), {"promtact", "serve", "-config", file, "-id", service.label});
        options.program = site_.options.server;
    }
    UniqueFd to_hub;
    if (site_.hosted && &words == &services_[0].settings.command) {
        PROMTACT_TRY_ASSIGN(to_hub, site_.hosted->hub().connect(id_));
        options.keep.push_back(to_hub.get());
        options.argv.insert(
            options.argv.begin(), {"promtact", "chaos", "--host-node", std::to_string(to_hub.get()),
                                   placeholders(View::node).at("data")});
        options.program = site_.options.server;
    }
    if (const std::optional<sandbox::Account>& account = service.account) {
        const NamedTexts login{
            {"HOME", account->home}, {"USER", account->name}, {"LOGNAME", account->name}};
        for (const auto& [name, value] : login) {
            const auto sets = [prefix = name + "="](auto& one) { return one.starts_with(prefix); };
            const bool of_image =
                root_ && !service.settings.user && std::ranges::any_of(root_->environment, sets);
            if (!environment.contains(name) && !of_image)
                options.environment.push_back(name + "=" + value);
        }
    }
    // LeakSanitizer makes a traced program fail as it exits.
    const bool traced = tracers_.shifts() || site_.traps.stops(id_) != CallTraps::Stops::none;
    if (traced && !environment.contains("LSAN_OPTIONS"))
        options.environment.emplace_back("LSAN_OPTIONS=detect_leaks=0");
    PROMTACT_TRY_ASSIGN(const UniqueFd output, site_.log_pipes.open(options.log));
    options.out = options.err = output.get();
    place(options);
    if (disk_) disk_->watch(options);
    std::optional<sandbox::RootProgram> rooted;
    if (root_) rooted.emplace(*root_, options, shares(), directory);
    const std::function<int()> show = show_directories();
    // The host of a node program reports that program's end itself.
    const bool has_workers = &words == &service.settings.command && !to_hub;
    const auto inside = [&] {
        if (has_workers) service.workers.join();
        int error = site_.cpu.join(id_);
        if (error == 0) error = rooted ? rooted->enter() : show();
        if (error == 0) outside_.watch();
        if (error == 0 && is_container()) error = confine_container();
        if (error == 0 && service.account) error = service.account->become();
        return error == 0 && rooted ? rooted->exec() : error;
    };
    Result<sandbox::Sandbox> started = start_sandbox(std::move(options), inside);
    if (started) return started;
    Error error = rooted ? rooted->explain(started.error()) : started.error();
    error.context = service.title + ": " + error.context;
    if (service.account) error.context += " as " + service.account->name;
    return error;
}

std::vector<sandbox::Share> Node::shares() const {
    auto all = mounts_ ? mounts_->shares() : volumes_.shares(volume_store());
    if (site_.names) all.push_back({resolver_file, resolver_file});
    all.push_back({data(), shown_data});
    all.push_back({config(), shown_config});
    if (!mounts_) all.push_back({plan_.directory, sandbox::root_scenario_directory});
    return all;
}

Result<void> Node::boot() {
    PROMTACT_TRY(unmount_layer());
    const sandbox::Machine& base = site_.nodes_base ? *site_.nodes_base : *site_.clients;
    PROMTACT_TRY_ASSIGN(machine_, base.for_node(site_.fabric, id_));
    if (site_.names) PROMTACT_TRY(site_.names->configure(*machine_, id_));
    return layer_ && root_ ? Result<void>{} : mount_files();
}

void Node::place(process::Options& options) const {
    machine_->place(options);
    std::ranges::replace(
        options.environment, "HOSTNAME=" + sandbox::host_name(id_),
        "HOSTNAME=" + host_names_of(plan_.cluster, id_)[0]);
}

Result<void> Node::mount_files() {
    const netns::Namespace& where = site_.fabric.host(id_);
    const std::vector<sandbox::Share> volumes = volumes_.shares(volume_store());
    std::vector<sandbox::Share> others;
    outside_.poll();
    PROMTACT_TRY(unmount_layer());
    if (relocated_) others.push_back({config(), shown_config});
    if (root_) {
        if (!mounts_) others.push_back({plan_.directory, sandbox::root_scenario_directory});
        // A container's mounts come first, and attach() creates their mount points.
        const std::vector<sandbox::Share> all = shares();
        const auto usual = std::span(all).subspan(mounts_ ? mounts_->shares().size() : 0);
        PROMTACT_TRY(
            layer_ ? layer_->mount(*root_, *machine_, where, usual)
                   : root_->mount(*machine_, where, usual, &written_to_root_));
        if (mounts_) PROMTACT_TRY(machine_->run(where, [this] { return mounts_->attach(); }));
    } else if (!volumes.empty()) {
        PROMTACT_TRY(machine_->run(where, [this] { return volumes_.create_mount_points(); }));
    }
    PROMTACT_TRY(outside_.move_to(*machine_, where, root_.has_value(), others, volumes));
    if (layer_ && root_) outside_.ignore_root();
    return {};
}

Result<void> Node::resolve_settings() {
    PROMTACT_TRY_ASSIGN(root_, root_of(settings_));
    relocated_ |= root_.has_value();
    for (Service& service : services_) {
        std::optional<std::string> user = service.settings.user;
        if (!user && root_ && settings_.command.empty() && !root_->image.user.empty())
            user = root_->image.user;
        service.account.reset();
        if (!user) continue;
        PROMTACT_TRY_ASSIGN(
            service.account,
            root_ ? sandbox::Account::named(*user, *root_) : sandbox::Account::named(*user));
        relocated_ = true;
    }
    return {};
}

Result<void> Node::seed_volumes() {
    // The directories above a volume may be all that protects its files on the host.
    if (!volumes_.empty()) ::mkdir(volume_store().c_str(), 0700);
    return volumes_.seed(volume_store(), root_, services_[0].account.value_or(sandbox::Account{}));
}

Result<void> Node::prepare() {
    PROMTACT_TRY_ASSIGN(volumes_, volumes_of(plan_.cluster, id_));
    PROMTACT_TRY(resolve_settings());
    PROMTACT_TRY(open_mounts());
    PROMTACT_TRY(boot());
    PROMTACT_TRY(mount_layer());
    for (const std::filesystem::path& directory : {data(), config()}) {
        std::error_code error;
        std::filesystem::create_directories(directory, error);
        if (error) return Error::from_errno(error.value(), "create " + directory.string());
        ::chmod(directory.c_str(), 0700); // several databases insist on it
        PROMTACT_TRY(give_to(services_[0].account, directory));
    }
    std::error_code unresolved;
    places_ = {id_, {shown_data, std::filesystem::canonical(data(), unresolved).string()}};
    if (unresolved) return Error::from_errno(unresolved.value(), "resolve " + data().string());
    for (const sandbox::Share& volume : volumes_.shares({}))
        places_.volumes.push_back(volume.to.string());
    places_.root = layer_.has_value();
    PROMTACT_TRY(fill_directories());
    if (disk_ && (mounts_ || !volumes_.empty())) PROMTACT_TRY(disk_->mark_unused());
    return write_files(settings_.files, false);
}

Result<void> Node::write_files(const NamedTexts& files, bool in_data) {
    const std::optional<sandbox::Account>& owner = services_[0].account;
    for (const auto& [name, text] : files) {
        if (name.starts_with(data_prefix) != in_data) continue;
        const std::filesystem::path relative = name.substr(in_data ? data_prefix.size() : 0);
        std::filesystem::path path = in_data ? data() : config();
        for (const std::filesystem::path& part : relative.parent_path()) {
            path /= part;
            if (::mkdir(path.c_str(), 0700) == 0) PROMTACT_TRY(give_to(owner, path));
        }
        path /= relative.filename();
        PROMTACT_TRY(write_file_atomic(path, *expand(text, placeholders(View::node))));
        ::chmod(path.c_str(), 0600); // servers refuse keys that others can read
        PROMTACT_TRY(give_to(owner, path));
    }
    return {};
}

Result<bool> Steps::advance(
    const std::vector<Command>& commands, const std::string& what,
    const std::filesystem::path& log_file,
    const std::function<Result<sandbox::Sandbox>(const Command&)>& start) {
    if (current) {
        const std::optional<int> code = current->exit_code();
        if (!code) return false;
        if (*code != 0) {
            return Error{
                Errc::system, 0,
                what + ": " + commands[done][0] + " " + sandbox::describe_exit(*code) +
                    point_to_cause(log_file)};
        }
        current.reset();
        ++done;
    }
    if (done == commands.size()) return true;
    PROMTACT_TRY_ASSIGN(sandbox::Sandbox started, start(commands[done]));
    current.emplace(std::move(started));
    return false;
}

bool Node::has_turn(const Service& service) const {
    const auto awaited = [this](std::uint32_t other) { return site_.awaited.contains(other); };
    return std::ranges::none_of(service.settings.after, awaited) &&
           !site_.behind_jobs.contains(id_);
}

// Takes the next step towards the first start of a process.
Result<void> Node::release(Service& service) {
    if (!has_turn(service)) return {};
    if (!service.is(main_process)) {
        if (services_[0].stage != Stage::held) service.enter(Stage::down);
        return {};
    }
    if (!data_at_hand()) return {};
    if (std::exchange(init_interrupted_, false)) PROMTACT_TRY(empty_directories());
    const std::vector<Command> init = settings_.init.value_or(std::vector<Command>{});
    const auto start = [&](const Command& words) { return launch(service, words); };
    if (init_.current && !init_.current->exit_code()) return {};
    site_.log_pipes.flush();
    const Result<bool> done =
        init_.advance(init, "init of " + service.title, node_log(site_.options.out, id_), start);
    if (!done && site_.started) {
        init_.current.reset();
        failure_ = done.error().context;
        init_interrupted_ = true;
        enter(State::start_failed);
        return {};
    }
    if (!done) return done.error();
    if (!*done) return {};
    service.enter(Stage::down);
    PROMTACT_TRY(write_files(settings_.files, true));
    return sync_data();
}

// A power cut is to test the server, and must not undo its installation or a wipe.
Result<void> Node::sync_data() {
    return disk_ ? disk_->sync() : Result<void>{};
}

} // namespace promtact::chaos
