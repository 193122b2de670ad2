// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/os/private_outputs.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/cli/outputs.hpp>

namespace promtact::harness {

Result<void>
may_write(const std::vector<OutputFile>& files, std::span<const std::filesystem::path> read) {
    note_inputs(read);
    std::vector<Output> outputs;
    outputs.reserve(files.size());
    for (const OutputFile& file : files)
        outputs.push_back({file.path, marked_with(file.mark)});
    return check_outputs(outputs, {.read = {read.begin(), read.end()}});
}

} // namespace promtact::harness
