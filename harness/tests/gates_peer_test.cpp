// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The commands for a second host, as an operator runs them: between two namespaces, and on a
// filesystem whose modelled disk loses power.
#include <array>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/fs.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/block/volume.hpp>
#include <promtact/chaos/network.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::harness {
namespace gates_peer_test {

using namespace std::chrono_literals;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using Words = std::vector<std::string>;

std::string contents(const std::filesystem::path& path) {
    return read_text_file(path, Bytes{1 << 24}).value_or("");
}

bool eventually(const std::function<bool()>& condition) {
    for (int i = 0; i < 12'000 && !condition(); ++i)
        std::this_thread::sleep_for(5ms);
    return condition();
}

// Node 1 is the host under test, and node 2 runs the listener.
class GatesPeer : public ::testing::Test {
  protected:
    void SetUp() override {
        auto made = chaos::Network::create({.nodes = 3, .relay = true});
        if (!made) GTEST_SKIP() << describe(made.error());
        network_.emplace(std::move(*made));
        token_ = listen(2);
    }
    process::Options on(std::uint32_t node, Words words, const char* log = nullptr) const {
        words.insert(words.begin(), {test_build_path("bin/promtact"), "gates"});
        return {
            .argv = words,
            .environment = {"XDG_STATE_HOME=" + scratch_.path().string()},
            .directory = scratch_.path(),
            .log = log == nullptr ? "" : scratch_ / log,
            .namespaces = {network_->fabric().host(node).fd()}};
    }
    std::string listen(std::uint32_t node) {
        const std::string address = "192.0.2." + std::to_string(node);
        listeners_.push_back(
            *process::Process::start(on(node, {"listen", "--address", address}, address.c_str())));
        EXPECT_TRUE(logged(address.c_str(), "\n  PROMTACT_TOKEN="));
        const std::string text = contents(scratch_ / address.c_str());
        return text.substr(text.find("\ntoken ") + 7, 32);
    }
    bool logged(const char* log, const std::string& text) const {
        return eventually([&] { return contents(scratch_ / log).find(text) != std::string::npos; });
    }
    std::string gates(const Words& words, int exit_code) const {
        const auto output = process::run(on(1, words), {.timeout = 240s});
        if (!output) return describe(output.error());
        EXPECT_EQ(output->exit_code, exit_code) << output->out << output->err;
        return output->out + output->err;
    }

    test_support::TemporaryDirectory scratch_{"/var/tmp"};
    std::optional<chaos::Network> network_{};
    std::vector<process::Process> listeners_{};
    std::string token_{};
};

TEST_F(GatesPeer, AWrongTokenOrAnAbsentListenerIsAnError) {
    const auto measure = [&](const char* peer, const std::string& token) {
        return gates(
            {"run", "peer_network", "--duration=100ms", "--peer", peer, "--token", token}, 1);
    };
    EXPECT_THAT(measure("192.0.2.2", std::string(32, '0')), HasSubstr("the token is wrong"));
    EXPECT_THAT(measure("192.0.2.3", token_), ContainsRegex("192.0.2.3: connect.*ECONNREFUSED"));
}

TEST_F(GatesPeer, ThisHostIsNoPeer) {
    const std::string token = listen(1);
    const std::string text =
        gates({"--network-only", "--out=results", "--peer=192.0.2.1", "--token", token}, 1);
    EXPECT_THAT(text, HasSubstr("192.0.2.1: the address is this host's own"));
    EXPECT_EQ(text.find("system error"), std::string::npos);
}

TEST_F(GatesPeer, AnMtuBlackHoleDecidesTheVerdictBesideADeadPeer) {
    network_->start(1, {.kind = FaultKind::rate, .params = RateParams{10'000'000, Bytes{65536}}});
    network_->start(2, {.kind = FaultKind::mtu, .params = MtuParams{Bytes{1400}}});
    network_->commit();
    const std::string text = gates(
        {"--network-only", "--out=results", "--peer=192.0.2.3", "--peer=192.0.2.2", "--token",
         token_},
        1);
    EXPECT_THAT(text, ContainsRegex("to 192.0.2.3\n +ERROR .*to 192.0.2.2\n.*round trip +p50"));
    EXPECT_THAT(text, HasSubstr("192.0.2.2: MTU black hole"));
    EXPECT_THAT(text, HasSubstr("NOT qualified: see \"Path MTU, 192.0.2.2\" above"));
    EXPECT_EQ(text.find("This host is qualified"), std::string::npos);
    EXPECT_EQ(text.find("durable_write_file  "), std::string::npos);
}

TEST_F(GatesPeer, TwoPeersGiveAdviceAndNoResultHoldsAToken) {
    const std::string other = listen(3);
    network_->start(1, {.kind = FaultKind::rate, .params = RateParams{10'000'000, Bytes{65536}}});
    network_->commit();
    const std::string text = gates(
        {"run", "peer_network", "--duration=300ms", "--out=results", "--peer=192.0.2.2:7420",
         "--token", token_, "--peer", "192.0.2.3", "--token=" + other, "--verbose"},
        0);
    EXPECT_THAT(text, ContainsRegex("Network to 192.0.2.2:7420.*Network to 192.0.2.3\n.*1,500 b"));
    EXPECT_THAT(text, ContainsRegex("Cluster of 3.*tickInterval.*--election-timeout="));
    EXPECT_THAT(text, ContainsRegex("TCP exchange +p50.*TCP connect +p50"));
    std::string files;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(scratch_ / "results"))
        files += contents(entry.path());
    EXPECT_THAT(files, HasSubstr("<h2>Network to 192.0.2.3</h2>"));
    EXPECT_EQ(files.find(token_), std::string::npos);
    EXPECT_EQ(files.find(other), std::string::npos);
}

class PlugPull : public GatesPeer {
  protected:
    void SetUp() override {
        GatesPeer::SetUp();
        if (IsSkipped()) return;
        const auto host = block::check_host(block::FileSystem::ext4);
        if (!host) GTEST_SKIP() << describe(host.error());
        volume_.emplace(*block::Volume::create({.mount_point = scratch_ / "disk"}));
    }
    void TearDown() override {
        if (volume_) volume_->release();
    }
    Words command(const char* verb) const {
        return {"plug-pull", verb,   "--peer",      "192.0.2.2",
                "--token",   token_, "--directory", volume_->data()};
    }
    void start_writer() {
        std::filesystem::remove(scratch_ / "writer");
        writer_ = *process::Process::start(on(1, command("write"), "writer"));
        ASSERT_TRUE(logged("writer", "cut the power now")) << contents(scratch_ / "writer");
    }
    // The disk itself cuts the power, in the middle of the writer's work. The host goes away with
    // it, so the listener hears nothing more on that connection.
    void cut_power(block::Keep keep) {
        volume_->arm({.count = 100});
        ASSERT_TRUE(eventually([&] { return !volume_->powered(); }));
        network_->start(++faults_, {.kind = FaultKind::isolate, .a = {NodeId(1)}});
        network_->commit();
        ASSERT_TRUE(writer_->signal(SIGKILL));
        volume_->release();
        writer_->kill();
        ASSERT_TRUE(volume_->power_on(keep, 1));
        network_->stop(faults_);
        network_->commit();
    }
    // Reads the device below the filesystem, because a read of the file would write it back.
    bool canary_is_on_disk() const {
        const std::string path = volume_->data() / "promtact-plug-pull.canary";
        const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
        int block = 0;
        EXPECT_EQ(::ioctl(file.get(), FIBMAP, &block), 0);
        const std::string device = promtact::gates::inspect_storage(volume_->data()).mount.source;
        const UniqueFd disk(::open(device.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC));
        alignas(4096) std::array<char, 4096> stored{};
        EXPECT_EQ(::pread(disk.get(), stored.data(), stored.size(), off_t{block} * 4096), 4096);
        return std::string(stored.data(), 16) == contents(path);
    }
    std::string later_summary() const {
        return gates(
            {"run", "durable_write_file", "--duration=100ms", "--directory", volume_->data()}, 0);
    }

