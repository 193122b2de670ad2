// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/witness_file.hpp"

#include <utility>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/log.hpp>

namespace promtact::service {
namespace {

constexpr std::size_t witness_slot_bytes = 8192;

} // namespace

wire::Instance WitnessFile::owner() const {
    const Identity& identity = directory_.identity();
    return {identity.member, identity.instances.at(identity.member)};
}

wire::Report WitnessFile::load() {
    const std::string bytes = directory_.host().read_file(path_).value_or("");
    wire::Report newest;
    for (std::size_t at = 0; at < bytes.size(); at += witness_slot_bytes) {
        const auto frame = wire::parse_frame(bytes_of(bytes).subspan(at));
        if (!frame || !*frame) continue;
        wire::Report slot = wire::decode_report((*frame)->payload).value_or({});
        if (slot.instances == std::vector{owner()} && slot.process > newest.process)
            newest = std::move(slot);
    }
    generation_ = newest.process;
    return newest;
}

void WitnessFile::save(wire::Report content) {
    PROMTACT_ASSERT(!pending_);
    if (content == saved_ && warning_.empty() && directory_.host().exists(path_)) return;
    saved_ = content;
    content.instances = {owner()};
    content.process = generation_ + 1;
    wire::Bytes slot;
    wire::encode(content, slot);
    PROMTACT_ASSERT(slot.size() <= witness_slot_bytes);
    slot.resize(witness_slot_bytes);
    pending_ = directory_.host().overwrite(
        path_, content.process % 2 * witness_slot_bytes, std::string(text_of(slot)));
}

bool WitnessFile::settle(bool wait) {
    if (!pending_) return true;
    const std::optional<Result<void>> written = pending_(wait);
    if (!written) return false;
    pending_ = nullptr;
    if (*written) {
        ++generation_;
        warning_.clear();
        return true;
    }
    const std::string problem =
        "cannot record the peers' positions, so a rollback may go unnoticed";
    const std::string reason = describe(written->error());
    if (warning_.empty()) log_event(LogLevel::warn, problem, {{"reason", reason}});
    warning_ = problem + ": " + reason;
    return true;
}

} // namespace promtact::service
