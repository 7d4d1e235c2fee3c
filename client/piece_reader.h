// Cuts the content of a ByteSource, and its holes, into pieces that each fit one ClientWrite.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "client/client.h"

namespace sandstore {

struct FilePiece {
    Payload bytes;                      // Empty only in the last piece.
    std::vector<pb::FileRange> ranges;  // Where the bytes belong in the file, in order.
    uint64_t end = 0;                   // How far the source has been read, holes included.
    bool is_last = false;

    uint64_t data_end() const { return ranges.empty() ? 0 : ranges.back().offset() + ranges.back().length(); }
    // Sets the offset or the ranges of `write`.
    void fill_place(pb::ClientWrite* write) const;
};

class PieceReader {
 public:
    // `source` and `holes` must outlive the reader. `holes` may be null.
    PieceReader(const ByteSource& source, const HoleSource& holes, uint64_t piece_bytes)
        : source_(source), holes_(holes), piece_bytes_(piece_bytes) {}

    // Reads the next piece, and calls `while_waiting` whenever the source returns -EAGAIN. Fails with the source's
    // errno and the reason LOCAL_FILE. Must not be called after the last piece.
    Result<FilePiece> next(const std::function<void()>& while_waiting);

 private:
    const ByteSource& source_;
    const HoleSource& holes_;
    const uint64_t piece_bytes_;
    uint64_t offset_ = 0;
};

}  // namespace sandstore
