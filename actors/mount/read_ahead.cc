#include "actors/mount/read_ahead.h"

#include <algorithm>

namespace sandstore {

// The kernel has several reads in flight, so a sequence may have gaps. What they skip is taken from the earned bytes.
bool ReadAhead::goes_on(uint64_t offset, uint64_t length, uint64_t ahead_bytes_max) {
    const uint64_t slack_bytes = std::min(earned_bytes_, kBlockBytes);
    if (offset + slack_bytes < next_offset_ || offset > next_offset_ + slack_bytes) {
        forget();
        next_offset_ = offset;
    }
    if (offset > next_offset_) earned_bytes_ -= offset - next_offset_;
    const bool has_earned = earned_bytes_ >= std::min(kFirstEarnedBytes, ahead_bytes_max);
    earned_bytes_ = std::min(earned_bytes_ + length, kEarnedBytesMax);
    next_offset_ = std::max(next_offset_, offset + length);
    return has_earned;
}

void ReadAhead::credit(uint64_t bytes) {
    earned_bytes_ = std::min(earned_bytes_ + bytes, kEarnedBytesMax);
}

std::vector<uint64_t> ReadAhead::wanted(uint64_t offset, uint64_t length, uint64_t ahead_bytes) {
    std::vector<uint64_t> asked;
    for (uint64_t at = begin_of(offset); at < offset + length + ahead_bytes; at += kBlockBytes) {
        const auto before = blocks_.find(at - kBlockBytes);
        // A read beyond the end needs its own block, or it would wait with no request in flight.
        const bool ended =
            at > offset && before != blocks_.end() && before->second && before->second->size() < kBlockBytes;
        if (ended) break;  // The file's end.
        if (blocks_.emplace(at, std::nullopt).second) asked.push_back(at);
    }
    return asked;
}

void ReadAhead::put(uint64_t offset, uint64_t generation, Payload bytes) {
    const auto found = blocks_.find(offset);
    if (generation == generation_ && found != blocks_.end()) found->second = std::move(bytes);
}

std::optional<Payload> ReadAhead::get(uint64_t offset, uint64_t length) {
    Payload bytes;
    for (uint64_t at = begin_of(offset); at < offset + length; at += kBlockBytes) {
        const auto found = blocks_.find(at);
        if (found == blocks_.end() || !found->second) return std::nullopt;
        const Payload& block = *found->second;
        const uint64_t begin = std::max(offset, at) - at;
        bytes.append(block.slice(begin, std::min(offset + length - at, kBlockBytes) - begin));
        if (block.size() < kBlockBytes) break;
    }
    // Reads that the kernel began earlier may still come.
    const uint64_t passed = begin_of(offset);
    if (passed > kKeptBehindBytes) blocks_.erase(blocks_.begin(), blocks_.lower_bound(passed - kKeptBehindBytes));
    return bytes;
}

void ReadAhead::forget() {
    blocks_.clear();
    earned_bytes_ = 0;
    ++generation_;
}

}  // namespace sandstore
