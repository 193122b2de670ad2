// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <set>

#include <promtact/base/assert.hpp>
#include <promtact/wal/explain.hpp>
#include <promtact/wal/log_core.hpp>

#include "intact_records_internal.hpp"
#include "salvage_internal.hpp"
#include "snapshot/snapshot_pump_internal.hpp"

namespace promtact::wal {
namespace {

constexpr std::size_t window_bytes = std::size_t{2} * frame_blocks_max * block_bytes;

/// One segment's blocks, read as they are needed; what cannot be read is zero.
class Window {
  public:
    Window(SnapshotPump& pump, std::uint32_t file) : pump_(pump), file_(file), buffer_(0, 64) {}

    /// How many blocks the file has.
    Result<std::uint64_t> open(const std::string& name) {
        name_ = name;
        first_ = count_ = 0;
        read_failed_ = false;
        PROMTACT_TRY_ASSIGN(const std::uint64_t bytes, pump_.open(file_, name));
        blocks_ = (bytes + block_bytes - 1) / block_bytes;
        return blocks_;
    }
    /// `count` blocks from `at`, zero beyond the file's end. Requires: count <= frame_blocks_max
    std::span<const std::byte> blocks(std::uint64_t at, std::uint64_t count) {
        PROMTACT_ASSERT(count <= frame_blocks_max);
        if (at < first_ || at + count > first_ + count_) fill(at, count);
        const auto skip = static_cast<std::size_t>((at - first_) * block_bytes);
        return buffer_.span().subspan(skip, static_cast<std::size_t>(count) * block_bytes);
    }
    [[nodiscard]] bool read_failed() const noexcept { return read_failed_; }

  private:
    void fill(std::uint64_t at, std::uint64_t count) {
        first_ = at;
        count_ = std::clamp<std::uint64_t>(
            blocks_ - std::min(at, blocks_), count, window_bytes / block_bytes);
        if (buffer_.span().size() < count_ * block_bytes)
            buffer_ = PumpBuffer(count_ * block_bytes, std::max(pump_.limits().align_memory, 64U));
        const auto all =
            buffer_.span().first(static_cast<std::size_t>(count_) * std::size_t{block_bytes});
        const auto read = pump_.read(file_, at * block_bytes, all, name_);
        if (read && *read == all.size()) return;
        for (std::uint64_t i = 0; i < count_; ++i) { // a bad block must not take others with it
            const auto one = all.subspan(static_cast<std::size_t>(i) * block_bytes, block_bytes);
            const auto piece = pump_.read(file_, (at + i) * block_bytes, one, name_);
            const std::size_t got = piece ? *piece : 0;
            if (!piece) read_failed_ = true;
            std::memset(one.data() + got, 0, one.size() - got);
        }
    }

    SnapshotPump& pump_;
    std::uint32_t file_;
    PumpBuffer buffer_;
    std::string name_{};
    std::uint64_t blocks_ = 0;
    std::uint64_t first_ = 0;
    std::uint64_t count_ = 0;
    bool read_failed_ = false; // in the open file
};

class Salvage {
  public:
    Salvage(Storage& storage, ExportWriter& writer, const SalvageOptions& options)
        : pump_(storage), window_(pump_, options.file), writer_(writer), options_(options) {}

    Result<Salvaged> run(const ScanReport& report) {
        PROMTACT_TRY(look(report));
        PROMTACT_TRY(writer_.begin(header_));
        for (const Segment& segment : segments_)
            PROMTACT_TRY(read_segment(segment));
        end_prefix();
        PROMTACT_TRY(writer_.skip_to(std::min(known_end_, options_.stop_at)));
        PROMTACT_TRY(writer_.end());
        // Only an undamaged SUPER proves a clean close, or which segment is the newest.
        const bool super_intact = report.super && report.slots_damaged == 0;
        if (stands_whole(report) || (super_intact && report.super->clean)) {
            result_.end = Salvaged::End::known;
        } else if (!super_intact && result_.end == Salvaged::End::known) {
            result_.end = Salvaged::End::unproven;
        }
        return result_;
    }

