// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <functional>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include <promtact/crash_model/candidates.hpp>
#include <promtact/crash_model/cause.hpp>

#include "script_internal.hpp"

namespace promtact::crash_model {
namespace shrink_test {

using Files = std::map<std::string, std::string>;
using Accepts = std::function<bool(Files& files, std::string_view lines)>;

// Shrinks every failing candidate; all must come to the same words.
std::string diagnosis(const Script& script, const Accepts& accepts) {
    const Model model = script.model();
    const Probe fails = [&](const Crash& crash, Index lines) {
        Files files = contents(model.image(crash).tree);
        return !accepts(files, model.lines(lines));
    };
    std::string text;
    enumerate(model, 0, [&](const Classified& one) {
        const Crash crash = crash_of(model, one.candidate, 1);
        if (!fails(crash, crash.point)) return;
        const Cause cause = shrink(model, crash, 0, fails);
        EXPECT_TRUE(fails(cause.crash, cause.crash.point));
        EXPECT_LE(cause.crash.losses.size(), 1U);
        const std::string words = explanation(model, cause) + "; " + remedy(model, cause);
        EXPECT_EQ(words, text.empty() ? words : text);
        text = words;
    });
    return text;
}

Script store() {
    Script script;
    script.create("snap", S_IFDIR);
    for (const char* path : {"snap/db", "sum", "noise"}) {
        script.create(path);
        script.append(path, "old");
    }
    script.begin();
    for (int i = 0; i < 40; ++i)
        script.append("noise", "never synced");
    return script;
}

TEST(PosixShrink, NamesAMissingDirectorySync) {
    Script script = store();
    script.create("snap/tmp");
    script.append("snap/tmp", "new");
    script.sync("snap/tmp");
    script.rename("snap/tmp", "snap/db");
    script.acknowledge("17");
    script.append("noise", "more");
    EXPECT_EQ(
        diagnosis(
            script,
            [](Files& files, auto lines) { return lines.empty() || files["snap/db"] == "new"; }),
        R"(rename("snap/tmp", "snap/db") was not durable when "17" was acknowledged; )"
        "sync the directory snap/ before acknowledging");
}

TEST(PosixShrink, NamesTheFirstInstanceOfABugThatRecurs) {
    Script script = store();
    for (int number = 1; number <= 9; ++number) {
        script.create("tmp");
        script.append("tmp", std::to_string(number) + "\n");
        script.sync("tmp");
        script.rename("tmp", "sum");
        script.acknowledge(std::to_string(number));
    }
    EXPECT_EQ(
        diagnosis(
            script,
            [](Files& files, auto lines) {
                return lines.empty() ||
                       (files["sum"] != "old" && files["sum"] >= lines.substr(lines.size() - 2));
            }),
        R"(rename("tmp", "sum") was not durable when "1" was acknowledged; )"
        "sync the data directory before acknowledging");
}

TEST(PosixShrink, NamesARenameThatOvertookItsData) {
    Script script = store();
    script.create("tmp");
    script.append("tmp", "new");
    script.rename("tmp", "sum");
    script.sync("");
    script.acknowledge("1");
    EXPECT_EQ(
        diagnosis(
            script,
            [](Files& files, auto) { return files["sum"] == "old" || files["sum"] == "new"; }),
        R"(write("tmp", 3 bytes at 0) was not durable when rename("tmp", "sum") reached the disk; )"
        R"(sync "tmp" before rename("tmp", "sum"))");
}

TEST(PosixShrink, NamesBothEndsOfAChangeThatIsNotAtomic) {
    Script script = store();
    for (const char* path : {"snap/db", "sum"}) {
        script.write(path, 0, "new");
        script.sync(path);
    }
    script.acknowledge("1");
    EXPECT_EQ(
        diagnosis(script, [](Files& files, auto) { return files["sum"] == files["snap/db"]; }),
        R"(the crash fell between write("snap/db", 3 bytes at 0) and write("sum", 3 bytes at 0), )"
        "which the program needs together; make the change in one atomic step, such as a rename, "
        "or let recovery finish or "
        "undo it");
}

TEST(PosixShrink, NamesAWriteThatCameAfterItsAcknowledgement) {
    Script script = store();
    script.acknowledge("a\tb");
    script.append("noise", "more");
    script.write("sum", 0, "new");
    EXPECT_EQ(
        diagnosis(
            script,
            [](Files& files, auto lines) { return lines.empty() || files["sum"] == "new"; }),
        R"(when "a\x09b" was acknowledged, even the files as the program saw them failed the )"
        R"(check; they pass only after the later write("sum", 3 bytes at 0); flush the program's )"
        R"(own buffer and sync "sum" before acknowledging)");
}

TEST(PosixShrink, AProgramCannotStopInsideAWriteBack) {
    Script script = store();
    for (const char* path : {"sum", "snap/db"}) {
        script.add(
            {.call = Call::write,
             .mapped = true,
             .inode = script.inode(path),
             .length = 3,
             .data = "new"});
    }
    EXPECT_EQ(
        diagnosis(
            script,
            [](Files& files, auto) { return files["sum"] == "old" || files["snap/db"] == "new"; }),
        R"(write("snap/db", 3 bytes at 0, by mmap) was not durable when )"
        R"(write("sum", 3 bytes at 0, by mmap) reached the disk; msync or sync "snap/db" before )"
        R"(write("sum", 3 bytes at 0, by mmap))");
}

TEST(PosixShrink, NamesAFailedSyncAfterWhichNothingWasWritten) {
    Script script = store();
    script.sync("sum", {.failed = true});
    script.acknowledge("1");
    EXPECT_EQ(
        diagnosis(script, [](Files&, auto lines) { return lines.empty(); }),
        R"(fsync("sum") = EIO ended the change, but "1" was acknowledged all the same; )"
        R"(report a failed sync of "sum" as an error, or make the change again)");
}

} // namespace shrink_test
} // namespace promtact::crash_model
