// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <filesystem>
#include <thread>
#include <utility>

#include <glob.h>

#include <promtact/base/numbers.hpp>
#include <promtact/base/os/env.hpp>
#include <promtact/base/text/format.hpp>

#include "command_common_internal.hpp"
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
        return launcher_error(format_text("{} is not set", name));
    }
    const auto number = parse_u64(*environment_value(name));
    if (number && *number <= UINT32_MAX) return *number;
    return launcher_error(format_text("{} must be a number from 0 to {}", name, UINT32_MAX));
}

Result<Shard>
ranked_shard(std::string_view rank, std::string_view size, MaybeNumber fallback = {}) {
    PROMTACT_TRY_ASSIGN(const std::uint64_t index, launcher_number(rank));
    PROMTACT_TRY_ASSIGN(const std::uint64_t count, launcher_number(size, fallback));
    if (index < count) return Shard{index, count};
    return launcher_error(format_text("{} is {}, but there are {} shards", rank, index, count));
}

/// The rank among the processes that mpirun, mpiexec or srun started. An MPI launcher may use srun
/// for its own daemons, so its variables come first.
Result<std::optional<Shard>> process_rank() {
    using Names = std::pair<std::string_view, std::string_view>;
    for (const auto& [rank, size] :
         {Names{"OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE"}, Names{"PMI_RANK", "PMI_SIZE"},
          Names{"SLURM_PROCID", "SLURM_STEP_NUM_TASKS"}}) {
        // A batch script has a SLURM_PROCID without being a step.
        if (!is_set(rank == "SLURM_PROCID" ? size : rank)) continue;
        PROMTACT_TRY_ASSIGN(const Shard shard, ranked_shard(rank, size));
        return std::optional(shard);
    }
    return std::optional<Shard>{};
}

/// What Slurm tells a task of an array.
struct ArrayTask {
    std::uint64_t id = 0;
    JobArray array{};
    std::uint64_t last = 0;
};

Result<ArrayTask> array_task() {
    PROMTACT_TRY_ASSIGN(const std::uint64_t id, launcher_number("SLURM_ARRAY_TASK_ID"));
    PROMTACT_TRY_ASSIGN(const std::uint64_t count, launcher_number("SLURM_ARRAY_TASK_COUNT"));
    PROMTACT_TRY_ASSIGN(const std::uint64_t first, launcher_number("SLURM_ARRAY_TASK_MIN", 0));
    PROMTACT_TRY_ASSIGN(const std::uint64_t step, launcher_number("SLURM_ARRAY_TASK_STEP", 1));
    if (count == 0 || step == 0)
        return launcher_error("SLURM_ARRAY_TASK_COUNT and SLURM_ARRAY_TASK_STEP must be positive");
    PROMTACT_TRY_ASSIGN(
        const std::uint64_t last,
        launcher_number("SLURM_ARRAY_TASK_MAX", first + (count - 1) * step));
    return ArrayTask{id, {first, step, count}, last};
}

bool has_task(const JobArray& array, std::uint64_t id) {
    return id >= array.first && (id - array.first) % array.step == 0 &&
           (id - array.first) / array.step < array.count;
}

/// The --out file with `index` for the shard's number.
std::string path_with(std::string path, const std::string& index, bool automatic) {
    constexpr std::string_view mark = "{shard}";
    if (automatic && !path.empty() && path.find(mark) == std::string::npos) {
        const std::string extension = std::filesystem::path(path).extension().string();
        return path.substr(0, path.size() - extension.size()) + "." + index + extension;
    }
    for (auto at = path.find(mark); at != std::string::npos; at = path.find(mark))
        path.replace(at, mark.size(), index);
    return path;
}

using IsOwn = std::function<bool(const SweepReport&)>;

/// The result of some shard of this sweep.
std::optional<SweepReport> earlier_result(const std::string& out, const IsOwn& is_own) {
    if (out.empty()) return std::nullopt;
    std::string escaped;
    for (const char c : out) {
        if (c == '*' || c == '?' || c == '[' || c == '\\') escaped += '\\';
        escaped += c;
    }
    glob_t matches{};
    std::optional<SweepReport> found;
    if (::glob(path_with(escaped, "[0-9]*", true).c_str(), 0, nullptr, &matches) == 0) {
        for (std::size_t i = 0; i < matches.gl_pathc && !(found && found->array); ++i) {
            if (!std::filesystem::is_regular_file(matches.gl_pathv[i])) continue;
            Result<SweepReport> kept = load_sweep(matches.gl_pathv[i]);
            if (kept && kept->merged.empty() && is_own(*kept)) found = *std::move(kept);
        }
    }
    ::globfree(&matches);
    return found;
}

