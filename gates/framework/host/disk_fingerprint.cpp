// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <string>

#include <promtact/base/os/read_file.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/disk_fingerprint.hpp>

namespace promtact::gates {

std::string disk_fingerprint(const StorageFacts& disk, const SystemRoots& roots) {
    const std::filesystem::path folder = std::filesystem::path(roots.sys) / "block" / disk.device;
    for (const char* name :
         {"wwid", "device/wwid", "dm/uuid", "md/uuid", "serial", "device/serial"}) {
        const std::string id = read_text_file(folder / name, Bytes{4096}).value_or({});
        if (strings::trimmed(id).empty()) continue;
        const std::string size = std::to_string(disk.size_bytes.value_or(0));
        return to_hex(sha256(id + "\n" + disk.model + "\n" + size)).substr(0, 8);
    }
    return {};
}

} // namespace promtact::gates
