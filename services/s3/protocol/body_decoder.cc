#include "services/s3/protocol/body_decoder.h"

#include <cstring>

#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kLineBytesMax = 1024;
constexpr size_t kTrailerLinesMax = 8;
constexpr ErrorCode kBadTrailer{400, "MalformedTrailerError"};

}  // namespace

BodyDecoder::BodyDecoder(const Fields& headers, const Claim* claim, std::shared_ptr<SigningKey> key)
    : claim_(claim), key_(std::move(key)), length_(whole_number(value_in(headers, "content-length"))) {
    const std::string_view how = value_in(headers, "x-amz-content-sha256");
    if (how.size() == 64 && how.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos) {
        expected_hash_ = lower_case(how);
        hash_ = Hash(pb::CHECKSUM_SHA256);
    }
    if (how.empty() || how == kUnsignedPayload || !expected_hash_.empty()) {
        // The framing would be stored as content.
        if (headers.contains("x-amz-decoded-content-length") &&
            whole_number(value_in(headers, "x-amz-decoded-content-length")) != length_) {
            fail(kInvalidRequest,
                 "aws-chunked encoding requires an x-amz-content-sha256 value that starts with STREAMING-.");
        }
        return;
    }
    if (how.starts_with("STREAMING-AWS4-ECDSA")) fail(kNotImplemented, "Signature Version 4A is not implemented.");
    is_signed_ = how == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" || how == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER";
    if (!is_signed_ && how != "STREAMING-UNSIGNED-PAYLOAD-TRAILER") {
        fail(kInvalidArgument,
             "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, a supported STREAMING- value, or a SHA-256 hash.");
    }
    if (claim == nullptr ? is_signed_ : claim->scope.empty() || claim->place != "REST-HEADER") {
        fail(kInvalidRequest, "An aws-chunked body requires Signature Version 4 in the Authorization header.");
    }
    length_ = whole_number(value_in(headers, "x-amz-decoded-content-length"));
    if (!length_) fail(kMissingContentLength, "An aws-chunked body requires the x-amz-decoded-content-length header.");
    state_ = State::kSize;
    has_trailers_ = how.ends_with("-TRAILER");
    if (!is_signed_) return;
    hash_ = Hash(pb::CHECKSUM_SHA256);
    previous_ = claim->signature;
    // Other requests use the cached key on the loop, while an I/O thread may decode this body.
    if (*length_ > kDecodedOnLoopBytesMax) key_ = std::make_shared<SigningKey>(key_->secret, key_->scope);
}

std::string BodyDecoder::decode(std::string bytes) {
    bytes.resize(decode_in_place(bytes));
    return bytes;
}

size_t BodyDecoder::decode_in_place(std::span<char> bytes) {
    std::string_view rest(bytes.data(), bytes.size());
    if (state_ == State::kPlain) {
        hash_.add(rest);
        return rest.size();
    }
    size_t content_bytes = 0;
    while (!rest.empty()) {
        const bool is_data = state_ == State::kData;
        const std::string_view taken = rest.substr(0, is_data ? left_ : std::min(rest.find('\n'), rest.size()) + 1);
        rest.remove_prefix(taken.size());
        if (is_data) {
            hash_.add(taken);
            std::memmove(bytes.data() + content_bytes, taken.data(), taken.size());
            content_bytes += taken.size();
            if ((left_ -= taken.size()) == 0) state_ = State::kDataEnd;
            continue;
        }
        if (line_.size() + taken.size() > kLineBytesMax)
            fail(kIncompleteBody, "A chunk header or trailer line is too long.");
        if ((line_ += taken).ends_with('\n')) end_line(trimmed(std::exchange(line_, {}), "\r\n"));
    }
    return content_bytes;
}

void BodyDecoder::end_line(std::string_view line) {
    if (state_ == State::kDataEnd) {
        if (!line.empty()) fail(kIncompleteBody, "A chunk is longer than its declared size.");
        end_chunk();
        state_ = State::kSize;
    } else if (state_ == State::kSize) {
        const std::optional<uint64_t> size = whole_number(take_until(&line, ";chunk-signature="), 16);
        if (!size) fail(kIncompleteBody, "A chunk does not start with a valid size.");
        if (*size > *length_ - announced_)
            fail(kIncompleteBody, "The total size of the chunks exceeds x-amz-decoded-content-length.");
        announced_ += left_ = *size;
        signature_ = line;
        state_ = left_ == 0 ? State::kTrailers : State::kData;
        if (left_ == 0) end_chunk();
    } else {
        if (++trailer_lines_ > kTrailerLinesMax) fail(kBadTrailer, "There are too many trailers.");
        if (line.empty()) return;  // Clients differ in where they leave one.
        const std::string name = lower_case(take_until(&line, ":"));
        if (!has_trailers_ || line.empty() || !trailers_.emplace(name, trimmed(line)).second)
            fail(kBadTrailer, "A trailer is malformed or was not declared.");
    }
}

void BodyDecoder::end_chunk() {
    static const std::string kOfNothing = sha256_hex("");
    if (is_signed_) check_signature("-PAYLOAD", str_cat(kOfNothing, "\n", to_hex(hash_.finish())));
}

void BodyDecoder::check_signature(std::string_view kind, std::string_view hashes) {
    previous_ = to_hex(key_->signer.sign(
        str_cat(kAlgorithm, kind, "\n", claim_->time, "\n", claim_->scope, "\n", previous_, "\n", hashes)));
    if (!same_secret(previous_, signature_))
        fail(kSignatureDoesNotMatch, "The signature of a chunk or of the trailers does not match.");
}

void BodyDecoder::finish() {
    if (state_ == State::kPlain) {
        if (expected_hash_.empty()) return;
        const std::string computed = to_hex(hash_.finish());
        if (computed == expected_hash_) return;
        fail({400, "XAmzContentSHA256Mismatch"},
             "The provided 'x-amz-content-sha256' header does not match what was computed.",
             error_field("ClientComputedContentSHA256", expected_hash_) +
                 error_field("S3ComputedContentSHA256", computed));
    }
    if (state_ != State::kTrailers || announced_ != *length_ || !line_.empty())
        fail(kIncompleteBody, "The aws-chunked body is truncated.");
    if (!is_signed_ || !has_trailers_) return;
    if (trailers_.empty()) fail(kBadTrailer, "The trailers are missing.");
    signature_ = value_in(trailers_, "x-amz-trailer-signature");
    trailers_.erase("x-amz-trailer-signature");
    std::string lines;
    for (const auto& [name, value] : trailers_) str_append(&lines, name, ":", value, "\n");
    check_signature("-TRAILER", sha256_hex(lines));
}

}  // namespace sandstore::s3
