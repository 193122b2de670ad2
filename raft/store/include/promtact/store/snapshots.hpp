// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The snapshots of a member: the one it has, the one that arrives, the one that is made, and those
// that are being sent. It blocks its thread as the image store below it does.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/raft/message.hpp>
#include <promtact/raft/output.hpp>
#include <promtact/raft/recovered.hpp>
#include <promtact/store/options.hpp>
#include <promtact/wal/snapshot_store.hpp>

namespace promtact::raft_store {

class Snapshots {
  public:
    /// Lifetime: storage outlives it. Errors: those of wal::SnapshotStore::open; refused (of
    /// another member); corrupt (a description that nobody writes)
    static Result<Snapshots> open(Storage& storage, const StoreOptions& options);

    /// The newest image; index 0 when there is none.
    [[nodiscard]] const raft::SnapshotMeta& newest() const noexcept { return images_.back().meta; }
    /// There is one, be it that of a new cluster.
    [[nodiscard]] bool any() const noexcept { return images_.back().generation != 0; }
    /// The newest was made here, and so of entries that were durable here.
    [[nodiscard]] bool is_own() const noexcept { return images_.back().from == member_; }
    /// The damaged images that open() skipped for an older one. They may mean a failing disk.
    [[nodiscard]] std::span<const wal::SnapshotVerdict::PassedOver> skipped() const noexcept {
        return store_.verdict().passed_over;
    }

    /// Reports that a reader of the image of this generation returned `corrupt`. fill() does so
    /// itself. The image is not sent any more; a new one may have the same index.
    void mark_damaged(std::uint64_t generation) noexcept;

    /// The error after which no image is written any more.
    [[nodiscard]] const std::optional<Error>& poison() const noexcept { return store_.poison(); }

    // --- one that arrives ---

    /// What a crash left of it, durable, when it is newer than `known`. Errors: as receive()
    Result<std::optional<raft::PartialSnapshot>> resume(raft::Index known);
    /// Durable: in whole chunks of the image; what is after them a crash may take, and the sender
    /// is asked for it again.
    /// Errors: any; the store must not be used any more. None with survive_snapshot_errors
    Result<void> receive(const raft::ReceivedChunk& received);
    /// Streams it before it is installed, so that its owner can check it.
    /// Errors: not_found (it never came whole); as wal::SnapshotReader; one that receive() survived
    Result<wal::SnapshotReader> received(const raft::SnapshotMeta& meta);
    /// Makes it the newest. Durable: yes. Errors: any; the store must not be used any more
    Result<void> install(const raft::SnapshotMeta& meta);

    // --- one that is made here ---

    /// Begins the image of a state. Errors: busy (one arrives that is newer); no_space, io
    Result<void> begin(const raft::SnapshotMeta& meta);
    /// Errors: cancelled (one began to arrive); no_space, and begin() may be tried later; io
    Result<void> write(std::span<const std::byte> state);
    /// Durable: yes. What Core::compact() wants to know. Errors: as write()
    Result<raft::SnapshotMeta> finish();

    // --- those that are sent ---

    /// Puts the bytes into the chunk of a message, which gets a chunk of its own.
    /// Errors: not_found (the image was replaced: Core::snapshot_unavailable()); busy (several
    /// others are being sent one: leave the message out, the core asks again); corrupt (its file is
    /// damaged or missing: write a new image, or stop the member); any other (stop the member, or
    /// the core asks again and again)
    /// Complexity: that of the chunk while a receiver goes on; a step back reads from the start
    Result<void> fill(raft::Message& message);
    /// Streams the newest image, for the state machine at a start.
    /// Errors: not_found (there is none); corrupt (its file is damaged or missing); busy; io
    Result<wal::SnapshotReader> read();

  private:
    struct Image {
        raft::SnapshotMeta meta{};
        std::uint64_t generation = 0; // 0: none
        raft::NodeId from = raft::no_node;
        bool damaged = false;
    };
    struct Writing {
        raft::NodeId from = raft::no_node;
        raft::SnapshotMeta meta{};
        wal::SnapshotWriter writer;
    };
    struct Sending {
        raft::NodeId to = raft::no_node;
        raft::SnapshotMeta meta{};
        wal::SnapshotReader reader;
        std::uint64_t begin = 0; // of the piece that was read last
        std::span<const std::byte> piece{};
        std::uint64_t used = 0; // the fill it served last; 0: all was sent

        Result<void> copy(std::uint64_t offset, std::span<std::byte> out);
    };

    Snapshots(wal::SnapshotStore store, const StoreOptions& options)
        : store_(std::move(store)), cluster_(options.cluster), member_(options.member),
          chunk_bytes_(options.image_chunk_bytes), survives_(options.survive_snapshot_errors) {}
    [[nodiscard]] wal::SnapshotInfo
    info_of(const raft::SnapshotMeta& meta, raft::NodeId from, std::uint32_t chunk_bytes) const;
    Result<Writing>
    start(const raft::SnapshotMeta& meta, raft::NodeId from, std::uint32_t chunk_bytes);
    Result<raft::SnapshotMeta> commit(std::optional<Writing>& image);
    Result<void> store_chunk(const raft::ReceivedChunk& received);
    Result<void> copy_chunk(raft::Message& message);
    Result<Sending*> sender_to(const raft::Message& message);

    wal::SnapshotStore store_;
    ClusterId cluster_;
    raft::NodeId member_;
    std::uint32_t chunk_bytes_;
    std::vector<Image> images_{{}};     // newest last; older ones as long as they are sent
    std::optional<Writing> incoming_{}; // or made_: one image at a time is written
    std::optional<Writing> made_{};     // here, by us
    std::vector<Sending> sending_{};
    std::uint64_t fills_ = 0; // tried
    bool survives_ = false;
    std::optional<Error> receive_error_{}; // that ended the incoming image
};

} // namespace promtact::raft_store
