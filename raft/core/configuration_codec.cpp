// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <string>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/raft/configuration_codec.hpp>

namespace promtact::raft {
namespace {

constexpr std::uint8_t auto_leave_flag = 1;

struct ConfigurationLayout {
    static constexpr std::size_t version = 0;
    static constexpr std::size_t flags = 1;
    static constexpr std::size_t zero = 2;
    static constexpr std::size_t counts = 4; // four of them, in the order of the sets
    static constexpr std::size_t members = 20;
};

Error corrupt_configuration(std::string what) {
    return {Errc::corrupt, 0, std::move(what)};
}

Result<void> check_head(std::span<const std::byte> bytes) {
    using L = ConfigurationLayout;
    if (bytes.empty()) return corrupt_configuration("configuration: nothing there");
    const auto version = load_le<std::uint8_t>(bytes, L::version);
    if (version != configuration_version) {
        return Error{
            Errc::format, 0,
            "configuration: version " + std::to_string(version) + " is not " +
                std::to_string(configuration_version)};
    }
    if (bytes.size() < L::members) {
        return corrupt_configuration(
            "configuration: " + std::to_string(bytes.size()) + " bytes are too few");
    }
    if (load_le<std::uint16_t>(bytes, L::zero) != 0)
        return corrupt_configuration("configuration: reserved bytes are not zero");
    return {};
}

std::uint32_t as_count(std::size_t size) {
    PROMTACT_ASSERT(size <= configuration_members_max);
    return static_cast<std::uint32_t>(size);
}

} // namespace

void encode(const Configuration& configuration, std::vector<std::byte>& out) {
    using L = ConfigurationLayout;
    PROMTACT_ASSERT(validate(configuration).has_value());
    const std::array sets{
        &configuration.voters, &configuration.outgoing, &configuration.learners,
        &configuration.learners_next};
    std::size_t members = 0;
    for (const auto* set : sets)
        members += set->size();
    const std::size_t begin = out.size();
    out.resize(begin + L::members + 8 * members);
    const auto bytes = std::span(out).subspan(begin);
    store_le<std::uint8_t>(bytes, L::version, configuration_version);
    store_le<std::uint8_t>(bytes, L::flags, configuration.auto_leave ? auto_leave_flag : 0);
    store_le<std::uint16_t>(bytes, L::zero, 0);
    std::size_t at = L::members;
    for (std::size_t i = 0; i < sets.size(); ++i) {
        store_le<std::uint32_t>(bytes, L::counts + 4 * i, as_count(sets[i]->size()));
        for (const NodeId id : *sets[i]) {
            store_le<std::uint64_t>(bytes, at, id);
            at += 8;
        }
    }
    PROMTACT_ASSERT(at == bytes.size());
}

Result<Configuration> decode_configuration(std::span<const std::byte> bytes) {
    using L = ConfigurationLayout;
    PROMTACT_TRY(check_head(bytes));
    const auto flags = load_le<std::uint8_t>(bytes, L::flags);
    if ((flags & ~auto_leave_flag) != 0)
        return Error{Errc::format, 0, "configuration: unknown flags " + std::to_string(flags)};
    Configuration made;
    made.auto_leave = flags == auto_leave_flag;
    std::size_t at = L::members;
    std::size_t counts_at = L::counts;
    for (auto* set : {&made.voters, &made.outgoing, &made.learners, &made.learners_next}) {
        const auto count = load_le<std::uint32_t>(bytes, counts_at);
        if (count > configuration_members_max || (bytes.size() - at) / 8 < count) {
            return corrupt_configuration(
                "configuration: byte " + std::to_string(counts_at) + " announces " +
                std::to_string(count) + " members");
        }
        set->resize(count);
        for (NodeId& id : *set) {
            id = load_le<std::uint64_t>(bytes, at);
            at += 8;
        }
        counts_at += 4;
    }
    PROMTACT_ASSERT(at <= bytes.size());
    if (at != bytes.size()) {
        return corrupt_configuration(
            "configuration: " + std::to_string(bytes.size() - at) + " bytes after the end");
    }
    if (auto valid = validate(made); !valid)
        return corrupt_configuration(std::move(valid).error().context);
    return made;
}

} // namespace promtact::raft
