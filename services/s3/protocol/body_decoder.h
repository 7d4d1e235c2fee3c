// A request's body as x-amz-content-sha256 says it comes: plain, with a hash, or in aws-chunked framing, whose chunks
// and trailers may be signed. Bytes are given out before they are proven: nothing may be made of them before finish().
// All of it throws Error.
#pragma once

#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/signature.h"

namespace sandstore::s3 {

class BodyDecoder {
 public:
    static constexpr uint64_t kDecodedOnLoopBytesMax = 128 << 10;

    // `claim`, proven by `key`, must outlive this; both are null for an anonymous request.
    BodyDecoder(const Fields& headers, const Claim* claim, std::shared_ptr<SigningKey> key);

    std::optional<uint64_t> length() const { return length_; }  // Of the content, as announced.
    std::string decode(std::string bytes);                      // In any pieces.
    // Moves the content to the front of `bytes`, and returns its length. It may run on an I/O thread if length()
    // exceeds kDecodedOnLoopBytesMax.
    size_t decode_in_place(std::span<char> bytes);
    void finish();
    const Fields& trailers() const { return trailers_; }

 private:
    enum class State { kPlain, kSize, kData, kDataEnd, kTrailers };

    void end_line(std::string_view line);
    void end_chunk();
    void check_signature(std::string_view kind, std::string_view hashes);

    const Claim* claim_;
    std::shared_ptr<SigningKey> key_;
    State state_ = State::kPlain;
    bool is_signed_ = false;
    bool has_trailers_ = false;
    std::optional<uint64_t> length_;
    std::string expected_hash_;
    Hash hash_{pb::CHECKSUM_NONE};  // Of all, or of the chunk under way.
    std::string line_;
    uint64_t announced_ = 0;  // By the chunks so far,
    uint64_t left_ = 0;       // and what is missing of the last one.
    std::string signature_;
    std::string previous_;
    size_t trailer_lines_ = 0;
    Fields trailers_;
};

}  // namespace sandstore::s3
