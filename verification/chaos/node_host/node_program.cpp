// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Gives a node program its events one at a time, and carries out the effects in its answers.
#include <algorithm>
#include <deque>

#include <promtact/base/text/base64.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/sim/data_files.hpp>

#include "endpoints_internal.hpp"

namespace promtact::node_host {
namespace {

using sim::program::Effect;
using sim::program::EffectKind;

Error bad_answer(std::string_view event, std::string_view answer, const Error& cause) {
    if (cause.sys_errno != 0) return cause;
    return {
        Errc::format, 0,
        format_text("it answered {} with {}: {}", excerpt(event), excerpt(answer), cause.context)};
}

class NodeProgram {
  public:
    explicit NodeProgram(Endpoints& station)
        : station_(station), setup_(station.setup()), now_(std::max<std::uint64_t>(setup_.now, 1)) {
    }

    Result<void> run(const std::filesystem::path& data) {
        PROMTACT_TRY(start(data));
        for (;;) {
            if (const std::optional<std::string> stray = station_.from_program())
                return Error{Errc::format, 0, "it wrote " + excerpt(*stray) + " without an event"};
            PROMTACT_TRY(collect());
            // The clock is read after the events have arrived, so that none seems older than it is.
            const std::chrono::milliseconds to_next_tick = read_clock();
            const std::uint64_t before = seq_;
            PROMTACT_TRY(fire_timers());
            if (!queue_.empty()) {
                PROMTACT_TRY(handle_next());
            } else if (seq_ == before) {
                PROMTACT_TRY(station_.wait(to_next_tick, files_.completion_fd()));
            }
        }
    }

  private:
    struct Event {
        std::string kind{};
        std::string fields{}; // all members but "seq" and "now"
    };

    static std::string members_of(const std::string& object) {
        return object.substr(1, object.size() - 2);
    }

    Result<void> start(const std::filesystem::path& data) {
        PROMTACT_TRY_ASSIGN(const auto hello, station_.ask_program(sim::program::hello_event));
        if (hello == sim::program::own_host_answer) return station_.become_program(data);
        if (const auto valid = sim::program::read_hello(hello); !valid)
            return bad_answer(sim::program::hello_event, hello, valid.error());
        PROMTACT_TRY(files_.open(data));
        PROMTACT_TRY_ASSIGN(const auto stored, files_.read_all());
        std::string files;
        for (const auto& [name, bytes] : stored) {
            files += format_text(
                R"({}{}:"{}")", files.empty() ? "" : ",", json_string(name),
                strings::to_base64(bytes));
        }
        station_.tell_hub("hello", hello);
        std::optional<std::string> event;
        while (!(event = station_.from_hub()))
            PROMTACT_TRY(station_.wait(std::chrono::seconds(1)));
        read_clock();
        PROMTACT_TRY(
            handle({"start", format_text(R"({},"files":{{{}}})", members_of(*event), files)}));
        station_.tell_hub("started");
        return {};
    }

    // Returns the time until the next tick. A clock that has jumped back stands still.
    std::chrono::milliseconds read_clock() {
        const std::uint64_t time = setup_.wall_clock ? ns_on<std::chrono::system_clock>()
                                                     : ns_on<std::chrono::steady_clock>();
        const std::uint64_t elapsed = time - std::min(time, setup_.origin_ns);
        if (const std::uint64_t tick = 1 + elapsed / setup_.tick_ns; tick > now_) {
            now_ = tick;
            if (setup_.wall_clock) station_.tell_hub("now", std::to_string(now_));
        }
        return std::chrono::ceil<std::chrono::milliseconds>(
            std::chrono::nanoseconds(setup_.tick_ns - elapsed % setup_.tick_ns));
    }

    Result<void> collect() {
        for (const Message& one : station_.from_nodes()) {
            queue_.push_back(
                {"message",
                 format_text(R"("event":"message","from":{},"body":{})", one.from, one.text)});
        }
        PROMTACT_TRY_ASSIGN(const auto tokens, files_.take_completed());
        for (const std::uint64_t token : tokens)
            queue_.push_back({"disk", format_text(R"("event":"disk","token":{})", token)});
        while (const std::optional<std::string> line = station_.from_hub()) {
            PROMTACT_TRY_ASSIGN(const JsonValue event, read_json(*line, "event"));
            queue_.push_back({field(event, "event").text, members_of(*line)});
        }
        return {};
    }

