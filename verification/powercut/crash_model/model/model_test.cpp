// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/crash_model/candidates.hpp>
#include <promtact/crash_model/cause.hpp>
#include <promtact/crash_model/hash.hpp>
#include <promtact/crash_model/image.hpp>

#include "script_internal.hpp"

namespace promtact::crash_model {
namespace model_test {

using Files = std::map<std::string, std::string>;
using testing::Contains;
using testing::UnorderedElementsAre;

// What the candidates of the script's last point leave.
std::set<Files> states_at_end(const Script& script) {
    const Model model = script.model();
    std::set<Files> states;
    enumerate(model, model.size() - 1, [&](const Classified& one) {
        states.insert(contents(model.image(crash_of(model, one.candidate, 1)).tree));
    });
    return states;
}

Script with_file(const std::string& content) {
    Script script;
    script.create("f");
    script.write("f", 0, content);
    script.begin();
    return script;
}

TEST(PosixModel, ANameNeedsASyncOfItsDirectory) {
    Script script;
    script.create("f");
    script.append("f", "x");
    script.sync("f");
    script.acknowledge("1");
    EXPECT_THAT(states_at_end(script), UnorderedElementsAre(Files{}, Files{{"f", "x"}}));
    script.sync("");
    script.acknowledge("2");
    EXPECT_THAT(states_at_end(script), UnorderedElementsAre(Files{{"f", "x"}}));
}

TEST(PosixModel, ARenameIsAtomicButMayOvertakeTheData) {
    Script script = with_file("old");
    script.create("tmp");
    script.append("tmp", "new");
    script.rename("tmp", "f");
    std::set<std::string> seen;
    for (const Files& state : states_at_end(script))
        seen.insert(state.at("f"));
    EXPECT_THAT(seen, UnorderedElementsAre("old", "new", "", std::string(3, '\0')));
}

TEST(PosixModel, SyncingOnlyTheSourceOfARenameCanLoseTheFileOnceItIsAcknowledged) {
    Script script = with_file("x");
    script.create("d", S_IFDIR);
    script.begin();
    const Index rename = script.rename("f", "d/f");
    script.sync("");
    EXPECT_FALSE(script.model().pending(rename, script.now()));
    script.acknowledge("1");
    EXPECT_THAT(
        states_at_end(script),
        UnorderedElementsAre(Files{{"d", "/"}}, Files{{"d", "/"}, {"d/f", "x"}}));
}

TEST(PosixModel, ASectorHoldsOnlyWhatThePageCacheOnceHeld) {
    Script script = with_file("..");
    script.write("f", 0, "a");
    script.write("f", 1, "b");
    script.acknowledge("1");
    EXPECT_THAT(
        states_at_end(script),
        UnorderedElementsAre(Files{{"f", ".."}}, Files{{"f", "a."}}, Files{{"f", "ab"}}));
}

TEST(PosixModel, TearsOnlyBetweenSectorsThatChange) {
    const std::string old(8192, '.');
    Script script = with_file(old);
    std::string fresh = old;
    fresh[1000] = fresh[5000] = 'x';
    script.write("f", 0, fresh);
    for (const std::size_t kept : {1000U, 5000U}) {
        std::string torn = old;
        torn[kept] = 'x';
        EXPECT_THAT(states_at_end(script), Contains(Files{{"f", torn}}));
    }
}

TEST(PosixModel, ASyncCoversOnlyItsPagesAndWhatCameBeforeItBegan) {
    Script script = with_file(std::string(3 * page_bytes, '.'));
    const Index first = script.write("f", 0, "a");
    const Index same_page = script.write("f", page_bytes + 2000, "b");
    const Index meant = script.write("f", page_bytes, "c");
    script.sync("f", {.offset = page_bytes, .length = 1});
    const Index late = script.write("f", 2 * page_bytes, "d");
    const Index point = script.sync("f", {.began = late}) + 1;
    const Model model = script.model();
    EXPECT_TRUE(model.pending(first, late));
    EXPECT_FALSE(model.pending(same_page, late));
    EXPECT_FALSE(model.pending(meant, late));
    EXPECT_FALSE(model.pending(first, point));
    EXPECT_TRUE(model.pending(late, point));
}

TEST(PosixModel, ASyncOfOnePageCoversOnlyThatPartOfALongerWrite) {
    const std::string old(page_bytes, '.');
    const std::string fresh(page_bytes, 'x');
    Script script = with_file(old + old);
    script.write("f", 0, fresh + fresh);
    script.sync("f", {.length = 1});
    script.acknowledge("1");
    const std::set<Files> states = states_at_end(script);
    EXPECT_THAT(states, Contains(Files{{"f", fresh + old}}));
    for (const Files& state : states)
        EXPECT_TRUE(state.at("f").starts_with(fresh));
}

TEST(PosixModel, AFailedSyncDropsItsPagesUntilTheyAreWrittenAgain) {
    Script script = with_file("old");
    script.write("f", 0, "new");
    script.sync("f", {.failed = true});
    script.sync("f");
    script.acknowledge("1");
    EXPECT_THAT(states_at_end(script), Contains(Files{{"f", "old"}}));
    script.write("f", 0, "new");
    script.sync("f");
    script.acknowledge("2");
    EXPECT_THAT(states_at_end(script), UnorderedElementsAre(Files{{"f", "new"}}));
}

TEST(PosixModel, AWriteToAnotherSectorRepairsADroppedPage) {
    Script script = with_file("");
    const Index dropped = script.append("f", std::string(6000, 'a'));
    script.sync("f", {.failed = true});
    script.append("f", "b");
    script.sync("f");
    EXPECT_EQ(
        contents(script.model().image({script.now(), {{dropped}}}).tree).at("f"),
        std::string(4096, '\0') + std::string(1904, 'a') + "b");
}

TEST(PosixModel, AfterAFailedSyncARestartCanSyncOnlyADirectWrite) {
    for (const bool direct : {false, true}) {
        Script script = with_file("old");
        const Index write = script.add(
            {.call = Call::write,
             .direct = direct,
             .inode = script.inode("f"),
             .length = 3,
             .data = "new"});
        script.sync("f", {.failed = true});
        script.sync("f");
        EXPECT_TRUE(script.model().pending(write, script.now()));
        script.add({.call = Call::kill});
        script.sync("f");
        EXPECT_EQ(script.model().pending(write, script.now()), !direct);
    }
}

TEST(PosixModel, ARareOperationGetsAGroupOfItsOwn) {
    Script script = with_file("");
    Index unsynced = 0;
    for (int number = 1; number <= 700; ++number) {
        const Index write = script.append("f", "record\n");
        if (number == 500) unsynced = write;
        if (number != 500) script.sync("f");
        script.acknowledge(std::to_string(number));
    }
    std::map<std::uint64_t, std::vector<Classified>> groups;
    enumerate(script.model(), 0, [&](const Classified& one) { groups[one.group].push_back(one); });
    EXPECT_LT(groups.size(), 30U);
    std::set<Index> urgent;
    for (const auto& [key, members] : groups)
        if (members[0].rank == 0) urgent.insert(members[0].candidate.op);
    EXPECT_THAT(urgent, UnorderedElementsAre(unsynced));
}

TEST(PosixModel, ACommitWithARareWriteIsReorderedInAGroupOfItsOwn) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        const std::uint64_t writes = 5 + mixed({seed, 1}) % 6;
        const std::uint64_t rare = (5 + mixed({seed, 2}) % 90) * writes + mixed({seed, 3}) % 3;
        Script script = with_file(std::string(100 * writes * 512, '.'));
        Index end_of_rare = 0;
        for (std::uint64_t at = 0; at < 100 * writes; ++at) {
            Op write{.call = Call::write, .inode = script.inode("f"), .length = 1, .data = "x"};
            write.offset = at * 512;
            write.caller = at == rare ? 2 : 1;
            script.add(write);
            if ((at + 1) % writes != 0) continue;
            if (at / writes == rare / writes) end_of_rare = script.now();
            script.sync("f");
            script.acknowledge("1");
        }
        std::set<std::uint64_t> groups;
        std::vector<Index> tried_first;
        enumerate(script.model(), 0, [&](const Classified& one) {
            if (one.candidate.variant == Variant::all_but_one && groups.insert(one.group).second)
                tried_first.push_back(one.candidate.point);
        });
        EXPECT_THAT(tried_first, Contains(end_of_rare)) << seed;
        EXPECT_LT(groups.size(), 12U) << seed;
    }
}

