// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <thread>

#include <sched.h>

#include <fmt/format.h>

#include <promtact/base/env.hpp>
#include <promtact/base/numbers.hpp>

#include "shard_internal.hpp"

namespace promtact::sim {
namespace {

using MaybeNumber = std::optional<std::uint64_t>;

Error launcher_error(const std::string& text) {
    return {Errc::invalid_argument, 0, "--shard auto: " + text};
}

bool is_set(std::string_view name) {
    return !environment_value(name).value_or("").empty();
}

Result<std::uint64_t> launcher_number(std::string_view name, MaybeNumber fallback = {}) {
    if (!is_set(name)) {
        if (fallback) return *fallback;
        return launcher_error(fmt::format("{} is not set", name));
    }
    const auto number = parse_u64(*environment_value(name));
    if (number && *number <= UINT32_MAX) return *number;
    return launcher_error(fmt::format("{} must be a number from 0 to {}", name, UINT32_MAX));
}

Result<Shard>
ranked_shard(std::string_view rank, std::string_view size, MaybeNumber fallback = {}) {
    PROMTACT_TRY_ASSIGN(const std::uint64_t index, launcher_number(rank));
    PROMTACT_TRY_ASSIGN(const std::uint64_t count, launcher_number(size, fallback));
    if (index < count) return Shard{index, count};
    return launcher_error(fmt::format("{} is {}, but there are {} shards", rank, index, count));
}

/// --array=10-40:10 has the shards 0 to 3. A list such as 1,2,7 does not tell a task its position.
Result<Shard> slurm_array_shard() {
    PROMTACT_TRY_ASSIGN(const std::uint64_t id, launcher_number("SLURM_ARRAY_TASK_ID"));
    PROMTACT_TRY_ASSIGN(const std::uint64_t count, launcher_number("SLURM_ARRAY_TASK_COUNT"));
    PROMTACT_TRY_ASSIGN(const std::uint64_t first, launcher_number("SLURM_ARRAY_TASK_MIN", 0));
    PROMTACT_TRY_ASSIGN(const std::uint64_t step, launcher_number("SLURM_ARRAY_TASK_STEP", 1));
    if (count == 0 || step == 0)
        return launcher_error("SLURM_ARRAY_TASK_COUNT and SLURM_ARRAY_TASK_STEP must be positive");
    const std::uint64_t even_last = first + (count - 1) * step;
    PROMTACT_TRY_ASSIGN(
        const std::uint64_t last, launcher_number("SLURM_ARRAY_TASK_MAX", even_last));
    const bool even = last >= even_last && last - even_last < step;
    if (even && id >= first && id <= last && (id - first) % step == 0)
        return Shard{(id - first) / step, count};
    return launcher_error(fmt::format(
        "SLURM_ARRAY_TASK_ID {} is not one of {} evenly spaced tasks in {}-{}:{}; "
        "use --array=FIRST-LAST[:STEP] or --shard I/N",
        id, count, first, last, step));
}

Result<Shard> launcher_shard(MaybeNumber total) {
    std::optional<Shard> rank;
    if (is_set("OMPI_COMM_WORLD_RANK")) {
        PROMTACT_TRY_ASSIGN(rank, ranked_shard("OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE"));
    } else if (is_set("SLURM_STEP_NUM_TASKS")) {
        PROMTACT_TRY_ASSIGN(rank, ranked_shard("SLURM_PROCID", "SLURM_STEP_NUM_TASKS"));
    }
    if (is_set("SLURM_ARRAY_TASK_ID")) { // each task may start several ranks
        PROMTACT_TRY_ASSIGN(const Shard task, slurm_array_shard());
        const Shard inner = rank.value_or(Shard{});
        return Shard{task.index * inner.of + inner.index, task.of * inner.of};
    }
    if (rank) return *rank;
    if (!is_set("JOB_COMPLETION_INDEX")) {
        return launcher_error(
            "none of OMPI_COMM_WORLD_RANK (Open MPI), SLURM_ARRAY_TASK_ID (Slurm) and "
            "JOB_COMPLETION_INDEX (Kubernetes) is set; without a launcher use --shard I/N");
    }
    if (!total && !is_set("JOB_COMPLETIONS")) {
        return launcher_error("Kubernetes does not tell a pod the number of completions; "
                              "use --shard auto/N or set JOB_COMPLETIONS");
    }
    return ranked_shard("JOB_COMPLETION_INDEX", "JOB_COMPLETIONS", total);
}

} // namespace

Result<Shard> parse_shard(const std::string& text) {
    if (text == "auto") return launcher_shard({});
    const std::size_t slash = text.find('/');
    const auto index = parse_u64(text.substr(0, slash));
    const auto count = parse_u64(slash == std::string::npos ? "" : text.substr(slash + 1));
    if (count && index && *index < *count) return Shard{*index, *count};
    if (!count || !text.starts_with("auto/")) {
        return Error{
            Errc::invalid_argument, 0,
            "--shard \"" + text + "\" must be auto, auto/N, or I/N with I from 0 to N - 1"};
    }
    PROMTACT_TRY_ASSIGN(const Shard shard, launcher_shard(*count));
    if (shard.of == *count) return shard;
    return launcher_error(fmt::format("the launcher started {} shards, not {}", shard.of, *count));
}

std::string shard_path(std::string path, const Shard& shard, bool automatic) {
    constexpr std::string_view mark = "{shard}";
    const std::string index = std::to_string(shard.index);
    if (automatic && !path.empty() && path.find(mark) == std::string::npos) {
        const std::string extension = std::filesystem::path(path).extension().string();
        return path.substr(0, path.size() - extension.size()) + "." + index + extension;
    }
    for (auto at = path.find(mark); at != std::string::npos; at = path.find(mark))
        path.replace(at, mark.size(), index);
    return path;
}

std::uint64_t shard_cores() {
    std::uint64_t cores = std::thread::hardware_concurrency();
    if (const auto ranks = launcher_number("OMPI_COMM_WORLD_LOCAL_SIZE"); ranks && *ranks > 0)
        cores /= *ranks;
    cpu_set_t allowed;
    if (::sched_getaffinity(0, sizeof allowed, &allowed) == 0)
        cores = std::min(cores, static_cast<std::uint64_t>(CPU_COUNT(&allowed)));
    return std::max<std::uint64_t>(cores, 1);
}

} // namespace promtact::sim
