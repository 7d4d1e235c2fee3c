// A payload that is written to files piece by piece, in its order: the bytes of a disk request.
#pragma once

#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <string>

#include "runtime/disk/disk_io.h"
#include "runtime/disk/sealed_file.h"
#include "runtime/payload.h"

namespace sandstore {

class PayloadSource {
 public:
    explicit PayloadSource(const Payload& bytes) : pieces_(bytes.pieces()), left_(bytes.size()) {}

    // Writes the next `length` bytes.
    int write_to(int number, uint64_t offset, uint64_t length) {
        if (length > left_) return EINVAL;
        left_ -= length;
        while (length > 0) {
            iovec parts[kParts];
            int count = 0;
            uint64_t bytes = 0;
            for (size_t i = piece_, skip = skip_; count < kParts && bytes < length; i++, skip = 0) {
                const std::string_view part = pieces_[i].bytes.substr(skip, length - bytes);
                parts[count++] = {const_cast<char*>(part.data()), part.size()};  // pwritev only reads it.
                bytes += part.size();
            }
            const ssize_t done =
                uninterrupted([&] { return pwritev(number, parts, count, static_cast<off_t>(offset)); });
            if (done < 0) return errno;
            advance(static_cast<size_t>(done));
            offset += static_cast<uint64_t>(done);
            length -= static_cast<uint64_t>(done);
        }
        return 0;
    }

    // The next `length` bytes, or as many as there are.
    Payload take(uint64_t length) {
        Payload bytes;
        while (bytes.size() < length && left_ > 0) {
            const std::string_view part = pieces_[piece_].bytes.substr(skip_, length - bytes.size());
            bytes.append(Payload::view_of(pieces_[piece_].owner, part));
            left_ -= part.size();
            advance(part.size());
        }
        return bytes;
    }

    // Writes them into an encrypted file.
    int write_to(SealedFile& file, uint64_t offset, uint64_t length) {
        if (length > left_) return EINVAL;
        while (length > 0) {
            std::string buffer = take(std::min(length, kSealedBytes)).to_string();
            if (const int error = file.write(offset, buffer)) return error;
            offset += buffer.size();
            length -= buffer.size();
        }
        return 0;
    }

 private:
    static constexpr int kParts = 64;
    static constexpr uint64_t kSealedBytes = 256 << 10;  // A multiple of SealedFile::kSectorBytes; fits a cache.

    void advance(size_t bytes) {
        while (bytes > 0) {
            const size_t part = std::min(bytes, pieces_[piece_].bytes.size() - skip_);
            bytes -= part;
            skip_ += part;
            if (skip_ == pieces_[piece_].bytes.size()) {
                piece_++;
                skip_ = 0;
            }
        }
    }

    std::span<const Payload::Piece> pieces_;
    size_t left_;
    size_t piece_ = 0;  // The next byte: in this piece,
    size_t skip_ = 0;   // after so many bytes.
};

}  // namespace sandstore