TEST(PosixModel, TheRenameThatWasOvertakenLongestIsTheMostUrgentLoss) {
    Script script = with_file("");
    std::vector<Index> renames;
    for (const char* name : {"svn-XyMwDa", "svn-ZTCFzT", "svn-gmpgGR", "svn-ug2CtE"}) {
        script.create(name);
        renames.push_back(script.rename(name, "current"));
        if (renames.size() == 1) script.sync("");
        script.append("f", "x");
        script.sync("f");
        script.acknowledge("1");
    }
    const Model model = script.model();
    std::multimap<int, Crash> urgent;
    enumerate_overtaken(model, 0, [&](const Classified& one) {
        urgent.emplace(one.urgency, crash_of(model, one.candidate, 1));
    });
    ASSERT_EQ(urgent.size(), 2U); // and one create
    EXPECT_EQ(urgent.begin()->second, (Crash{model.size(), {{renames[1]}}}));
}

TEST(PosixModel, AWriteThatItsFilesRenameOvertookIsUrgent) {
    Script script = with_file("");
    script.create("tmp");
    const Index write = script.append("tmp", "x");
    const Index rename = script.rename("tmp", "f");
    script.sync("f");
    const Model model = script.model();
    std::vector<Crash> urgent;
    enumerate_overtaken(model, 0, [&](const Classified& one) {
        urgent.push_back(crash_of(model, one.candidate, 1));
    });
    EXPECT_THAT(urgent, Contains(Crash{rename + 1, {{write}}}));
}