/// --array=10-40:10 has the shards 0 to 3. A list such as 1,2,7 does not tell a task its position,
/// unless it repeats tasks of an earlier array. Each task may start several ranks.
Result<Placement>
array_placement(const Shard& rank, MaybeNumber total, const std::optional<SweepReport>& earlier) {
    PROMTACT_TRY_ASSIGN(const ArrayTask task, array_task());
    const auto place_in = [&](const JobArray& array) {
        const std::uint64_t index = (task.id - array.first) / array.step;
        return Placement{{index * rank.of + rank.index, array.count * rank.of}, array};
    };
    const JobArray& own = task.array;
    if (earlier && earlier->array) {
        const JobArray& whole = *earlier->array;
        const bool part = own.count < whole.count && has_task(whole, task.id) &&
                          has_task(whole, own.first) &&
                          task.last < whole.first + whole.count * whole.step;
        if (part && earlier->shard.of == whole.count * rank.of) return place_in(whole);
    }
    const std::uint64_t even_last = own.first + (own.count - 1) * own.step;
    if (task.last < even_last || task.last - even_last >= own.step || !has_task(own, task.id)) {
        return launcher_error(format_text(
            "SLURM_ARRAY_TASK_ID {} is not one of {} evenly spaced tasks in {}-{}:{}; "
            "use --array=FIRST-LAST[:STEP] or --shard I/N",
            task.id, own.count, own.first, task.last, own.step));
    }
    if (own.count == 1 && task.id > 1 && !total) {
        return launcher_error(format_text(
            "task {} is alone in its array, as after a resubmission, and no result at --out names "
            "the original array; use --shard I/N",
            task.id));
    }
    const Placement placement = place_in(own);
    if (!earlier || earlier->shard.of == placement.shard.of) return placement;
    return launcher_error(format_text(
        "this array has {} shards, but --out matches results of the same sweep in {}; "
        "repeat a shard with --shard I/{}, or remove them",
        placement.shard.of, earlier->shard.of, earlier->shard.of));
}

Result<Placement>
launcher_placement(MaybeNumber total, const std::string& out, const IsOwn& is_own) {
    PROMTACT_TRY_ASSIGN(const std::optional<Shard> rank, process_rank());
    if (is_set("SLURM_ARRAY_TASK_ID"))
        return array_placement(rank.value_or(Shard{}), total, earlier_result(out, is_own));
    if (rank) return Placement{*rank};
    if (!is_set("JOB_COMPLETION_INDEX")) {
        return launcher_error(
            "none of OMPI_COMM_WORLD_RANK (Open MPI), PMI_RANK (MPICH), SLURM_ARRAY_TASK_ID "
            "(Slurm) and JOB_COMPLETION_INDEX (Kubernetes) is set; without a launcher use "
            "--shard I/N");
    }
    if (!total && !is_set("JOB_COMPLETIONS")) {
        return launcher_error("Kubernetes does not tell a pod the number of completions; "
                              "use --shard auto/N or set JOB_COMPLETIONS");
    }
    PROMTACT_TRY_ASSIGN(
        const Shard shard, ranked_shard("JOB_COMPLETION_INDEX", "JOB_COMPLETIONS", total));
    return Placement{shard};
}

Result<Placement>
parse_placement(const std::string& text, const std::string& out, const IsOwn& is_own) {
    if (text == "auto") return launcher_placement({}, out, is_own);
    const std::size_t slash = text.find('/');
    const auto index = parse_u64(text.substr(0, slash));
    const auto count = parse_u64(slash == std::string::npos ? "" : text.substr(slash + 1));
    if (count && index && *index < *count) return Placement{{*index, *count}};
    if (!count || !text.starts_with("auto/")) {
        return usage_error(
            "--shard \"" + text + "\" must be auto, auto/N, or I/N with I from 0 to N - 1");
    }
    PROMTACT_TRY_ASSIGN(const Placement placement, launcher_placement(*count, out, is_own));
    if (placement.shard.of == *count) return placement;
    return launcher_error(format_text(
        "the launcher started {} shards, not {}; to repeat one, use --shard I/{}",
        placement.shard.of, *count, *count));
}

} // namespace

Result<Placement>
place_shard(const std::string& text, const std::string& out, const IsOwn& is_own) {
    PROMTACT_TRY_ASSIGN(const Placement placement, parse_placement(text, out, is_own));
    const std::string path = shard_path(out, placement.shard, text.starts_with("auto"));
    if (path == out || !std::filesystem::is_regular_file(path)) return placement;
    const Result<SweepReport> kept = load_sweep(path);
    if (!kept || !is_own(*kept) || kept->shard == placement.shard) return placement;
    return Error{
        Errc::exists, 0,
        format_text(
            "{} holds shard {}/{} of this sweep, and this is shard {}/{}; repeat a shard with "
            "--shard I/{}, or remove the old results",
            path, kept->shard.index, kept->shard.of, placement.shard.index, placement.shard.of,
            kept->shard.of)};
}

Result<Shard> parse_shard(const std::string& text) {
    PROMTACT_TRY_ASSIGN(const Placement placement, parse_placement(text, "", {}));
    return placement.shard;
}

std::string shard_path(std::string path, const Shard& shard, bool automatic) {
    return path_with(std::move(path), std::to_string(shard.index), automatic);
}

std::uint64_t shard_cores() {
    std::uint64_t cores = std::thread::hardware_concurrency();
    const auto ranks = launcher_number(
        is_set("OMPI_COMM_WORLD_LOCAL_SIZE") ? "OMPI_COMM_WORLD_LOCAL_SIZE" : "MPI_LOCALNRANKS");
    if (ranks && *ranks > 0) cores /= *ranks;
    return std::max<std::uint64_t>(cores, 1);
}

} // namespace promtact::sim
