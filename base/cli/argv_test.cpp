// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/cli/flags.hpp>

namespace promtact::harness {
namespace argv_test {

using Words = std::vector<std::string>;

/// "0=5 2=true | word": values, then positionals; or "help"; or "! problem".
std::string shape(const Words& words) {
    std::string steps;
    std::string config;
    bool keep = false;
    Words rest;
    FlagSet flags("p", "splits words");
    flags.text("steps", steps, "steps");
    flags.text("c,config", config, "config");
    flags.flag("keep", keep, "keep");
    flags.positionals("word", rest, 0, 9, "Words.");
    const FlagSet::Outcome outcome = flags.evaluate(words);
    if (outcome.exit) return outcome.exit == 0 ? "help" : "! " + outcome.err.substr(3);
    std::string out;
    if (flags.given("steps")) out += "0=" + steps + " ";
    if (flags.given("config")) out += "1=" + config + " ";
    if (flags.given("keep")) out += keep ? "2=true " : "2=false ";
    out += "|";
    for (const std::string& word : rest)
        out += " " + word;
    return out;
}

struct Row {
    const char* name;
    Words words;
    std::string expected; // whole shape, or for a problem a part of it after "! "
};

TEST(Argv, AcceptsEverySpellingOfAFlag) {
    const Row rows[] = {
        {"nothing", {}, "|"},
        {"one dash, next word", {"-steps", "5"}, "0=5 |"},
        {"one dash, equals", {"-steps=5"}, "0=5 |"},
        {"two dashes, next word", {"--steps", "5"}, "0=5 |"},
        {"two dashes, equals", {"--steps=5"}, "0=5 |"},
        {"the spelling CLI11 misreads", {"-config=a.json"}, "1=a.json |"},
        {"alias", {"-c", "a.json"}, "1=a.json |"},
        {"boolean", {"-keep"}, "2=true |"},
        {"boolean with value", {"-keep=false"}, "2=false |"},
        {"boolean takes no word", {"-keep", "x"}, "2=true | x"},
        {"value with equals", {"-config=a=b"}, "1=a=b |"},
        {"value with dashes", {"-config=--steps"}, "1=--steps |"},
        {"negative value", {"-steps", "-5"}, "0=-5 |"},
        {"flags after a word", {"run", "-steps", "5"}, "0=5 | run"},
        {"end of flags", {"--", "-steps", "--", "-h"}, "| -steps -- -h"},
        {"a lone dash is a word", {"-"}, "| -"},
        {"brackets survive", {"-config=[a,b]"}, "1=[a,b] |"},
        {"double brackets survive", {"-c", "[[aabb]]", "[a,b]"}, "1=[[aabb]] | [a,b]"},
        {"braces survive", {"-c", "{}", "-steps=%%"}, "0=%% 1={} |"},
        {"value word with dashes", {"-c", "-x", "-steps", "--y=1"}, "0=--y=1 1=-x |"},
        {"no Windows flags or terminator", {"/keep", "++", "-keep"}, "2=true | /keep ++"},
        {"boolean before the end of flags", {"-keep", "--", "-c"}, "2=true | -c"},
    };
    for (const Row& row : rows)
        EXPECT_EQ(shape(row.words), row.expected) << row.name;
}

TEST(Argv, NamesWhatIsWrong) {
    const Row rows[] = {
        {"unknown", {"-bogus"}, R"(unknown flag "-bogus")"},
        {"unknown, near", {"--stpes=5"}, R"(unknown flag "--stpes"; did you mean --steps?)"},
        {"missing value", {"-steps"}, R"(flag "-steps" needs a value)"},
        {"flag as value", {"-config", "-keep"}, R"(write -config=-keep)"},
        {"help as value", {"-config", "-h"}, R"(flag "-config" needs a value)"},
        {"empty value", {"-steps="}, R"(flag "-steps" has an empty value)"},
        {"empty value word", {"-steps", ""}, R"(flag "-steps" has an empty value)"},
        {"empty boolean value", {"-keep="}, R"(flag "-keep" has an empty value)"},
        {"empty word", {""}, R"(word "" is an empty word)"},
        {"repeated", {"-steps=1", "-steps=2"}, R"(flag "-steps" is given twice)"},
        {"repeated through an alias", {"-c=a", "-config=b"}, R"(flag "-config" is given twice)"},
        {"repeated boolean", {"-keep", "--keep"}, R"(flag "--keep" is given twice)"},
        {"three dashes", {"---steps"}, R"(is not a flag)"},
        {"no name", {"-=5"}, R"(is not a flag)"},
        {"no name, two dashes", {"--=5"}, R"(is not a flag)"},
        {"NUL in a flag", {std::string("-steps=\0x", 9)}, R"(contains a NUL byte)"},
        {"NUL in a value word", {"-config", std::string("a\0b", 3)}, R"(contains a NUL byte)"},
        {"not UTF-8", {"-config=\xFF"}, R"(is not valid UTF-8)"},
        {"value word not UTF-8", {"-config", "\xC3"}, R"("\xc3" is not valid UTF-8)"},
        {"escape sequence", {"-\x1b[2J"}, R"("-\x1b[2J" contains a control character)"},
        {"newline in a value", {"-config=a\nb"}, R"(contains a control character)"},
        {"C1 control in a value", {"-config", "\xC2\x9B"}, R"(contains a control character)"},
        {"prefix", {"--conf", "a"}, R"(unknown flag "--conf")"},
        {"negative number as a word", {"-5"}, R"(unknown flag "-5")"},
        {"empty value before a word", {"-steps=", "5"}, R"(flag "-steps" has an empty value)"},
        {"end of flags as value", {"-c", "--", "a"}, R"(flag "-c" needs a value)"},
        {"unknown before a missing value", {"-bogus", "-c"}, R"(unknown flag "-bogus")"},
        {"bundled short flags", {"-ck"}, R"(unknown flag "-ck")"},
    };
    for (const Row& row : rows) {
        EXPECT_THAT(
            shape(row.words),
            testing::AllOf(testing::StartsWith("! "), testing::HasSubstr(row.expected)))
            << row.name;
    }
}

TEST(Argv, GivesHelpUnlessSomethingBeforeItIsWrong) {
    for (const char* word : {"-h", "-help", "--h", "--help"})
        EXPECT_EQ(shape({"-steps", "5", word, "-bogus"}), "help") << word;
    EXPECT_THAT(shape({"-bogus", "-h"}), testing::StartsWith("! unknown flag"));
    EXPECT_THAT(shape({"-help=x"}), testing::StartsWith("! unknown flag"));
}

TEST(Argv, LetsACommandOwnTheLetterH) {
    bool own = false;
    FlagSet flags("p", "owns -h");
    flags.flag("h", own, "human");

    EXPECT_EQ(flags.evaluate(Words{"-h"}).exit, std::nullopt);
    EXPECT_TRUE(own);
    EXPECT_EQ(flags.evaluate(Words{"-help"}).exit, 0);
}

} // namespace argv_test
} // namespace promtact::harness
