#include "services/status/page_files.h"

#define ZLIB_CONST
#include <zlib.h>

#include <string>

#include "runtime/check.h"

namespace sandstore {
namespace {

constexpr int kGzipWindowBits = 16 + MAX_WBITS;

std::string decompress_pages() {
    std::string all(kPagePack.decompressed_bytes, '\0');
    z_stream stream{};
    stream.next_in = kPagePack.gzip.data();
    stream.avail_in = static_cast<uInt>(kPagePack.gzip.size());
    stream.next_out = reinterpret_cast<Bytef*>(all.data());
    stream.avail_out = static_cast<uInt>(all.size());
    int result = inflateInit2(&stream, kGzipWindowBits);
    if (result == Z_OK) result = inflate(&stream, Z_FINISH);
    inflateEnd(&stream);
    SANDSTORE_CHECK(result == Z_STREAM_END, "cannot decompress the web console: zlib error ", result);
    return all;
}

}  // namespace

const PackedPage* find_page_file(std::string_view path, bool has_api) {
    if (path == "/") path = has_api ? "/console/index.html" : "/live";
    for (const PackedPage& page : kPagePack.pages) {
        if (page.path == path) return &page;
    }
    return nullptr;
}

std::string_view content_of(const PackedPage& page) {
    static const std::string all = decompress_pages();
    return std::string_view(all).substr(page.offset, page.bytes);
}

}  // namespace sandstore
