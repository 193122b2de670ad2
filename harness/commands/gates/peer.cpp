// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "peer.hpp"

#include <algorithm>
#include <sstream>

#include <promtact/base/os/env.hpp>
#include <promtact/peer/listener.hpp>

#include "gates_text.hpp"

namespace promtact::harness {
namespace gates_peer {
namespace {

constexpr std::size_t peers_max = 8;

std::vector<std::string> tokens_of_environment() {
    std::istringstream words(environment_value("PROMTACT_TOKEN").value_or(""));
    std::vector<std::string> tokens;
    for (std::string word; words >> word;)
        tokens.push_back(word);
    return tokens;
}

void hide_tokens(const std::vector<gates::Peer>& peers, std::vector<std::string>& command) {
    for (std::string& word : command) {
        for (const gates::Peer& peer : peers) {
            if (const auto at = word.find(peer.token); at != std::string::npos)
                word.replace(at, peer.token.size(), "TOKEN");
        }
    }
}

} // namespace
} // namespace gates_peer

void PeerFlags::add_to(FlagSet& flags) {
    flags.texts(
        "peer=ADDRESS", addresses, "HOST:PORT of a `promtact gates listen` on another host");
    flags.texts(
        "token=TOKEN", tokens,
        "one for all, or one per --peer; prefer PROMTACT_TOKEN, which ps does not show");
}

Result<std::vector<gates::Peer>> PeerFlags::peers() const {
    std::vector<gates::Peer> all;
    if (addresses.empty()) {
        if (!tokens.empty()) return bad_flag("--token is for --peer, which is not given");
        return all;
    }
    if (addresses.size() > gates_peer::peers_max)
        return bad_flag("--peer: at most 8 peers are measured in one run");
    const auto given = tokens.empty() ? gates_peer::tokens_of_environment() : tokens;
    if (given.size() != 1 && given.size() != addresses.size()) {
        return bad_flag(
            "--peer needs the token that its listener printed, in PROMTACT_TOKEN or --token: one "
            "for all peers, or one for each");
    }
    for (const std::string& address : addresses) {
        if (std::ranges::count(addresses, address) > 1)
            return bad_flag("--peer " + address + " is given twice");
        all.push_back({address, given[all.size() % given.size()]});
        if (const Result<void> checked = gates::check_peer(all.back()); !checked)
            return bad_flag("--peer " + address + ": " + checked.error().context);
    }
    return all;
}

Result<void> PeerFlags::apply_to(gates::RunnerConfig& config, bool network_only) const {
    PROMTACT_TRY_ASSIGN(config.options.peers, peers());
    config.options.carrier_losses = gates::read_carrier_losses();
    if (config.options.peers.empty()) return {};
    gates_peer::hide_tokens(config.options.peers, config.run.command);
    std::vector<std::string>& selected = config.selected;
    if (network_only) {
        selected = {"peer_network"};
    } else if (std::ranges::count(selected, "plug_pull") > 0) {
        if (addresses.size() > 1 || config.options.directory.empty())
            return bad_flag("plug_pull needs the writer's --directory and its one --peer");
        config.options.plug_pull_directory = config.options.directory;
    } else {
        PROMTACT_TRY_ASSIGN(
            const auto plan, gates::plan_gates(config.catalog, selected, config.gate_class));
        for (const gates::GateEntry* entry : plan)
            selected.emplace_back(entry->info->id);
        // The advice needs the disk's latency too.
        selected.insert(selected.end(), {"peer_network", "durable_write_file"});
    }
    for (const gates::GateEntry& entry : config.catalog) {
        if (entry.info->on_request && std::ranges::count(selected, entry.info->id) > 0)
            config.limit += 2 * gates::budget_of(*entry.info, config.gate_class);
    }
    return {};
}

} // namespace promtact::harness