TEST(PosixModel, LinuxOrdersNamesSavesThemWithTheirFileAndAppendsWholePages) {
    Script script = with_file("");
    const auto left = [&](const Loss& loss) {
        return on_linux(script.model(), {script.now(), {loss}}).losses;
    };
    using Losses = std::vector<Loss>;
    const Index directory = script.create("d", S_IFDIR);
    const Index file = script.create("d/g");
    const Index unlink = script.unlink("f");
    EXPECT_EQ(left({file}), (Losses{{file}, {unlink}}));
    const Index write = script.append("d/g", std::string(3 * page_bytes, 'x'));
    EXPECT_EQ(left({write, page_bytes + 512}), (Losses{{write, page_bytes}}));
    EXPECT_EQ(left({write, 512, 1024, true}), (Losses{{write, 0, page_bytes, true}}));
    script.sync("d/g");
    EXPECT_EQ(left({directory}), Losses{});
    EXPECT_EQ(left({unlink}), (Losses{{unlink}}));
    const Index rename = script.rename("d/g", "d/h");
    script.sync("d/h", {.data_only = true});
    EXPECT_EQ(left({rename}), (Losses{{rename}}));
    script.sync("d/h");
    EXPECT_EQ(left({rename}), Losses{});
}

TEST(PosixModel, RandomLettersAreNoPartOfANamesPattern) {
    EXPECT_EQ(path_pattern("etc/passwd.ciobFzVzK"), "etc/passwd.#");
    EXPECT_EQ(path_pattern("UserData.db/tmp.XQWERt/wal7"), "UserData.db/tmp.#/wal#");
    EXPECT_EQ(path_pattern("d/#sql-alter-29e6-3.frm"), "d/#sql-alter-#-#.frm");
    for (const char* name : {"CompressionInfo.db", "MANIFEST", "iamglass", "Makefile"})
        EXPECT_EQ(path_pattern(name), name);
}

TEST(PosixModel, AnAppendMayEndAtItsFirstPage) {
    Script script = with_file("");
    script.append("f", std::string(4 * page_bytes, 'x'));
    EXPECT_THAT(states_at_end(script), Contains(Files{{"f", std::string(page_bytes, 'x')}}));
}

TEST(PosixModel, TearsThePlaceThatIsOverwrittenMostOftenFirst) {
    Script script = with_file(std::string(20 * page_bytes, '.'));
    for (std::uint64_t round = 0; round < 8; ++round) {
        const std::string page(page_bytes, static_cast<char>('a' + round));
        script.write("f", (10 + round) * page_bytes, page);
        script.write("f", 5 * page_bytes, page);
        script.sync("f");
        script.acknowledge("x");
    }
    const Model model = script.model();
    std::set<std::uint64_t> urgent;
    enumerate(model, 0, [&](const Classified& one) {
        if (one.rank == 0) urgent.insert(model.op(one.candidate.op).offset);
    });
    EXPECT_THAT(urgent, UnorderedElementsAre(5 * page_bytes));
}

// A second implementation of the rules: every version that each file and name has had since the
// sync that covered it.
class History {
  public:
    void see(const Script& script, const Op& op) {
        const Tree& tree = script.tree();
        if (op.call == Call::sync) {
            files_[op.inode].clear();
            std::erase_if(names_, [&](const auto& one) { return one.first.first == op.inode; });
        }
        for (Inode inode = 2; inode < tree.next_inode(); ++inode) {
            std::string bytes(tree[inode].content.size(), '\0');
            tree[inode].content.read(0, bytes);
            files_[inode].insert(bytes);
            for (const char* name : {"a", "b", "c"}) {
                if (tree[inode].is_directory())
                    names_[{inode, name}].insert(tree.find(inode, name));
            }
        }
    }