    std::optional<block::Volume> volume_{};
    std::optional<process::Process> writer_{};
    std::uint32_t faults_ = 0;
};

TEST_F(PlugPull, AnHonestDiskPassesAndLaterRunsRememberIt) {
    EXPECT_THAT(later_summary(), HasSubstr("Not checked: Plug-pull test"));
    ASSERT_NO_FATAL_FAILURE(start_writer());
    ASSERT_NO_FATAL_FAILURE(cut_power(block::Keep::sectors_512));

    EXPECT_THAT(gates(command("verify"), 0), ContainsRegex("PASS +plug_pull +0 lost and 0 torn"));

    EXPECT_TRUE(std::filesystem::is_empty(volume_->data()));
    EXPECT_THAT(later_summary(), HasSubstr("passed the plug-pull test"));
}

TEST_F(PlugPull, TheCutIsRecognisedOnOtherFilesystems) {
    using block::FileSystem;
    for (const FileSystem kind : {FileSystem::ext4_nojournal, FileSystem::xfs, FileSystem::btrfs}) {
        if (!block::check_host(kind)) continue;
        SCOPED_TRACE(to_string(kind));
        volume_.reset();
        volume_.emplace(
            *block::Volume::create({.mount_point = scratch_ / "disk", .file_system = kind}));
        ASSERT_NO_FATAL_FAILURE(start_writer());
        ASSERT_NO_FATAL_FAILURE(cut_power(block::Keep::whole_writes));
        EXPECT_THAT(gates(command("verify"), 0), HasSubstr("0 lost and 0 torn"));
    }
}

TEST_F(PlugPull, ADiskThatIgnoresFlushesFailsAndAVacuousRunDoesNotClearIt) {
    ASSERT_NO_FATAL_FAILURE(start_writer());
    volume_->set({.ignores_flushes = true});
    ASSERT_NO_FATAL_FAILURE(cut_power(block::Keep::sectors_512));
    EXPECT_THAT(gates(command("verify"), 1), ContainsRegex("FAIL +plug_pull.* lost and [1-9]"));

    ASSERT_NO_FATAL_FAILURE(start_writer());
    EXPECT_EQ(writer_->terminate(60s).code, 1);
    EXPECT_THAT(gates(command("verify"), 1), ContainsRegex("VACUOUS.*the writer was stopped"));

    const std::string later = later_summary();
    EXPECT_THAT(later, ContainsRegex("FAIL +Plug-pull test"));
    EXPECT_THAT(later, HasSubstr("NOT qualified"));
}

TEST_F(PlugPull, AFileThatTheDiskNeverStoredIsLostButAnUnmountedOneIsNot) {
    volume_->set({.ignores_flushes = true});
    ASSERT_NO_FATAL_FAILURE(start_writer());
    ASSERT_NO_FATAL_FAILURE(cut_power(block::Keep::nothing));
    EXPECT_THAT(
        gates(command("verify"), 1), ContainsRegex("FAIL.*[0-9]{3} lost and 0 torn.*file is gone"));

    ASSERT_TRUE(volume_->unmount());
    std::filesystem::create_directory(volume_->data());
    EXPECT_THAT(gates(command("verify"), 1), ContainsRegex("ERROR.*is not mounted"));
}

TEST_F(PlugPull, VerificationReadsTheDiskAndNotThePageCache) {
    ASSERT_NO_FATAL_FAILURE(start_writer());
    writer_->terminate(60s);
    std::filesystem::remove(volume_->data() / "promtact-plug-pull.canary");
    const auto file = volume_->data() / "promtact-plug-pull.blocks";
    // A mapping keeps the pages cached whatever the reader advises.
    const UniqueFd fd(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
    const std::size_t size = std::filesystem::file_size(file);
    void* const cached = ::mmap(nullptr, size, PROT_READ, MAP_SHARED | MAP_POPULATE, fd.get(), 0);
    ASSERT_NE(cached, MAP_FAILED);
    ASSERT_TRUE(volume_->flip_bit(1));

    EXPECT_THAT(gates(command("verify"), 1), ContainsRegex("FAIL.* 0 lost and 1 torn"));
    ::munmap(cached, size);
}

TEST_F(PlugPull, WithoutACutItIsVacuous) {
    ASSERT_NO_FATAL_FAILURE(start_writer());
    EXPECT_THAT(gates(command("write"), 1), HasSubstr("a plug-pull writer is running"));
    EXPECT_THAT(gates(command("verify"), 1), ContainsRegex("VACUOUS.*still running"));
    writer_->kill();
    EXPECT_THAT(gates(command("verify"), 1), ContainsRegex("VACUOUS.*never synced has survived"));
    ASSERT_TRUE(volume_->unmount());
    ASSERT_TRUE(volume_->mount());
    const std::string text = gates(command("verify"), 1);
    EXPECT_THAT(text, ContainsRegex("VACUOUS.*never synced has survived"));
    EXPECT_THAT(later_summary(), HasSubstr("Not checked: Plug-pull test"));
}

TEST_F(PlugPull, ACutAfterTheWriterWasKilledOrPausedIsVacuous) {
    for (const int signal : {SIGKILL, SIGSTOP}) {
        ASSERT_NO_FATAL_FAILURE(start_writer());
        ASSERT_TRUE(writer_->signal(signal));
        const auto signalled = std::chrono::steady_clock::now();
        ASSERT_TRUE(eventually([&] { return canary_is_on_disk(); }));
        ASSERT_LT(std::chrono::steady_clock::now() - signalled, 25s) << "by the kernel's writeback";
        volume_->power_off();
        ASSERT_TRUE(writer_->signal(SIGKILL));
        volume_->release();
        writer_->kill();
        ASSERT_TRUE(volume_->power_on(block::Keep::everything, 1));
        EXPECT_THAT(gates(command("verify"), 1), HasSubstr("VACUOUS")) << signal;
    }
}

} // namespace gates_peer_test
} // namespace promtact::harness
