// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which line of a Node.js script asked for an operation. Node makes most calls on threads that have
// no JavaScript stack, so a preloaded module logs them, in an extra run that decides nothing.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <sstream>

#include <sys/stat.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>

#include "machine/commands_internal.hpp"
#include "source_internal.hpp"

namespace promtact::powercut {
namespace {

// A line of the log has the monotonic time and the call's id. One that starts a call goes on with
// "/name/name/" for its files, and a line, a function and a file for each frame, all ended by tabs.
constexpr std::string_view node_module = R"js('use strict';
const fs = require('fs'), { basename } = require('path'), { fileURLToPath } = require('url');
const { writeSync, readlinkSync } = fs, now = process.hrtime.bigint;
const log = fs.openSync(__dirname + '/node-calls', 'a');
const plain = text => text.replace(/[\t\n]/g, '?') + '\t';
function frames() {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Object.assign(Error, { prepareStackTrace: (_, sites) => sites, stackTraceLimit: 32 });
  const sites = new Error().stack;
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return sites.map(site => {
    const file = site.getFileName();
    if (!file || file === __filename || file.startsWith('node:')) return '';
    return site.getLineNumber() + '\t' + plain(site.getFunctionName() || '') +
      plain(file.startsWith('file:') ? fileURLToPath(file) : file);
  }).join('');
}
function nameOf(file) {
  try {
    const fd = file.fd ?? file;
    if (typeof fd === 'number') return basename(readlinkSync('/proc/self/fd/' + fd));
    return basename(file instanceof URL ? fileURLToPath(file) : String(file));
  } catch { return ''; }
}
let handles;
function watch(owner) {
  const changes = /^(open|write|append|rename|copyFile|cp|mkdir|rm|createWrite)|^(un|sym)?link/;
  for (const name of Object.getOwnPropertyNames(owner)) {
    if (!changes.test(name) && !/sync|truncate|chmod|chown|utimes/.test(name)) continue;
    owner[name] &&= new Proxy(owner[name], { apply(call, self, args) {
      const stack = frames(), id = `${process.pid}.${now()}`;
      if (!stack) return call.apply(self, args);
      const files = owner === handles ? [self] : args.slice(0, /write|append/.test(name) ? 1 : 2);
      writeSync(log, `${now()} ${id} ${plain(`/${files.map(nameOf).join('/')}/`)}${stack}\n`);
      const end = () => writeSync(log, `${now()} ${id}\n`);
      const callback = typeof args.at(-1) === 'function' && args.pop();
      if (callback) args.push((...results) => { end(); callback(...results); });
      let result;
      try { result = call.apply(self, args); } catch (error) { end(); throw error; }
      if (name === 'createWriteStream') return result.once('close', end);
      if (!(result instanceof Promise)) {
        if (!callback) end();
        return result;
      }
      return result.finally(end).then(value => {
        if (name === 'open' && !handles) watch(handles = Object.getPrototypeOf(value));
        return value;
      });
    } });
  }
}
watch(fs);
watch(fs.promises);
require('module').syncBuiltinESMExports();
)js";

// The stacks of the calls on the file `name` that were in flight, by id.
std::map<std::string, std::string>
node_calls_at(const std::string& log, std::int64_t moment_ns, const std::string& name) {
    std::map<std::string, std::string> calls;
    std::istringstream lines(log);
    std::int64_t time_ns = 0;
    for (std::string id, rest; lines >> time_ns >> id && std::getline(lines, rest);) {
        if (time_ns > moment_ns) continue;
        if (rest.empty()) calls.erase(id);
        if (rest.find("/" + name + "/") < rest.find('\t'))
            calls[id] = rest.substr(rest.find('\t') + 1);
    }
    return calls;
}

// A delay between reading the two clocks only makes it smaller.
std::int64_t wall_minus_monotonic_ns() {
    std::chrono::nanoseconds most = std::chrono::nanoseconds::min();
    for (int sample = 0; sample < 4; ++sample) {
        const std::chrono::nanoseconds wall = std::chrono::system_clock::now().time_since_epoch();
        most = std::max(most, wall - std::chrono::steady_clock::now().time_since_epoch());
    }
    return most.count();
}

} // namespace

bool is_in_node(const SourceFrame& frame) {
    const std::string name = std::filesystem::path(frame.binary).filename();
    return name == "node" || name == "nodejs" || name.starts_with("libnode.so");
}

Result<std::string> log_node_calls(const std::filesystem::path& files, const std::string& work) {
    PROMTACT_TRY(write_file_atomic(files / "node-calls.cjs", node_module));
    PROMTACT_TRY(write_file_atomic(files / "node-calls", std::string_view()));
    ::chmod((files / "node-calls.cjs").c_str(), 0644);
    ::chmod((files / "node-calls").c_str(), 0666); // the program may drop its privileges
    const char* own = std::getenv("NODE_OPTIONS");
    return format_text(
        "NODE_OPTIONS=--require {}/node-calls.cjs {}", work, own != nullptr ? own : "");
}

std::vector<SourceFrame> node_frames(
    const std::filesystem::path& files, const crash_model::Model& model, crash_model::Index op) {
    const auto calls = node_calls_at(
        read_text_file(files / "node-calls", Bytes{256U << 20}).value_or(""),
        model.op(op).called_ns() - wall_minus_monotonic_ns(),
        (data_directory() / model.path(model.facts(op).path) / "")
            .lexically_normal()
            .parent_path()
            .filename());
    const auto differs = [&](const auto& call) { return call.second != calls.begin()->second; };
    if (calls.empty() || std::ranges::any_of(calls, differs)) return {};
    std::vector<SourceFrame> frames;
    std::istringstream fields(calls.begin()->second);
    SourceFrame frame;
    while ((fields >> frame.line).ignore() && std::getline(fields, frame.function, '\t') &&
           std::getline(fields, frame.file, '\t'))
        frames.push_back(frame);
    return frames;
}

} // namespace promtact::powercut
