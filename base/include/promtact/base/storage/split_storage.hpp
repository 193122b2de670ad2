// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One storage for two users who know nothing of each other: each gets the answers to its own
// requests. They share the directory and the depth, and use different names and file numbers.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/storage.hpp>

namespace promtact {

/// Owned and driven by one thread, as the storage below. Lifetime: whole outlives it.
class SplitStorage {
  public:
    explicit SplitStorage(Storage& whole) : parts_{Part(whole, 0), Part(whole, 1)} {
        parts_[0].other_ = &parts_[1];
        parts_[1].other_ = &parts_[0];
    }
    [[nodiscard]] Storage& first() noexcept { return parts_[0]; }
    [[nodiscard]] Storage& second() noexcept { return parts_[1]; }

  private:
    /// The lowest bit of a request's id below says whose it is.
    class Part final : public Storage {
      public:
        Part(Storage& whole, std::uint64_t number) : whole_(&whole), number_(number) {}

        [[nodiscard]] StorageLimits limits() const override { return whole_->limits(); }
        Result<void> claim(DirectoryLocks& held) override { return whole_->claim(held); }
        /// Requires: op.id < 2^63
        [[nodiscard]] bool submit(const IoOp& op) override {
            PROMTACT_ASSERT(op.id < std::uint64_t{1} << 63);
            IoOp asked = op;
            asked.id = op.id << 1 | number_;
            return whole_->submit(asked);
        }
        [[nodiscard]] std::size_t poll(std::span<IoDone> done) override {
            std::array<IoDone, 16> all{};
            while (const std::size_t count = whole_->poll(all))
                hand_out(std::span(all).first(count));
            return take(done);
        }
        [[nodiscard]] std::size_t wait(std::span<IoDone> done, std::uint64_t limit_ns) override {
            std::array<IoDone, 16> all{};
            while (ready_.empty()) {
                const std::size_t count = whole_->wait(all, limit_ns);
                if (count == 0) return 0;
                hand_out(std::span(all).first(count));
            }
            return take(done);
        }

      private:
        friend class SplitStorage;
        void hand_out(std::span<const IoDone> done) {
            for (const IoDone& one : done) {
                Part& owner = (one.id & 1) == number_ ? *this : *other_;
                owner.ready_.push_back({.id = one.id >> 1, .result = one.result});
            }
        }
        std::size_t take(std::span<IoDone> done) {
            const std::size_t count = std::min(done.size(), ready_.size());
            std::copy_n(ready_.begin(), count, done.begin());
            ready_.erase(ready_.begin(), ready_.begin() + static_cast<std::ptrdiff_t>(count));
            return count;
        }

        Storage* whole_;
        std::uint64_t number_;
        Part* other_ = nullptr;
        std::vector<IoDone> ready_{};
    };

    std::array<Part, 2> parts_;
};

} // namespace promtact
