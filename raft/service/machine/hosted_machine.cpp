// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "machine/hosted_machine.hpp"

#include <algorithm>

#include <promtact/base/numbers.hpp>

namespace promtact::service {

std::unique_ptr<HostedMachine> new_machine(const MachineType& type) {
    return type.name == key_value_type ? key_value_machine() : application_machine(type);
}

bool is_machine_name(std::string_view name) {
    const auto allowed = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '_' || c == '.';
    };
    return !name.empty() && name.size() <= 64 && std::ranges::all_of(name, allowed);
}

Result<void> validate(const MachineType& type) {
    const auto wrong = [&type](const char* why) {
        return Error{
            Errc::invalid_argument, 0,
            "the state machine type " + promtact::detail::quoted(type.name) + why};
    };
    if (!is_machine_name(type.name))
        return wrong(" must be 1 to 64 letters, digits, '-', '_' and '.'");
    if (type.name == key_value_type && type.make) return wrong(" is built in; choose another name");
    if (type.name != key_value_type && !type.make) return wrong(" has no function `make`");
    return {};
}

Error other_machine(const std::string& what, std::string_view theirs, std::string_view ours) {
    PROMTACT_ASSERT(theirs != ours);
    const std::string name(is_machine_name(theirs) ? theirs : "?");
    return {
        Errc::refused, 0,
        what + " has the state machine \"" + name + "\", but this program runs \"" +
            std::string(ours) + "\""};
}

} // namespace promtact::service
