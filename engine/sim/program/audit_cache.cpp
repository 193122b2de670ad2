// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// An entry is a digest of its key and of the states of the inputs, followed by their paths, each
// after a zero byte. It is valid if it equals what would be stored now, so a torn entry or one of
// another audit needs no handling of its own.
#include <span>
#include <sstream>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/base/os/env.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/unique_fd.hpp>

#include "audit_cache_internal.hpp"
#include "run/user_cache_internal.hpp"

namespace promtact::sim::program {
namespace {

/// Keys share these files, which bounds the cache without any eviction.
constexpr std::uint64_t audit_cache_files = 1024;

} // namespace

AuditCacheEntry::AuditCacheEntry(const Options& options, const Digest128& transcripts)
    : key_(transcripts) {
    const std::filesystem::path directory = user_cache_directory("audits");
    const auto boot = read_boot_id();
    const auto executable = process::find_program(options.argv.front());
    std::error_code error;
    const std::filesystem::path working = std::filesystem::current_path(error);
    if (directory.empty() || !boot || !executable || error) return;

    const auto add = [this](std::string_view text) { key_.add(std::as_bytes(std::span(text))); };
    add(*boot); // stands for the host, its kernel and its device numbers
    add(to_hex(process::input_state("/proc/self/exe")));
    add(executable->native());
    add(working.native());
    key_.add<5>(
        {::geteuid(), ::getegid(), options.event_seconds, options.fresh_processes ? 1U : 0U,
         options.argv.size()});
    for (const std::string& word : options.argv)
        add(word);
    for (char** variable = environ; *variable != nullptr; ++variable)
        add(*variable);
    file_ = directory / std::to_string(key_.value().low % audit_cache_files);
}

std::string AuditCacheEntry::content(PassedAudit audit, const process::FileInputs& inputs) const {
    TraceHash hash = key_;
    hash.add<1>({audit.waits ? 1U : 0U});
    std::string paths;
    for (const auto& [path, state] : inputs) {
        hash.add(std::as_bytes(std::span(path)));
        hash.add<2>({state.high, state.low});
        paths.append(1, '\0').append(path);
    }
    return to_hex(hash.value()) + paths;
}

std::optional<PassedAudit> AuditCacheEntry::load() const {
    if (file_.empty()) return std::nullopt;
    const auto stored = read_text_file(file_, Bytes{8U << 20U});
    if (!stored) return std::nullopt;
    process::FileInputs inputs;
    std::istringstream fields(*stored);
    for (std::string field; std::getline(fields, field, '\0');)
        if (field.starts_with('/')) inputs[field] = process::input_state(field);
    for (const PassedAudit audit : {PassedAudit{.waits = false}, PassedAudit{.waits = true}})
        if (*stored == content(audit, inputs)) return audit;
    return std::nullopt;
}

void AuditCacheEntry::store(PassedAudit audit, const process::FileInputs& inputs) const {
    if (file_.empty() || inputs.empty()) return;
    std::error_code ignored;
    std::filesystem::create_directories(file_.parent_path(), ignored);
    constexpr int flags = O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    const UniqueFd file(::open(file_.c_str(), flags, 0600));
    if (!file) return;
    const std::string text = content(audit, inputs);
    static_cast<void>(write_all(file.get(), std::as_bytes(std::span(text)), file_.native()));
}

} // namespace promtact::sim::program
