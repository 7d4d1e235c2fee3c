#include "services/search/core/gzip.h"

#define ZLIB_CONST
#include <zlib.h>

#include <new>

#include "runtime/check.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr int kWriteGzipHeader = 16, kDetectHeader = 32;  // Added to zlib's window bits.
constexpr size_t kSmallGzipBytes = 8 << 10;

}  // namespace

std::string gzip(std::string_view bytes) {
    // Clearing the full-size tables takes longer than compressing a small response.
    const bool is_small = bytes.size() <= kSmallGzipBytes;
    const int window_bits = is_small ? 12 : MAX_WBITS;
    const int memory_level = is_small ? 4 : 8;
    z_stream stream{};
    if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, window_bits + kWriteGzipHeader, memory_level,
                     Z_DEFAULT_STRATEGY) != Z_OK) {
        throw std::bad_alloc();
    }
    const std::unique_ptr<z_stream, int (*)(z_stream*)> end(&stream, deflateEnd);
    std::string packed(deflateBound(&stream, bytes.size()), '\0');
    stream.next_in = reinterpret_cast<const Bytef*>(bytes.data());
    stream.avail_in = static_cast<uInt>(bytes.size());
    stream.next_out = reinterpret_cast<Bytef*>(packed.data());
    stream.avail_out = static_cast<uInt>(packed.size());
    const int result = deflate(&stream, Z_FINISH);
    SANDSTORE_CHECK(result == Z_STREAM_END, result);
    packed.resize(stream.total_out);
    return packed;
}

bool accepts_gzip(std::string_view accept_encoding) {
    for (std::string& coding : split_list(accept_encoding)) {
        std::erase(coding, ' ');
        if (coding == "gzip") return true;
        if (coding.starts_with("gzip;q=")) return parse_double(coding.substr(coding.find('=') + 1)).value_or(0) > 0;
    }
    return false;
}

Inflater::Inflater() : stream_(std::make_unique<z_stream>()) {
    if (inflateInit2(stream_.get(), MAX_WBITS + kDetectHeader) != Z_OK) throw std::bad_alloc();
}

Inflater::~Inflater() {
    inflateEnd(stream_.get());
}

void Inflater::feed(std::string input) {
    input_ = std::move(input);
    stream_->next_in = reinterpret_cast<const Bytef*>(input_.data());
    stream_->avail_in = static_cast<uInt>(input_.size());
}

std::string Inflater::next(size_t bytes_max) {
    std::string output(bytes_max, '\0');
    stream_->next_out = reinterpret_cast<Bytef*>(output.data());
    stream_->avail_out = static_cast<uInt>(output.size());
    while (stream_->avail_out > 0 && !(is_complete_ && stream_->avail_in == 0)) {
        if (is_complete_) inflateReset(stream_.get());
        const int result = inflate(stream_.get(), Z_NO_FLUSH);
        is_complete_ = result == Z_STREAM_END;
        if (result == Z_BUF_ERROR) break;
        if (result == Z_OK || is_complete_) continue;
        illegal_argument("cannot decompress the request body: ", stream_->msg == nullptr ? "bad data" : stream_->msg);
    }
    output.erase(output.size() - stream_->avail_out);
    return output;
}

}  // namespace sandstore::search
