// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The built promtact-probe on this kernel: complete, quick, honest about what it may not see, and
// gone without a trace.
#include <algorithm>
#include <filesystem>
#include <sstream>

#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/netns/leak_audit.hpp>

#include "testing/process.hpp"

namespace promtact::harness::testing {
namespace {

namespace fs = std::filesystem;
using ::testing::AllOf;
using ::testing::AnyOf;
using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::Eq;
using ::testing::Gt;
using ::testing::HasSubstr;
using ::testing::Lt;

Launch probe(std::vector<std::string> flags) {
    Launch launch{.program = built("promtact"), .argv = {"promtact-probe"}};
    launch.argv.insert(launch.argv.end(), flags.begin(), flags.end());
    return launch;
}

Finish finish_of(const Launch& launch) {
    Result<Finish> finish = run(launch);
    EXPECT_TRUE(finish.has_value()) << describe(finish.error());
    return finish ? *std::move(finish) : Finish{};
}

/// The facts of a JSON report, by "section.name".
class Facts {
  public:
    explicit Facts(const std::string& json) {
        auto document = read_json(json, "report");
        EXPECT_TRUE(document.has_value()) << json;
        if (document) document_ = *std::move(document);
    }
    std::string of(std::string_view section, std::string_view name, std::string_view field) const {
        const JsonValue* facts = document_.find("facts");
        if (facts == nullptr) return "no facts";
        for (const JsonValue& fact : facts->children) {
            if (fact.find("section")->text == section && fact.find("name")->text == name)
                return fact.find(field)->text;
        }
        return "no such fact";
    }
    std::string answer(std::string_view section, std::string_view name) const {
        return of(section, name, "answer");
    }
    std::string verdict() const { return document_.find("verdict")->text; }

