// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <arpa/inet.h>
#include <unistd.h>

#include <promtact/base/numbers.hpp>

#include "programs_internal.hpp"

namespace promtact::subject {
namespace {

Result<void> dispatch(const std::vector<std::string>& words) {
    const Error usage{
        Errc::invalid_argument, 0,
        "usage: chaos_subject client ADDRESS | server ADDRESS,ADDRESS,ADDRESS ID DATA MARKER BUG"};
    if (words.size() < 2) return usage;
    std::vector<in_addr> members;
    std::istringstream list(words[1]);
    for (std::string address; std::getline(list, address, ',');) {
        if (::inet_pton(AF_INET, address.c_str(), &members.emplace_back()) != 1) return usage;
    }
    if (words[0] == "client" && words.size() == 2 && members.size() == 1) {
        return run_client(members[0]);
    }
    if (words[0] != "server" || words.size() != 6 || members.size() != 3) return usage;
    PROMTACT_TRY_ASSIGN(const raft::NodeId id, parse_u64(words[2]));
    if (id < 1 || id > members.size()) return usage;
    PROMTACT_TRY_ASSIGN(Bug bug, Bug::parse(words[5], words[4]));
    if (::chdir(words[3].c_str()) != 0) return Error::from_errno(errno, "enter " + words[3]);
    return run_server(id, members, std::move(bug));
}

} // namespace
} // namespace promtact::subject

int main(int argc, char** argv) {
    const auto result = promtact::subject::dispatch({argv + 1, argv + argc});
    if (!result) promtact::subject::log_line("fatal: " + result.error().context);
    return result ? 0 : 2;
}
