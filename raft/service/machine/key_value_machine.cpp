// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The machine of `promtactd`.
#include <utility>

#include <promtact/kv/snapshot_loader.hpp>

#include "machine/hosted_machine.hpp"

namespace promtact::service {
namespace {

class KeyValueMachine final : public HostedMachine {
  public:
    [[nodiscard]] std::string_view type() const override { return key_value_type; }

    Result<kv::Answer> apply(std::uint64_t index, std::span<const std::byte> command) override {
        return table_.apply(index, command);
    }
    void skip_to(std::uint64_t index) override { table_.skip_to(index); }
    std::size_t read(wire::Op op, const Query& query, wire::Response& response) const override {
        if (op == wire::Op::range) return scan(query, response);
        const auto value = table_.get(query.key);
        response.found = value.has_value();
        response.value = value.value_or("");
        return response.value.size();
    }

    [[nodiscard]] std::uint64_t applied() const override { return table_.applied(); }
    [[nodiscard]] Digest128 digest() const override { return table_.digest(); }
    [[nodiscard]] std::uint64_t used_bytes() const override {
        return table_.stored_bytes() + key_overhead_bytes * table_.keys();
    }
    [[nodiscard]] const kv::StateMachine& table() const override { return table_; }

    void begin_snapshot(Worker& /*worker*/) override { table_.begin_snapshot(); }
    Result<std::size_t> read_snapshot(std::span<std::byte> out) override {
        return table_.snapshot_done() ? std::size_t{0} : table_.read_snapshot(out);
    }
    void end_snapshot() override { table_.end_snapshot(); }

    Result<void> feed(std::span<const std::byte> bytes) override { return loader_.feed(bytes); }
    Result<void> finish_feeding() override {
        PROMTACT_TRY_ASSIGN(table_, std::exchange(loader_, {}).finish());
        return {};
    }

  private:
    std::size_t scan(const Query& query, wire::Response& response) const {
        const bool unlimited = query.limit == 0 || query.limit > wire::range_items_max;
        const std::uint32_t limit = unlimited ? wire::range_items_max : query.limit;
        const kv::ValueMap& items = table_.items();
        std::size_t bytes = 0;
        for (auto item = items.lower_bound(query.key); item != items.end(); ++item) {
            if (!query.end.empty() && item->key() >= query.end) break;
            response.more = response.items.size() == limit || bytes >= wire::range_bytes_max;
            if (response.more) break;
            response.items.push_back({std::string(item->key()), std::string(item->value())});
            bytes += item->key().size() + item->value().size() + 2 * sizeof(std::uint32_t);
        }
        return bytes;
    }

    kv::StateMachine table_{};
    kv::SnapshotLoader loader_{};
};

} // namespace

std::unique_ptr<HostedMachine> key_value_machine() {
    return std::make_unique<KeyValueMachine>();
}

} // namespace promtact::service