  private:
    JsonValue document_{};
};

Facts facts_of(const Launch& launch) {
    return Facts(finish_of(launch).out);
}

TEST(Probe, AnswersEveryQuestionOfTheGates) {
    const Facts facts = facts_of(probe({"-json", "-directory", "/"}));

    for (const auto& [section, name] : std::vector<std::pair<const char*, const char*>>{
             {"kernel", "release"},
             {"kernel", "io_uring_enabled"},
             {"privileges", "CAP_NET_ADMIN"},
             {"io_uring", "setup"},
             {"storage", "direct_io"},
             {"storage", "direct_io_alignment"},
             {"storage", "atomic_writes"},
             {"storage", "write_cache"},
             {"hardware", "drive"},
             {"hardware", "link"},
             {"network", "namespace"},
             {"network", "veth"},
             {"network", "netem"},
             {"bpf", "program_xdp"},
             {"bpf", "program_tc"},
             {"bpf", "link_tcx"},
             {"bpf", "jit"},
             {"bpf", "btf"},
             {"devices", "loop_control"},
             {"gates", "uring_probe"},
             {"gates", "packet_fault"},
             {"cgroups", "mounted"}}) {
        EXPECT_THAT(facts.answer(section, name), AnyOf(Eq("yes"), Eq("no"), Eq("unknown")))
            << section << "." << name;
    }
}

TEST(Probe, AsNobodySaysWhatItLacks) {
    if (::geteuid() != 0) GTEST_SKIP() << "needs root, to become user 65534";
    Launch launch = probe({"-json", "-directory", "/"});
    launch.as_nobody = true;

    const Facts facts = facts_of(launch);

    EXPECT_EQ(facts.answer("privileges", "root"), "no");
    EXPECT_EQ(facts.answer("privileges", "CAP_NET_ADMIN"), "no");
    EXPECT_EQ(facts.answer("network", "namespace"), "no");
    EXPECT_THAT(facts.of("network", "namespace", "reason"), HasSubstr("CAP_SYS_ADMIN"));
    EXPECT_EQ(facts.answer("network", "veth"), "unknown"); // grey, not green and not red
    EXPECT_EQ(facts.answer("gates", "uring_probe"), "no"); // it cannot create its file in /
    EXPECT_EQ(facts.answer("gates", "crash_images"), "yes");
    EXPECT_EQ(facts.answer("gates", "packet_fault"), "no");
    EXPECT_THAT(facts.of("gates", "packet_fault", "reason"), HasSubstr("denied"));
    EXPECT_EQ(facts.answer("bpf", "program_xdp"), "unknown");
    EXPECT_EQ(facts.answer("storage", "writable"), "no");
    EXPECT_THAT(facts.of("storage", "writable", "reason"), HasSubstr("EACCES"));
    EXPECT_EQ(facts.answer("storage", "direct_io"), "unknown");
}

TEST(Probe, UnderASeccompFilterIsDeniedAndSaysSo) {
    Launch launch = probe({"-json", "-directory", "/tmp"});
    launch.io_uring_errno = EPERM;

    const Finish finish = finish_of(launch);
    const Facts facts(finish.out);

    EXPECT_EQ(finish.exit, 1);
    EXPECT_EQ(facts.verdict(), "fail");
    EXPECT_EQ(facts.answer("io_uring", "setup"), "no");
    EXPECT_THAT(facts.of("io_uring", "setup", "reason"), HasSubstr("seccomp"));
    EXPECT_EQ(facts.answer("privileges", "no_seccomp_filter"), "no");

    launch.io_uring_errno.reset(); // the same question without the filter
    EXPECT_EQ(facts_of(launch).answer("io_uring", "setup"), "yes");
}

/// The probe's run, with a line on standard error for each system call that `calls` matches.
/// Errors: unsupported without strace or ptrace.
Result<Finish> traced(const std::string& calls) {
    const auto strace = process::find_program("strace");
    if (!strace) return Error{Errc::unsupported, 0, "needs strace"};
    Finish finish = finish_of(
        {.program = *strace,
         .argv =
             {"strace", "-f", "-qq", "--status=successful,failed", "--signal=none",
              "--trace=/" + calls, built("promtact-probe"), "-directory", "/"},
         .environment = {"ASAN_OPTIONS=detect_leaks=0"}}); // the leak check needs ptrace itself
    if (finish.exit != 0 && finish.err.find("PTRACE_") != std::string::npos)
        return Error{Errc::unsupported, 0, "needs ptrace: " + finish.err};
    return finish;
}

// These calls are the costly ones. Reads of /sys are left out, since they follow the host's
// devices.
TEST(Probe, RunsNoOtherProgramAndCreatesFewKernelObjects) {
    const auto finish = traced("execve|fork|clone|unshare|^bpf|io_uring_setup|sync");
    if (!finish) GTEST_SKIP() << describe(finish.error());
    ASSERT_EQ(finish->exit, 0) << finish->err;

    EXPECT_EQ(finish->err.find("execve("), finish->err.rfind("execve("));
    EXPECT_THAT(std::ranges::count(finish->err, '\n'), AllOf(Gt(10), Lt(1000)));
}

// Timers would add to the probe's run time on an idle host too.
TEST(Probe, WaitsForNoTimer) {
#if defined(__SANITIZE_THREAD__)
    GTEST_SKIP() << "needs a build without ThreadSanitizer, whose own thread sleeps";
#endif
    const auto finish = traced("sleep|poll$|select|epoll_p?wait|futex|io_uring_enter|timedwait");
    if (!finish) GTEST_SKIP() << describe(finish.error());
    ASSERT_EQ(finish->exit, 0) << finish->err;

    const auto timer = ContainsRegex("sleep|Timeout|ETIME|timedwait.*EAGAIN|epoll.* = 0$");
    std::vector<std::string> expired;
    std::istringstream calls(finish->err);
    for (std::string call; std::getline(calls, call);) {
        // A new link is polled every millisecond until it is up.
        if (call.find("{tv_sec=0, tv_nsec=1000000}") != std::string::npos) continue;
        if (::testing::Value(call, timer)) expired.push_back(call);
    }
    // One is the question whether a wait on a ring can time out.
    EXPECT_THAT(expired, ElementsAre(HasSubstr("io_uring_enter")));
}

TEST(Probe, LeavesNoTrace) {
    const auto before = netns::take_inventory(netns::interface_parts);
    ASSERT_TRUE(before.has_value());
    const fs::path directory = fs::temp_directory_path();
    const auto files = [&directory] {
        std::size_t ours = 0;
        for (const auto& entry : fs::directory_iterator(directory))
            ours += entry.path().filename().string().starts_with("promtact-scratch") ? 1U : 0U;
        return ours;
    };
    const std::size_t files_before = files();

    EXPECT_EQ(finish_of(probe({"-directory", directory.string()})).exit, 0);

    EXPECT_EQ(files(), files_before);
    const auto after = netns::take_inventory(netns::interface_parts);
    ASSERT_TRUE(after.has_value());
    EXPECT_EQ(netns::difference(*before, *after).text(), "");
}

} // namespace
} // namespace promtact::harness::testing
