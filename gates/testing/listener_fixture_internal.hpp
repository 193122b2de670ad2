// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A real listener on a thread of the test.
#pragma once

#include <atomic>
#include <functional>
#include <thread>
#include <utility>

#include <promtact/peer/listener.hpp>

namespace promtact::gates::testing_gates {

class RunningListener {
  public:
    /// `prepare` runs first on the listener's thread.
    explicit RunningListener(
        Listener listener = *Listener::open({.address = "127.0.0.1:0"}),
        const std::function<void()>& prepare = [] {})
        : listener_(std::move(listener)), thread_([this, prepare] {
              prepare();
              listener_.serve([this] { return stop_.load(); }, [](std::string_view) {});
          }) {}
    RunningListener(const RunningListener&) = delete;
    RunningListener& operator=(const RunningListener&) = delete;
    ~RunningListener() {
        stop_ = true;
        thread_.join();
    }

    [[nodiscard]] Peer peer() const { return listener_.peer(); }

  private:
    Listener listener_;
    std::atomic<bool> stop_ = false;
    std::thread thread_;
};

} // namespace promtact::gates::testing_gates
