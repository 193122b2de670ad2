// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a service runs, and when it starts.
#include <optional>

#include <promtact/base/assert.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/chaos/plan.hpp>

#include "project_internal.hpp"

namespace promtact::compose {
namespace {

// As `docker save` records it.
std::string saved_tag(std::string image) {
    image = image.substr(0, image.find('@'));
    for (const std::string_view prefix : {"docker.io/", "index.docker.io/", "library/"})
        if (image.starts_with(prefix)) image.erase(0, prefix.size());
    const bool tagged = image.find(':', image.rfind('/') + 1) != std::string::npos;
    return tagged ? image : image + ":latest";
}

// Doubles the braces of whatever the runner would expand.
std::string without_placeholders(const std::string& text) {
    const chaos::Placeholders with_roles{{"role", ""}};
    std::string out;
    std::size_t open = std::string::npos;
    for (const char letter : text) {
        if (letter == '{') open = out.ends_with('$') ? std::string::npos : out.size();
        out += letter;
        if (letter != '}' || open == std::string::npos) continue;
        const std::string braced = out.substr(open);
        if (chaos::expand(braced, with_roles).value_or("") != braced) out.insert(open, "{") += '}';
        open = std::string::npos;
    }
    return out;
}

// Docker lets an image's check fail unnoticed unless a service waits for it.
void use_image_health_check(Service& service) {
    if (service.job || !service.awaited_healthy) return;
    put(service.container, "imageHealthcheck", json_true());
    service.has_health_check = true;
}

void add_health_check(Service& service) {
    const Setting check = service.source["healthcheck"];
    std::vector<std::string> words = check["test"].words();
    if (check["disable"].flag()) return;
    if (words.empty()) return use_image_health_check(service);
    const std::string form = words[0];
    if (form == "NONE") return;
    if (words.size() < 2 || (form != "CMD" && form != "CMD-SHELL"))
        return check["test"].refuse("must be NONE, or CMD or CMD-SHELL and a command");
    if (service.job) return check.omit("a job is awaited until it exits");
    words.erase(words.begin());
    put(service.container, "healthcheck", form == "CMD" ? json_list(words) : json_of(words[0]));
    service.has_health_check = true;
}

enum class RestartCondition : std::uint8_t { never, on_failure, always };

// Compose takes the same names in `restart` and in `deploy.restart_policy.condition`.
std::optional<RestartCondition> restart_condition(std::string_view name) {
    if (name == "no" || name == "none") return RestartCondition::never;
    if (name == "on-failure") return RestartCondition::on_failure;
    if (name == "always" || name == "any" || name == "unless-stopped")
        return RestartCondition::always;
    return std::nullopt;
}

// Docker takes 0 attempts for no limit.
void put_policy(Service& service, RestartCondition condition, std::uint32_t attempts) {
    PROMTACT_ASSERT(condition != RestartCondition::never);
    put(service.container, "restart",
        json_of(condition == RestartCondition::always ? "always" : "on-failure"));
    if (attempts > 0) put(service.container, "maxRestarts", json_of(attempts));
}

void add_long_policy(Service& service, const Setting& policy) {
    const std::string name = policy["condition"].text();
    const auto condition = name.empty() ? RestartCondition::always : restart_condition(name);
    if (!condition) {
        return policy["condition"].refuse(
            "must be none, on-failure, any, no, always or unless-stopped");
    }
    put_policy(service, *condition, policy["max_attempts"].number(0));
}

void add_short_policy(Service& service, const Setting& restart) {
    const std::string text = restart.text();
    const std::size_t colon = text.find(':');
    const auto condition = restart_condition(text.substr(0, colon));
    const auto attempts = parse_u64(colon == std::string::npos ? "0" : text.substr(colon + 1));
    if (!condition || !attempts || *attempts > UINT32_MAX ||
        (colon != std::string::npos && condition != RestartCondition::on_failure))
        return restart.refuse("must be no, always, unless-stopped, on-failure or on-failure:COUNT");
    put_policy(service, *condition, static_cast<std::uint32_t>(*attempts));
}

void add_restart_policy(Service& service) {
    const Setting policy = service.source["deploy"]["restart_policy"];
    const Setting restart = service.source["restart"];
    const std::string short_form = restart.text();
    const std::string name = policy ? policy["condition"].text() : short_form;
    if ((!policy && name.empty()) || restart_condition(name) == RestartCondition::never) return;
    put(service.container, "retryStart", json_true());
    if (!service.job)
        return policy ? add_long_policy(service, policy) : add_short_policy(service, restart);
    if (!policy && short_form == "on-failure") return;
    (policy ? policy : restart)
        .omit("a job is repeated until it succeeds, for up to cluster.ready.timeout");
}

struct Dependency {
    Service* waiter;
    const Service* other;
    bool direct; // otherwise the waiter starts together with the other
};

void read_dependencies(Project& project, Service& service, std::vector<Dependency>& all) {
    for (const Setting& entry : service.source["depends_on"].members()) {
        const Service* other = project.find(entry.peek().name);
        if (other == nullptr) {
            entry.omit("that service does not run");
            continue;
        }
        const Setting condition = entry["condition"];
        const std::string wanted = condition ? condition.text() : "service_started";
        const bool started = wanted == "service_started";
        if (!started && wanted != "service_healthy" && wanted != "service_completed_successfully")
            condition.refuse("is no condition that Compose has");
        if (wanted == "service_healthy" && !other->has_health_check && !other->job)
            condition.remark("that service's health check is disabled, so it is ready at once");
        if (entry["required"] && !entry["required"].flag())
            entry["required"].omit("every service must start");
        entry["restart"].omit("only Compose's own commands use it", Effect::none);
        // Without a health check, a node is ready once it has started.
        all.push_back({&service, other, !started || (!other->job && !other->has_health_check)});
    }
}

} // namespace

Result<std::set<std::string>> add_images(Project& project) {
    const Options& options = project.options;
    std::set<std::string> archived;
    auto unused = options.roots;
    for (Service& service : project.services) {
        const Setting image = service.source["image"];
        const std::string name = image.text();
        if (name.empty() && !service.source["build"]) service.source.refuse("has no image");
        if (name.find('@') != std::string::npos)
            image.remark("the local image is chosen by its tag, and not by this digest");
        const std::string tag = saved_tag(name.empty() ? project.name + "-" + service.name : name);
        std::string root;
        for (const auto& [key, path] : options.roots) {
            if (key != service.name && saved_tag(key) != tag) continue;
            unused.erase(key);
            if (root.empty() || key == service.name) root = project.path_of(path);
        }
        if (root.empty()) {
            archived.insert(tag);
            root = project.path_of(options.archive) + ":" + tag;
        }
        put(service.fields, "root", json_of(root));
    }
    if (unused.empty()) return archived;
    return chaos::misuse("no service or image is named \"" + unused.begin()->first + '"');
}

void add_process(Service& service) {
    const Setting& source = service.source;
    if (source["entrypoint"]) {
        std::vector<std::string> words = source["entrypoint"].words();
        if (words.size() == 1 && words[0].empty()) words.clear();
        put(service.container, "entrypoint", json_list(words));
    }
    if (source["command"]) put(service.container, "cmd", json_list(source["command"].words()));
    for (const auto& [theirs, ours] :
         {std::pair{"user", "user"},
          {"working_dir", "workingDir"},
          {"stop_signal", "stopSignal"}}) {
        if (const std::string text = source[theirs].text(); !text.empty())
            put(service.container, ours, json_of(text), source[theirs].peek());
    }
    if (source["init"] && !source["init"].flag()) source["init"].omit("every program has an init");
    for (const Setting& variable : source["environment"].members()) {
        if (!variable) {
            variable.omit("it had no value when Compose ran, so it has the image's, if any");
            continue;
        }
        put(member_of(service.fields, "env"), variable.peek().name,
            json_of(without_placeholders(variable.text())), variable.peek());
    }
    add_health_check(service);
    add_restart_policy(service);
}

void add_start_order(Project& project) {
    std::vector<Dependency> all;
    for (Service& service : project.services)
        read_dependencies(project, service, all);
    for (bool grew = true; grew;) {
        grew = false;
        for (const auto& [waiter, other, direct] : all) {
            if (direct) grew |= waiter->awaited.insert(other).second;
            for (const Service* earlier : other->awaited)
                grew |= waiter->awaited.insert(earlier).second;
        }
    }
    for (Service& service : project.services) {
        if (service.awaited.contains(&service)) service.source["depends_on"].refuse("has a cycle");
        for (Service& other : project.services) {
            if (!service.awaited.contains(&other)) continue;
            for (const std::uint32_t node : other.nodes)
                append(service.fields, "after", json_of(node));
            if (!other.job) continue;
            if (service.job) append(service.fields, "afterJobs", json_of(other.name));
            for (const std::uint32_t node : service.nodes)
                append(other.fields, "before", json_of(node));
        }
    }
}

} // namespace promtact::compose
