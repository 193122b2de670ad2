// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <sys/wait.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/text_table.hpp>

#include "report_internal.hpp"

namespace promtact::gates::stalls {
namespace {

std::string plain_table(const Cells& cells) {
    if (cells.size() == 1) return "";
    TextTable table(cells.front());
    for (std::size_t at = 1; at < cells.size(); ++at)
        table.row(cells[at]);
    return "\n" + table.plain();
}

void write_split(JsonWriter& json, const Split& split) {
    json.object("wait_ns");
    for (const Wait wait : waits)
        json.field(info(wait).id, split[wait]);
    json.end();
}

void write_failures(JsonWriter& json, const Circumstances& known) {
    const auto number = [&](const char* key, int value) {
        json.field(key, static_cast<std::uint64_t>(value));
    };
    if (known.not_traced.empty()) json.field("failed_calls", known.failed_calls);
    if (known.failed_calls > 0) number("first_errno", known.first_errno);
    if (known.not_traced.empty()) json.field("crashes", known.crashes);
    json.field("restarts", known.restarts);
    json.field_bool("ended", known.ended);
    if (!known.exit_status) return;
    const int status = *known.exit_status;
    if (WIFSIGNALED(status)) number("server_signal", WTERMSIG(status));
    if (WIFEXITED(status)) number("server_exit_code", WEXITSTATUS(status));
}

void write_syncs(JsonWriter& json, const Ledger& ledger) {
    json.object("syncs");
    for (const Call call : sync_calls) {
        const Histogram& latency = ledger.of(call).latency;
        json.object(name_of(call));
        json.field("count", latency.count());
        json.field("p50_ns", latency.p50());
        json.field("p99_ns", latency.p99());
        json.field("max_ns", latency.max());
        json.end();
    }
    json.end();
}

void write_stalls(JsonWriter& json, const Ledger& ledger) {
    json.field("stalls", ledger.stall_count());
    write_split(json, ledger.stalled());
    json.object("hangs");
    for (const Wait wait : hang_waits)
        json.field(info(wait).id, ledger.hangs[wait].count);
    json.end();
    json.array("neighbours");
    for (const DiskUser& user : ledger.users) {
        json.object_item();
        json.field("command", user.command);
        json.field("pid", user.pid);
        json.field("cgroup", user.cgroup);
        json.field("delay_ns", user.delay_ns);
        json.end();
    }
    json.end();
    json.array("longest");
    for (const Stall& stall : ledger.longest) {
        json.object_item();
        json.field("call", name_of(stall.call));
        json.field("file", stall.file);
        json.field("disk", stall.disk);
        json.field("at_ns", stall.at_ns);
        json.field("took_ns", stall.took_ns);
        json.field_bool("unfinished", stall.unfinished);
        write_split(json, stall.split);
        json.end();
    }
    json.end();
}

void write_probe(JsonWriter& json, const ProbeTotals& probe) {
    json.object("probe");
    json.field("timeout_ns", probe.times.timeout_ns);
    json.field("interval_ns", probe.times.interval_ns);
    json.field("count", probe.probes);
    json.field("successes", probe.successes);
    json.field("max_ns", probe.slowest_ns);
    json.field("outages", probe.outages);
    json.array("longest");
    for (const Outage& outage : probe.longest) {
        const Explanation& server = outage.server;
        json.object_item();
        json.field("at_ns", outage.at_ns);
        json.field("took_ns", outage.took_ns);
        json.field_bool("unfinished", outage.unfinished);
        json.field("failure", outage.failure.text());
        json.field("server", doing_names[static_cast<std::size_t>(server.doing)]);
        if (server.doing == Doing::waiting_for_host) json.field("wait", info(server.wait).id);
        if (server.thread != 0) {
            json.field("thread", server.thread_name);
            json.field("tid", server.thread);
        }
        json.field_bool("host_cleared", server.host_cleared);
        json.field("summary", outage.text());
        json.end();
    }
    json.end();
    json.end();
}

std::vector<std::string> blind_spots_of(const Watched& watched) {
    if (watched.probe == nullptr) return {blind_spots.begin(), blind_spots.end()};
    const ProbeTimes& times = watched.probe->times;
    return {
        "requests unlike the probe's",
        "delays under " + duration_text(times.interval_ns + times.timeout_ns)};
}

} // namespace

Cells sync_cells(const Ledger& ledger) {
    Cells cells{{"Call", "Count", "p50", "p99", "Longest"}};
    for (const Call call : sync_calls) {
        const Histogram& latency = ledger.of(call).latency;
        if (latency.count() == 0) continue;
        cells.push_back(
            {name_of(call), grouped(latency.count()), duration_text(latency.p50()),
             duration_text(latency.p99()), duration_text(latency.max())});
    }
    return cells;
}

Cells wait_cells(const Ledger& ledger) {
    Cells cells{{"Stalled by", "Time", "Share", "Stalls"}};
    const Split split = ledger.stalled();
    if (total(split) == 0) return cells;
    for (const Wait wait : waits) {
        const std::uint64_t ppm = scaled(1'000'000, split[wait], total(split));
        if (ppm < 1000 && ledger.groups[wait].count == 0 && wait != unexplained) continue;
        cells.push_back(
            {info(wait).label, duration_text(split[wait]), value_text(ppm, "ppm"),
             grouped(ledger.groups[wait].count)});
    }
    return cells;
}

std::vector<std::string> stall_cells(const Stall& stall, std::int64_t started) {
    std::string cause = split_text(stall.split);
    if (stall.call == Call::estimate)
        cause = info(stall.main_wait()).label + (": " + stall.statistics);
    if (!stall.user.command.empty()) cause += "; behind " + user_text(stall.user);
    if (stall.owner) cause += "; in " + owner_text(*stall.owner);
    return {
        format_utc(started + static_cast<std::int64_t>(stall.at_ns / second_ns)),
        duration_text(stall.took_ns) + (stall.unfinished ? " so far" : ""),
        name_of(stall.call) + (stall.file.empty() ? "" : " " + stall.file), cause};
}

std::vector<std::string> outage_cells(const Outage& outage, std::int64_t started) {
    return {
        format_utc(started + static_cast<std::int64_t>(outage.at_ns / second_ns)),
        duration_text(outage.took_ns) + (outage.unfinished ? " so far" : ""),
        "the probe " + outage.failure.text(), outage.text()};
}

Cells outage_table(const Watched& watched) {
    Cells cells{{"Outage", "Took", "Because", "Meanwhile"}};
    if (watched.probe == nullptr) return cells;
    for (const Outage& outage : watched.probe->longest)
        cells.push_back(outage_cells(outage, watched.started));
    return cells;
}

std::string server_text(const DiskUser& main, const std::string& cgroup) {
    return user_text(main) + (cgroup.empty() ? "" : " and all of " + cgroup);
}

std::string blind_spots_text(const Watched& watched) {
    if (watched.assessment.outcome != Assessment::pass) return "";
    return "A client may still wait for what the watch cannot see: " +
           strings::joined(blind_spots_of(watched)) + ".";
}

std::string headline(const Watched& watched) {
    return server_text(watched.server, watched.cgroup) + ", watched for " +
           duration_text(watched.known.watched_ns) + ": " + watched.assessment.reason;
}

std::string summary_text(const Watched& watched) {
    std::string text = "\n" + headline(watched) + "\n";
    for (const std::string& path : watched.known.untimed)
        text += "not timed: " + path + "\n";
    if (const std::string unseen = blind_spots_text(watched); !unseen.empty())
        text += unseen + "\n";
    text += plain_table(outage_table(watched));
    for (const Diagnosis& diagnosis : watched.assessment.diagnoses) {
        text += "\n" + diagnosis.summary + "\n";
        for (const std::string& line : diagnosis.evidence)
            text += "  " + line + "\n";
        if (!diagnosis.remedy.empty()) text += "  to do: " + diagnosis.remedy + "\n";
    }
    text += plain_table(sync_cells(watched.ledger)) + plain_table(wait_cells(watched.ledger));
    if (!watched.assessment.warning.empty()) text += "\nwarning: " + watched.assessment.warning;
    return text + "\nresult: " + outcome_names[watched.assessment.outcome] + "\n";
}

std::string summary_json(const Watched& watched) {
    JsonWriter json;
    json.field("schema", "promtact.watch/1");
    json.field("verdict", outcome_names[watched.assessment.outcome]);
    json.field("reason", watched.assessment.reason);
    if (!watched.assessment.warning.empty()) json.field("warning", watched.assessment.warning);
    json.field("pid", watched.server.pid);
    json.field("command", watched.server.command);
    if (!watched.cgroup.empty()) json.field("cgroup", watched.cgroup);
    json.field("profile", watched.profile);
    json.field("election_timeout_ns", watched.ledger.limits.timeout_ns);
    json.field("started", format_utc(watched.started));
    json.field("watched_ns", watched.known.watched_ns);
    json.field("slow_ns", watched.known.slow_ns);
    json.field_bool("traced", watched.known.not_traced.empty());
    json.strings("untimed", watched.known.untimed);
    json.strings("cannot_see", blind_spots_of(watched));
    json.array("diagnoses");
    for (const Diagnosis& diagnosis : watched.assessment.diagnoses) {
        json.object_item();
        json.field("cause", to_string(diagnosis.cause));
        json.field("summary", diagnosis.summary);
        json.strings("evidence", diagnosis.evidence);
        json.field("remedy", diagnosis.remedy);
        json.field("share_ppm", diagnosis.share_ppm);
        json.end();
    }
    json.end();
    if (watched.probe != nullptr) write_probe(json, *watched.probe);
    write_failures(json, watched.known);
    write_syncs(json, watched.ledger);
    write_stalls(json, watched.ledger);
    return json.finish();
}

} // namespace promtact::gates::stalls
