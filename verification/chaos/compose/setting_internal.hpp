// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads a Compose document, and remembers what was read. Whatever was not is an omission, so no
// setting can be dropped by forgetting it.
#pragma once

#include <promtact/base/json_reader.hpp>
#include <promtact/compose/convert.hpp>

namespace promtact::compose {

struct Reading {
    JsonProblems problems{};
    std::vector<Omission> omissions{};
    std::set<const JsonValue*> opened{};  // its children are accounted for one by one
    std::set<const JsonValue*> settled{}; // with all that it contains
};

/// A value that may be absent or null. One of the wrong type is a problem, and reads as absent.
class Setting {
  public:
    Setting(Reading& reading, const JsonValue* value, std::string path = {})
        : reading_(&reading), value_(value), path_(std::move(path)) {}

    explicit operator bool() const { return value_ != nullptr && value_->kind != JsonKind::null; }
    /// Looks at the value without settling it.
    [[nodiscard]] const JsonValue& peek() const;
    Setting operator[](std::string_view name) const;
    [[nodiscard]] std::vector<Setting> members() const { return children(JsonKind::object); }
    [[nodiscard]] std::vector<Setting> items() const { return children(JsonKind::array); }

    // These settle the value.
    [[nodiscard]] std::string text() const;
    [[nodiscard]] std::vector<std::string> words() const;
    [[nodiscard]] bool flag() const;
    /// Also from digits in a string.
    [[nodiscard]] std::uint32_t number(std::uint32_t otherwise) const;
    void settle() const;
    void omit(std::string reason, Effect effect = Effect::changes_behaviour) const;

    /// Names a value that is honoured in part, and leaves its children to be read.
    void remark(std::string reason) const;
    void refuse(const std::string& message) const;
    /// Omits all below this that is not settled.
    void omit_the_rest() const;

  private:
    [[nodiscard]] bool has_kind(JsonKind kind) const;
    [[nodiscard]] std::vector<Setting> children(JsonKind kind) const;

    Reading* reading_;
    const JsonValue* value_;
    std::string path_;
};

/// Compose doubles each dollar sign in its output. This undoes that.
void restore_dollars(JsonValue& value, Reading& reading, const std::string& path = {});

} // namespace promtact::compose
