// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <sys/statvfs.h>

#include <promtact/base/sha256.hpp>
#include <promtact/gates/origin.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "unseen_flushes_internal.hpp"

namespace promtact::gates {
namespace {

constexpr const char* anonymous_mount_parameter = "mount_fingerprint";

} // namespace

void add_anonymous_mount(GateReport& report, const std::filesystem::path& directory) {
    struct statvfs facts {};
    if (::statvfs(directory.c_str(), &facts) == 0 && facts.f_fsid != 0) return;
    const Mount mount = inspect_storage(directory).mount;
    const std::string text = mount.filesystem + "\n" + mount.source + "\n" + mount.mount_point;
    report.parameters.push_back({anonymous_mount_parameter, to_hex(sha256(text)).substr(0, 16)});
}

void answer_unseen_flushes(GateRecord& writes, const GateRecord& cut) {
    // A cut that was made with the flushes on says nothing about a cache that now gets none.
    const bool withheld = !parameter_of(writes, withheld_flushes_parameter).empty();
    if (withheld && parameter_of(cut, withheld_flushes_parameter).empty()) return;
    if (writes.verdict != (withheld ? Verdict::fail : Verdict::unsupported)) return;
    if (cut.verdict != Verdict::pass || !parameter_of(writes, damaged_block_parameter).empty())
        return;
    if (parameter_of(writes, unseen_flushes_parameter).empty()) return;
    const std::string filesystem = origin_of(writes).filesystem;
    if (filesystem.empty() || filesystem != origin_of(cut).filesystem) return;
    if (parameter_of(writes, anonymous_mount_parameter) !=
        parameter_of(cut, anonymous_mount_parameter))
        return;
    writes.verdict = Verdict::pass;
    writes.reason.clear();
    writes.remedy.clear();
    const std::string before = parameter_of(writes, "flushes");
    const std::string after =
        std::string(withheld ? "not sent" : "not counted") + ", but a plug-pull test lost nothing";
    if (writes.summary.ends_with(before))
        writes.summary.replace(writes.summary.size() - before.size(), before.size(), after);
    for (Parameter& parameter : writes.parameters)
        if (parameter.name == "flushes") parameter.value = after;
}

} // namespace promtact::gates
