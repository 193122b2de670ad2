// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The built-in workloads. A C++ node derives from ModelNode<StringMap, ...>, or from that of
// SetModel or ListAppendModel. A node in another language gets the JSON forms.
#pragma once

#include <any>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/result.hpp>
#include <promtact/sim/workload_type.hpp>

namespace promtact::sim {

/// The register workload with strings as its keys and values. Tests make the strings from the
/// workload's numbers, and a deployed node gets any bytes. Reply with the whole Request.
struct StringMap {
    static constexpr std::string_view name = "strings";
    struct Input {
        engine::ClientCommand command = engine::ClientCommand::read;
        std::string key{};
        std::string value{};                   // of a write or compare-and-set
        std::optional<std::string> expected{}; // of a compare-and-set; nullopt: the key is absent
        friend bool operator==(const Input&, const Input&) = default;
    };
    struct Output {
        std::optional<std::string> value{}; // of a read; nullopt: the key is absent
        bool swapped = false;               // of a compare-and-set
        friend bool operator==(const Output&, const Output&) = default;
    };
    static WorkloadType workload();
    /// The strings that stand for a request of the workload.
    static Input input_for(const engine::ClientOperation& request);
};

/// One set, initially empty. A read must return every element that was acknowledged before it.
struct SetModel {
    static constexpr std::string_view name = "set";
    struct Input {
        bool read = false;
        std::int64_t element = 0; // of an add; unique in the run
    };
    struct Output {
        std::vector<std::int64_t> elements{}; // of a read, in any order
    };
    static WorkloadType workload();
};

/// Transactions on lists, initially empty, checked at the workload's "consistency" level.
struct ListAppendModel {
    static constexpr std::string_view name = "list-append";
    struct Step {
        bool read = false;
        std::int64_t key = 0;
        std::int64_t element = 0; // of an append; unique in the run
    };
    struct Input {
        std::vector<Step> steps{};
    };
    struct Output {
        std::vector<std::vector<std::int64_t>> lists{}; // one for each read, in order
    };
    static WorkloadType workload();
};

/// For NodeOptions::workloads: the register, which is the default, then the two above.
std::vector<WorkloadType> built_in_workloads();

/// An operation in Jepsen's terms.
struct JsonRequest {
    std::string f{};     // "add", "read" or "txn"
    std::string value{}; // JSON text: 7, null or [["append",1,7],["r",2,null]]
};
/// Requires: `input` is the Input of one of the models above
JsonRequest to_json(const std::any& input);
/// The Output for NodeBase::reply_with(). value: that of the reply; nullptr if it has none.
/// Requires: as to_json(). Errors: format, saying what was expected
Result<std::any> output_from_json(const std::any& input, const JsonValue* value);
/// The reverse of to_json(). Errors: format
Result<std::any> input_from_json(std::string_view f, const JsonValue& value);
/// The reverse of output_from_json(). input: nullptr if another node received the request.
/// Errors: format, if the output does not fit
Result<std::string> output_to_json(const std::any* input, const std::any& output);

} // namespace promtact::sim