    // It ends, because a new timer is due after now_.
    Result<void> fire_timers() {
        for (;;) {
            const auto first =
                std::ranges::min_element(timers_, {}, [](const auto& one) { return one.second; });
            if (first == timers_.end() || first->second > now_) return {};
            const std::uint64_t timer = timers_.extract(first).key();
            PROMTACT_TRY(handle({"timer", format_text(R"("event":"timer","timer":{})", timer)}));
        }
    }

    Result<void> handle_next() {
        const Event event = std::move(queue_.front());
        queue_.pop_front();
        if (event.kind != "ping") return handle(event);
        station_.tell_hub("pong");
        return {};
    }

    Result<void> handle(const Event& event) {
        const std::string line =
            format_text(R"({{"seq":{},"now":{},{}}})", ++seq_, now_, event.fields);
        PROMTACT_TRY_ASSIGN(const std::string text, station_.ask_program(line));
        Result<sim::program::Answer> answer = sim::program::read_answer(text, seq_);
        if (!answer) return bad_answer(line, text, answer.error());
        // A check counts even if the node crashes in a sync of this answer, and an agree does not.
        std::ranges::stable_sort(answer->effects, {}, [](const Effect& one) {
            return std::pair(one.kind != EffectKind::check, one.kind == EffectKind::agree);
        });
        undecided_ = event.kind == "operation";
        for (const Effect& effect : answer->effects) {
            if (const Result<void> done = apply(effect); !done)
                return bad_answer(line, text, done.error());
        }
        if (undecided_) station_.tell_hub("decided");
        return {};
    }

    [[nodiscard]] Result<void> check_node(std::uint64_t node) const {
        if (node <= setup_.nodes) return {};
        return Error{
            Errc::format, 0, format_text("there is no node {} among {}", node, setup_.nodes)};
    }

    Result<void> apply(const Effect& effect) {
        using enum EffectKind;
        if (effect.kind >= write && effect.kind < check) return files_.apply(effect);
        if (effect.kind == send) {
            PROMTACT_TRY(check_node(effect.subject));
            station_.send(static_cast<std::uint32_t>(effect.subject), effect.text);
        } else if (effect.kind == broadcast) {
            for (std::uint32_t node = 1; node <= setup_.nodes; ++node)
                station_.send(node, effect.text);
        } else if (effect.kind == set_timer) {
            timers_[effect.subject] = now_ + std::min(effect.amount, UINT64_MAX - now_);
        } else if (effect.kind == cancel_timer) {
            timers_.erase(effect.subject);
        } else if (effect.kind != stamp) {
            return report(effect);
        }
        return {};
    }

    Result<void> report(const Effect& effect) {
        using enum EffectKind;
        const EffectKind kind = effect.kind;
        const std::string value = json_line(effect.value, JsonStyle::compact);
        const std::string name = R"(,"name":)" + json_string(effect.name);
        if (kind == reply || kind == reject || kind == reply_unknown) {
            const char* failure = kind == reject ? "reject" : "reply_unknown";
            station_.tell_hub(
                kind == reply ? "reply" : failure, value,
                format_text(R"(,"request":{})", effect.subject));
        } else if (kind == check) {
            station_.tell_hub("check", value, format_text(R"({},"holds":{})", name, effect.holds));
        } else if (kind == agree) {
            station_.tell_hub("agree", value, format_text(R"({},"key":{})", name, effect.text));
        } else if (kind == reach) {
            station_.tell_hub("reach", value, name);
        } else if (kind == leader) {
            station_.tell_hub("leader", effect.holds ? std::to_string(effect.amount) : "null");
        } else if (kind == observe) {
            station_.tell_hub("observe", value, name);
        } else if (kind == members) {
            PROMTACT_TRY(check_node(std::ranges::max(effect.nodes).value()));
            station_.tell_hub(
                "members", sim::program::json_ids(effect.nodes),
                format_text(R"(,"version":{})", effect.amount));
        } else if ((kind == accept || kind == decline) && std::exchange(undecided_, false)) {
            station_.tell_hub("decided", kind == accept ? "true" : "false");
        } else {
            return Error{Errc::format, 0, "one of its effects is not for this event"};
        }
        return {};
    }

    Endpoints& station_;
    const Setup& setup_;
    sim::program::DataFiles files_{};
    std::uint64_t now_;
    std::uint64_t seq_ = 0;
    std::deque<Event> queue_{};
    std::map<std::uint64_t, std::uint64_t> timers_{}; // the tick at which each is due
    bool undecided_ = false; // the event is an operation, and has no accept or decline yet
};

} // namespace

Result<void> host_node_program(Endpoints& station, const std::filesystem::path& data) {
    return NodeProgram(station).run(data);
}

} // namespace promtact::node_host
