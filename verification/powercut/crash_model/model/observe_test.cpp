// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/crash_model/candidates.hpp>
#include <promtact/crash_model/observe.hpp>

#include "script_internal.hpp"

namespace promtact::crash_model {
namespace observe_test {

Crash observe(const Model& model, const Crash& crash) {
    return observed_crash(model, 0, crash.point, model.image(crash).tree);
}

TEST(PosixObserve, FindsACrashWithTheSameFilesForEachCandidate) {
    Script script;
    script.create("f");
    script.append("f", std::string(2000, '.'));
    script.create("old");
    script.begin();
    for (const char fill : {'a', 'b'}) {
        script.write("f", 100, std::string(1500, fill));
        script.create("tmp");
        script.append("tmp", std::string(5000, fill));
        script.rename("tmp", "db");
        script.acknowledge("1");
    }
    script.unlink("old");
    script.truncate("f", 512);
    const Model model = script.model();
    std::uint64_t states = 0;
    enumerate(model, 0, [&](const Classified& one) {
        const Crash crash = crash_of(model, one.candidate, 1);
        EXPECT_TRUE(
            contents(model.image(observe(model, crash)).tree) == contents(model.image(crash).tree))
            << "state " << states;
        ++states;
    });
    EXPECT_GT(states, 100U);
}

TEST(PosixObserve, ALossOfSomethingElseShowsNoCause) {
    Script script;
    const Index create = script.create("table");
    script.create("tmp");
    const Index write = script.append("tmp", std::string(2000, 'x'));
    const Index rename = script.rename("tmp", "version");
    const Index end = script.now();
    const Model model = script.model();
    const auto shown = [&](const Cause& cause, const std::vector<Loss>& losses) {
        return shows(model, observe(model, {end, losses}), cause);
    };
    const Cause name{CauseKind::unsynced_name, {end, {{create}}}, create};
    EXPECT_TRUE(shown(name, {{create}, {rename}}));
    EXPECT_FALSE(shown(name, {{rename}}));
    const Cause order{CauseKind::ordering, {end, {{write}}}, write, rename};
    EXPECT_TRUE(shown(order, {{write}}));
    EXPECT_FALSE(shown(order, {{write}, {rename}}));
    const Cause tear{CauseKind::torn_write, {end, {{write, 0, 512, true}}}, write};
    EXPECT_TRUE(shown(tear, {{write, 1024, 1536, true}}));
    EXPECT_FALSE(shown(tear, {{write}}));
}

} // namespace observe_test
} // namespace promtact::crash_model
