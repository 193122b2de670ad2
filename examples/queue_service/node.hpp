// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A queue service. Node 1 keeps the queue in a file. Every node takes requests, and resends them
// to node 1 until it answers. Node 1 remembers the last result of each client, so that a request
// that arrives twice takes effect once.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <sstream>
#include <string>

#include "model.hpp"

namespace queue {

using promtact::NodeId;

enum class Bug : std::uint8_t {
    none,
    applies_retries,  // a resent request takes effect again
    forgets_dequeues, // only an enqueue saves the queue
};

struct Message {
    sim::Request request{};
    Model::Input input{};
    std::optional<Model::Output> output{}; // in a response

    [[nodiscard]] std::string describe() const {
        return "#" + std::to_string(request.id) + " " + input.describe() +
               (output ? ": " + output->describe() : "");
    }
};

class Node : public sim::ModelNode<Model, sim::Node<Message>> {
  public:
    explicit Node(Bug bug) : bug_(bug) {}

    void on_start() override {
        std::istringstream text(files().read("queue").value_or(""));
        text >> head_ >> tail_;
        for (std::uint64_t& item : ring_)
            text >> item;
        int kind = 0;
        Result last;
        for (std::uint64_t client = 0;
             text >> client >> last.request >> kind >> last.output.item;) {
            last.output.kind = static_cast<Output::Kind>(kind);
            results_[client] = last;
        }
    }

    void on_operation(const sim::Request& request, const Input& input) override {
        pending_[request.id] = {request, input};
        on_timer(request.id);
    }

    void on_timer(std::uint64_t request) override {
        send(NodeId(1), pending_.at(request));
        set_timer(request, 10);
    }

    void on_message(NodeId from, const Message& message) override {
        if (!message.output) return serve(from, message);
        if (pending_.erase(message.request.id) == 0) return;
        cancel_timer(message.request.id);
        reply(message.request, *message.output);
    }

    [[nodiscard]] std::string describe() const override {
        const std::string pending = std::to_string(pending_.size()) + " pending";
        return id() == NodeId(1) ? std::to_string(tail_ - head_) + " queued, " + pending : pending;
    }

  private:
    struct Result {
        std::uint64_t request = 0;
        Output output{};
    };

    void serve(NodeId from, Message message) {
        Result& last = results_[message.request.client];
        if (message.request.id < last.request) return; // the client has moved on
        if (message.request.id > last.request || bug_ == Bug::applies_retries) {
            const bool enqueues = message.input.item != 0;
            last = {message.request.id, enqueues ? enqueue(message.input.item) : dequeue()};
            if (enqueues || bug_ != Bug::forgets_dequeues) save();
        }
        message.output = last.output;
        send(from, message);
    }

    Output enqueue(std::uint64_t item) {
        if (tail_ - head_ == ring_.size()) return {Output::full};
        ring_[tail_++ % ring_.size()] = item;
        return {Output::ok};
    }
    Output dequeue() {
        if (head_ == tail_) return {Output::empty};
        return {Output::found, ring_[head_++ % ring_.size()]};
    }

    void save() {
        std::ostringstream text;
        text << head_ << ' ' << tail_;
        for (const std::uint64_t item : ring_)
            text << ' ' << item;
        for (const auto& [client, last] : results_) {
            text << '\n'
                 << client << ' ' << last.request << ' ' << int{last.output.kind} << ' '
                 << last.output.item;
        }
        files().save("queue", text.str());
    }

    Bug bug_;
    std::map<std::uint64_t, Message> pending_{}; // by request id
    // Of node 1.
    std::array<std::uint64_t, Model::capacity> ring_{};
    std::uint64_t head_ = 0;
    std::uint64_t tail_ = 0;
    std::map<std::uint64_t, Result> results_{}; // by client
};

} // namespace queue
