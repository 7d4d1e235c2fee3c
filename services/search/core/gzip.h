// HTTP's gzip content coding, by zlib.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

struct z_stream_s;

namespace sandstore::search {

std::string gzip(std::string_view bytes);  // At the fastest level.

bool accepts_gzip(std::string_view accept_encoding);

// Decompresses gzip or zlib data, piece by piece. Several gzip members may follow each other.
class Inflater {
 public:
    Inflater();
    ~Inflater();

    void feed(std::string input);  // Only after next() has returned nothing.
    // Returns at most `bytes_max` bytes, and nothing if it needs more input. Throws 400 for invalid data.
    std::string next(size_t bytes_max);
    bool is_complete() const { return is_complete_; }  // The input so far ends where a stream ends.

 private:
    const std::unique_ptr<z_stream_s> stream_;
    std::string input_;
    bool is_complete_ = true;
};

}  // namespace sandstore::search
