// SSE-C: the client sends the key with each request, and the cluster keeps only what it knows it again by. Each blob is
// encrypted under a key of its own that follows from it, with AES-256 in counter mode, so that any range can be read.
// Damage is found by the checksums of chunks; this does not protect against somebody who changes those too.
#pragma once

#include <span>

#include "messages/objects.pb.h"
#include "net/http_stream/request_parser.h"

namespace sandstore::s3 {

class CustomerKey {
 public:
    static constexpr std::string_view kOwn = "x-amz-server-side-encryption-customer-";
    static constexpr std::string_view kOfSource = "x-amz-copy-source-server-side-encryption-customer-";

    // Of the three headers that begin so; without them it is no key, and changes nothing. Throws InvalidArgument.
    CustomerKey(const Fields& headers, std::string_view prefix);

    explicit operator bool() const { return !key_.empty(); }
    std::string make_check() const;                           // For ObjectVersion.key_check.
    void demand_fits(const pb::ObjectVersion& object) const;  // Also: that neither has one without the other.
    void apply(std::string_view blob, uint64_t offset, std::span<char> bytes) const;  // Either way.
    std::string etag(const std::string& md5) const;  // Listings show it to who has no key.
    std::string headers() const;                     // For the answer.

 private:
    std::string derive(std::string_view use, std::string_view of) const;

    std::string key_;
};

}  // namespace sandstore::s3
