// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact wal: one verb each to look at, mend, move and measure a write-ahead log.
#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <optional>

#include <sys/resource.h>

#include <promtact/cli/command.hpp>

#include "wal_verbs.hpp"

namespace promtact::harness {
namespace {

constexpr std::string_view wal_usage =
    R"(Creates, inspects, repairs, exports and benchmarks write-ahead logs.

examples:
  promtact wal verify /data/log
  promtact wal export /data/log > log.jsonl

usage:
  promtact wal create <directory>            creates an empty log
  promtact wal append <directory>            adds records, durably, and prints their LSNs
  promtact wal verify <directory>            checks the log and explains any damage
  promtact wal stat <directory>              counts segments, frames and records
  promtact wal dump <directory>              lists segments, frames and records
  promtact wal repair <directory>            shows a repair plan; applies it with a flag
  promtact wal export <directory>            writes the records as JSON Lines
  promtact wal import <directory>            creates a log from an export
  promtact wal migrate <file> <directory>    converts a file in an older format
)"
#ifdef PROMTACT_KERNEL
    "  promtact wal bench [flags]                 compares appends with a bare program and fio\n"
#endif
    "\n`promtact wal <verb> -h` lists the flags. A log that a program has open is reported busy.\n";

struct WalVerb {
    std::string_view name{};
    int (*run)(std::span<const std::string> words) = nullptr;
};

constexpr auto wal_verbs = std::to_array<WalVerb>({
    {"create", wal_create},
    {"append", wal_append},
    {"verify", wal_verify},
    {"stat", wal_stat},
    {"dump", wal_dump},
    {"repair", wal_repair},
    {"export", wal_export},
    {"import", wal_import},
    {"migrate", wal_migrate},
#ifdef PROMTACT_KERNEL
    {"bench", wal_bench},
#endif
});

/// The log treats EFBIG as a full disk. A blocked SIGXFSZ stays pending and tells them apart.
void watch_file_size_limit() {
    sigset_t signals{};
    ::sigemptyset(&signals);
    ::sigaddset(&signals, SIGXFSZ);
    ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

/// RLIMIT_FSIZE, if it caused the error.
std::optional<rlim_t> exceeded_file_size_limit(const Error& error) {
    rlimit limit{};
    sigset_t pending{};
    if (::getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY ||
        ::sigpending(&pending) != 0)
        return std::nullopt;
    const bool signalled = ::sigismember(&pending, SIGXFSZ) == 1 &&
                           (error.code == Errc::no_space || error.sys_errno == EFBIG);
    // The kernel shortens a write that crosses the limit, and O_DIRECT rejects the odd length.
    const bool shortened = error.sys_errno == EINVAL && limit.rlim_cur % wal::block_bytes != 0 &&
                           limit.rlim_cur < wal::segment_bytes_max;
    return signalled || shortened ? std::optional(limit.rlim_cur) : std::nullopt;
}

} // namespace

int wal_exit(Errc code) noexcept {
    switch (code) {
    case Errc::invalid_argument:
        return 2;
    case Errc::busy:
    case Errc::refused:
    case Errc::format:
    case Errc::exists:
    case Errc::out_of_range:
    case Errc::no_space:
        return 3;
    case Errc::corrupt:
    case Errc::io:
    case Errc::short_write:
    case Errc::poisoned:
        return 7;
    case Errc::denied:
    case Errc::unsupported:
        return 77;
    default:
        return 1;
    }
}

int wal_fail(const char* verb, const Error& error) {
    if (const auto limit = exceeded_file_size_limit(error)) {
        std::fprintf(
            stderr,
            "promtact wal %s: a file would exceed the size limit of %llu bytes; raise RLIMIT_FSIZE "
            "(ulimit -f)\n",
            verb, static_cast<unsigned long long>(*limit));
        return wal_exit(Errc::no_space);
    }
    const char* const hint = error.sys_errno == EROFS
                                 ? "; it is mounted read-only: a log there can be inspected and "
                                   "exported, but not created or changed"
                                 : "";
    std::fprintf(stderr, "promtact wal %s: %s%s\n", verb, describe(error).c_str(), hint);
    // A log that stopped for lack of space is full, not damaged.
    const bool full = errc_from_errno(error.sys_errno) == Errc::no_space;
    return wal_exit(full ? Errc::no_space : error.code);
}

int wal_fail(const char* verb, const Error& error, const WalAccess& access) {
    const int exit = wal_fail(verb, error);
    if (error.code == Errc::denied)
        std::fprintf(stderr, "promtact wal %s: %s\n", verb, wal_denied_words(access).c_str());
    return exit;
}

wal::TextSink wal_stdout() {
    return [](std::string_view text) -> Result<void> {
        if (std::fwrite(text.data(), 1, text.size(), stdout) == text.size()) return {};
        return Error::from_errno(errno, "write to standard output");
    };
}

int run_wal(std::span<const std::string> arguments) {
    watch_file_size_limit();
    const std::string first = arguments.empty() ? "" : arguments.front();
    const auto* verb = std::ranges::find(wal_verbs, first, &WalVerb::name);
    if (verb != wal_verbs.end()) return verb->run(arguments.subspan(1));
    const bool help = first == "-h" || first == "-help" || first == "--help" || first == "help";
    if (!help && !first.empty())
        std::fprintf(stderr, "promtact wal: unknown verb \"%s\"\n", first.c_str());
    std::fputs(std::string(wal_usage).append(wal_exits).c_str(), help ? stdout : stderr);
    return help ? 0 : 2;
}

} // namespace promtact::harness
