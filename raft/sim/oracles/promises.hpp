// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <optional>

#include <promtact/engine/invariant.hpp>
#include <promtact/raft/memory_store.hpp>
#include <promtact/raft/message.hpp>

namespace promtact::raft_sim {

/// S11: how a crash at the moment of sending would break what the message promises, if it would.
std::optional<engine::Broken> unkept_promise(const raft::Image& disk, const raft::Message& message);

} // namespace promtact::raft_sim
