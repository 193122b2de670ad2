// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact-host: `gates` and `probe` with the host gates only, so that it builds quickly.
#include <csignal>
#include <string>
#include <vector>

#include <promtact/catalog/host_catalog.hpp>
#include <promtact/cli/command.hpp>
#include <promtact/cli/umbrella.hpp>

std::span<const promtact::gates::GateEntry> promtact::gates::catalog() {
    return host_catalog();
}

int main(int argc, char** argv) {
    namespace harness = promtact::harness;
    // A limit on file sizes is an error like a full disk, which names the file.
    static_cast<void>(std::signal(SIGXFSZ, SIG_IGN));
    const std::vector<std::string> words(argv, argv + argc);
    const harness::Command commands[] = {
        {"gates", "run the host gates and record the results", "", harness::run_gates},
        {"probe", "report this host's kernel features and privileges", "promtact-probe",
         harness::run_probe}};
    return harness::run_umbrella(
        words, {.name = "promtact-host",
                .commands = commands,
                .footer = "`make release` builds promtact, with all gates and commands.\n"});
}