    void expect_allowed(const Tree& state) const {
        for (const auto& [place, inodes] : names_)
            EXPECT_THAT(inodes, Contains(state.find(place.first, place.second)));
        state.walk([&](const std::string& path, Inode, std::string_view, Inode inode) {
            const Content& content = state[inode].content;
            const std::set<std::string>& versions = files_.at(inode);
            std::set<std::uint64_t> sizes;
            for (const std::string& version : versions)
                sizes.insert(version.size());
            const bool ends_inside_an_append = content.size() % 512 == 0 &&
                                               content.size() > *sizes.begin() &&
                                               content.size() < *sizes.rbegin();
            EXPECT_TRUE(sizes.contains(content.size()) || ends_inside_an_append) << path;
            for (std::uint64_t at = 0; at < content.size(); at += 512) {
                EXPECT_TRUE(std::ranges::any_of(
                    versions,
                    [&](std::string version) {
                        version.resize(content.size());
                        return content.holds(
                            {at, std::min<std::uint64_t>(512, content.size() - at), &version[at]});
                    }))
                    << path << " at " << at;
            }
        });
    }

  private:
    std::map<Inode, std::set<std::string>> files_;
    std::map<std::pair<Inode, std::string>, std::set<Inode>> names_;
};

void random_step(Script& script, std::uint64_t seed, std::uint64_t step) {
    const auto draw = [&](std::uint64_t what, std::uint64_t bound) {
        return mixed({seed, step, what}) % bound;
    };
    const std::string path(1, "abc"[draw(0, 3)]);
    const std::string other(1, "abc"[draw(1, 3)]);
    const std::string data(1 + draw(2, 1500), static_cast<char>('A' + step));
    const std::uint64_t what = script.inode(path) == 0 ? 99 : draw(3, 12);
    if (what == 99) script.create(path);
    if (what < 3) script.append(path, data);
    if (what == 3 || what == 4) script.write(path, draw(4, 2000), data);
    if (what == 5) script.truncate(path, draw(4, 2) * draw(5, 2000));
    if (what == 6) other == path ? script.unlink(path) : script.rename(path, other);
    if (what == 7 || what == 8) script.sync(path);
    if (what == 9) script.sync("");
    if (what == 10 || what == 11) script.acknowledge("x");
}

TEST(PosixModel, EveryStateOfARandomProgramIsOneThatTheRulesAllow) {
    std::set<Variant> variants;
    for (std::uint64_t seed = 1; seed <= 25 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        Script script;
        std::vector<History> histories(1);
        histories[0].see(script, {});
        std::vector<Files> cached{{}};
        for (std::uint64_t step = 0; step < 30; ++step) {
            random_step(script, seed, step);
            histories.push_back(histories.back());
            histories.back().see(script, script.model().op(script.now() - 1));
            cached.push_back(contents(script.tree()));
        }
        const Model model = script.model();
        enumerate(model, 0, [&](const Classified& one) {
            const Crash crash = crash_of(model, one.candidate, seed);
            const Image state = model.image(crash);
            variants.insert(one.candidate.variant);
            histories[crash.point].expect_allowed(state.tree);
            EXPECT_TRUE(!crash.losses.empty() || contents(state.tree) == cached[crash.point]);
        });
    }
    EXPECT_EQ(variants.size(), static_cast<std::size_t>(Variant::first_page_of_append) + 1);
}

TEST(PosixState, IsSavedExactlyAndRefusesEveryFlippedByte) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        Script script;
        for (std::uint64_t step = 0; step < 30; ++step)
            random_step(script, seed, step);
        const std::string bytes = encode(script.tree());
        const Result<Image> loaded = decode(bytes);
        ASSERT_TRUE(loaded) << seed << ": " << loaded.error().context;
        EXPECT_EQ(contents(loaded->tree), contents(script.tree())) << seed;
        EXPECT_EQ(encode(loaded->tree), bytes) << seed;
    }
    const std::string bytes = encode(with_file("content").tree());
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        std::string damaged = bytes;
        damaged[at] = static_cast<char>(damaged[at] ^ 2);
        EXPECT_FALSE(decode(damaged)) << at;
        EXPECT_FALSE(decode(bytes.substr(0, at))) << at;
    }
}

} // namespace model_test
} // namespace promtact::crash_model
