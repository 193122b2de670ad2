// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/client/client.hpp>
#include <promtact/workload/client.hpp>

namespace promtact::workload {
namespace {

class ServiceClient final : public Client {
  public:
    explicit ServiceClient(const ServiceOptions& options)
        : options_(options), home_(options.addresses.at(options.node - 1)),
          reader_(client::Options{
              .addresses = {home_}, .timeout = options.timeout, .follow_leader = false}),
          writer_(client::Options{
              .addresses = options.addresses,
              .timeout = options.timeout,
              .attempt_timeout = options.timeout / 2}) {
        writer_.prefer(home_);
    }

    Result<void> invoke(history::Operation& operation) override {
        const client::Reply reply = send(operation);
        const auto asked = std::ranges::find(options_.addresses, reply.address);
        if (asked != options_.addresses.end())
            operation.node = std::to_string(asked - options_.addresses.begin() + 1);
        if (reply.ok()) {
            operation.outcome = history::Outcome::ok;
            if (operation.function == history::Function::read && reply.found)
                operation.value = reply.value;
        } else if (reply.status == wire::Status::mismatch) {
            operation.outcome = history::Outcome::mismatch;
        } else {
            const bool unknown = reply.outcome == client::Outcome::unknown;
            operation.outcome = unknown ? history::Outcome::info : history::Outcome::fail;
            operation.error = wire::to_string(reply.status);
        }
        return {};
    }

    Result<std::optional<std::uint64_t>> leader_term() override {
        const client::Reply reply = reader_.call({.op = wire::Op::status});
        const bool leads = reply.ok() && reply.node && reply.node->role == "leader";
        return leads ? std::optional(reply.node->term) : std::nullopt;
    }

  private:
    client::Reply send(const history::Operation& operation) {
        switch (operation.function) {
        case history::Function::write:
            return writer_.put(operation.key, *operation.value);
        case history::Function::cas:
            return writer_.compare_and_set(operation.key, operation.expected, *operation.value);
        case history::Function::erase:
            return writer_.remove(operation.key);
        default:
            return reader_.call(
                {.op = wire::Op::get, .stale = options_.stale_reads, .key = operation.key});
        }
    }

    ServiceOptions options_;
    std::string home_;
    client::Client reader_;
    client::Client writer_;
};

} // namespace

std::unique_ptr<Client> service_client(const ServiceOptions& options) {
    return std::make_unique<ServiceClient>(options);
}

} // namespace promtact::workload
