#include "client/piece_reader.h"

#include <cerrno>
#include <memory>

#include "client/settings.h"

namespace sandstore {

namespace {

// One commit takes 1,024 extents, and a piece has up to 512 chunks.
constexpr size_t kRangesPerPieceMax = 500;

ClientStatus source_error(int64_t negated_errno) {
    return ClientStatus::of_local_file(static_cast<int>(-negated_errno));
}

}  // namespace

void FilePiece::fill_place(pb::ClientWrite* write) const {
    if (ranges.size() == 1) {
        write->set_offset(ranges.front().offset());
    } else {
        write->mutable_ranges()->Add(ranges.begin(), ranges.end());
    }
}

Result<FilePiece> PieceReader::next(const std::function<void()>& while_waiting) {
    // Clearing a whole buffer for a file of 4 KiB would take longer than storing the file.
    const auto buffer = std::make_shared_for_overwrite<char[]>(piece_bytes_);
    FilePiece piece;
    size_t filled = 0;
    while (filled < piece_bytes_ && !piece.is_last) {
        const int64_t count = source_(buffer.get() + filled, piece_bytes_ - filled);
        if (count == -EAGAIN) {
            while_waiting();
        } else if (count < 0) {
            return source_error(count);
        } else if (count > 0) {
            if (piece.ranges.empty() || piece.data_end() != offset_) piece.ranges.emplace_back().set_offset(offset_);
            piece.ranges.back().set_length(piece.ranges.back().length() + static_cast<uint64_t>(count));
            filled += static_cast<size_t>(count);
            offset_ += static_cast<uint64_t>(count);
        } else {
            const int64_t skipped = holes_ ? holes_() : 0;
            if (skipped < 0) return source_error(skipped);
            offset_ += static_cast<uint64_t>(skipped);
            if (offset_ > kFileOffsetMax) return ClientStatus(pb::STATUS_EFBIG);
            piece.is_last = skipped == 0;
            if (piece.ranges.size() == kRangesPerPieceMax) break;
        }
    }
    piece.bytes = Payload::view_of(buffer, std::string_view(buffer.get(), filled));
    piece.end = offset_;
    return piece;
}

}  // namespace sandstore
