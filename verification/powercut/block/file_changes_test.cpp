// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include <promtact/block/file_changes.hpp>

#include "temporary_directory.hpp"

namespace promtact::block {
namespace file_changes_test {

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::IsEmpty;

// Each test captures a tree, and then does to it what a cut would.
class PowercutChanges : public testing::Test {
  protected:
    void put(const std::string& name, const std::string& text) const {
        fs::create_directories((root_ / name).parent_path());
        std::ofstream(root_ / name) << text;
    }
    void move(const char* from, const char* to) const { fs::rename(root_ / from, root_ / to); }
    void capture() { before_ = *capture_tree(root_); }
    [[nodiscard]] std::vector<std::string> changes() const {
        const auto found = find_changes(before_, root_);
        std::vector<std::string> sentences;
        for (const FileChange& change : *found)
            sentences.push_back(change.sentence);
        return sentences;
    }

    test_support::TemporaryDirectory directory_{};
    fs::path root_ = directory_.path();
    FileTree before_{};
};

TEST_F(PowercutChanges, NamesSizesAndBlocks) {
    put("db", std::string(20'000, 'a'));
    put("flags", std::string(616, 'a'));
    put("same", "text");
    capture();
    EXPECT_THAT(changes(), IsEmpty());
    put("db", "b" + std::string(19'998, 'a') + "b");
    put("flags", "");
    EXPECT_THAT(
        changes(), ElementsAre("7,712 bytes of `db` differ", "`flags` went from 616 to 0 bytes"));
    put("db", std::string(9'000, 'a') + "b" + std::string(10'999, 'a'));
    EXPECT_EQ(changes().at(0), "4,096 bytes of `db` from offset 8,192 on differ");
}

TEST_F(PowercutChanges, AnUndoneRenameIsOneChange) {
    put("db", "new");
    put("snap/deep/file", "text");
    capture();
    move("db", "tmp");
    put("db", "old");
    move("snap", "snap.tmp");
    EXPECT_THAT(
        changes(), ElementsAre(
                       "the cut undid the rename of `tmp` to `db`",
                       "the cut undid the rename of `snap.tmp` to `snap`"));
}

TEST_F(PowercutChanges, NamesFilesThatCameAndWent) {
    put("directory/file", "");
    put("replaced", "new");
    put("x", "text");
    fs::create_hard_link(root_ / "x", root_ / "link");
    capture();
    put("deleted/file", "");
    put("old", "old");
    move("old", "replaced");
    fs::remove_all(root_ / "directory");
    fs::remove(root_ / "link");
    EXPECT_THAT(
        changes(), ElementsAre(
                       "`directory` is gone", "`link` is gone",
                       "`replaced` is an older version again", "`deleted` is back"));
}

TEST_F(PowercutChanges, EscapesControlCharacters) {
    capture();
    put("a\n\x1b[2J\xc2\x9b`é", "");
    EXPECT_THAT(changes(), ElementsAre(R"(`a\x0a\x1b[2J\xc2\x9b\x60é` is back)"));
}

TEST_F(PowercutChanges, ReadsNeitherUnchangedFilesNorAllOfAnUncachedOne) {
    put("unchanged", "text");
    const FileTree durable = *list_tree(root_);
    put("large", "");
    fs::resize_file(root_ / "large", 1U << 30);
    before_ = *capture_tree(root_, durable);
    EXPECT_THAT(before_.at("unchanged").blocks, IsEmpty());
    EXPECT_EQ(before_.at("large").blocks.size(), 2048U);
    EXPECT_THAT(changes(), ElementsAre("`large` was compared only in part"));
}

} // namespace file_changes_test
} // namespace promtact::block
