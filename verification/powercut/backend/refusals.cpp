// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fstream>

#include <promtact/base/atomic_file.hpp>
#include <promtact/crash_model/candidates.hpp>

#include "refusals_internal.hpp"

namespace promtact::powercut {
namespace {

Error error_for(const crash_model::RefusedCall& call) {
    return {
        Errc::unsupported, 0,
        "the ptrace recorder refused " + call.what + ", so the program was not tested; " +
            call.remedy};
}

} // namespace

Result<void> Refusals::note(const std::vector<crash_model::RefusedCall>& calls, bool succeeded) {
    Result<void> result;
    for (const crash_model::RefusedCall& call : calls) {
        const std::string key = crash_model::path_pattern(call.what);
        Entry& entry = entries_.try_emplace(key, Entry{call}).first->second;
        if (loaded_.contains(key)) entry.shown = Shown::harmless;
        if (succeeded && !call.decisive) entry.shown = std::max(entry.shown, Shown::tolerated);
        if (entry.shown == Shown::nothing) result = error_for(call); // the last is the likeliest
    }
    return result;
}

Result<void> Refusals::save(const std::filesystem::path& file) const {
    std::string keys;
    for (const auto& [key, entry] : entries_)
        if (entry.shown == Shown::harmless) keys.append(key) += '\0';
    return keys.empty() ? Result<void>() : write_file_atomic(file, keys);
}

void Refusals::load(const std::filesystem::path& file) {
    std::ifstream keys(file);
    for (std::string key; std::getline(keys, key, '\0');)
        loaded_.insert(key);
}

void Refusals::note_accepted() {
    for (auto& [key, entry] : entries_)
        if (entry.shown == Shown::tolerated) entry.shown = Shown::harmless;
}

Result<std::string> Refusals::conclude() const {
    constexpr std::size_t shown_max = 4;
    std::map<std::string, std::string> by_remedy;
    for (const auto& [key, entry] : entries_) {
        if (entry.shown != Shown::harmless) return error_for(entry.call);
        if (by_remedy.size() < shown_max) by_remedy.emplace(entry.call.remedy, entry.call.what);
    }
    if (entries_.empty()) return std::string();
    std::string text = "the program went on after the ptrace recorder had refused these calls:";
    for (const auto& [remedy, what] : by_remedy)
        text += "\n  " + what + "; " + remedy;
    const std::size_t more = entries_.size() - by_remedy.size();
    return more == 0 ? text : text + "\n  and " + std::to_string(more) + " more";
}

} // namespace promtact::powercut
