// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any lines as the events of a sim::Node that runs as a node program: each is refused with a cause,
// or gets one line of JSON as its answer.
#include <cstdint>
#include <sstream>
#include <string>

#include <promtact/base/assert.hpp>
#include <promtact/sim/workloads.hpp>

#include "server_internal.hpp"

namespace {

namespace sim = promtact::sim;

struct Note {
    std::uint64_t number = 0;
    [[nodiscard]] std::string describe() const { return std::to_string(number); }
};

/// Puts what each event brings into its effects.
class Relay final : public sim::Node<Note> {
  public:
    void on_start() override { set_timer(files().list().size(), 1); }
    void on_timer(std::uint64_t timer) override {
        append_async("log", std::to_string(timer), [this, timer] { broadcast({timer}); });
    }
    void on_message(promtact::NodeId from, const Note& note) override {
        files().save("note", sim::to_bytes(note));
        set_timer(from.value(), note.number);
        send(from, note);
    }
    void on_request(const sim::Request& request) override {
        if (input_of(request) != nullptr) return reply_with(request, sim::SetModel::Output{});
        if (request.command == sim::Command::compare_and_set) return reply_cas(request, true);
        reply(request, request.value);
    }
    sim::AdminAnswer on_admin(const sim::AdminOperation& operation) override {
        set_members(operation.targets, now());
        if (operation.name == "crash") crash_here();
        return sim::AdminAnswer::accept;
    }
    [[nodiscard]] std::string describe() const override { return files().read("log").value_or(""); }
};

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const sim::detail::ServedProtocol protocol{
        .name = "relay",
        .make = [] { return std::make_unique<Relay>(); },
        .options = {.workloads = sim::built_in_workloads(), .operations = {"add", "crash"}},
        .encodes_messages = true};
    sim::detail::NodeServer server(protocol);
    std::istringstream lines(std::string(reinterpret_cast<const char*>(data), size));
    for (std::string line; std::getline(lines, line);) {
        const promtact::Result<std::string> answer = server.answer(line);
        if (!answer) {
            PROMTACT_ASSERT(!answer.error().context.empty());
            break;
        }
        PROMTACT_ASSERT(answer->find('\n') == std::string::npos);
        PROMTACT_ASSERT(promtact::read_json(*answer, "answer").has_value());
    }
    return 0;
}
