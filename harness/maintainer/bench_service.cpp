// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact-maintainer bench-service: measures the key-value service, alone or beside etcd.
#include <chrono>
#include <cstdio>

#include <promtact/base/error_text.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/long_run.hpp>

#include "bench/service/comparison.hpp"
#include "commands/bench/bench_common.hpp"
#include "maintainer/commands.hpp"

namespace promtact::harness {
namespace {

constexpr std::string_view bench_service_footer =
    R"(Runs three members of each system on loopback, with their data below --directory and fsync
on. Each client has one connection to the leader and one request in flight. Overload, a
large key space and TLS are then measured for Promtact alone.

Targets: 5 times etcd's puts and linearizable gets, with a lower p99; at most 0.1 times its servers'
CPU time per put; at most 0.7 times its put p50 with one client; an idle node below 50 MiB; flat
memory under overload; with the large key space, 0.8 of a small one's rate of puts, in alternating
turns over whole snapshot cycles. A target is missed if it lies outside the ratio's 95 % interval.
The first etcd in PATH is used.

examples:
  promtact-maintainer bench-service --peer etcd --directory /var/tmp
  promtact-maintainer bench-service --basic --clients 256 --duration 2s

exit codes:
  0   no target was missed
  1   a target was missed, or the run failed
  2   bad flag
  77  etcd is not installed
)";

} // namespace

int run_bench_service(std::span<const std::string> arguments) {
    const std::string name = "bench-service";
    BenchCommon common;
    bench::ServiceOptions options;
    std::string peer = "none";
    std::uint64_t seconds = 6;
    FlagSet flags(
        "promtact-maintainer " + name,
        "Measures the key-value service, alone or compared with etcd.");
    add_bench_flags(flags, common);
    flags.choice("peer", peer, {"none", "etcd"}, "system to compare with");
    flags.number("clients", options.clients, 1, 1000, "concurrent clients");
    flags.duration(
        "duration", seconds, std::chrono::seconds{1}, 1, 600, "time per workload and system");
    flags.number("value-bytes", options.value_bytes, 1, 8192, "size of a value");
    flags.number("keys", options.keys, 1, 100'000'000, "size of the large key space");
    flags.flag("basic", options.basic, "skip overload, the large key space and TLS");
    flags.footer(bench_service_footer);
    if (const auto exit = flags.parse(arguments)) return *exit;
    if (const auto wrong = bench_contradiction(common)) return fail(name, *wrong, 2);
    if (!options.basic && options.keys * (options.value_bytes + 128) > (std::uint64_t{2} << 30)) {
        return fail(name, "--keys and --value-bytes need over 2 GiB per member; lower one", 2);
    }
    options.directory = common.directory;
    options.etcd = peer == "etcd";
    options.duration = std::chrono::seconds(seconds);
    options.progress = [](const std::string& step) {
        std::fprintf(stderr, "measuring %s\n", step.c_str());
    };

    const InterruptGuard interrupt; // so that the data directories are removed
    const Started started;
    const auto comparison = bench::compare_service(options);
    if (!comparison) {
        return fail(
            name, describe(comparison.error()),
            InterruptGuard::seen() ? exit_interrupted() : bench_exit_of(comparison.error()));
    }
    std::vector<gates::GateRecord> records{bench::service_record(*comparison, options)};
    records[0].run = maintainer_run(started, name, arguments, common.seed_value);
    return bench_conclude(
        name, common, std::move(records), bench::service_text(*comparison), started);
}

} // namespace promtact::harness
