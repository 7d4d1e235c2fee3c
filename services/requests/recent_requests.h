// The requests that one node keeps in memory. Each kind has its own ring, so that a flood of misses, of successful
// requests or of a batch's items does not push out a failure. A reader's cursor counts the requests of each kind, and
// so shows what was lost.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "services/requests/logged_request.h"
#include "services/requests/request_query.h"

namespace sandstore::requests {

class RecentRequests {
 public:
    struct Page {
        std::vector<std::string> lines;  // LoggedRequest::json(), in no particular order.
        std::string cursor;
        uint64_t lost = 0;  // Since the query's cursor, whether they would have matched or not.
        bool has_more = false;
    };

    // `run` differs between the runs of a node, so that a cursor of an earlier one starts from the beginning.
    RecentRequests(std::string node, uint64_t run) : node_(std::move(node)), run_(run) {}

    void add(RequestPointer request);
    void count_unrecorded(uint64_t requests) { rings_[kOrdinary].count += requests; }
    // Returns the oldest matches after this node's cursor in `query`, or without one the newest. They stay within its
    // limit and, except for the first, within `bytes_max`.
    Page read(const RequestQuery& query, size_t bytes_max) const;

 private:
    enum Kind : uint8_t { kFailed, kMissed, kSlow, kItems, kOrdinary, kKinds };
    struct Entry {
        RequestPointer request;
        uint64_t order;  // Among all kinds.
        uint64_t index;  // Among its kind, with the unrecorded ones.
        Kind kind;
    };
    struct Ring {
        std::deque<Entry> entries;
        size_t bytes = 0;
        uint64_t count = 0;
    };

    static Kind kind_of(const LoggedRequest& request);

    const std::string node_;
    const uint64_t run_;
    std::array<Ring, kKinds> rings_;
    uint64_t added_ = 0;
};

}  // namespace sandstore::requests
