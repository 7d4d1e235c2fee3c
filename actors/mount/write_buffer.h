// What was written to a file through a mount and is not stored yet. Pieces never overlap; what is written over again is
// replaced here. Bytes that follow on from each other are stored together, up to the size of a chunk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace sandstore {

class WriteBuffer {
 public:
    static constexpr size_t kPieceBytesMax = size_t{8} << 20;

    struct Piece {
        uint64_t number = 0;  // Rising with the time of its first byte.
        uint64_t offset = 0;  // Of no meaning for what is appended.
        bool append = false;
        std::string bytes;
    };

    // Gives by how many bytes the buffer has grown. Appended bytes go to the end of the file, wherever that is when
    // they are stored: a buffer has either such bytes or others, see takes().
    size_t write(uint64_t offset, std::string_view bytes);
    size_t append(std::string_view bytes);
    bool takes(bool append) const { return empty() || append == !appended_.bytes.empty(); }

    // Returns the next piece to store, in the order of offsets: a full one and those before it, or with `all` whatever
    // there is. Call stored() when it has been stored or has failed.
    std::optional<Piece> take(bool all);
    void stored(uint64_t number) { numbers_.erase(numbers_.find(number)); }
    // Returns a number without bytes, for other work that counts as unstored until stored() is called.
    uint64_t reserve();
    // Drops all pieces that were not taken, and returns their size.
    size_t clear();

    size_t piece_count() const { return pieces_.size(); }
    bool empty() const { return pieces_.empty() && appended_.bytes.empty(); }
    bool overlaps(uint64_t offset, uint64_t length) const;
    uint64_t end() const;  // Behind the last byte that has an offset; 0 without any.
    // Of the pieces that are here or being stored; UINT64_MAX without any.
    uint64_t oldest_number() const { return numbers_.empty() ? UINT64_MAX : *numbers_.begin(); }
    uint64_t next_number() const { return next_number_; }

 private:
    using Pieces = std::map<uint64_t, Piece>;  // By offset.

    size_t cut_out(uint64_t begin, uint64_t end);
    void add(Piece piece);

    Pieces pieces_;
    Piece appended_;
    std::multiset<uint64_t> numbers_;
    uint64_t next_number_ = 1;
    uint64_t due_end_ = 0;  // The end of the last piece that cannot grow any more.
};

}  // namespace sandstore
