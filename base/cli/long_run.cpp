// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/private_outputs.hpp>
#include <promtact/harness/long_run.hpp>
#include <promtact/harness/outputs.hpp>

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
