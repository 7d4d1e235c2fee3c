// One HTTP/1.1 request of anybody's client, fed in any pieces: all its headers, and its body without the framing.
// Boost.Beast reads it; what two servers on the way could understand differently is refused here.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace sandstore {

using Fields = std::map<std::string, std::string, std::less<>>;
std::string_view value_in(const Fields& fields, std::string_view name);  // Empty when it is not there.

struct RequestHead {
    std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }  // Not decoded.
    std::string_view query() const { return std::string_view(target).substr(path().size()).substr(has_query()); }
    bool has_query() const { return target.find('?') != std::string::npos; }
    std::string_view header(std::string_view lower_case_name) const { return value_in(headers, lower_case_name); }
    bool only_reads() const { return method == "GET" || method == "HEAD"; }

    std::string method;
    std::string target;  // As it was sent.
    Fields headers;      // Names in lower case; the values of one that came twice are joined by a comma.
    std::optional<uint64_t> content_length;
    bool chunked = false;
    bool keep_alive = false;
    bool accepts_chunks = false;  // The client speaks HTTP/1.1.
};

class RequestParser {
 public:
    static constexpr size_t kHeadBytesMax = 16 << 10;  // Also of a chunk's line, and of trailers.
    static constexpr size_t kHeadersMax = 256;
    enum class Result { kGood, kBad, kTooLarge };

    RequestParser();
    ~RequestParser();

    // Takes what it can use from the front of `input`; the rest is to come again, with more behind it. It stops at the
    // end of the head, and at that of the request. What is of the body is added to `body`.
    Result feed(std::string_view* input, std::string* body);
    bool has_head() const;
    bool is_done() const;
    RequestHead& head();
    // How many of the next bytes on the connection are known to be body, without any framing.
    uint64_t plain_body_bytes() const;
    void skip_body(std::string_view bytes);  // Instead of feed(), for at most that many.

 private:
    class Reader;
    std::unique_ptr<Reader> reader_;
};

}  // namespace sandstore
