// The parameters of GET /cluster/requests (docs/reference/api.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "services/requests/logged_request.h"

namespace sandstore::requests {

struct RequestQuery {
    static constexpr uint64_t kLimitMax = 1000;

    // Takes a query string. Throws std::invalid_argument with a sentence.
    explicit RequestQuery(std::string_view text);

    bool matches(const LoggedRequest& request) const;  // Except for `node`.
    // Routine requests are left out only with `is_brief`, and unless the query looks for certain requests or for all.
    bool wants_routine() const;

    std::string id, node, user, bucket, operation, address, api, path, status;  // Empty: any.
    uint64_t min_ms = 0;
    uint64_t limit = 100;
    bool wants_all = false;
    bool is_brief = false;
    std::map<std::string, std::string> cursors;  // By node.
    uint64_t nodes = 1;                          // Between nodes: how many share the size of one response.
};

std::optional<uint64_t> parse_count(std::string_view text);  // Decimal digits only.

}  // namespace sandstore::requests
