// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <string>

#include <promtact/base/assert.hpp>
#include <promtact/base/host/block_counters.hpp>
#include <promtact/base/host/block_folder.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>

// Any text into the parsers of the kernel's files. What they return comes from the text, and
// neither further lines nor a task's name change it.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace promtact;
    const std::string text(reinterpret_cast<const char*>(data), size);
    const auto has = [&](const std::string& part) { return text.find(part) != std::string::npos; };
    PROMTACT_ASSERT(has(chosen_word(text)));
    PROMTACT_ASSERT(has(line_value(text, "key", ':').value_or("")));
    if (const auto number = number_in_column(text, size % 4))
        PROMTACT_ASSERT(has(std::to_string(*number)));
    if (const auto number = keyed_number(text, "key"))
        PROMTACT_ASSERT(keyed_number("keys 1\n" + text + "\nkey 2", "key") == number);
    if (const auto device = parse_device_number(text))
        PROMTACT_ASSERT(parse_device_number(to_string(*device)) == device);
    if (const auto counters = parse_block_counters(text))
        PROMTACT_ASSERT(parse_block_counters(" " + text + "\n") == counters);
    if (const auto task = parse_task_stat(text)) PROMTACT_ASSERT(has("(" + task->name + ")"));

    std::string line = "7 (" + text + ") S";
    for (int field = 4; field <= 52; ++field)
        line += " " + std::to_string(field);
    const auto named = parse_task_stat(line);
    PROMTACT_ASSERT(named.has_value());
    PROMTACT_ASSERT(named->name == text);
    PROMTACT_ASSERT(named->start_ticks == 22);
    return 0;
}
