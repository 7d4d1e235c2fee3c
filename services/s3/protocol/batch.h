// The body of POST /BUCKET?batch (docs/reference/s3-api.md).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "services/s3/protocol/request.h"

namespace sandstore::s3 {

inline constexpr const char* kBatchHeaders[] = {"if-match", "if-none-match", "content-type"};

struct BatchItem {
    std::string verb;  // get, put or delete
    std::string key;
    std::optional<std::string> data;  // Of a put.
    Fields headers;
};

// 1 to 100, each of another key; all of them read, or none does. Throws Error.
std::vector<BatchItem> batch_in(const std::string& document);

}  // namespace sandstore::s3
