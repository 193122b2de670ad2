// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A cluster file is either rejected with a position or survives a round trip.
#include <promtact/base/bytes.hpp>
#include <promtact/wire/cluster_file.hpp>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using promtact::wire::parse_cluster_file;
    const auto file =
        parse_cluster_file(promtact::text_of(std::as_bytes(std::span(data, size))), "f");
    PROMTACT_ASSERT(file || file.error().context.starts_with("f:"));
    PROMTACT_ASSERT(!file || *parse_cluster_file(to_json(*file), "f") == *file);
    return 0;
}
