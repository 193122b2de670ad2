// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: the kernel's ABI/testing/sysfs-class-net.
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/gates/gate.hpp>

namespace promtact::gates {

CarrierLosses read_carrier_losses(const std::filesystem::path& sys) {
    CarrierLosses losses;
    for (const std::string& name : list_directory(sys / "class/net").value_or({})) {
        if (const auto count = read_number(sys / "class/net" / name / "carrier_down_count"))
            losses[name] = *count;
    }
    return losses;
}

} // namespace promtact::gates
