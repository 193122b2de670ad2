// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The viewer's page of a run that the caller carries out.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include <promtact/base/text/json_writer.hpp>
#include <promtact/sim/session.hpp>

#include "timeline_internal.hpp"

namespace promtact::sim {

/// Collects what a Timeline lacks: the states of the nodes, and the changes of leader.
class ViewerPage {
  public:
    /// Call it after each step.
    void look_at(const Session& session);
    /// again: as for render_page(). divergence: how a replay differs from its recording, if it does
    std::string render(
        const std::string& protocol, const Case& run, const Timeline& timeline,
        const std::string& again, const std::string& divergence = {});

  private:
    /// The page holds each text once, and refers to it by this number.
    std::uint64_t number_of(const std::string& text);
    void write_rows(JsonWriter& json, const Timeline& timeline);

    std::unordered_map<std::string, std::uint64_t> numbers_{};
    std::vector<std::string> words_{};
    std::vector<std::array<std::uint64_t, 2>> last_{};    // by node: up, words
    std::vector<std::array<std::uint64_t, 4>> states_{};  // step, node, up, words
    std::vector<std::array<std::uint64_t, 2>> leaders_{}; // step, node or 0
};

} // namespace promtact::sim
