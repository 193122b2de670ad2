// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// From single hosts to a fleet: who is at the other end of a path, and whom a bad one counts
// against.
#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include <promtact/base/text.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/fleet/fleet.hpp>
#include <promtact/gates/format.hpp>

#include "cells_internal.hpp"
#include "outliers_internal.hpp"

namespace promtact::gates {
namespace fleet_compare {
namespace {

template <class... Texts>
void make_printable(Texts&... texts) {
    ((texts = harness::printable(texts)), ...);
}

void clean(FleetHost& host) {
    make_printable(host.name, host.address, host.reason);
    if (!host.verdict) return;
    HostVerdict& verdict = *host.verdict;
    make_printable(verdict.kernel, verdict.filesystem, verdict.device, verdict.write_cache);
    make_printable(verdict.disk.reason, verdict.network.reason, verdict.advice);
    for (std::string& check : verdict.waived)
        make_printable(check);
    for (std::string& warning : verdict.warnings)
        make_printable(warning);
    for (Check& check : verdict.checks)
        make_printable(check.title);
    for (Diagnosis& diagnosis : verdict.diagnoses) {
        make_printable(diagnosis.summary, diagnosis.remedy);
        for (std::string& line : diagnosis.evidence)
            make_printable(line);
    }
    make_printable(verdict.profile.name);
    for (FailedGate& gate : verdict.failed_gates)
        make_printable(gate.id, gate.fitness.reason);
    for (PathVerdict& path : verdict.paths) {
        make_printable(path.address, path.local_address, path.fitness.reason);
        for (std::string& warning : path.warnings)
            make_printable(warning);
    }
}

// Two folders can decode or print to the same name.
void make_names_unique(std::vector<FleetHost>& hosts) {
    std::set<std::string> names;
    for (FleetHost& host : hosts) {
        const std::string name = host.name;
        for (std::size_t n = 2; !names.insert(host.name).second; ++n)
            host.name = name + " (" + std::to_string(n) + ")";
    }
}

// A clone of an image may bring its original's results, and nothing shows which of them ran.
void doubt_shared_machines(std::vector<FleetHost>& hosts) {
    std::map<std::string, std::vector<FleetHost*>> by_machine;
    for (FleetHost& host : hosts)
        if (host.verdict && !host.machine.empty()) by_machine[host.machine].push_back(&host);
    for (const auto& [machine, names] : by_machine) {
        if (names.size() < 2) continue;
        for (FleetHost* host : names) {
            const FleetHost* other = names[host == names.front() ? 1 : 0];
            host->verdict->qualified_for_safe_size = false;
            host->verdict->failed_gates.push_back(
                {"same_machine",
                 {Fitness::unknown, "its results are from the same machine as those of " +
                                        other->name +
                                        "; run the gates on each of them, or remove the old "
                                        "name's folder if the host was renamed"}});
        }
    }
}

std::string without_port(const std::string& address) {
    if (address.starts_with('[')) return address.substr(1, address.find(']') - 1);
    return std::ranges::count(address, ':') == 1 ? address.substr(0, address.find(':')) : address;
}

class AddressBook {
  public:
    explicit AddressBook(const std::vector<FleetHost>& hosts) {
        for (std::size_t i = 0; i < hosts.size(); ++i) {
            sources_[0][hosts[i].address].insert(i);
            sources_[2][hosts[i].name].insert(i);
            if (!hosts[i].verdict) continue;
            for (const PathVerdict& path : hosts[i].verdict->paths)
                sources_[1][path.local_address].insert(i);
        }
    }

    /// Nothing for an address that no host or several hosts have.
    [[nodiscard]] std::optional<std::size_t> find(const std::string& address) const {
        for (const auto& source : sources_) {
            for (const std::string& key : {address, without_port(address)}) {
                const auto found = source.find(key);
                if (!key.empty() && found != source.end() && found->second.size() == 1)
                    return *found->second.begin();
            }
        }
        return std::nullopt;
    }

  private:
    // By trust: the host list, the hosts' own addresses, their names.
    std::array<std::map<std::string, std::set<std::size_t>>, 3> sources_{};
};

struct Ends {
    std::size_t from = 0;
    std::optional<std::size_t> to{};
};

struct Partners {
    std::set<std::string> good{};
    std::set<std::string> bad{};
    std::vector<std::size_t> paths{};

