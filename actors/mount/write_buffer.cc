#include "actors/mount/write_buffer.h"

#include <algorithm>
#include <utility>

namespace sandstore {

namespace {

uint64_t end_of(const WriteBuffer::Piece& piece) {
    return piece.offset + piece.bytes.size();
}

}  // namespace

void WriteBuffer::add(Piece piece) {
    numbers_.insert(piece.number);
    const uint64_t offset = piece.offset;
    pieces_.emplace(offset, std::move(piece));
}

// What lies in the range goes; how many bytes that were.
size_t WriteBuffer::cut_out(uint64_t begin, uint64_t end) {
    size_t removed = 0;
    auto at = pieces_.upper_bound(begin);
    if (at != pieces_.begin() && end_of(std::prev(at)->second) > begin) --at;
    while (at != pieces_.end() && at->second.offset < end) {
        Piece old = std::move(at->second);
        at = pieces_.erase(at);
        stored(old.number);
        removed += std::min(end, end_of(old)) - std::max(begin, old.offset);
        if (end_of(old) > end) add({old.number, end, false, old.bytes.substr(end - old.offset)});
        if (old.offset < begin) {
            old.bytes.resize(begin - old.offset);
            add(std::move(old));
        }
    }
    return removed;
}

size_t WriteBuffer::write(uint64_t offset, std::string_view bytes) {
    const uint64_t end = offset + bytes.size();
    auto before = pieces_.upper_bound(offset);
    if (before != pieces_.begin()) {
        Piece& piece = std::prev(before)->second;
        if (end_of(piece) >= end) {  // All of it is there already.
            bytes.copy(piece.bytes.data() + (offset - piece.offset), bytes.size());
            return 0;
        }
    }
    const size_t removed = cut_out(offset, end);
    before = pieces_.lower_bound(offset);
    if (before != pieces_.begin()) {
        Piece& piece = std::prev(before)->second;
        if (end_of(piece) == offset && piece.bytes.size() + bytes.size() <= kPieceBytesMax) {
            piece.bytes.append(bytes);
            if (piece.bytes.size() == kPieceBytesMax) due_end_ = std::max(due_end_, end);
            return bytes.size() - removed;
        }
        if (end_of(piece) == offset) due_end_ = std::max(due_end_, offset);
    }
    add({next_number_++, offset, false, std::string(bytes)});
    return bytes.size() - removed;
}

size_t WriteBuffer::append(std::string_view bytes) {
    if (appended_.bytes.empty()) {
        appended_ = {next_number_++, 0, true, {}};
        numbers_.insert(appended_.number);
    }
    appended_.bytes.append(bytes);
    return bytes.size();
}

std::optional<WriteBuffer::Piece> WriteBuffer::take(bool all) {
    if (!appended_.bytes.empty() && (all || appended_.bytes.size() >= kPieceBytesMax)) {
        return std::exchange(appended_, Piece());
    }
    if (pieces_.empty() || pieces_.begin()->first >= due_end_) due_end_ = 0;
    if (pieces_.empty() || (!all && due_end_ == 0)) return std::nullopt;
    return std::move(pieces_.extract(pieces_.begin()).mapped());
}

uint64_t WriteBuffer::reserve() {
    numbers_.insert(next_number_);
    return next_number_++;
}

size_t WriteBuffer::clear() {
    size_t bytes = 0;
    while (const std::optional<Piece> piece = take(true)) {
        bytes += piece->bytes.size();
        stored(piece->number);
    }
    return bytes;
}

bool WriteBuffer::overlaps(uint64_t offset, uint64_t length) const {
    if (!appended_.bytes.empty()) return true;  // Nobody knows where it will be.
    auto at = pieces_.upper_bound(offset);
    if (at != pieces_.begin() && end_of(std::prev(at)->second) > offset) return true;
    return at != pieces_.end() && at->first < offset + length;
}

uint64_t WriteBuffer::end() const {
    return pieces_.empty() ? 0 : end_of(pieces_.rbegin()->second);
}

}  // namespace sandstore
