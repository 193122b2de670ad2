// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as the records of a saved state. What is accepted is saved and read back unchanged.
#include <array>
#include <string>

#include <promtact/base/bytes.hpp>
#include <promtact/base/crc32c.hpp>
#include <promtact/crash_model/image.hpp>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace promtact;
    std::string bytes = "promtact-state/1\n";
    bytes.append(reinterpret_cast<const char*>(data), size);
    std::array<std::byte, 8> checksum{};
    store_le<std::uint64_t>(checksum, 0, crc32c(bytes_of(bytes)));
    const auto image = crash_model::decode(bytes.append(text_of(checksum)));
    if (!image) return 0;
    const std::string saved = crash_model::encode(image->tree);
    const auto again = crash_model::decode(saved);
    PROMTACT_ASSERT(again && crash_model::encode(again->tree) == saved);
    return 0;
}
