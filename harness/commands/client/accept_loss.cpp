// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact ctl accept-loss: each member decides for itself, so it asks all of them.
#include <promtact/base/text/json_writer.hpp>
#include <promtact/cli/word.hpp>

#include "commands/client/commands.hpp"

namespace promtact::harness::remote {

Result<int> accept_loss(const client::Options& options, bool json) {
    client::Options single = options;
    single.follow_leader = false;
    single.timeout = options.attempt_timeout;
    bool answered = false;
    bool accepted = false;
    std::optional<Error> refusal;
    std::string text;
    JsonWriter document;
    document.array("nodes");
    for (const std::string& address : options.addresses) {
        single.addresses = {address};
        const client::Reply reply = client::Client(single).call({.op = wire::Op::accept_loss});
        answered = answered || reply.answered;
        accepted = accepted || reply.found;
        if (reply.answered && !reply.ok() && !refusal) refusal = reply.error();
        text += printable(address) + ": " + printable(reply.message) + "\n";
        document.object_item();
        document.field("address", address);
        document.field_bool("accepted", reply.found);
        document.field("message", reply.message);
        document.end();
    }
    document.end();
    print(json ? document.finish() : text);
    if (!answered) return Error{Errc::not_found, 0, "no member could be reached"};
    if (refusal && !accepted) return *refusal;
    return 0;
}

} // namespace promtact::harness::remote
