// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdio>

#include <promtact/base/build_info.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/cli/command.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>

#include "platform.hpp"

namespace promtact::harness {

namespace {

constexpr std::string_view version_footer = R"(examples:
  promtact version
  promtact version --short
  promtact version --json

exit codes:
  0  printed
  2  bad flag
)";

std::string as_text(const BuildInfo& build) {
    const std::string_view note = build.dirty ? " (modified)" : "";
    return format_text(
        "promtact {}\nrevision    {}{}\nbuild       {}, {}\ncompiler    {}\nplatform    {}\n",
        build.version, build.commit, note, build.build_type, build.flags, build.compiler, platform);
}

std::string as_json(const BuildInfo& build) {
    JsonWriter json;
    json.field("schema", "promtact.version/1");
    json.field("version", build.version);
    json.field("revision", build.commit);
    json.field_bool("modified", build.dirty);
    json.field("build_type", build.build_type);
    json.field("flags", build.flags);
    json.field("compiler", build.compiler);
    json.field("platform", platform);
    return json.finish();
}

} // namespace

int run_version(std::span<const std::string> arguments) {
    bool only_version = false;
    bool json = false;
    FlagSet flags("promtact version", "print what this binary was built from");
    flags.flag("short", only_version, "print the version number alone");
    flags.flag("json", json, "print one JSON object");
    flags.footer(version_footer);
    if (const auto exit = flags.parse(arguments)) return *exit;
    if (json && only_version) return fail("version", "give --json or --short, not both", 2);
    const BuildInfo& build = build_info();
    const std::string text = json ? as_json(build) : as_text(build);
    std::fputs((only_version ? format_text("{}\n", build.version) : text).c_str(), stdout);
    return 0;
}

} // namespace promtact::harness