  private:
    struct Segment {
        std::uint64_t id = 0;    // in the file's name
        std::uint64_t place = 0; // in the log; differs if the file was renamed
        SegmentHeader header{};
        bool decoded = false; // the header's checksum is valid
        bool held = false;    // and it describes this file
        Lsn first_lsn = 0;    // 0: unknown
        /// False: a damaged frame here may be a torn one, whose LSNs a lost segment used again.
        bool limit_exact = false;
        /// Where the next segment goes on, or the log ends. What this one holds from there on was
        /// torn by a crash and is void, whether it can be read or not.
        Lsn limit = 0;
        bool newest = false;
    };

    /// The position after the last frame whose header was valid.
    struct Cursor {
        std::uint64_t place = 0;
        std::uint64_t block = 1;
        Lsn lsn = 0;
        std::optional<Chain> chain{};
        bool sealed = false;
        bool unbroken = true; // no damage in this segment so far
    };

    /// Which files there are, which log they are of, and how far it is known to have reached.
    Result<void> look(const ScanReport& report) {
        if (report.refusal == Refusal::denied)
            return Error{Errc::denied, report.sys_errno, place_of(report) + ": " + report.text};
        if (report.replacing)
            return Error{Errc::refused, 0, report.text + "; " + explain(report).helps};
        PROMTACT_TRY_ASSIGN(const auto entries, pump_.list());
        for (const SnapshotPump::Entry& entry : entries) {
            if (const std::uint64_t segment = parse_segment_name(entry.name);
                segment != 0 && entry.regular) {
                segments_.push_back({.id = segment, .place = segment});
            }
        }
        if (segments_.empty() && report.refusal == Refusal::not_regular)
            return Error{Errc::refused, 0, report.text};
        if (segments_.empty()) return Error{Errc::not_found, 0, "there is no log here"};
        for (Segment& segment : segments_) {
            PROMTACT_TRY_ASSIGN(segment.decoded, read_header(segment.id, segment.header));
        }
        PROMTACT_TRY(find_header(report));
        if (report.super) know(report.super->end.next_lsn);
        if (report.end.segment != 0) know(report.end.next_lsn);
        make_plausible();
        order_segments();
        return set_limits(report);
    }
    /// A misnamed file takes the place that its header states, unless another file has it.
    void order_segments() {
        std::set<std::uint64_t> taken;
        for (const bool named_right : {true, false}) {
            for (Segment& segment : segments_) {
                if (!segment.decoded || segment.header.uuid != header_.uuid) continue;
                if ((segment.header.segment == segment.id) != named_right) continue;
                if (!taken.insert(segment.header.segment).second) continue;
                segment.held = true;
                segment.place = segment.header.segment;
                segment.first_lsn = segment.header.first_lsn;
                know(segment.first_lsn);
            }
        }
        std::ranges::sort(
            segments_, {}, [](const Segment& one) { return std::pair(one.place, one.id); });
    }
    Result<void> set_limits(const ScanReport& report) {
        std::uint64_t newest = report.super ? report.super->highest_opened : 0;
        Lsn floor = report.end.next_lsn; // frames from a file's earlier use lie below
        for (Segment& segment : segments_) {
            if (segment.held) newest = std::max(newest, segment.place);
            if (!segment.decoded && segment.id <= newest) {
                PROMTACT_TRY_ASSIGN(const std::uint64_t blocks, open_segment(segment.id));
                const auto first = blocks > 1 ? frame_at(1) : std::nullopt;
                if (first && first->block_no == 1 && first->first_lsn >= floor)
                    segment.first_lsn = first->first_lsn;
            }
            floor = std::max(floor, segment.first_lsn);
        }
        Lsn limit = stands_whole(report) ? report.end.next_lsn : ~Lsn{0};
        std::uint64_t limit_of = newest;
        for (auto segment = segments_.rbegin(); segment != segments_.rend(); ++segment) {
            segment->limit = limit;
            segment->limit_exact = segment->place == limit_of;
            if (segment->first_lsn == 0) continue;
            if (segment->place == newest) result_.newest_found = segment->newest = true;
            limit = segment->first_lsn;
            limit_of = segment->place - 1;
        }
        return {};
    }
    /// Otherwise what the report says of the log's start may itself be the damage.
    static bool stands_whole(const ScanReport& report) noexcept {
        return report.verdict == Verdict::ok || report.verdict == Verdict::prefix;
    }
    /// Records below `next` were acknowledged, or lie before something that is there.
    void know(Lsn next) noexcept { known_end_ = std::max(known_end_, next); }
    /// What a frame's header vouches for, whether its blocks can be read or not.
    void know(const FrameHeader& frame) noexcept {
        if (frame.first_lsn > lsn_last + 1 || frame.durable_lsn >= frame.first_lsn) return;
        know(FrameKind{frame.kind} == FrameKind::seal ? frame.first_lsn : frame.durable_lsn + 1);
    }

