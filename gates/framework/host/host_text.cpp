// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

#include <promtact/base/host/kernel_text.hpp>

#include "host_text_internal.hpp"

namespace promtact::gates {

std::string fact_or_unknown(const std::filesystem::path& path) {
    const std::string text = read_trimmed(path).value_or("");
    return text.empty() ? "unknown" : text;
}

// arm64 lists the fields of MIDR_EL1 instead of names.
std::string cpu_vendor_of(std::string_view cpuinfo) {
    constexpr std::string_view implementers = "0x41=ARM\n0x46=Fujitsu\n0x48=HiSilicon\n0x4e="
                                              "NVIDIA\n0x51=Qualcomm\n0x61=Apple\n0xc0=Ampere";
    const auto code = line_value(cpuinfo, "CPU implementer", ':');
    if (!code) return line_value(cpuinfo, "vendor_id", ':').value_or("unknown");
    return line_value(implementers, *code, '=').value_or("implementer " + *code);
}

std::string cpu_model_of(std::string_view cpuinfo) {
    constexpr std::string_view arm_parts =
        "0xd08=Cortex-A72\n0xd0b=Cortex-A76\n0xd0c=Neoverse-N1\n0xd40=Neoverse-V1\n0xd49=Neoverse-"
        "N2\n0xd4f=Neoverse-V2";
    const auto part = line_value(cpuinfo, "CPU part", ':');
    if (!part) return line_value(cpuinfo, "model name", ':').value_or("unknown");
    const std::string vendor = cpu_vendor_of(cpuinfo);
    return vendor + " " +
           line_value(vendor == "ARM" ? arm_parts : "", *part, '=').value_or("part " + *part);
}

} // namespace promtact::gates