    [[nodiscard]] bool has_good() const {
        return std::ranges::any_of(
            good, [&](const std::string& one) { return !bad.contains(one); });
    }
    [[nodiscard]] bool cut_off() const { return bad.size() >= 2 && !has_good(); }
};

bool is_bad(const FleetPath& path) {
    return path.measured.fitness.answer != Fitness::yes;
}

// Makes the fleet's paths, and returns each host's partners.
std::vector<Partners> join_paths(Fleet& fleet) {
    const AddressBook book(fleet.hosts);
    std::vector<Partners> partners(fleet.hosts.size());
    std::vector<Ends> ends;
    for (std::size_t from = 0; from < fleet.hosts.size(); ++from) {
        const FleetHost& host = fleet.hosts[from];
        if (!host.verdict) continue;
        for (const PathVerdict& measured : host.verdict->paths) {
            std::optional<std::size_t> to = book.find(measured.address);
            if (to == from) to.reset();
            const FleetPath path{
                host.name, to ? fleet.hosts[*to].name : measured.address, measured};
            const auto meet = [&](Partners& mine, const std::string& other) {
                (is_bad(path) ? mine.bad : mine.good).insert(other);
                mine.paths.push_back(fleet.paths.size());
            };
            meet(partners[from], path.to);
            if (to) meet(partners[*to], path.from);
            ends.push_back({from, to});
            fleet.paths.push_back(path);
        }
    }
    for (std::size_t i = 0; i < ends.size(); ++i) {
        FleetPath& path = fleet.paths[i];
        if (!is_bad(path) || !ends[i].to) continue;
        const Partners& from = partners[ends[i].from];
        const Partners& to = partners[*ends[i].to];
        if (from.cut_off() && to.has_good()) path.blamed = path.from;
        if (to.cut_off() && from.has_good()) path.blamed = path.to;
    }
    return partners;
}

void take_worst(const MetricValues& values, MetricValues& worst) {
    for (const auto& [key, value] : values) {
        std::uint64_t& kept = worst.try_emplace(key, value).first->second;
        kept = fleet::more_is_better(fleet::metric_of(key)) ? std::min(kept, value)
                                                            : std::max(kept, value);
    }
}

// One reason stands for the others, which the table of paths has.
Assessment assess_counted(const std::vector<PathVerdict>& counted) {
    const auto answer_of = [](const PathVerdict& path) { return path.fitness.answer; };
    const auto worst = std::ranges::max_element(counted, {}, answer_of);
    if (worst->fitness.answer == Fitness::yes) return assess_paths(counted);
    const auto bad = counted.size() -
                     static_cast<std::size_t>(std::ranges::count(counted, Fitness::yes, answer_of));
    Assessment assessment = assess_paths({&*worst, 1});
    if (bad > 1) assessment.reason = grouped(bad) + " paths are bad, such as " + assessment.reason;
    return assessment;
}

void take_paths(const std::vector<FleetPath>& paths, const Partners& partners, FleetHost& host) {
    std::vector<PathVerdict> counted;
    std::set<std::string> blamed_instead;
    for (const std::size_t index : partners.paths) {
        const FleetPath& path = paths[index];
        if (!path.blamed.empty() && path.blamed != host.name) {
            blamed_instead.insert(path.blamed);
            continue;
        }
        counted.push_back(path.measured);
        counted.back().address =
            path.from == host.name ? "the path to " + path.to : "the path from " + path.from;
        take_worst(path.measured.metrics, host.worst_path);
        ++host.paths;
        if (is_bad(path)) ++host.bad_paths;
    }
    if (!host.verdict || counted.empty()) return;
    Assessment& network = host.verdict->network;
    const bool explained = network.answer <= Fitness::untested ||
                           std::ranges::any_of(host.verdict->paths, [&](const PathVerdict& path) {
                               return path.fitness.answer >= network.answer;
                           });
    Assessment joint = assess_counted(counted);
    if (!blamed_instead.empty()) {
        joint.reason +=
            "; its bad paths with " + strings::joined(blamed_instead) + " count against that end";
    }
    if (joint.answer > std::max(network.answer, Fitness::untested))
        host.verdict->qualified_for_safe_size = false;
    if (explained || joint.answer > network.answer) network = std::move(joint);
}

void decide(FleetHost& host) {
    if (!host.verdict) {
        PROMTACT_ASSERT(host.status == HostStatus::missing || host.status == HostStatus::damaged);
        return;
    }
    Assessment overall = host.verdict->overall();
    host.status = overall.answer == Fitness::yes  ? HostStatus::qualified
                  : overall.answer == Fitness::no ? HostStatus::not_qualified
                                                  : HostStatus::undecided;
    host.reason = std::move(overall.reason);
}

std::uint64_t value_of(const MetricValues& values, std::string_view key) {
    const auto found = values.find(key);
    return found == values.end() ? 0 : found->second;
}

bool worse_host(const FleetHost& a, const FleetHost& b) {
    if (a.status != b.status) return a.status < b.status;
    const auto badness = [](const FleetHost& host) {
        static const MetricValues none;
        const MetricValues& disk = host.verdict ? host.verdict->metrics : none;
        return std::tuple(
            host.bad_paths, host.outliers.size(),
            std::max(value_of(disk, "append_p99_ns"), value_of(disk, "overwrite_p99_ns")));
    };
    return badness(a) != badness(b) ? badness(a) > badness(b) : a.name < b.name;
}

bool worse_path(const FleetPath& a, const FleetPath& b) {
    const auto badness = [](const FleetPath& path) {
        return std::tuple(
            path.measured.fitness.answer, path.measured.warnings.size(), path.outliers.size(),
            value_of(path.measured.metrics, "round_trip_p50_ns"));
    };
    if (badness(a) != badness(b)) return badness(a) > badness(b);
    return std::tie(a.from, a.to, a.measured.address) < std::tie(b.from, b.to, b.measured.address);
}

} // namespace
} // namespace fleet_compare

std::string_view to_string(HostStatus status) noexcept {
    static constexpr std::array<std::string_view, host_statuses.size()> names{
        "not_qualified", "damaged", "missing", "undecided", "qualified"};
    return names[static_cast<std::size_t>(status)];
}

std::size_t Fleet::count(HostStatus status) const {
    return static_cast<std::size_t>(std::ranges::count(hosts, status, &FleetHost::status));
}

Assessment Fleet::overall() const {
    const std::size_t qualified = count(HostStatus::qualified);
    Assessment all{
        Fitness::no, grouped(qualified) + " of " + grouped(hosts.size()) +
                         (hosts.size() == 1 ? " host" : " hosts") + " qualified"};
    if (qualified + count(HostStatus::undecided) == hosts.size()) all.answer = Fitness::unknown;
    if (qualified == hosts.size() && qualified > 0) all.answer = Fitness::yes;
    for (const HostStatus status : host_statuses) {
        if (status == HostStatus::qualified || count(status) == 0) continue;
        all.reason +=
            ", " + grouped(count(status)) + " " +
            std::string(status == HostStatus::not_qualified ? "not qualified" : to_string(status));
    }
    const auto untested = std::ranges::count_if(hosts, [](const FleetHost& host) {
        return host.verdict && host.verdict->network.answer == Fitness::untested;
    });
    if (untested > 0) {
        all.reason +=
            "; the network of " + grouped(static_cast<std::uint64_t>(untested)) + " was not tested";
    }
    return all;
}

Fleet compare_hosts(std::vector<FleetHost> hosts) {
    Fleet fleet{.hosts = std::move(hosts)};
    std::ranges::for_each(fleet.hosts, fleet_compare::clean);
    std::ranges::stable_sort(fleet.hosts, {}, &FleetHost::name);
    fleet_compare::make_names_unique(fleet.hosts);
    fleet_compare::doubt_shared_machines(fleet.hosts);
    const std::vector<fleet_compare::Partners> partners = fleet_compare::join_paths(fleet);
    for (std::size_t i = 0; i < fleet.hosts.size(); ++i) {
        fleet_compare::take_paths(fleet.paths, partners[i], fleet.hosts[i]);
        fleet_compare::decide(fleet.hosts[i]);
    }
    fleet::find_outliers(fleet);
    std::ranges::sort(fleet.hosts, fleet_compare::worse_host);
    std::ranges::sort(fleet.paths, fleet_compare::worse_path);
    // Excusing one end of a bad path always leaves it against the other.
    PROMTACT_ASSERT(
        fleet.overall().answer != Fitness::yes ||
        std::ranges::none_of(fleet.paths, fleet_compare::is_bad));
    return fleet;
}

} // namespace promtact::gates