    /// What SUPER said, or else the first segment header that holds.
    Result<void> find_header(const ScanReport& report) {
        if (report.super) {
            const bool stands = stands_whole(report);
            header_ = {
                .uuid = report.super->uuid,
                .layout = report.super->layout,
                .segment_bytes = report.super->segment_bytes,
                .first_lsn = stands ? std::max(report.super->first_live_lsn, report.first_live_lsn)
                                    : report.super->first_live_lsn};
            return {};
        }
        for (const Segment& segment : segments_) {
            if (!segment.decoded) continue;
            const SegmentHeader& header = segment.header;
            header_ = {
                .uuid = header.uuid,
                .layout = header.layout,
                .segment_bytes = header.segment_bytes,
                .first_lsn = header.first_lsn};
            return {};
        }
        return Error{Errc::format, 0, "neither SUPER nor any segment header is valid"};
    }
    /// What SUPER or a header states may itself be the damage.
    void make_plausible() noexcept {
        if (header_.first_lsn == 0 || header_.first_lsn > lsn_last + 1) header_.first_lsn = 1;
        const std::uint64_t bytes = header_.segment_bytes;
        if (bytes % block_bytes != 0 || bytes < segment_bytes_min || bytes > segment_bytes_max)
            header_.segment_bytes = LogOptions{}.segment_bytes;
        if (header_.layout != Layout::fixed) header_.layout = Layout::variable;
    }
    /// The file's blocks; 0 if the medium cannot deliver it. Errors such as EACCES or EMFILE are
    /// passed on, since nothing is damaged then and nothing need be given up.
    Result<std::uint64_t> open_segment(std::uint64_t segment) {
        Result<std::uint64_t> blocks = window_.open(segment_name(segment));
        const int why = blocks ? 0 : blocks.error().sys_errno;
        if (why == EIO || why == EUCLEAN || why == EBADMSG || why == ENOENT)
            return std::uint64_t{0};
        return blocks;
    }
    Result<bool> read_header(std::uint64_t segment, SegmentHeader& header) {
        PROMTACT_TRY_ASSIGN(const std::uint64_t blocks, open_segment(segment));
        if (blocks == 0) return false;
        return decode(window_.blocks(0, 1).first<block_bytes>(), header) == BlockContent::valid;
    }

    std::optional<FrameHeader> frame_at(std::uint64_t at) {
        FrameHeader frame;
        const auto block = window_.blocks(at, 1).first<block_bytes>();
        if (decode_frame(block, header_.layout, frame) != BlockContent::valid) return std::nullopt;
        return frame;
    }

