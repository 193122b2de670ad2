// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "bench/service/comparison.hpp"

#include <promtact/gates/temp_directory.hpp>

namespace promtact::harness::bench {
namespace {

constexpr int rounds = 12;
constexpr std::uint64_t small_keys = 10'000;
constexpr std::uint64_t large_snapshot_cycles = 2;
constexpr std::chrono::milliseconds large_turn{500};

// Writes every key once. That is also the warm-up.
Load fill_of(const ServiceOptions& options, std::uint64_t keys) {
    return {
        .clients = 64, .keys = std::min(keys, options.keys), .value_bytes = options.value_bytes};
}

class Comparer {
  public:
    Comparer(const ServiceOptions& options, std::filesystem::path directory)
        : options_(options), directory_(std::move(directory)) {}

    Result<ServiceComparison> run() {
        PROMTACT_TRY_ASSIGN(ours_, start_promtact(directory_ / "plain", false));
        if (options_.etcd) {
            PROMTACT_TRY_ASSIGN(result_.etcd_version, etcd_version());
            PROMTACT_TRY_ASSIGN(etcd_, start_etcd(directory_));
            PROMTACT_TRY(run_load(*etcd_, fill_of(options_, small_keys)));
        }
        result_.idle_bytes = ours_->usage().resident_bytes;
        PROMTACT_TRY(small_state("", options_.duration));
        etcd_.reset();
        if (options_.basic) return result_;
        PROMTACT_TRY(overload());
        PROMTACT_TRY(large_state());
        ours_.reset();
        PROMTACT_TRY_ASSIGN(ours_, start_promtact(directory_ / "tls", true));
        PROMTACT_TRY(small_state("tls_", options_.duration / 2));
        return result_;
    }

  private:
    // The systems take turns in the order AB BA AB BA, so that drift of the host affects both.
    Result<void> measure(const std::string& name, Load load) {
        options_.progress(name);
        ServiceRow row{name, load};
        if (!etcd_) {
            PROMTACT_TRY_ASSIGN(row.ours, run_load(*ours_, load));
        } else {
            row.etcd.emplace();
            load.duration /= rounds;
            for (int turn = 0; turn < 2 * rounds; ++turn) {
                const bool ours = turn % 4 == 0 || turn % 4 == 3;
                PROMTACT_TRY_ASSIGN(const LoadResult part, run_load(ours ? *ours_ : *etcd_, load));
                (ours ? row.ours : *row.etcd).merge(part);
                (ours ? row.our_turns : row.etcd_turns).push_back(part);
            }
        }
        result_.rows.push_back(std::move(row));
        return {};
    }

    Result<void> puts_and_gets(const std::string& prefix, Load load) {
        load.clients = options_.clients;
        PROMTACT_TRY(measure(prefix + "put", load));
        load.write = false;
        return measure(prefix + "get", load);
    }

    Result<void> small_state(const std::string& prefix, std::chrono::nanoseconds duration) {
        Load load = fill_of(options_, small_keys);
        PROMTACT_TRY(run_load(*ours_, load));
        load.duration = duration;
        load.clients = 1;
        if (options_.clients > 1) PROMTACT_TRY(measure(prefix + "put_single", load));
        return puts_and_gets(prefix, load);
    }

    // A second cluster with a small state is the reference for the puts.
    Result<void> large_state() {
        Load load = fill_of(options_, options_.keys);
        PROMTACT_TRY(measure("large_fill", load));
        PROMTACT_TRY_ASSIGN(const auto small, start_promtact(directory_ / "small", false));
        ServiceRow reference{"small_put", fill_of(options_, small_keys)};
        PROMTACT_TRY(run_load(*small, reference.load));
        load.clients = reference.load.clients = options_.clients;
        load.duration = options_.duration / 2;
        ServiceRow large{"large_put", load};
        options_.progress("large_put and small_put");
        PROMTACT_TRY(alternate_over_snapshots(
            large, [&](const Load& turn) { return run_load(*ours_, turn); }, reference,
            [&](const Load& turn) { return run_load(*small, turn); }));
        result_.rows.push_back(std::move(large));
        result_.rows.push_back(std::move(reference));
        load.write = false;
        return measure("large_get", load);
    }

    // Keeps 8 times the default queue capacity in flight and never backs off.
    Result<void> overload() {
        options_.progress("overload");
        Load load = fill_of(options_, small_keys);
        load.depth = 128;
        load.duration = options_.duration;
        // Memory rises with the log until a snapshot compacts it, every 16 MiB. Peaks are only
        // comparable if each period spans several of those cycles.
        load.done_min = (std::uint64_t{48} << 20) / (load.value_bytes + 64);
        for (int period = 0; period < 2; ++period) {
            PROMTACT_TRY_ASSIGN(result_.overload.emplace_back(), run_load(*ours_, load));
        }
        return {};
    }

    const ServiceOptions& options_;
    std::filesystem::path directory_;
    std::unique_ptr<Service> ours_{};
    std::unique_ptr<Service> etcd_{};
    ServiceComparison result_{};
};

} // namespace

Result<void> alternate_over_snapshots(
    ServiceRow& large, const RunTurn& run_large, ServiceRow& small, const RunTurn& run_small) {
    Load turn = large.load;
    Load reference = small.load;
    turn.duration = reference.duration = large_turn;
    turn.whole_snapshots = true; // or a snapshot would be written in the other cluster's time
    bool counting = false;
    for (auto left = std::chrono::hours(1) / large_turn; left > 0; --left) {
        PROMTACT_TRY_ASSIGN(const LoadResult part, run_large(turn));
        turn.first += part.done;
        if (!counting) {
            counting = part.snapshot_cycles > 0;
            continue;
        }
        large.ours.merge(part);
        PROMTACT_TRY_ASSIGN(const LoadResult other, run_small(reference));
        small.ours.merge(other);
        large.our_turns.push_back(part);
        small.our_turns.push_back(other);
        if (part.snapshot_cycles > 0 && large.ours.snapshot_cycles >= large_snapshot_cycles &&
            large.ours.elapsed >= large.load.duration) {
            return {};
        }
    }
    return Error{Errc::timeout, 0, "the leader wrote too few snapshots in an hour"};
}

Result<ServiceComparison> compare_service(const ServiceOptions& options) {
    PROMTACT_TRY(gates::reap_stale(options.directory));
    PROMTACT_TRY_ASSIGN(const auto scratch, gates::TempDirectory::create(options.directory));
    return Comparer(options, scratch.path()).run();
}

} // namespace promtact::harness::bench
