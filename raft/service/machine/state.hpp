// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The replicated state: the state machine plus what only the service needs.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>

#include <promtact/raft/entries.hpp>
#include <promtact/wal/snapshot_reader.hpp>
#include <promtact/wire/frame.hpp>
#include <promtact/wire/identity.hpp>

#include "disk/lineage.hpp"
#include "forgotten_writes.hpp"
#include "hosted_machine.hpp"

namespace promtact::service {

/// Every member that was added or removed. Removed ones stay, so that no id is used twice.
using AddressBook = std::map<std::uint64_t, wire::Member>;

/// The context of a configuration entry that adds or removes `member`.
wire::Bytes address_context(const wire::Member& member);
/// Records the address that a configuration entry carries; ignores other entries.
Result<void> note_address(const raft::Entry& entry, AddressBook& book);

/// Version 1 clients whose last write is kept.
inline constexpr std::size_t version1_clients_max = 65'536;

inline constexpr std::size_t state_piece_bytes = 256 << 10;

/// Which build of an application executes the log. An entry of the log changes it.
struct Handover {
    std::uint64_t build = 0; // 0: any, as up to release 0.10.0
    raft::Index since = 0;   // earlier builds have executed the commands up to here
    raft::Index index = 0;   // of the first entry that said so; it tells handovers apart
    friend bool operator==(const Handover&, const Handover&) = default;
};

/// The data of a command entry. Release 0.10.0 skips it as a truncated kv::Command.
wire::Bytes encode_handover(const Handover& handover);
/// Nothing for any other data.
std::optional<Handover> decode_handover(std::span<const std::byte> data);

class State {
  public:
    std::unique_ptr<HostedMachine> machine = key_value_machine();
    AddressBook addresses{};
    Lineage lineage{};
    Handover handover{};
    /// An earlier build has executed commands here that the handover gives to its own, which only
    /// `ctl accept-loss` allows. Such a state is never stored.
    bool superseded = false;

    /// Errors: format, corrupt (an entry that this program cannot apply; the member must stop)
    Result<kv::Answer> apply(const raft::Entry& entry);

    /// Starts a point-in-time snapshot. Entries may be applied while it is read.
    void begin_snapshot(Worker& worker);
    /// The next piece, valid until the next call; empty at the end.
    /// Errors and requirements: those of HostedMachine::read_snapshot()
    Result<std::span<const std::byte>> read_snapshot(std::size_t bytes_max = state_piece_bytes);
    /// Passes a whole snapshot to `each`, piece by piece. The last piece is empty.
    Result<void>
    write_snapshot(const std::function<Result<void>(std::span<const std::byte>)>& each);

  private:
    friend class StateLoader;
    /// Releases up to 0.9.0 log the writes of version 1 clients, which have no sessions. The last
    /// write of each is remembered, so that an entry that repeats it has no effect.
    struct LastWrite {
        std::uint64_t client = 0;
        std::uint64_t request = 0;
        std::uint64_t value = 0;
        raft::Index index = 0;
        std::uint64_t content = 0; // hash of the request, which tells a retry from a reused id
    };

    Result<void> apply_version1(const raft::Entry& entry);
    void remember(const LastWrite& write);

    std::map<std::uint64_t, LastWrite> last_writes_{};      // by client
    std::map<raft::Index, std::uint64_t> clients_by_age_{}; // the oldest is evicted first
    ForgottenWrites forgotten_{};
    wire::Bytes piece_{};
    bool head_unread_ = false;
};

/// Rebuilds a State from snapshot bytes in pieces of any size. Its machine is not started yet.
/// Errors: format, corrupt; refused (another type)
class StateLoader {
  public:
    /// Without a type it accepts any, and executes nothing of an application.
    /// Lifetime: the type outlives it.
    explicit StateLoader(const MachineType* type = nullptr) : type_(type) {}

    Result<void> feed(std::span<const std::byte> bytes);
    Result<State> finish() &&;

  private:
    Result<void> choose_machine();

    const MachineType* type_;
    wire::Bytes head_{};
    std::size_t lists_offset_ = 0; // in head_
    std::unique_ptr<HostedMachine> machine_{};
};

/// Feeds a whole snapshot to a StateLoader.
Result<State> read_state(Result<wal::SnapshotReader> reader, const MachineType* type);

} // namespace promtact::service
