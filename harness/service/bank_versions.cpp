// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Later versions of the template's bank, for upgrade_test.py. BANK_VERSION chooses one.
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <string>
#include <string_view>

#include <promtact/service/main.hpp>

#include "bank.hpp"

namespace {

/// Compatible: it only adds a query.
struct Counting : Bank {
    [[nodiscard]] std::string query(std::string_view query) const {
        return query == "transfers" ? std::to_string(transfers) : Bank::query(query);
    }
};

/// Incompatible, though only for a rare command.
struct Reworded : Bank {
    std::string apply(std::string_view command) {
        const std::string reply = Bank::apply(command);
        return reply == "bad command" ? "unknown command" : reply;
    }
};

/// The guide's way to change behaviour. It is incompatible if `limit` does not begin at 0.
struct Limited : Bank {
    explicit Limited(std::int32_t initial) : limit(initial) {}

    std::string apply(std::string_view command) {
        std::istringstream in{std::string(command)};
        std::string verb;
        std::int64_t amount = 0;
        in >> verb;
        if (verb == "limit" && in >> limit) return "ok";
        if (verb == "transfer" && in >> amount >> amount >> amount && limit != 0 && amount > limit)
            return "over the limit";
        return Bank::apply(command);
    }
    [[nodiscard]] std::string snapshot() const {
        std::string bytes = Bank::snapshot();
        if (limit != 0) bytes.append(reinterpret_cast<const char*>(&limit), sizeof limit);
        return bytes;
    }
    void restore(std::string_view bytes) {
        Bank::restore(bytes);
        if (bytes.size() % 8 != 0) std::memcpy(&limit, &bytes[bytes.size() - 4], sizeof limit);
    }

    std::int32_t limit;
};

} // namespace

int main(int argc, char** argv) {
    namespace service = promtact::service;
    const char* chosen = std::getenv("BANK_VERSION");
    const std::string_view version = chosen != nullptr ? chosen : "";
    service::MachineType type =
        service::machine_type<Limited>("bank", version == "strict" ? 10 : 0);
    if (version == "counting") type = service::machine_type<Counting>("bank");
    if (version == "reworded") type = service::machine_type<Reworded>("bank");
    type.build = version;
    return service::server_main(argc, argv, type);
}
