// The history of one key, as the import compares it between the source and the target.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "net/http_stream/request_parser.h"

namespace sandstore::s3_import {

inline constexpr const char* kNullId = "null";

// What can change after a version was written.
struct Annotations {
    bool operator==(const Annotations&) const = default;

    std::string tags;            // As in x-amz-tagging, sorted by name.
    std::string retention_mode;  // Empty: none.
    std::string retain_until;    // As xml_time() writes it.
    bool has_legal_hold = false;
};

enum class Encryption : char { kNone, kServer, kKms, kCustomerKey };

struct Version {
    // Whether both stand for the same write. The ETag does not count, because a copy can have another one.
    bool is_same_write(const Version& other) const {
        return id == other.id && is_marker == other.is_marker && time_us == other.time_us &&
               fingerprint == other.fingerprint;
    }

    std::string id = kNullId;
    bool is_marker = false;
    uint64_t time_us = 0;  // Whole milliseconds.
    uint64_t size = 0;
    std::string etag;         // Without quotes.
    std::string fingerprint;  // Of the source's ETag, size and metadata. The target stores it with the copy.
    Annotations annotations;

    // Only the source's listing sets these, and encode_history() leaves them out.
    Encryption encryption = Encryption::kNone;
    bool has_acl = false;
    bool is_tiered = false;  // Its storage class is one that the copy cannot have.
};

using History = std::vector<Version>;  // The oldest first.

std::string encode_history(const History& history);
History decode_history(std::string_view bytes);

std::string tags_text(const Fields& tags);
Fields tags_of_text(std::string_view text);  // Throws std::runtime_error.
// Sets the retention, or leaves none if `mode` is empty. Throws std::runtime_error if the date is invalid.
void set_retention(std::string_view mode, std::string_view until, Annotations* annotations);

}  // namespace sandstore::s3_import
