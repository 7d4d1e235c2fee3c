// Frames over HTTP/1.1 (net/http/http_wire.h): requests and responses as they come, and frames cut into chunks in any
// way, which must mean what they mean without HTTP.
#include "net/http/http_wire.h"

#include "runtime/text.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/wire_reader.h"

namespace sandstore {
namespace {

// What a side says is nothing, or the beginning of an HTTP message.
void try_http_stream(std::string_view bytes, WireSide side) {
    RandomStream chance = chance_of(bytes);
    HttpWire whole(side, {}, "node-1:8080");
    HttpWire pieces(side, {}, "node-1:8080");
    const Heard heard = hear(whole, bytes, nullptr);
    expect_same(heard, hear(pieces, bytes, &chance));
    const std::string_view start = side == WireSide::kAccepted ? "HTTP/1.1 " : "POST /";
    SANDSTORE_CHECK(heard.said.empty() || heard.said.starts_with(start), "said=", heard.said);
    SANDSTORE_CHECK(heard.said.empty() || heard.said.ends_with("\r\n\r\n"), "said=", heard.said);
}

std::string in_chunks(std::string_view bytes, RandomStream& chance) {
    std::string body;
    while (!bytes.empty()) {
        const std::string_view part = bytes.substr(0, 1 + chance.below(500));
        str_append(&body, str_format("%zx", part.size()), chance.below(4) == 0 ? ";a=b" : "", "\r\n", part, "\r\n");
        bytes.remove_prefix(part.size());
    }
    return body;
}

void try_http_frames(std::string_view frames) {
    RandomStream chance = chance_of(frames);
    const std::string request =
        str_cat("POST ", kEnvelopesPath, " HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", in_chunks(frames, chance));
    const auto plain = make_frame_wire(WireSide::kAccepted, {}, "");
    HttpWire over_http(WireSide::kAccepted, {}, "");
    const Heard expected = hear(*plain, frames, nullptr);
    Heard heard = hear(over_http, request, &chance);
    heard.said.clear();
    expect_same(expected, heard);
}

}  // namespace
}  // namespace sandstore

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string_view bytes = sandstore::text_of(data, size);
    sandstore::try_http_stream(bytes, sandstore::WireSide::kAccepted);
    sandstore::try_http_stream(bytes, sandstore::WireSide::kDialled);
    sandstore::try_http_frames(sandstore::seal_frames(bytes));
    return 0;
}
