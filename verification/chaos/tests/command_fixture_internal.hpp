// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs `promtact chaos` as a user does.
#pragma once

#include <gmock/gmock.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>

#include "fixture_internal.hpp"
#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::chaos {

using testing::HasSubstr;
using Words = std::vector<std::string>;

// A node that leaves a daemon behind in another session, and records its starts and heartbeats.
inline constexpr std::string_view node_script = R"sh(
    setsid sh -c 'while :; do echo >>"$0/beats"; sleep 0.02; done' "$1" &
    echo "$2 $3" >>"$1/starts"; wait)sh";

// A client whose store is one file per key in the directory $2. $1 runs before each write.
inline constexpr std::string_view client_script = R"sh(
    while read -r line; do
      key=${line#*'"key": "'}; file="$2/key-${key%%\"*}"; value=null
      case $line in
        *'"write"'*) value=${line#*'"value": '}; value=${value%%,*}
          eval "$1"; echo $value >"$file";;
        *'"read"'*) [ ! -e "$file" ] || read -r value <"$file";;
        *'"open"'*) ;;
        *) echo '{"type": "fail"}'; continue;;
      esac
      echo "{\"type\": \"${type:-ok}\", \"value\": $value}"
    done)sh";

inline std::string text_of(const std::filesystem::path& file) {
    return read_text_file(file, Bytes{64U << 20}).value_or("");
}

class ChaosCommand : public LeavesNothing {
  protected:
    void TearDown() override {
        EXPECT_TRUE(eventually([&] { return processes() == 0; }));
        LeavesNothing::TearDown();
    }
    // Nodes share only the output directory with the host, so the scenario's directory becomes it.
    void share_directory() {
        out = directory.path();
        EXPECT_TRUE(write_file_atomic(directory / ".promtact-chaos", ""));
    }
    // Every process of a run inherits the variable that command() sets.
    // With `status`, only those whose /proc/PID/stat contains it.
    int processes(const std::string& status = "") const {
        int count = 0;
        const Words names = *list_directory("/proc");
        for (const std::string& name : names) {
            if (text_of("/proc/" + name + "/environ").find(out) == std::string::npos) continue;
            count += text_of("/proc/" + name + "/stat").find(status) != std::string::npos ? 1 : 0;
        }
        return count;
    }
    process::Options command(Words words) const {
        words.insert(words.begin(), {test_build_path("bin/promtact-chaos"), "-yes-really"});
        return {.argv = words, .environment = {"TEST_RUN=" + out}, .log = directory / "log"};
    }
    Words scenario(const std::string& faults, const std::string& on_write = ":", int steps = 30) {
        EXPECT_TRUE(write_file_atomic(directory / "node.sh", node_script));
        EXPECT_TRUE(write_file_atomic(directory / "client.sh", client_script));
        const std::string text = R"({"seed": "1", "nodes": 2, "tick": "10ms",
            "workload": {"clients": 1}, "cluster": {"peer": "{id}@{address}",
            "command": ["sh", "node.sh", "{data}", "{id}", "{peers}"],
            "ready": {"command": ["test", "-e", "{data}/beats"], "timeout": ")" +
                                 patience + R"("},
            "client": {"timeout": "500ms", "minOperations": 20, "command": ["sh", "client.sh", ")" +
                                 on_write + R"(", "{data}/.."]}}, "faults": [)" + faults +
                                 R"(], "steps": )" + std::to_string(steps) + "}";
        EXPECT_TRUE(write_file_atomic(directory / "s.json", text));
        return {"-c", directory / "s.json", "--out", out};
    }
    // `fields` follow the seed and the tick of 10 ms.
    Words custom(const std::string& fields) {
        Words words = scenario("");
        const std::string text = R"({"seed": "1", "tick": "10ms", )" + fields + "}";
        EXPECT_TRUE(write_file_atomic(directory / "s.json", text));
        return words;
    }
    static Words shell(Words words, const std::string& script) {
        words.insert(words.end(), {"--", "bash", "-c", script});
        return words;
    }
    Words example(const std::string& name) const {
        return {"-c", test_source_path("examples/chaos/" + name + ".json"), "--out", out};
    }
    void expect(const Words& words, int code, const Words& texts) const {
        const auto ran = process::run(command(words), {.timeout = std::chrono::seconds(120)});
        ASSERT_TRUE(ran) << describe(ran.error());
        EXPECT_EQ(ran->exit_code, code) << ran->out << ran->err;
        for (const std::string& text : texts)
            EXPECT_THAT(ran->out + ran->err, HasSubstr(text));
    }
    JsonValue report() const { return *read_json(text_of(out + "/report.json"), "report.json"); }
    int check_history() const {
        return process::run(
                   {.argv = {test_build_path("bin/promtact"), "check", out + "/history.edn"}})
            ->exit_code;
    }

    std::string patience = "30s";
    test_support::TemporaryDirectory directory;
    std::string out = directory / "out $(it's) {id}";
};

} // namespace promtact::chaos
