#include "net/http_stream/request_parser.h"

#include <strings.h>

#define BOOST_DISABLE_ASSERTS  // 1.74 has a wrong one, for a last chunk that comes in pieces.
#include <boost/beast/http/basic_parser.hpp>

#include "runtime/check.h"

namespace sandstore {

namespace http = boost::beast::http;

class RequestParser::Reader final : public http::basic_parser<true> {
 public:
    RequestHead head;
    std::string* body = nullptr;
    uint64_t plain_bytes = 0;  // What is left of a body with a stated length, or of the current chunk.

 private:
    using Text = boost::beast::string_view;
    using Error = boost::beast::error_code;

    void on_request_impl(http::verb, Text method, Text target, int version, Error&) override {
        head.method.assign(method.data(), method.size());
        head.target.assign(target.data(), target.size());
        head.keep_alive = head.accepts_chunks = version == 11;
    }

    void on_field_impl(http::field known, Text name, Text value, Error& error) override {
        if (has_head_) return;  // A trailer must not pass for a header.
        std::string lower(name.data(), name.size());
        for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
        const auto [field, is_new] = head.headers.try_emplace(std::move(lower));
        if (!is_new && known == http::field::host) error = http::error::bad_field;
        if (!is_new) field->second.append(known == http::field::cookie ? "; " : ",");
        field->second.append(value.data(), value.size());
    }

    void on_header_impl(Error& error) override {
        has_head_ = true;
        const auto coding = head.headers.find("transfer-encoding");
        head.chunked = coding != head.headers.end();
        if (head.chunked && strcasecmp(coding->second.c_str(), "chunked") != 0)
            error = http::error::bad_transfer_encoding;
        if (const auto length = content_length()) head.content_length = plain_bytes = *length;
        head.keep_alive = head.keep_alive && keep_alive();
    }

    size_t on_body_impl(Text bytes, Error&) override {
        plain_bytes -= bytes.size();
        if (body != nullptr) body->append(bytes.data(), bytes.size());
        return bytes.size();
    }
    size_t on_chunk_body_impl(uint64_t, Text bytes, Error& error) override { return on_body_impl(bytes, error); }

    void on_response_impl(int, Text, int, Error&) override {}
    void on_body_init_impl(const boost::optional<uint64_t>&, Error&) override {}
    void on_chunk_header_impl(uint64_t size, Text, Error&) override { plain_bytes = size; }
    void on_finish_impl(Error&) override {}

    bool has_head_ = false;
};

std::string_view value_in(const Fields& fields, std::string_view name) {
    const auto found = fields.find(name);
    return found == fields.end() ? std::string_view("") : found->second;
}

RequestParser::RequestParser() : reader_(std::make_unique<Reader>()) {
    reader_->header_limit(kHeadBytesMax);
    reader_->body_limit(UINT64_MAX);  // Whoever takes the body knows how long it may be.
}

RequestParser::~RequestParser() = default;

RequestParser::Result RequestParser::feed(std::string_view* input, std::string* body) {
    const bool had_head = has_head();
    if (!had_head) {  // Empty lines before a request are ignored (RFC 9112, section 2.2).
        const size_t start = input->find_first_not_of("\r\n");
        if (start == std::string_view::npos) return input->size() < kHeadBytesMax ? Result::kGood : Result::kTooLarge;
        input->remove_prefix(start);
    }
    // Beast's own limit begins anew with each piece that it has taken: so it gets the head whole.
    if (!had_head && input->substr(0, kHeadBytesMax).find("\r\n\r\n") == std::string_view::npos) {
        // A client of another protocol, such as TLS or the native one, is refused at its first bytes.
        const size_t end = input->find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ");
        if (end != std::string_view::npos && (end == 0 || (*input)[end] != ' ')) return Result::kBad;
        return input->size() < kHeadBytesMax ? Result::kGood : Result::kTooLarge;
    }
    reader_->body = body;
    while (!input->empty() && !is_done() && has_head() == had_head) {
        if (body == nullptr && plain_body_bytes() > 0) break;
        boost::beast::error_code error;
        input->remove_prefix(reader_->put(boost::asio::const_buffer(input->data(), input->size()), error));
        if (error == http::error::need_more && had_head)
            return input->size() < kHeadBytesMax ? Result::kGood : Result::kTooLarge;
        if (error) return Result::kBad;
    }
    return head().headers.size() <= kHeadersMax ? Result::kGood : Result::kTooLarge;
}

uint64_t RequestParser::plain_body_bytes() const {
    return reader_->plain_bytes;
}

void RequestParser::skip_body(std::string_view bytes) {
    reader_->body = nullptr;
    boost::beast::error_code error;
    const size_t taken = reader_->put(boost::asio::const_buffer(bytes.data(), bytes.size()), error);
    SANDSTORE_CHECK(!error && taken == bytes.size(), "taken=", taken, " bytes=", bytes.size());
}

bool RequestParser::has_head() const {
    return reader_->is_header_done();
}

bool RequestParser::is_done() const {
    return reader_->is_done();
}

RequestHead& RequestParser::head() {
    return reader_->head;
}

}  // namespace sandstore
