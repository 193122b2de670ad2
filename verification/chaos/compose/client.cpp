// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds the servers of a named client, with their ports and credentials. These are guesses from the
// conventions of the usual images, so the client checks them against the servers before it starts.
#include <algorithm>

#include <promtact/base/numbers.hpp>

#include "project_internal.hpp"

namespace promtact::compose {
namespace named_client {
namespace {

using Words = std::vector<std::string>;

// A setting is a list of flags and variables, of which the first that a service has counts.
struct Conventions {
    Words programs{}; // and images
    Words port{};
    Words user{};
    Words password{};
    Words database{};
};

Result<Conventions> conventions_of(const std::string& name) {
    if (name == "etcd") {
        return Conventions{
            .programs = {"etcd"},
            .port = {"-listen-client-urls", "ETCD_LISTEN_CLIENT_URLS"},
            .password = {"ETCD_ROOT_PASSWORD"}};
    }
    if (name == "nats") {
        return Conventions{
            .programs = {"nats", "nats-server"},
            .port = {"-port", "-p"},
            .user = {"-user"},
            .password = {"-pass", "-auth"}};
    }
    if (name == "postgres") {
        return Conventions{
            .programs =
                {"postgres", "postgresql", "postgresql-repmgr", "postgis", "pgvector",
                 "timescaledb"},
            .port = {"-port", "-p", "PGPORT", "POSTGRESQL_PORT_NUMBER"},
            .user = {"POSTGRES_USER", "POSTGRESQL_USERNAME"},
            .password = {"POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"},
            .database = {"POSTGRES_DB", "POSTGRESQL_DATABASE"}};
    }
    if (name == "redis") {
        return Conventions{
            .programs =
                {"redis", "redis-server", "redis-sentinel", "valkey", "valkey-server",
                 "valkey-sentinel"},
            .port = {"-port", "REDIS_PORT_NUMBER", "REDIS_SENTINEL_PORT_NUMBER"},
            .password = {"-requirepass", "REDIS_PASSWORD", "VALKEY_PASSWORD"}};
    }
    return Error{Errc::invalid_argument, 0, "the client must be etcd, nats, postgres or redis"};
}

// "redis" for /usr/bin/redis, and for docker.io/library/redis:7.
std::string base_name(const std::string& path) {
    const std::string last = path.substr(path.rfind('/') + 1);
    return last.substr(0, last.find_first_of(":@"));
}

std::string variable_of(const Service& service, const std::string& name) {
    return service.source["environment"][name].peek().text;
}

// Understands quotes, and a variable that is a whole word.
void add_script(const Service& service, const std::string& script, Words& words) {
    std::string word;
    char quote = 0;
    for (const char letter : script + " ") {
        if (quote == 0 ? letter == '"' || letter == '\'' : letter == quote) {
            quote = quote == 0 ? letter : '\0';
        } else if (quote != 0 || std::string_view(" \t\n;\\").find(letter) == std::string::npos) {
            word += letter;
        } else if (!word.empty()) {
            std::string name = word.substr(1);
            std::erase_if(name, [](char one) { return one == '{' || one == '}'; });
            words.push_back(word[0] == '$' ? variable_of(service, name) : word);
            word.clear();
        }
    }
}

Words words_of(const Service& service) {
    Words words;
    for (const char* key : {"entrypoint", "command"}) {
        for (const JsonValue& word : service.source[key].peek().children) {
            const bool script = words.size() >= 2 && words[words.size() - 2].ends_with("sh") &&
                                words.back().starts_with('-') && words.back().ends_with('c');
            // Redis also takes "--flag value" as one word.
            const bool pair =
                word.text.starts_with("--") && word.text.find(' ') < word.text.find('=');
            if (script || pair) {
                add_script(service, word.text, words);
            } else {
                words.push_back(word.text);
            }
        }
    }
    return words;
}

// Empty if the service has none. Flags before the server's program are another program's.
std::string setting_of(const Service& service, const Conventions& known, const Words& keys) {
    Words words = words_of(service);
    for (std::size_t at = words.size(); at-- > 0;) {
        const bool value = at > 0 && words[at - 1].starts_with('-');
        if (value || std::ranges::count(known.programs, base_name(words[at])) == 0) continue;
        words.erase(words.begin(), words.begin() + static_cast<std::ptrdiff_t>(at));
        break;
    }
    for (const std::string& key : keys) {
        for (std::size_t at = 0; key.starts_with('-') && at < words.size(); ++at) {
            const std::string word = words[at].substr(words[at].starts_with("--") ? 1 : 0);
            if (word == key && at + 1 < words.size()) return words[at + 1];
            if (word.starts_with(key + "=")) return word.substr(key.size() + 1);
        }
        if (std::string value = variable_of(service, key); !value.empty()) return value;
    }
    return {};
}

bool runs(const Service& service, const Words& programs) {
    const Words words = words_of(service);
    const auto is_one = [&](const std::string& word) {
        return std::ranges::count(programs, base_name(word)) > 0;
    };
    for (std::size_t at = 0; at < words.size(); ++at) {
        const bool program = at == 0 || words[at - 1] == "exec" || words[at - 1] == "&&";
        if (program && is_one(words[at])) return true;
    }
    return is_one(service.source["image"].peek().text);
}

bool is_sentinel(const Service& service) {
    // The command of an image that the project builds is unknown.
    if (service.source["build"] && service.name.find("sentinel") != std::string::npos) return true;
    const Words programs{"redis-sentinel", "valkey-sentinel", "--sentinel"};
    const Words words = words_of(service);
    return runs(service, programs) || (runs(service, conventions_of("redis")->programs) &&
                                       std::ranges::find_first_of(words, programs) != words.end());
}

Result<void> mark_servers(Project& project, const std::string& name, const Conventions& known) {
    const Words& given = project.options.client.services;
    for (const std::string& wanted : given) {
        Service* service = project.find(wanted);
        if (service == nullptr || service->job)
            return Error{Errc::invalid_argument, 0, "no service with nodes is named " + wanted};
        service->has_clients = true;
    }
    if (!given.empty()) return {};
    for (Service& service : project.services) {
        service.has_clients =
            !service.job && runs(service, known.programs) && !is_sentinel(service);
    }
    if (std::ranges::any_of(project.services, &Service::has_clients)) return {};
    return chaos::misuse(
        "no service is known to run " + name + "; name each server with --client-service");
}

// The runner looks for one leader in each role. Returns whether the servers now are exactly one.
bool join_servers(Project& project, const std::string& name) {
    std::set<std::string> ours;
    std::set<std::string> others;
    for (const Service& service : project.services)
        (service.has_clients ? ours : others).insert(service.role);
    if (ours.size() == 1 && !others.contains(*ours.begin())) return true;
    const Setting extension = project.document["x-promtact"];
    const auto is_declared = [&extension](const std::string& role) {
        const JsonValue* roles = extension["scenario"]["cluster"].peek().find("roles");
        return extension["roles"][role] || (roles != nullptr && roles->find(role) != nullptr);
    };
    if (others.contains(name) || std::ranges::any_of(ours, is_declared)) return false;
    for (Service& service : project.services)
        if (service.has_clients) service.role = name;
    return true;
}

void add_credentials(const Project& project, const Conventions& known, JsonValue& client) {
    const auto add = [&](const char* field, std::string value, const Words& keys) {
        for (const Service& service : project.services)
            if (value.empty() && service.has_clients) value = setting_of(service, known, keys);
        if (!value.empty()) put(client, field, json_of(value));
    };
    add("user", project.options.client.user, known.user);
    add("password", project.options.client.password, known.password);
    add("database", "", known.database);
}

void add_port(const Service& service, const Conventions& known, JsonValue& client) {
    const std::string text = setting_of(service, known, known.port); // perhaps a list of URLs
    const std::uint64_t port = parse_u64(text.substr(text.rfind(':') + 1)).value_or(0);
    if (port == 0 || port > UINT16_MAX) return;
    for (const std::uint32_t node : service.nodes) {
        put(member_of(client, "ports"), std::to_string(node),
            json_of(static_cast<std::uint32_t>(port)));
    }
}

void add_nodes(const Project& project, const Conventions& known, JsonValue& client) {
    const Setting scenario = project.document["x-promtact"]["scenario"];
    const std::uint32_t port = project.options.client.port;
    if (port != 0) put(client, "port", json_of(port));
    const bool has_port = port != 0 || scenario["cluster"]["client"]["port"];
    const bool redis = client.find("name")->text == "redis";
    JsonValue group = json_object();
    for (const Service& service : project.services) {
        const bool sentinel = redis && !service.has_clients && is_sentinel(service);
        if (sentinel || (service.has_clients && !has_port)) add_port(service, known, client);
        for (const std::uint32_t node : service.nodes) {
            if (service.has_clients) append(group, "nodes", json_of(node));
            if (sentinel) append(client, "sentinels", json_of(node));
        }
    }
    // Even a single server gets concurrent requests.
    const auto servers = static_cast<std::uint32_t>(group.find("nodes")->children.size());
    put(group, "count", json_of(scenario["workload"]["clients"].number(std::max(servers, 3U))));
    append(client, "groups", std::move(group));
}

} // namespace
} // namespace named_client

Result<JsonValue> add_client(Project& project) {
    const ClientOptions& given = project.options.client;
    const Setting written = project.document["x-promtact"]["scenario"]["cluster"]["client"]["name"];
    const std::string name = written ? written.text() : given.name;
    if (!given.name.empty() && given.name != name) written.refuse("differs from --client");
    JsonValue patch = json_object();
    if (name.empty()) {
        if (given.services.empty() && given.port == 0 && given.user.empty() &&
            given.password.empty())
            return patch;
        return Error{Errc::invalid_argument, 0, "the settings of a client need --client"};
    }
    PROMTACT_TRY_ASSIGN(const auto known, named_client::conventions_of(name));
    PROMTACT_TRY(named_client::mark_servers(project, name, known));
    // A set shows every lost write. etcd promises more, which registers check.
    if (name != "etcd") put(member_of(patch, "workload"), "type", json_of("set"));
    JsonValue& client = member_of(member_of(patch, "cluster"), "client");
    put(client, "name", json_of(name));
    named_client::add_credentials(project, known, client);
    named_client::add_nodes(project, known, client);
    put(client, "rate", json_of(20)); // leaves the CPUs of a small host to the servers
    if (name == "etcd") put(client, "cas", json_true());
    if (named_client::join_servers(project, name)) put(client, "status", json_true());
    return patch;
}

} // namespace promtact::compose
