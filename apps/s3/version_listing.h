// Reads the version histories of a bucket's keys, one page of ListObjectVersions at a time, so that memory does not
// grow with the bucket. Everything throws std::runtime_error.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "apps/s3/key_history.h"
#include "apps/s3/place.h"

namespace sandstore::s3 {

class VersionListing {
 public:
    // Covers the key `scope.path` and all keys below it as a folder, but not "ab" for "a". `to_us` is KeyHistory's.
    VersionListing(Place scope, uint64_t to_us);

    bool is_done() const { return prefixes_.empty(); }
    // Reads a page, and returns the keys whose versions have all been read. There may be none. Writing to these keys
    // does not disturb the listing.
    std::vector<KeyHistory> next();
    uint64_t listed_at_us() const { return listed_at_us_; }  // The service's time of that page, in whole seconds.

 private:
    // Returns false if the page has ended the listing of this prefix.
    bool advance(const Element& page);

    const Place scope_;
    const uint64_t to_us_;
    std::vector<std::string> prefixes_;  // The last one is being listed.
    Fields markers_;
    std::map<std::string, KeyHistory> open_;
    bool has_fractions_ = false;  // The service has listed a time with a fraction of a second.
    uint64_t listed_at_us_ = 0;
};

// Returns the time of a response in whole seconds: its Date header, or else this machine's clock.
uint64_t time_of_response(const Reply& reply);

}  // namespace sandstore::s3