    Result<void> read_segment(const Segment& segment) {
        PROMTACT_TRY_ASSIGN(const std::uint64_t blocks, open_segment(segment.id));
        result_.largest_file_bytes = std::max(result_.largest_file_bytes, blocks * block_bytes);
        const SegmentHeader& header = segment.header;
        const std::uint64_t salt = segment.held ? header.salt : newest_salt(blocks);
        const bool stray = segment.decoded && !segment.held; // a duplicate, or another log's
        if (stray && (salt == header.salt || header.uuid != header_.uuid)) return {};
        if (segment.held && (header.major != format_major || header.features.incompat != 0 ||
                             header.features.ro_compat != 0))
            end_prefix();
        const bool continues =
            cursor_.sealed && cursor_.place + 1 == segment.place && segment.first_lsn != 0;
        cursor_ = {
            .place = segment.place,
            .lsn = segment.first_lsn != 0 ? segment.first_lsn : writer_.tally().next_lsn,
            .chain = continues ? cursor_.chain : std::nullopt,
            .unbroken = segment.first_lsn != 0};
        for (std::uint64_t at = 1; at < blocks;) {
            const std::optional<FrameHeader> frame = frame_at(at);
            bool intact = false;
            if (frame && frame->salt == salt && frame->block_no == at) {
                PROMTACT_TRY_ASSIGN(intact, read_frame(segment, *frame));
            }
            at += intact ? frame->blocks : 1;
        }
        if (segment.newest) result_.end = end_of_newest(blocks);
        if (cursor_.sealed) return {};
        return read_headless(segment, blocks, std::min(segment.limit, known_end_));
    }
    /// The end is known if the last frame was read and is a seal or precedes an unwritten block.
    Salvaged::End end_of_newest(std::uint64_t blocks) {
        if (cursor_.sealed) return Salvaged::End::known;
        // The last block of a short file may be incomplete.
        if (blocks * block_bytes < header_.segment_bytes && cursor_.block + 1 >= blocks)
            return Salvaged::End::cut_off;
        const bool unwritten = is_zero(window_.blocks(cursor_.block, 1)) && !window_.read_failed();
        const bool counted = std::max(writer_.tally().next_lsn, known_end_) >= cursor_.lsn;
        return unwritten && counted ? Salvaged::End::known : Salvaged::End::unproven;
    }
    /// Returns whether the frame is intact.
    Result<bool> read_frame(const Segment& segment, const FrameHeader& frame) {
        if (frame.first_lsn < segment.limit) know(frame);
        if (check_frame_fields(frame, header_.layout, frame_blocks_max) != nullptr) return false;
        const bool adjacent = frame.block_no == cursor_.block;
        if (!adjacent) PROMTACT_TRY(read_headless(segment, frame.block_no, frame.first_lsn));
        const auto bytes = window_.blocks(frame.block_no, frame.blocks);
        const bool intact = stands(frame, bytes);
        const Lsn end = frame.first_lsn + frame.records;
        const FrameKind kind{frame.kind};
        cursor_.unbroken = cursor_.unbroken && adjacent && intact;
        // Recovery keeps every frame of an unbroken run, so no crash lets a segment overlap one.
        const bool overlaps = cursor_.unbroken && frame.records > 0 && end > segment.limit;
        const bool forks = adjacent && cursor_.chain && *cursor_.chain != frame.prev_chain &&
                           frame.first_lsn < segment.limit;
        if ((overlaps || forks) && end > header_.first_lsn) {
            ++result_.conflicts;
            end_prefix();
        }
        if (kind > FrameKind::watermark)
            end_prefix(); // a later version's, which a rewrite would drop
        cursor_.block = std::uint64_t{frame.block_no} + frame.blocks;
        cursor_.lsn = end;
        cursor_.chain = frame.chain;
        cursor_.sealed = kind == FrameKind::seal && cursor_.unbroken;
        if (!intact) {
            PROMTACT_TRY(read_damaged(segment, bytes, frame.first_lsn, end));
        } else if (kind != FrameKind::trunc_suffix) {
            RecordCursor records(bytes, frame, header_.layout);
            for (RecordView record; records.next(record);)
                PROMTACT_TRY(write_record(segment, record));
        } else if (admit(segment, frame.first_lsn)) {
            PROMTACT_TRY(
                writer_.truncation(frame.first_lsn, control_body(bytes, frame, header_.layout).a));
        }
        return intact;
    }
    /// The blocks from the cursor to `to`, in which no frame of this segment has a valid header.
    Result<void> read_headless(const Segment& segment, std::uint64_t to, Lsn end) {
        // Record checksums are not salted, so stop at a frame that belongs somewhere else.
        std::uint64_t count = 0;
        while (count < frame_blocks_max && cursor_.block + count < to &&
               !frame_at(cursor_.block + count))
            ++count;
        if (count == 0) return {};
        return read_damaged(segment, window_.blocks(cursor_.block, count), cursor_.lsn, end);
    }
    Result<void>
    read_damaged(const Segment& segment, std::span<const std::byte> bytes, Lsn first, Lsn end) {
        if (first >= segment.limit || !segment.limit_exact) return {};
        for (const RecordView& record : intact_records(bytes, header_.layout, first, end))
            PROMTACT_TRY(write_record(segment, record));
        return {};
    }
    Result<void> write_record(const Segment& segment, const RecordView& record) {
        if (!admit(segment, record.lsn)) return {};
        if (record.lsn >= result_.prefix_end) {
            ++result_.stranded;
        } else if (options_.on_prefix) {
            options_.on_prefix(record, segment.id);
        }
        return writer_.record(record);
    }
    /// Whether the LSN is to be written. Ends the prefix at a gap, or at what may be a torn tail.
    bool admit(const Segment& segment, Lsn lsn) {
        const Lsn next = writer_.tally().next_lsn;
        if (lsn < next || lsn >= segment.limit || lsn >= options_.stop_at) return false;
        if (lsn > next || (!cursor_.unbroken && !segment.limit_exact)) end_prefix();
        return true;
    }
    void end_prefix() noexcept {
        result_.prefix_end = std::min(result_.prefix_end, writer_.tally().next_lsn);
    }
    [[nodiscard]] bool stands(const FrameHeader& frame, std::span<const std::byte> bytes) const {
        for (std::uint32_t i = 0; i < frame.blocks; ++i) {
            if (!frame_block_matches(
                    bytes.first(block_bytes), frame, header_.layout, i,
                    bytes.subspan(std::size_t{i} * block_bytes, block_bytes))) {
                return false;
            }
        }
        return check_body(bytes, frame, header_.layout) == nullptr;
    }
    /// Of a segment whose header is gone: the salt of the frame with the highest LSN, since those
    /// of an earlier use are older.
    std::uint64_t newest_salt(std::uint64_t blocks) {
        std::uint64_t salt = 0;
        Lsn highest = 0;
        for (std::uint64_t at = 1; at < blocks; ++at) {
            FrameHeader frame;
            const auto block = window_.blocks(at, 1).first<block_bytes>();
            if (decode_frame(block, header_.layout, frame) != BlockContent::valid) continue;
            if (frame.block_no != at || frame.first_lsn < highest) continue;
            highest = frame.first_lsn;
            salt = frame.salt;
        }
        return salt;
    }

    SnapshotPump pump_;
    Window window_;
    ExportWriter& writer_;
    const SalvageOptions& options_;
    Salvaged result_{};
    Cursor cursor_{};
    std::vector<Segment> segments_{};
    ExportHeader header_{};
    Lsn known_end_ = 0;
};

} // namespace

Result<Salvaged> salvage_log(
    Storage& storage, const ScanReport& report, ExportWriter& writer,
    const SalvageOptions& options) {
    return Salvage(storage, writer, options).run(report);
}

} // namespace promtact::wal
